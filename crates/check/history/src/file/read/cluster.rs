//! The lines about the run as a whole: its settings, topics and loads, what happened to nodes, and its end.

use protocol::topics::OFFSETS_TOPIC;
use protocol::{NodeId, TopicPartition};

use super::state::{End, Reader, any_partition};
use crate::clients::{GroupInfo, LoadInfo};
use crate::ending::{Loss, Stuck, StuckClass};
use crate::file::fields::{Field, Fields, Read};
use crate::file::words::{CLASSES, KEEPS, PROTOCOLS, VERSION};
use crate::run::Recovery;
use crate::setup::{Retention, TopicInfo};
use crate::topics::name_of;

/// The most partitions of all topics.
const PARTITIONS_MAX: u32 = 1_000_000;
/// Kafka's default of `delete.retention.ms`.
const TOMBSTONES_MS: u64 = 86_400_000;

pub fn header(reader: &mut Reader, fields: &Fields<'_>) -> Read<()> {
    let version = fields.need("version")?;
    if version.amount()? != VERSION {
        return Err(version.error(format!("only version {VERSION} of the history format is supported")));
    }
    reader.has_begun = true;
    reader.run.log_facts.to_mut().are_complete = fields.flag("all_facts")?;
    let setup = &mut reader.run.setup;
    setup.keep = fields.maybe("keep", |field| field.word(&KEEPS))?.unwrap_or_default();
    setup.elr = fields.flag("elr")?;
    setup.clocks_lie = fields.flag("wrong_clocks")?;
    setup.producers_expire_ms = fields.maybe("producer_expiration_ms", Field::amount)?;
    if let Some(ms) = fields.maybe("offsets_retention_ms", Field::amount)? {
        setup.kept.insert(OFFSETS_TOPIC.to_owned(), Retention { ms: Some(ms), bytes: None });
    }
    Ok(())
}

pub fn topic(reader: &mut Reader, fields: &Fields<'_>) -> Read<()> {
    let name = fields.need("name")?.text()?;
    let first = u32::try_from(reader.history.partitions.len()).expect("the limit");
    let count: u32 = fields.need("partitions")?.within(1..=PARTITIONS_MAX.into())?;
    if first + count > PARTITIONS_MAX {
        return Err(fields.error(format!("a history may have at most {PARTITIONS_MAX} partitions in total")));
    }
    let topic = protocol::Str::from(&*name);
    reader.topics.insert(topic.clone(), (first, count));
    let partitions = count.cast_signed();
    let is_deleted = fields.flag("deleted")?;
    reader.history.partitions.extend((0..partitions).map(|partition| TopicPartition::new(topic.clone(), partition)));
    reader.history.gone.resize(reader.history.partitions.len(), is_deleted);

    let setup = &mut reader.run.setup;
    let replicas = fields.maybe("replicas", |field| field.within(1..=i16::MAX.into()))?.unwrap_or(1);
    let min_isr = fields.maybe("min_isr", |field| field.within(1..=i32::MAX.into()))?.unwrap_or(1);
    let has_vanished = fields.flag("vanished")?;
    if !is_deleted && !has_vanished {
        setup.topics.push(TopicInfo { name: name.to_string(), partitions, replicas, min_isr });
    }
    let ms = fields.limit("retention_ms")?;
    let kept = Retention { ms, bytes: fields.limit("retention_bytes")? };
    let tombstones_ms = fields.maybe("delete_retention_ms", Field::amount)?.unwrap_or(TOMBSTONES_MS);
    let own = || name_of(&name).to_owned();
    setup.kept.extend((kept != Retention::default()).then(|| (own(), kept)));
    setup.compacted.extend(fields.flag("compacted")?.then(|| (own(), tombstones_ms)));
    setup.transacted.extend(fields.flag("transactions")?.then(own));
    Ok(())
}

