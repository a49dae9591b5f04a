//! Puts what was read in the order of time, so that the files of several clients can simply be joined.

use std::borrow::Cow;

use collections::{SortedMap, SortedSet, StableSort};

use super::groups::AS_BEFORE;
use super::logs;
use super::state::Reader;
use crate::clients::{GroupAct, History};
use crate::file::error::ReadError;
use crate::file::fields::Read;
use crate::ids::{ClientId, PartitionIndex};
use crate::reads;
use crate::run::{Run, ValueName};
use crate::sends::{Send, Value};

pub fn finish(mut reader: Reader) -> Read<Run<'static>> {
    place_sends(&mut reader);
    let Reader { mut run, mut history, values, seeks, transactions, read_back, end, order, keys, .. } = reader;
    let Reader { mut sends, mut reads, .. } = reader;
    sends.sort_by_key(|send| (order[send.id as usize], send.sent_ns));
    let mut keys: Vec<_> = keys.into_iter().collect();
    keys.sort_unstable_by_key(|(_, number)| *number);
    run.key_names = keys.into_iter().map(|(name, _)| name).collect();
    let numbers = number_values(&mut sends, values, &mut run.value_names);
    history.sends = sends.into_iter().collect();
    let renumber = |value: &mut Value| {
        if let Value::Of(id) = value {
            *id = numbers[*id as usize];
        }
    };

    for ((index, is_committed), mut view) in read_back {
        let partition = history.partitions[index as usize].clone();
        if !view.is_described {
            let how = if is_committed { " with `read_committed`" } else { "" };
            return Err(ReadError::in_line(view.line, format!("{partition} has no `read_back` line{how}")));
        }
        let range = view.item.start..view.item.end;
        if let Some((offset, _)) = view.item.records.iter().find(|(offset, _)| !range.contains(offset)) {
            let problem = format!(
                "{partition} has a `record` at offset {offset}, outside of the `start` and `end` of its `read_back`"
            );
            return Err(ReadError::in_line(view.line, problem));
        }
        for (_, value) in &mut view.item.records {
            renumber(value);
        }
        let all = run.read_back.to_mut();
        if is_committed { &mut all.committed } else { &mut all.partitions }.insert(partition, view.item);
    }

    let mut transactions: Vec<_> = transactions.into_iter().collect();
    transactions.stable_sort_by_key(|(_, named)| (named.item.began_ns, named.line));
    for (name, mut named) in transactions {
        if !named.is_described {
            return Err(ReadError::in_line(named.line, format!("the transaction {name} has no `transaction` line")));
        }
        for id in &mut named.item.sends {
            *id = numbers[*id as usize];
        }
        for input in &mut named.item.inputs {
            renumber(&mut input.value);
        }
        history.transactions.push(named.item);
    }

    for read in &mut reads {
        renumber(&mut read.value);
    }
    let facts = run.log_facts.to_mut();
    for (_, value) in facts.partitions.values_mut().flat_map(|facts| &mut facts.deleted) {
        renumber(value);
    }
    logs::order(facts);
    history.latest.stable_sort_by_key(|latest| latest.at_ns);
    history.resets.stable_sort_by_key(|reset| reset.at_ns);
    history.takeovers.stable_sort_by_key(|takeover| takeover.at_ns);
    order_steps(&mut history);
    run.seeks = order_reads(&mut history, reads, seeks);
    if end.is_none_or(|end| !end.groups_went_on) {
        history.paused.fill(true);
    }
    for facts in run.group_facts.values_mut() {
        facts.sizes.stable_sort_by_key(|(at_ns, _)| *at_ns);
        for expiries in facts.expired.values_mut() {
            expiries.stable_sort();
        }
        facts.removed.stable_sort();
        facts.new_coordinators.stable_sort();
        facts.sole_coordinator.stable_sort_by_key(|time| time.start);
        facts.classic_generations.stable_sort();
        facts.rollbacks.stable_sort_by_key(|rollback| rollback.elected_ns);
    }
    run.history = Cow::Owned(history);
    Ok(run)
}

/// Gives each send without a partition the first one of its topic in which its value was found.
fn place_sends(reader: &mut Reader) {
    let Reader { sends, reads, history: History { partitions, .. }, .. } = reader;
    let mut unplaced: SortedMap<Value, usize> =
        reader.unplaced.iter().map(|at| (Value::Of(sends[*at].id), *at)).collect();
    let finals = reader.read_back.iter();
    let finals = finals.flat_map(|((index, _), view)| view.item.records.iter().map(|(_, value)| (*index, *value)));
    for (index, value) in reads.iter().map(|read| (read.partition, read.value)).chain(finals) {
        let partition = &partitions[index as usize];
        if let Some(at) = unplaced.remove(&value).filter(|at| sends[*at].partition.topic == partition.topic) {
            sends[at].partition = partition.clone();
        }
    }
}

/// Gives each send its index as its id, and the values that nobody sent the numbers after those. Returns the new number
/// of each value.
fn number_values(sends: &mut [Send], values: SortedMap<ValueName, u64>, names: &mut Vec<ValueName>) -> Vec<u64> {
    let mut numbers = vec![None; values.len()];
    for (id, send) in (0..).zip(&mut *sends) {
        numbers[std::mem::replace(&mut send.id, id) as usize] = Some(id);
    }
    let mut unsent = sends.len() as u64..;
    let numbers: Vec<u64> = numbers.into_iter().filter_map(|number| number.or_else(|| unsent.next())).collect();
    *names = vec![ValueName::Number(0); numbers.len()];
    for (name, first) in values {
        names[numbers[first as usize] as usize] = name;
    }
    numbers
}

fn order_steps(history: &mut History) {
    history.groups.stable_sort_by_key(|step| step.at_ns);
    let mut heard: SortedMap<ClientId, u64> = SortedMap::new();
    for step in &mut history.groups {
        let last = heard.entry(step.client_id()).or_default();
        if step.heard_ns == AS_BEFORE {
            step.heard_ns = *last;
        }
        *last = step.heard_ns;
    }
}

/// Gives the history its reads. Returns the indexes of those that follow a seek or an assignment.
fn order_reads(history: &mut History, reads: Vec<reads::Read>, seeks: Vec<bool>) -> SortedSet<usize> {
    let mut reads: Vec<_> = reads.into_iter().zip(seeks).collect();
    reads.sort_by_key(|(read, _)| read.at_ns);
    let mut steps = history.groups.iter().peekable();
    let mut assigned = SortedSet::new();
    let mut seeks = SortedSet::new();
    for (index, (read, is_seek)) in reads.iter().enumerate() {
        while let Some(step) = steps.next_if(|step| step.at_ns <= read.at_ns) {
            if let GroupAct::Assigned { partitions, .. } = &step.what {
                assigned.extend(partitions.iter().map(|(partition, _)| (step.client_id(), PartitionIndex(*partition))));
            }
        }
        if assigned.remove(&read.reader()) || *is_seek {
            seeks.insert(index);
        }
    }
    history.reads = reads.into_iter().map(|(read, _)| read).collect();
    seeks
}
