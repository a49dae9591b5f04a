//! Measures consume-transform-produce pipelines from the intended send of the original input record.
//!
//! An output record (a *copy*) is due when its input (its *source*) was intended, however late the pipeline reads it.

use std::borrow::Cow;

use collections::SortedSet;
use history::{History, Send, SendOutcome, SendRef};
use protocol::{Offset, TopicPartition};

use crate::measure::logs::Logs;

/// The pipelines of a history, each as (index of its consuming load, index of its producing load).
pub(crate) fn pipelines(history: &History) -> impl Iterator<Item = (usize, usize)> {
    let loads = || history.loads.iter().enumerate();
    loads().filter(|(_, load)| load.group.is_some()).filter_map(move |(reads, load)| {
        let (writes, _) = loads().find(|(_, other)| other.produces && other.name == load.name)?;
        Some((reads, writes))
    })
}

/// Whether a send is a placeholder for an output record that a pipeline had not yet produced when the workloads ended.
/// Such a send counts as offered and has a latency, but has no outcome and is not an error.
pub(crate) const fn is_owed(send: SendRef<'_>) -> bool {
    send.sent_ns == u64::MAX
}

/// Returns the history in which each pipeline output has the intended send time of its input, also through several
/// pipelines. Placeholders ([`is_owed`]) are added for missing outputs, or a stopped pipeline would look fast.
pub(crate) fn from_sources<'a>(history: &'a History, logs: &Logs, end_ns: u64) -> Cow<'a, History> {
    let mut adjusted = Cow::Borrowed(history);
    // An input is written before the transaction that copies it begins, so its own time is already adjusted.
    for transaction in &history.transactions {
        for (input, copy) in transaction.inputs.iter().zip(&transaction.sends) {
            if let Some(intended_ns) = adjusted.send_of(input.value).map(|source| source.intended_ns) {
                adjusted.to_mut().sends.change(*copy as usize, |send| send.intended_ns = intended_ns);
            }
        }
    }

    // The outputs that a pipeline has not produced are missing downstream too, so upstream pipelines come first.
    let mut remaining: Vec<(usize, usize)> = pipelines(history).collect();
    while !remaining.is_empty() {
        let has_upstream =
            |reads: usize| remaining.iter().any(|(_, it)| history.loads[*it].topic == history.loads[reads].topic);
        let first = remaining.iter().position(|(reads, _)| !has_upstream(*reads));
        let (reads, writes) = remaining.remove(first.unwrap_or(0));
        add_placeholders(adjusted.to_mut(), logs, reads, writes, end_ns);
    }
    adjusted
}

/// Adds a placeholder send for each input record beyond the last one that the pipeline has processed in its partition.
fn add_placeholders(history: &mut History, logs: &Logs, reads: usize, writes: usize, end_ns: u64) {
    let mut copied_below: Vec<Offset> = logs.removed.iter().map(|log| log.start.highest()).collect();
    let own = history.transactions.iter().filter(|it| usize::from(it.load) == reads && it.asked_ns.is_some());
    for input in own.flat_map(|transaction| &transaction.inputs) {
        let below = &mut copied_below[input.partition as usize];
        *below = input.offset.plus(1).max(*below);
    }
    let transactions = history.transaction_of_sends();
    let is_uncopied = |send: SendRef<'_>| {
        let (SendOutcome::Ok(offset), Some(partition)) = (send.outcome, logs.partition_of(send.id as usize)) else {
            return false;
        };
        send.done_ns < end_ns
            && transactions[send.id as usize].is_none_or(|index| history.transactions[index].committed_ns.is_some())
            && offset >= copied_below[partition as usize]
            && logs.removed[partition as usize].deleted_ns.is_none()
    };

    let targets = targets(history, writes);
    let sources = history.sends.iter().filter(|send| send.partition.topic == history.loads[reads].topic.as_str());
    let missing = sources.filter(|send| is_owed(*send) || is_uncopied(*send));
    let missing = missing.zip(targets.iter().cycle()).zip(history.sends.len() as u64..);
    let missing = missing.map(|((source, target), id)| Send {
        id,
        load: u16::try_from(writes).expect("fewer loads than that"),
        partition: target.clone(),
        sent_ns: u64::MAX,
        done_ns: u64::MAX,
        outcome: SendOutcome::Unresolved,
        ..source.owned()
    });
    let missing: Vec<Send> = missing.collect();
    for send in missing {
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
