//! The lines about records: what was sent, what was read, and what is there in the end.

use protocol::{LeaderEpoch, NodeId, Offset, Timestamp};

use super::state::{Named, Reader, any_partition, number_of};
use crate::clients::{Deletion, Latest};
use crate::file::fields::{Field, Fields, Read};
use crate::read_back::{Lookup, PartitionRead};
use crate::reads::Read as Poll;
use crate::sends::{Send, SendOutcome};
use crate::topics::name_of;

const ACKS: [(&str, i16); 4] = [("all", -1), ("-1", -1), ("1", 1), ("0", 0)];

fn timestamp(field: Field<'_>) -> Read<Timestamp> {
    field.int().map(Timestamp)
}

fn outcome(fields: &Fields<'_>, acks: i16) -> Read<SendOutcome> {
    let error = fields.maybe("error", Field::int)?.unwrap_or(-1);
    let offset = fields.maybe("offset", Field::offset_or_none)?.unwrap_or(Offset::NONE);
    let outcome = fields.need("outcome")?.word(&[
        ("ok", SendOutcome::Ok(if acks == 0 { Offset::NONE } else { offset })),
        ("failed", SendOutcome::Failed(error)),
        ("unknown", SendOutcome::Unknown(error)),
        ("pending", SendOutcome::Unresolved),
    ])?;
    if outcome == SendOutcome::Ok(Offset::NONE) && acks != 0 {
        return Err(fields.missing("offset"));
    }
    Ok(outcome)
}

pub fn send(reader: &mut Reader, fields: &Fields<'_>) -> Read<()> {
    let client = reader.client(fields)?;
    let value = fields.need("value")?;
    let id = number_of(&mut reader.values, value)?;
    reader.sent_in.resize(reader.values.len(), 0);
    if let before @ 1.. = std::mem::replace(&mut reader.sent_in[id as usize], fields.number()) {
        return Err(value.error(format!("line {before} already sent this value; each send needs a unique value")));
    }
    let order = fields.maybe("order", Field::amount)?;
    if *reader.has_order.entry(client.load).or_insert(order.is_some()) != order.is_some() {
        return Err(fields.error("`order` must be set on all sends of a workload, or on none"));
    }
    reader.order.resize(reader.values.len(), 0);
    reader.order[id as usize] = order.unwrap_or(0);
    let acks = fields.maybe("acks", |field| field.word(&ACKS))?.unwrap_or(-1);
    let outcome = outcome(fields, acks)?;
    let topic = fields.need("topic")?;
    let index = if acks != 0 && matches!(outcome, SendOutcome::Ok(_)) {
        reader.index(topic, fields.need("partition")?)?
    } else if let Some(partition) = fields.get("partition").and_then(Field::unless_negative) {
        reader.index(topic, partition)?
    } else {
        reader.unplaced.push(reader.sends.len());
        reader.topic(topic)?.0
    };
    let partition = reader.history.partitions[index as usize].clone();
    let sent_ns = reader.time(fields.need("sent_ns")?)?;
    let done_ns = match fields.maybe("done_ns", |field| reader.time(field))? {
        _ if outcome == SendOutcome::Unresolved => u64::MAX,
        done_ns => done_ns.ok_or_else(|| fields.missing("done_ns"))?,
    };
    let size = fields.get("size").and_then(Field::unless_negative);
    let size = size.map(|field| field.within(0..=u32::MAX.into())).transpose()?;
    let topic = name_of(&partition.topic);
    if size.is_none() && reader.run.setup.kept.get(topic).is_some_and(|kept| kept.bytes.is_some()) {
        return Err(fields.error("this line needs `size`, because its topic has `retention_bytes`"));
    }
    if let Some(transaction) = fields.get("transaction") {
        reader.transaction(fields, transaction)?.item.sends.push(id);
        if !reader.run.setup.is_transacted(&partition) {
            reader.run.setup.transacted.push(topic.to_owned());
        }
    }
    let connection = fields.maybe("connection", |field| {
        let [node, number] = field.tuple("`[node, number]`")?;
        Ok((NodeId(node.int()?), number.amount()?))
    })?;
    reader.history.loads[usize::from(client.load)].produces = true;
    reader.sends.push(Send {
        id,
        load: client.load,
        client: client.client,
        partition,
        key: fields.maybe("key", |field| number_of(&mut reader.keys, field))?,
        is_tombstone: fields.flag("tombstone")?,
        intended_ns: fields.maybe("due_ns", Field::instant)?.unwrap_or(sent_ns),
        sent_ns,
        done_ns,
        acks,
        connection,
        size: size.unwrap_or(0),
        timestamp: fields.maybe("timestamp", timestamp)?.unwrap_or(Timestamp::NONE),
        outcome,
    });
    Ok(())
}

