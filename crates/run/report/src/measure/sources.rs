//! Pipelines: a copy is due when its source record was to be sent, however long the pipeline takes to read it.

use std::borrow::Cow;

use collections::SortedSet;
use history::{History, Send, SendOutcome, SendRef};
use protocol::{Offset, TopicPartition};

use crate::measure::logs::Logs;

/// The pipelines of a history: the index of the load that reads, and that of the load that writes.
pub(crate) fn pipelines(history: &History) -> impl Iterator<Item = (usize, usize)> {
    let loads = || history.loads.iter().enumerate();
    loads().filter(|(_, load)| load.group.is_some()).filter_map(move |(reads, load)| {
        let (writes, _) = loads().find(|(_, other)| other.produces && other.name == load.name)?;
        Some((reads, writes))
    })
}

/// Whether a send stands for a copy that a pipeline had still to make. It was offered and has a latency, but has no
/// outcome and is no error.
pub(crate) const fn is_owed(send: SendRef<'_>) -> bool {
    send.sent_ns == u64::MAX
}

/// The history in which each copy has the intended send of its source, also through several pipelines. Copies that were
/// still to be made when the loads ended are added ([`is_owed`]), or a pipeline that stops for good would look fast.
pub fn from_sources<'a>(history: &'a History, logs: &Logs, end_ns: u64) -> Cow<'a, History> {
    let mut timed = Cow::Borrowed(history);
    // A source is written before the transaction that copies it begins, so it has its own time already.
    for transaction in &history.transactions {
        for (input, copy) in transaction.inputs.iter().zip(&transaction.sends) {
            if let Some(intended_ns) = timed.send_of(input.value).map(|source| source.intended_ns) {
                timed.to_mut().sends.change(*copy as usize, |send| send.intended_ns = intended_ns);
            }
        }
    }
    // What a pipeline owes, those behind it owe too, so it comes before them.
    let mut left: Vec<(usize, usize)> = pipelines(history).collect();
    while !left.is_empty() {
        let is_fed = |reads: usize| left.iter().any(|(_, it)| history.loads[*it].topic == history.loads[reads].topic);
        let first = left.iter().position(|(reads, _)| !is_fed(*reads));
        let (reads, writes) = left.remove(first.unwrap_or(0));
        add_owed(timed.to_mut(), logs, reads, writes, end_ns);
    }
    timed
}

/// Adds a send for each record behind the last one of its partition that the pipeline has copied.
fn add_owed(history: &mut History, logs: &Logs, reads: usize, writes: usize, end_ns: u64) {
    let mut copied_below: Vec<Offset> = logs.removed.iter().map(|log| log.start.highest()).collect();
    let own = history.transactions.iter().filter(|it| usize::from(it.load) == reads && it.asked_ns.is_some());
    for input in own.flat_map(|transaction| &transaction.inputs) {
        let below = &mut copied_below[input.partition as usize];
        *below = input.offset.plus(1).max(*below);
    }
    let transactions = history.transaction_of_sends();
    let is_uncopied = |send: SendRef<'_>| {
        let (SendOutcome::Ok(offset), Some(place)) = (send.outcome, logs.place(send.id as usize)) else { return false };
        send.done_ns < end_ns
            && transactions[send.id as usize].is_none_or(|index| history.transactions[index].committed_ns.is_some())
            && offset >= copied_below[place as usize]
            && logs.removed[place as usize].deleted_ns.is_none()
    };
    let targets = targets(history, writes);
    let sources = history.sends.iter().filter(|send| send.partition.topic == history.loads[reads].topic.as_str());
    let owed = sources.filter(|send| is_owed(*send) || is_uncopied(*send));
    let owed = owed.zip(targets.iter().cycle()).zip(history.sends.len() as u64..);
    let owed = owed.map(|((source, target), id)| Send {
        id,
        load: u16::try_from(writes).expect("fewer loads than that"),
        partition: target.clone(),
        sent_ns: u64::MAX,
        done_ns: u64::MAX,
        outcome: SendOutcome::Unresolved,
        ..source.owned()
    });
    let owed: Vec<Send> = owed.collect();
    for send in owed {
        history.sends.push(send);
    }
}

/// The partitions that a load has written to, or else all of its topic.
fn targets(history: &History, load: usize) -> Vec<TopicPartition> {
    let own = history.sends.iter().filter(|send| usize::from(send.load) == load);
    let mut targets: SortedSet<&TopicPartition> = own.map(|send| send.partition).collect();
    if targets.is_empty() {
        targets.extend(history.partitions.iter().filter(|it| it.topic == history.loads[load].topic.as_str()));
    }
    targets.into_iter().cloned().collect()
}