pub fn load(reader: &mut Reader, fields: &Fields<'_>) -> Read<()> {
    let name = fields.need("name")?.text()?.into_owned();
    let index = u16::try_from(reader.history.loads.len())
        .map_err(|_| fields.error("a history may declare at most 65536 workloads"))?;
    reader.loads.insert(name.clone(), index);
    let topic = fields.maybe("topic", |field| reader.topic(field).and(field.text()))?;
    let is_modern = fields.maybe("group_protocol", |field| field.word(&PROTOCOLS))?.unwrap_or(false);
    let session_ms: Option<u64> = fields.maybe("session_ms", |field| field.within(0..=i32::MAX.into()))?;
    let group = fields.maybe("group", |group| {
        topic.as_ref().ok_or_else(|| fields.missing("topic"))?;
        let session_ns = session_ms.ok_or_else(|| fields.missing("session_ms"))? * 1_000_000;
        Ok(GroupInfo { name: group.text()?.into_owned(), is_modern, session_ns })
    })?;
    let history = &mut reader.history;
    history.loads.push(LoadInfo {
        name,
        topic: topic.unwrap_or_default().into_owned(),
        produces: false,
        idempotent: fields.flag("idempotent")?,
        in_flight: fields.maybe("in_flight", |field| field.within(1..=i32::MAX.into()))?.unwrap_or(5),
        group,
    });
    history.paused.push(fields.flag("paused")?);
    history.reading_committed.extend(fields.flag("read_committed")?.then_some(index));
    Ok(())
}

pub fn loss(reader: &mut Reader, fields: &Fields<'_>) -> Read<()> {
    let loss = Loss {
        node: NodeId(fields.need("node")?.int()?),
        partition: any_partition(fields.need("topic")?, fields.need("partition")?)?,
        from: fields.need("from")?.offset()?,
        to: fields.need("to")?.offset()?,
        at_ns: reader.time(fields.need("at_ns")?)?,
    };
    reader.run.losses.push(loss);
    Ok(())
}

pub fn crash(reader: &mut Reader, fields: &Fields<'_>) -> Read<()> {
    let node = NodeId(fields.need("node")?.int()?);
    let at_ns = fields.maybe("at_ns", |field| reader.time(field))?;
    reader.run.crashes.push((node, at_ns.unwrap_or(u64::MAX)));
    Ok(())
}

pub fn unbootable(reader: &mut Reader, fields: &Fields<'_>) -> Read<()> {
    reader.run.unbootable.push(NodeId(fields.need("node")?.int()?));
    Ok(())
}

pub fn overload(reader: &mut Reader, fields: &Fields<'_>) -> Read<()> {
    let partition = any_partition(fields.need("topic")?, fields.need("partition")?)?;
    reader.run.log_facts.to_mut().overloaded.insert(partition);
    Ok(())
}

pub fn stuck(reader: &mut Reader, fields: &Fields<'_>) -> Read<()> {
    reader.run.stuck.push(Stuck {
        in_core: false,
        partition: fields.maybe("topic", |topic| any_partition(topic, fields.need("partition")?))?,
        class: fields.maybe("class", |field| field.word(&CLASSES))?.unwrap_or(StuckClass::Bug),
        allowed: fields.flag("allowed")?,
        why: fields.need("why")?.text()?.into_owned(),
    });
    Ok(())
}

pub fn end(reader: &mut Reader, fields: &Fields<'_>) -> Read<()> {
    let mut time = |name| fields.maybe(name, |field| reader.time(field));
    let read_back_ns = time("read_back_ns")?;
    let loads_ended_ns = time("loads_ended_ns")?;
    let groups_ended_ns = time("groups_ended_ns")?;
    let healed_ns = time("healed_ns")?;
    time("at_ns")?;
    let run = &mut reader.run;
    run.ended_ns = reader.latest_ns;
    run.read_back.to_mut().began_ns = read_back_ns;
    run.loads_ended_ns = loads_ended_ns.unwrap_or(run.ended_ns);
    run.groups_ended_ns = groups_ended_ns.unwrap_or(run.ended_ns);
    run.overloaded = fields.flag("overloaded")?;
    let bound_ns = fields.maybe("recovery_ns", Field::length)?;
    let service_ns = fields.maybe("service_ns", Field::length)?;
    if run.setup.keep == crate::setup::Keep::Service && service_ns.is_none() {
        return Err(fields.missing("service_ns"));
    }
    run.recovery = match (healed_ns, bound_ns, service_ns) {
        (Some(healed_ns), Some(bound_ns), _) => Some(Recovery::new(healed_ns, bound_ns, service_ns.unwrap_or(0))),
        (None, None, None) => None,
        (None, ..) => return Err(fields.missing("healed_ns")),
        (_, None, _) => return Err(fields.missing("recovery_ns")),
    };
    reader.end = Some(End { groups_went_on: groups_ended_ns.is_some() });
    Ok(())
}
