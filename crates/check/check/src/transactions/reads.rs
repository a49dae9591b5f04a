//! C-TXN-ISO and C-TXN-CYCLE: what consumers got from topics with transactions.
//!
//! In Jepsen's words C-TXN-ISO finds aborted reads (G1a), reads before the commit and skips of a poll, and C-TXN-CYCLE
//! finds circular information flow (G1c). The writes of two transactions may interleave in Kafka (G0), so the order of
//! offsets is no dependency.

use collections::SortedMap;
use history::{ClientId, PartitionIndex, Read, Seconds, Value};
use protocol::Offset;
use protocol::run_time::Time;

use super::facts::{Check, Facts, Tallies};
use crate::groups::advances::REPLACED;
use crate::judgement::Violation;
use crate::keyed::COMPACTED;
use crate::lost::{ID_CROSSED, legally_lost};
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

pub fn judge(facts: &Facts<'_>, tallies: &mut Tallies) {
    let history = &facts.run.history;
    let mut positions: SortedMap<(ClientId, PartitionIndex), (Offset, Value)> = SortedMap::new();
    let reads = history.reads.iter().enumerate();
    for (index, read) in reads.filter(|(_, read)| facts.run.setup.is_transacted(history.partition_of(*read))) {
        let before = positions.insert(read.reader(), (read.offset, read.value));
        let before = if facts.run.seeks.contains(&index) { None } else { before };
        let wrong = too_early(facts, read).or_else(|| skipped(facts, before?, read));
        let Some((blame, violation)) = wrong else {
            tallies.of(Check::Isolation).judged += 1;
            continue;
        };
        let reader = format!("{} at {}", history.client(read.load, read.client), Seconds(read.at_ns));
        let mut violation = violation
            .with_place("read", (history.partition_of(read), read.offset))
            .with("reader", reader)
            .about_times([read.at_ns]);
        violation.at_ns = Some(read.at_ns);
        match blame {
            Blame::Transaction(writer) => facts.record_violation(tallies, Check::Isolation, writer, violation),
            Blame::Log(exemption) => tallies.of(Check::Isolation).count_violation(exemption, || violation),
        }
    }
    tallies.of(Check::Isolation).exempt(facts.keyed.mistaken.len(), ID_CROSSED);
    plain_records(facts, tallies);
    cycles(facts, tallies);
}

/// The final reading with `read_committed` has the acknowledged records that are in no transaction.
fn plain_records(facts: &Facts<'_>, tallies: &mut Tallies) {
    let run = facts.run;
    for (partition, sends) in &facts.acknowledged {
        let Some((view, later)) = run.read_back.committed.get(*partition).zip(run.read_back.partitions.get(*partition))
        else {
            continue;
        };
        for (offset, send) in sends.iter().filter(|(_, send)| facts.writer(Value::Of(send.id)).is_none()) {
            let is_there = later.at(*offset) == Some(Value::Of(send.id));
            if is_there && view.lacks(*offset) {
                let exemption = facts.keyed.may_be_gone(*send, *offset, Time(run.ended_ns)).then_some(COMPACTED);
                tallies.of(Check::Isolation).count_violation(exemption, || {
                    Violation::of(PLAIN_RECORD_HIDDEN).with_place("hidden", (partition, *offset))
                });
            }
        }
    }
}

/// What a wrong read is about.
enum Blame {
    /// The transaction with this index.
    Transaction(usize),
    /// A record by itself, which may have an exemption.
    Log(Option<Reason>),
}

fn too_early(facts: &Facts<'_>, read: Read) -> Option<(Blame, Violation)> {
    if !facts.run.history.reading_committed.contains(&read.load) {
        return None;
    }
    let (index, writer) = facts.writer(read.value)?;
    let violation = match writer.asked_ns {
        None => Violation::of(ABORTED_READ),
        Some(asked_ns) if read.at_ns < asked_ns => Violation::of(OPEN_READ),
        Some(_) => return None,
    };
    Some((Blame::Transaction(index), violation))
}

/// A record between two reads that the consumer had to get. A consumer that passes the last stable offset either skips
/// one, or reads it too early.
fn skipped(facts: &Facts<'_>, (before, value): (Offset, Value), read: Read) -> Option<(Blame, Violation)> {
    let history = &facts.run.history;
    let partition = history.partition_of(read);
    let reads_committed = history.reading_committed.contains(&read.load);
    // An election explains the gap only if the consumer was reading the log that it lost.
    let sent_ns = history.sent_ns(value).min(history.sent_ns(read.value));
    let between = facts.acknowledged.get(partition)?.range(before.plus(1).min(read.offset)..read.offset);
    let owed = between.filter_map(|(offset, send)| {
        let writer = if reads_committed { facts.writer(Value::Of(send.id)).map(|(index, _)| index) } else { None };
        let is_owed = writer.is_none_or(|index| facts.is_committed(index) == Some(true));
        is_owed.then(|| {
            let exemption = (facts.keyed.may_be_gone(*send, *offset, Time(read.at_ns)).then_some(COMPACTED))
                .or_else(|| facts.keyed.lost(*send, *offset))
                .or_else(|| legally_lost(facts.run, partition, *offset, sent_ns).then_some(REPLACED));
            match writer {
                Some(index) if exemption.is_none() => (*offset, Blame::Transaction(index)),
                _ => (*offset, Blame::Log(exemption)),
            }
        })
    });
    let (offset, blame) = owed.min_by_key(|(_, blame)| match blame {
        Blame::Transaction(index) => u8::from(facts.upsets[*index].is_some()),
        Blame::Log(exemption) => 2 * u8::from(exemption.is_some()),
    })?;
    let violation = Violation::of(SKIPPED);
    Some((blame, violation.with_place("skipped", (partition, offset))))
}

/// A transaction depends on those whose records it has read, and on the one before it of its client. A search in depth
/// finds a transaction that depends on itself.
fn cycles(facts: &Facts<'_>, tallies: &mut Tallies) {
    let transactions = &facts.run.history.transactions;
    let mut last = SortedMap::new();
    let mut edges: Vec<Vec<usize>> = Vec::new();
    for (index, it) in transactions.iter().enumerate() {
        let read = it.inputs.iter().filter_map(|input| Some(facts.writer(input.value)?.0));
        edges.push(read.chain(last.insert(it.client_id(), index)).collect());
        tallies.of(Check::Cycle).judged += edges[index].len() as u64;
    }
    // The search uses up the edges, so it follows each of them once.
    let mut is_on_path = vec![false; edges.len()];
    for root in 0..edges.len() {
        let mut path = vec![root];
        while let Some(&at) = path.last() {
            is_on_path[at] = true;
            match edges[at].pop() {
                Some(next) if is_on_path[next] => {
                    let cycle = path.iter().skip_while(|it| **it != next).map(|it| &transactions[*it]);
                    let cycle: Vec<String> =
                        cycle.take(8).map(|it| format!("{} begun at {}", it.id, Seconds(it.began_ns))).collect();
                    let violation = Violation::of(CYCLE).with("cycle", cycle.join(", "));
                    return facts.record_violation(tallies, Check::Cycle, next, violation);
                }
                Some(next) => path.push(next),
                None => {
                    is_on_path[at] = false;
                    path.pop();
                }
            }
        }
    }
}
