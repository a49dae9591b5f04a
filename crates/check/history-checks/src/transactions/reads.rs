//! `read-committed` (C-TXN-ISO) and `no-cycle` (C-TXN-CYCLE): checks which records consumers received from
//! transactional topics.
//!
//! In Jepsen's terms, `read-committed` finds aborted reads (G1a), reads before the commit and poll skips, and
//! `no-cycle` finds circular information flow (G1c). Kafka lets the writes of two transactions interleave (G0), so the
//! order of offsets does not count as a dependency.

use collections::SortedMap;
use history::{ClientId, PartitionIndex, Read, Seconds, Value};
use protocol::Offset;
use protocol::run_time::Time;

use super::facts::{Check, Facts, Tallies};
use crate::compaction_model::COMPACTED;
use crate::data_loss::{TRANSACTIONAL_ID_LOST_DATA, may_be_lost};
use crate::groups::advances::OFFSET_REUSED;
use crate::judgement::Violation;
use crate::reason::Reason;
use crate::rule::rules;

rules! {
    PLAIN_RECORD_HIDDEN = "read-committed/plain-record-hidden",
        "read_committed did not return a non-transactional record", tags: [ClientHarm, DataLoss, Transaction];
    ABORTED_READ = "read-committed/aborted-read", "read_committed returned a record from an aborted transaction",
        tags: [ClientHarm, DataLoss, Transaction], also_in: ["version-1-hole"];
    OPEN_READ = "read-committed/open-read", "read_committed returned a record from an open transaction",
        tags: [ClientHarm, DataLoss, Transaction], also_in: ["version-1-hole"];
    SKIPPED = "read-committed/skipped", "a consumer skipped a record that is visible at its isolation level",
        tags: [ClientHarm, DataLoss];
    CYCLE = "no-cycle/cycle", "transactions have a dependency cycle";
}

/// The most transactions of a dependency cycle that a violation lists.
const MAX_LISTED_TRANSACTIONS: usize = 8;

/// Runs `read-committed` and `no-cycle`.
pub(crate) fn check_reads(facts: &Facts<'_>, tallies: &mut Tallies) {
    let history = &facts.run.history;
    let mut positions: SortedMap<(ClientId, PartitionIndex), (Offset, Value)> = SortedMap::new();
    let reads = history.reads.iter().enumerate();
    for (index, read) in reads.filter(|(_, read)| facts.run.setup.is_transacted(history.partition_of(*read))) {
        let previous = positions.insert(read.reader(), (read.offset, read.value));
        let previous = if facts.run.seeks.contains(&index) { None } else { previous };
        let problem = check_read_follows_commit(facts, read).or_else(|| check_nothing_skipped(facts, previous?, read));
        let Some((subject, violation)) = problem else {
            tallies.of(Check::Isolation).checked += 1;
            continue;
        };

        let reader = format!("{} at {}", history.client(read.load, read.client), Seconds(read.at_ns));
        let mut violation = violation
            .with_place("read", (history.partition_of(read), read.offset))
            .with("reader", reader)
            .about_times([read.at_ns]);
        violation.at_ns = Some(read.at_ns);
        match subject {
            Subject::Transaction(writer) => facts.record_violation(tallies, Check::Isolation, writer, violation),
            Subject::Record(exemption) => tallies.of(Check::Isolation).count_violation(exemption, || violation),
        }
    }

    tallies.of(Check::Isolation).exempt(facts.compaction_model.false_duplicates.len(), TRANSACTIONAL_ID_LOST_DATA);
    check_non_transactional_records(facts, tallies);
    check_no_cycle(facts, tallies);
}

/// Checks that the final `read_committed` read-back has every acknowledged record that belongs to no transaction.
fn check_non_transactional_records(facts: &Facts<'_>, tallies: &mut Tallies) {
    let run = facts.run;
    for (partition, sends) in &facts.acknowledged {
        let Some((committed_log, full_log)) =
            run.read_back.committed.get(*partition).zip(run.read_back.partitions.get(*partition))
        else {
            continue;
        };
        for (offset, send) in sends.iter().filter(|(_, send)| facts.transaction_of(Value::Of(send.id)).is_none()) {
            let is_stored = full_log.at(*offset) == Some(Value::Of(send.id));
            if is_stored && committed_log.lacks(*offset) {
                let exemption =
                    facts.compaction_model.may_be_compacted(*send, *offset, Time(run.ended_ns)).then_some(COMPACTED);
                tallies.of(Check::Isolation).count_violation(exemption, || {
                    Violation::of(PLAIN_RECORD_HIDDEN).with_place("hidden", (partition, *offset))
                });
            }
        }
    }
}