pub fn read(reader: &mut Reader, fields: &Fields<'_>) -> Read<()> {
    let client = reader.client(fields)?;
    let read = Poll {
        load: client.load,
        client: client.client,
        partition: reader.partition(fields)?,
        offset: fields.need("offset")?.offset()?,
        value: reader.value(fields)?,
        at_ns: reader.time(fields.need("at_ns")?)?,
    };
    reader.reads.push(read);
    reader.seeks.push(fields.flag("seek")?);
    Ok(())
}

/// The read-back that a line is about.
fn view<'r>(reader: &'r mut Reader, fields: &Fields<'_>) -> Read<&'r mut Named<PartitionRead>> {
    let key = (reader.partition(fields)?, fields.flag("read_committed")?);
    let item = PartitionRead::new(Offset::ZERO, Offset::ZERO);
    Ok(reader.read_back.entry(key).or_insert(Named { item, line: fields.number(), is_described: false }))
}

pub fn read_back(reader: &mut Reader, fields: &Fields<'_>) -> Read<()> {
    let view = view(reader, fields)?;
    if std::mem::replace(&mut view.is_described, true) {
        return Err(fields.error("this partition already has a `read_back` line"));
    }
    view.item.start = fields.need("start")?.offset()?;
    let end = fields.need("end")?;
    view.item.end = end.offset()?;
    if view.item.end < view.item.start {
        return Err(end.wrong("at least `start`"));
    }
    view.item.incomplete = fields.maybe("incomplete", Field::text)?.map(String::from);
    Ok(())
}

pub fn record(reader: &mut Reader, fields: &Fields<'_>) -> Read<()> {
    let value = reader.value(fields)?;
    let PartitionRead { records, times, .. } = &mut view(reader, fields)?.item;
    records.push((fields.need("offset")?.offset()?, value));
    times.extend(fields.maybe("timestamp", timestamp)?);
    if !times.is_empty() && times.len() != records.len() {
        return Err(fields.error("`timestamp` must be set on all records of a partition, or on none"));
    }
    Ok(())
}

pub fn lookup(reader: &mut Reader, fields: &Fields<'_>) -> Read<()> {
    view(reader, fields)?.item.lookups.push(Lookup {
        asked: fields.maybe("target", timestamp)?,
        offset: fields.need("offset")?.offset_or_none()?,
        timestamp: timestamp(fields.need("timestamp")?)?,
    });
    Ok(())
}

pub fn latest(reader: &mut Reader, fields: &Fields<'_>) -> Read<()> {
    let asked_ns = reader.time(fields.need("sent_ns")?)?;
    let latest = Latest {
        partition: reader.partition(fields)?,
        offset: fields.need("offset")?.offset()?,
        leader_epoch: LeaderEpoch(fields.maybe("leader_epoch", Field::int)?.unwrap_or(0)),
        asked_ns,
        at_ns: reader.time_after(fields.need("at_ns")?, "sent_ns", asked_ns)?,
    };
    reader.history.latest.push(latest);
    Ok(())
}

pub fn deletion(reader: &mut Reader, fields: &Fields<'_>) -> Read<()> {
    let deletion = Deletion {
        partition: any_partition(fields.need("topic")?, fields.need("partition")?)?,
        below: fields.need("below")?.offset()?,
        answered_ns: fields.maybe("done_ns", |field| reader.time(field))?,
    };
    reader.history.deletions.push(deletion);
    Ok(())
}
