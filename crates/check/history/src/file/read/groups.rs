//! The lines about consumer groups.

use protocol::{CommitOutcome, ErrorCode, LeaderEpoch};

use super::state::{Reader, any_partition};
use crate::applications::Reset;
use crate::clients::{GroupAct, GroupStep};
use crate::ending::{GroupAnswer, GroupEnd};
use crate::file::fields::{Field, Fields, Read};

/// In place of a step's `heard_ns`: the same as in the step before.
pub(crate) const AS_BEFORE: u64 = u64::MAX;

const WITH_OFFSET: &str = "[topic, partition, offset]";

/// Adds a step. `heard_ns` holds if the line does not say when the member was last heard.
fn step(reader: &mut Reader, fields: &Fields<'_>, what: GroupAct, heard_ns: u64) -> Read<()> {
    let client = reader.client(fields)?;
    if reader.history.group_of(client.load).is_none() {
        return Err(fields.need("load")?.error("this workload's `load` line has no `group`"));
    }
    let step = GroupStep {
        load: client.load,
        client: client.client,
        at_ns: reader.time(fields.need("at_ns")?)?,
        heard_ns: fields.maybe("heard_ns", Field::instant)?.unwrap_or(heard_ns),
        epoch: fields.maybe("generation", Field::int)?.unwrap_or(GroupStep::NO_EPOCH),
        what,
    };
    reader.history.groups.push(step);
    Ok(())
}

pub fn reset(reader: &mut Reader, fields: &Fields<'_>) -> Read<()> {
    let member = reader.client(fields)?;
    if reader.history.group_of(member.load).is_none() {
        return Err(fields.need("load")?.error("this workload's `load` line has no `group`"));
    }
    let reset = Reset {
        member,
        partition: reader.partition(fields)?,
        passed: fields.need("from")?.offset()?..fields.need("to")?.offset()?,
        at_ns: reader.time(fields.need("at_ns")?)?,
    };
    reader.history.resets.push(reset);
    Ok(())
}

pub fn member(reader: &mut Reader, fields: &Fields<'_>) -> Read<()> {
    let error = fields.maybe("error", Field::int)?.unwrap_or(-1);
    let at_ns = fields.need("at_ns")?.instant()?;
    let events = [
        (GroupAct::Started, at_ns),
        (GroupAct::Heard, at_ns),
        (GroupAct::Left, AS_BEFORE),
        (GroupAct::Failed(error), AS_BEFORE),
    ];
    let index = fields.need("event")?.word(&[("started", 0), ("alive", 1), ("left", 2), ("failed", 3)])?;
    let (what, heard_ns) = events[index].clone();
    step(reader, fields, what, heard_ns)
}

pub fn assigned(reader: &mut Reader, fields: &Fields<'_>) -> Read<()> {
    let partitions = fields.need("partitions")?.rows(WITH_OFFSET, |[topic, partition, offset]| {
        Ok((reader.index(topic, partition)?, offset.unless_negative().map(Field::offset).transpose()?))
    })?;
    let asked_ns = fields.need("sent_ns")?.instant()?;
    reader.time_after(fields.need("at_ns")?, "sent_ns", asked_ns)?;
    step(reader, fields, GroupAct::Assigned { partitions, asked_ns }, asked_ns)
}

fn partitions(reader: &Reader, fields: &Fields<'_>) -> Read<Vec<u32>> {
    fields.need("partitions")?.rows("[topic, partition]", |[topic, partition]| reader.index(topic, partition))
}

pub fn revoked(reader: &mut Reader, fields: &Fields<'_>) -> Read<()> {
    step(reader, fields, GroupAct::Revoked(partitions(reader, fields)?), AS_BEFORE)
}

pub fn lost(reader: &mut Reader, fields: &Fields<'_>) -> Read<()> {
    step(reader, fields, GroupAct::Lost(partitions(reader, fields)?), AS_BEFORE)
}

pub fn commit(reader: &mut Reader, fields: &Fields<'_>) -> Read<()> {
    let mut offsets = fields.need("offsets")?.rows(WITH_OFFSET, |[topic, partition, offset]| {
        Ok((reader.index(topic, partition)?, offset.offset_or_none()?))
    })?;
    // librdkafka also lists the partitions for which it had nothing to commit.
    offsets.retain(|(_, offset)| !offset.is_none());
    let error = ErrorCode::from_code(fields.maybe("error", Field::int)?.unwrap_or(-1));
    let outcomes =
        [("ok", CommitOutcome::Done), ("failed", CommitOutcome::Refused(error)), ("unknown", CommitOutcome::Unknown)];
    let outcome = fields.need("outcome")?.word(&outcomes)?;
    let sent_ns = fields.need("sent_ns")?.instant()?;
    reader.time_after(fields.need("at_ns")?, "sent_ns", sent_ns)?;
    let heard_ns = if outcome == CommitOutcome::Done { sent_ns } else { AS_BEFORE };
    step(reader, fields, GroupAct::Committed { offsets, sent_ns, outcome }, heard_ns)
}

/// The group that a line is about.
pub fn group(reader: &Reader, fields: &Fields<'_>) -> Read<String> {
    let field = fields.need("group")?;
    let name = field.text()?;
    let mut groups = reader.history.loads.iter().filter_map(|load| load.group.as_ref());
    if groups.any(|group| group.name == name) {
        Ok(name.into_owned())
    } else {
        Err(field.wrong("the `group` of an earlier `load` line"))
    }
}

pub fn offsets(reader: &mut Reader, fields: &Fields<'_>) -> Read<()> {
    let name = group(reader, fields)?;
    let offsets = fields.need("offsets")?.rows(WITH_OFFSET, |[topic, partition, offset]| {
        Ok((any_partition(topic, partition)?, (offset.offset_or_none()?, LeaderEpoch::NONE)))
    })?;
    let asked_ns = reader.time(fields.need("sent_ns")?)?;
    let offsets = Some(offsets.into_iter().filter(|(_, (offset, _))| !offset.is_none()).collect());
    reader.run.groups.push(GroupEnd { name, asked_ns, offsets, answer: GroupAnswer::None });
    Ok(())
}