/// What a violation of `read-committed` is attributed to.
enum Subject {
    /// The transaction with this index. The violation is exempt if that transaction was disrupted.
    Transaction(usize),
    /// A single record, with its exemption if it has one.
    Record(Option<Reason>),
}

/// Checks that a `read_committed` consumer did not receive a record before the record's producer requested the commit.
fn check_read_follows_commit(facts: &Facts<'_>, read: Read) -> Option<(Subject, Violation)> {
    if !facts.run.history.reading_committed.contains(&read.load) {
        return None;
    }
    let (index, writer) = facts.transaction_of(read.value)?;
    let violation = match writer.asked_ns {
        None => Violation::of(ABORTED_READ),
        Some(asked_ns) if read.at_ns < asked_ns => Violation::of(OPEN_READ),
        Some(_) => return None,
    };
    Some((Subject::Transaction(index), violation))
}

/// Checks that a consumer skipped no visible record between its previous read and this one. A consumer that moves past
/// the last stable offset either skips a record, or receives one too early.
fn check_nothing_skipped(
    facts: &Facts<'_>,
    (previous, previous_value): (Offset, Value),
    read: Read,
) -> Option<(Subject, Violation)> {
    let history = &facts.run.history;
    let partition = history.partition_of(read);
    let reads_committed = history.reading_committed.contains(&read.load);
    // An election explains the gap only if the consumer was reading the log that the election lost.
    let sent_ns = history.sent_ns(previous_value).min(history.sent_ns(read.value));
    let in_gap = facts.acknowledged.get(partition)?.range(previous.plus(1).min(read.offset)..read.offset);

    let missed_records = in_gap.filter_map(|(offset, send)| {
        let writer =
            if reads_committed { facts.transaction_of(Value::Of(send.id)).map(|(index, _)| index) } else { None };
        let is_visible = writer.is_none_or(|index| facts.is_committed(index) == Some(true));
        is_visible.then(|| {
            let exemption =
                (facts.compaction_model.may_be_compacted(*send, *offset, Time(read.at_ns)).then_some(COMPACTED))
                    .or_else(|| facts.compaction_model.loss_exemption(*send, *offset))
                    .or_else(|| may_be_lost(facts.run, partition, *offset, sent_ns).then_some(OFFSET_REUSED));
            match writer {
                Some(index) if exemption.is_none() => (*offset, Subject::Transaction(index)),
                _ => (*offset, Subject::Record(exemption)),
            }
        })
    });

    // Report the most serious case: a record without an exemption, then a disrupted transaction, then an exempt record.
    let (offset, subject) = missed_records.min_by_key(|(_, subject)| match subject {
        Subject::Transaction(index) => u8::from(facts.disruptions[*index].is_some()),
        Subject::Record(exemption) => 2 * u8::from(exemption.is_some()),
    })?;
    let violation = Violation::of(SKIPPED);
    Some((subject, violation.with_place("skipped", (partition, offset))))
}

/// Checks that no transaction depends on itself. A transaction depends on the transactions whose records it read, and
/// on the previous transaction of the same client.
fn check_no_cycle(facts: &Facts<'_>, tallies: &mut Tallies) {
    let transactions = &facts.run.history.transactions;
    let mut previous_of_client = SortedMap::new();
    let mut dependencies: Vec<Vec<usize>> = Vec::new();
    for (index, it) in transactions.iter().enumerate() {
        let input_writers = it.inputs.iter().filter_map(|input| Some(facts.transaction_of(input.value)?.0));
        dependencies.push(input_writers.chain(previous_of_client.insert(it.client_id(), index)).collect());
        tallies.of(Check::Cycle).checked += dependencies[index].len() as u64;
    }

    // Search depth first. The search removes each dependency that it follows, so it follows each one only once.
    let mut is_on_path = vec![false; dependencies.len()];
    for root in 0..dependencies.len() {
        let mut path = vec![root];
        while let Some(&current) = path.last() {
            is_on_path[current] = true;
            match dependencies[current].pop() {
                Some(next) if is_on_path[next] => {
                    let cycle = path.iter().skip_while(|it| **it != next).map(|it| &transactions[*it]);
                    let cycle: Vec<String> = cycle
                        .take(MAX_LISTED_TRANSACTIONS)
                        .map(|it| format!("{} begun at {}", it.id, Seconds(it.began_ns)))
                        .collect();
                    let violation = Violation::of(CYCLE).with("cycle", cycle.join(", "));
                    return facts.record_violation(tallies, Check::Cycle, next, violation);
                }
                Some(next) => path.push(next),
                None => {
                    is_on_path[current] = false;
                    path.pop();
                }
            }
        }
    }
}
