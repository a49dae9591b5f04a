//! The lines about logs and clocks.

use collections::StableSort;
use protocol::{LeaderEpoch, NodeId};

use super::state::{Reader, any_partition};
use crate::file::fields::{Field, Fields, Read};
use crate::file::words::{FORGETTINGS, PREMISES};
use crate::log_facts::{ForgottenProducer, LogFacts, LogStart, LossyElection, PartitionFacts, WrongClock};
use crate::premises::MissingPremise;
use crate::setup::Retention;

/// The facts of the line's partition.
fn facts<'r>(reader: &'r mut Reader, fields: &Fields<'_>) -> Read<&'r mut PartitionFacts> {
    let partition = any_partition(fields.need("topic")?, fields.need("partition")?)?;
    Ok(reader.run.log_facts.to_mut().of_mut(&partition))
}

pub fn election(reader: &mut Reader, fields: &Fields<'_>) -> Read<()> {
    let election = LossyElection {
        leader_epoch: LeaderEpoch(fields.need("leader_epoch")?.int()?),
        offsets: fields.need("from")?.offset()?..fields.need("to")?.offset()?,
        at_ns: reader.time(fields.need("at_ns")?)?,
        is_unclean: fields.flag("unclean")?,
        commits: fields
            .maybe("commits", |it| {
                it.rows("[from, to, at_ns]", |[from, to, at]| Ok((from.offset()?..to.offset()?, reader.time(at)?)))
            })?
            .unwrap_or_default(),
    };
    facts(reader, fields)?.elections.push(election);
    Ok(())
}

pub fn forgotten(reader: &mut Reader, fields: &Fields<'_>) -> Read<()> {
    let forgotten = ForgottenProducer {
        client: reader.client(fields)?,
        below: fields.need("below")?.offset()?,
        from: fields.need("from")?.offset()?,
        at_ns: reader.time(fields.need("at_ns")?)?,
        cause: fields.need("cause")?.word(&FORGETTINGS)?,
    };
    facts(reader, fields)?.forgotten.push(forgotten);
    Ok(())
}

pub fn start(reader: &mut Reader, fields: &Fields<'_>) -> Read<()> {
    let start = LogStart {
        node: NodeId(fields.need("node")?.int()?),
        offset: fields.need("offset")?.offset()?,
        at_ns: reader.time(fields.need("at_ns")?)?,
        end: fields.maybe("end", Field::offset)?,
        requested_below: fields.maybe("requested_below", Field::offset)?,
        retention: fields.maybe("retention", retention)?,
    };
    facts(reader, fields)?.starts.push(start);
    Ok(())
}

fn retention(field: Field<'_>) -> Read<Retention> {
    let limits = field.tuple("`[retention.ms, retention.bytes]`")?;
    let [ms, bytes] = limits.map(|limit| limit.unless_negative().map(Field::amount).transpose());
    Ok(Retention { ms: ms?, bytes: bytes? })
}

pub fn compaction(reader: &mut Reader, fields: &Fields<'_>) -> Read<()> {
    let cleaning = (reader.time(fields.need("at_ns")?)?, fields.need("below")?.offset()?);
    facts(reader, fields)?.cleanings.push(cleaning);
    Ok(())
}

pub fn deleted(reader: &mut Reader, fields: &Fields<'_>) -> Read<()> {
    let record = (fields.need("offset")?.offset()?, reader.value(fields)?);
    facts(reader, fields)?.deleted.push(record);
    Ok(())
}

pub fn missing_premise(reader: &mut Reader, fields: &Fields<'_>) -> Read<()> {
    let premise = fields.need("premise")?.word(&PREMISES)?;
    let from = fields.maybe("from", Field::offset)?.unwrap_or(MissingPremise::ALL_OFFSETS.start);
    let to = fields.maybe("to", Field::offset)?.unwrap_or(MissingPremise::ALL_OFFSETS.end);
    facts(reader, fields)?.missing_premises.push(MissingPremise::new(premise, from..to));
    Ok(())
}

pub fn wrong_clock(reader: &mut Reader, fields: &Fields<'_>) -> Read<()> {
    let at_ns = reader.time(fields.need("at_ns")?)?;
    let until_ns = fields.maybe("until_ns", |field| reader.time_after(field, "at_ns", at_ns))?;
    let clock = WrongClock {
        node: fields.maybe("node", Field::int)?.map_or(NodeId::NONE, NodeId),
        during: at_ns..=until_ns.unwrap_or(u64::MAX),
        ahead_ns: fields.need("ahead_ns")?.nanos(i64::MIN..=i64::MAX)?,
    };
    reader.run.log_facts.to_mut().clocks.push(clock);
    Ok(())
}

/// Gives the lists the orders that checks rely on.
pub fn order(facts: &mut LogFacts) {
    for facts in facts.partitions.values_mut() {
        facts.elections.stable_sort_by_key(|election| election.leader_epoch);
        facts.starts.stable_sort_by_key(|start| (start.offset, start.at_ns));
        for index in (1..facts.starts.len()).rev() {
            // Another replica may have passed this offset earlier.
            let later = facts.starts[index];
            let start = &mut facts.starts[index - 1];
            if later.at_ns < start.at_ns {
                *start = LogStart { offset: start.offset, ..later };
            }
        }
        facts.cleanings.stable_sort();
        for index in 1..facts.cleanings.len() {
            facts.cleanings[index].1 = facts.cleanings[index].1.max(facts.cleanings[index - 1].1);
        }
        facts.deleted.stable_sort();
    }
}
