//! The lines about what happened at the coordinators of groups and transactions.

use std::ops::Range;

use super::groups::group;
use super::state::{Reader, any_partition};
use super::transactions::producer;
use crate::coordinators::{GroupFacts, Rollback, Upset, UpsetBy};
use crate::file::fields::{Field, Fields, Read};
use crate::file::words::UPSETS;

/// The facts about the group of a load that a line is about, and the line's time.
fn facts<'r>(reader: &'r mut Reader, fields: &Fields<'_>) -> Read<(&'r mut GroupFacts, u64)> {
    group(reader, fields)?;
    any_facts(reader, fields)
}

/// The same for any group, also one that only transactions use.
fn any_facts<'r>(reader: &'r mut Reader, fields: &Fields<'_>) -> Read<(&'r mut GroupFacts, u64)> {
    let at_ns = reader.time(fields.need("at_ns")?)?;
    let name = fields.need("group")?.text()?.into_owned();
    Ok((reader.run.group_facts.entry(name).or_default(), at_ns))
}

fn time_from(at_ns: u64, fields: &Fields<'_>) -> Read<Range<u64>> {
    Ok(at_ns..fields.maybe("until_ns", Field::instant)?.unwrap_or(u64::MAX))
}

pub fn size(reader: &mut Reader, fields: &Fields<'_>) -> Read<()> {
    let (facts, at_ns) = facts(reader, fields)?;
    facts.sizes.push((at_ns, fields.need("members")?.within(0..=u32::MAX.into())?));
    Ok(())
}

pub fn offset_expiry(reader: &mut Reader, fields: &Fields<'_>) -> Read<()> {
    let (facts, at_ns) = any_facts(reader, fields)?;
    let partition = any_partition(fields.need("topic")?, fields.need("partition")?)?;
    facts.expired.entry(partition).or_default().push((at_ns, fields.need("offset")?.offset_or_none()?));
    Ok(())
}

pub fn group_expiry(reader: &mut Reader, fields: &Fields<'_>) -> Read<()> {
    let (facts, at_ns) = facts(reader, fields)?;
    facts.removed.push(at_ns);
    Ok(())
}

pub fn coordinator(reader: &mut Reader, fields: &Fields<'_>) -> Read<()> {
    let (facts, at_ns) = facts(reader, fields)?;
    facts.new_coordinators.push(at_ns);
    Ok(())
}

pub fn two_coordinators(reader: &mut Reader, fields: &Fields<'_>) -> Read<()> {
    let (facts, at_ns) = facts(reader, fields)?;
    facts.two_coordinators.push(time_from(at_ns, fields)?);
    Ok(())
}

pub fn sole_coordinator(reader: &mut Reader, fields: &Fields<'_>) -> Read<()> {
    let (facts, at_ns) = facts(reader, fields)?;
    facts.sole_coordinator.push(time_from(at_ns, fields)?);
    Ok(())
}

pub fn fast_clock(reader: &mut Reader, fields: &Fields<'_>) -> Read<()> {
    let (facts, at_ns) = facts(reader, fields)?;
    facts.fast_clocks.push((time_from(at_ns, fields)?, fields.need("gained_ns")?.length()?));
    Ok(())
}

pub fn rebalance_timeout(reader: &mut Reader, fields: &Fields<'_>) -> Read<()> {
    let (facts, at_ns) = facts(reader, fields)?;
    let own = (fields.need("timeout_ns")?.length()?, at_ns);
    facts.rebalance_timeout = facts.rebalance_timeout.into_iter().chain([own]).min();
    Ok(())
}

pub fn late_heartbeat(reader: &mut Reader, fields: &Fields<'_>) -> Read<()> {
    let client = reader.client(fields)?;
    let (facts, at_ns) = facts(reader, fields)?;
    facts.late_heartbeats.push((at_ns, client));
    Ok(())
}

pub fn missed_revocation(reader: &mut Reader, fields: &Fields<'_>) -> Read<()> {
    let client = reader.client(fields)?;
    let (facts, at_ns) = facts(reader, fields)?;
    facts.missed_revocations.push((at_ns, client));
    Ok(())
}

pub fn classic_generation(reader: &mut Reader, fields: &Fields<'_>) -> Read<()> {
    let (facts, at_ns) = facts(reader, fields)?;
    facts.classic_generations.push((at_ns, fields.need("generation")?.int()?));
    Ok(())
}

pub fn rollback(reader: &mut Reader, fields: &Fields<'_>) -> Read<()> {
    let (facts, elected_ns) = any_facts(reader, fields)?;
    facts.rollbacks.push(Rollback {
        written_ns: fields.maybe("written_ns", Field::instant)?.unwrap_or(0),
        lost_ns: fields.need("lost_ns")?.instant()?,
        elected_ns,
        seen_ns: fields.need("seen_ns")?.instant()?,
    });
    Ok(())
}

pub fn upset(reader: &mut Reader, fields: &Fields<'_>) -> Read<()> {
    let at_ns = reader.time(fields.need("at_ns")?)?;
    reader.run.log_facts.to_mut().upsets.push(Upset::new(
        producer(fields.need("producer")?)?,
        at_ns,
        fields.need("by")?.word(&UPSETS)?,
    ));
    Ok(())
}

pub fn lost_marker(reader: &mut Reader, fields: &Fields<'_>) -> Read<()> {
    let partition = any_partition(fields.need("topic")?, fields.need("partition")?)?;
    let upset = Upset::new(producer(fields.need("producer")?)?, reader.time(fields.need("at_ns")?)?, UpsetBy::Loss);
    reader.run.log_facts.to_mut().of_mut(&partition).lost_markers.push((fields.need("offset")?.offset()?, upset));
    Ok(())
}

pub fn halted(reader: &mut Reader, fields: &Fields<'_>) -> Read<()> {
    reader.run.halted.push(any_partition(fields.need("topic")?, fields.need("partition")?)?);
    Ok(())
}

pub fn home(reader: &mut Reader, fields: &Fields<'_>) -> Read<()> {
    let partition = any_partition(fields.need("topic")?, fields.need("partition")?)?;
    reader.run.homes.push((fields.need("name")?.text()?.into_owned(), partition));
    Ok(())
}
