//! C-TXN-MARK, C-CMP-TXN and C-TXN-LSO: the transactions in the logs of all replicas at the end.
//!
//! The next marker of its producer decides about a batch. It must say what the producer was told, or what consumers
//! saw: C-CMP-TXN checks that in compacted topics, C-TXN-MARK in the others. C-TXN-MARK also checks the epochs of
//! markers and the order of states in `__transaction_state`. C-TXN-LSO demands that no transaction is left open.

use std::time::Duration;

use check::lost::ID_CROSSED;
use check::obstacle::obstacle;
use check::transactions::{Check, Facts, Tallies};
use check::{Reason, Violation};
use collections::SortedMap;
use history::Value;
use history::topics::named;
use protocol::messages::TransactionLogValue;
use protocol::run_time::Time;
use protocol::topics::{OFFSETS_TOPIC, TRANSACTIONS_TOPIC};
use protocol::{Bytes, LeaderEpoch, Offset, TopicPartition};

use crate::checks::transactions::stuck::why_no_marker;
use crate::disk::coordinator_log::{LogRecord, batch_records};
use crate::disk::damage::DAMAGED;
use crate::disk::reader::{DiskBatch, ReplicaLog};
use crate::model::Model;
use crate::model::coordinators::table::value;
use crate::run_end::{HostDisk, RunEnd};

check::rules! {
    EPOCH_BACK = "markers/epoch-back", "a producer epoch decreases within a log";
    FORMER_COORDINATOR = "markers/former-coordinator",
        "a log contains a transaction marker with a stale coordinator epoch", tags: [Transaction];
    NO_MARKER = "lso-advances/no-marker",
        "hanging transaction: no commit or abort marker follows a transactional batch",
        tags: [Transaction], also_in: ["version-1-hole"];
    WRONG_OUTCOME = "markers/wrong-outcome", "a commit or abort marker contradicts the transaction's outcome",
        tags: [Critical, DataLoss, Transaction], also_in: ["compaction-keeps-view", "version-1-hole"];
    IMPOSSIBLE_STEP = "markers/impossible-step",
        "__transaction_state contains an invalid state transition", tags: [Transaction];
    /// Not checked: a transaction that was prepared in the last second of the run.
    NEVER_COMPLETE = "lso-advances/never-complete",
        "hanging transaction: it never left PrepareCommit or PrepareAbort", tags: [Transaction];
}

check::reasons! {
    /// Used by `markers`. Covers one batch whose epoch decreases. A replica must have forgotten that producer between
    /// the two batches. Tested by `short_expiry_takes_any_marker`.
    PRODUCER_EXPIRED_BETWEEN_BATCHES: ByDesign = "producer-expired-between-batches",
        "the producer's state had expired between the two batches";
    /// Used by `lso-advances`. Covers one log, or an open transaction in it. Tested by `markers_wait_for_all_brokers`.
    DOWN: Exemption = "node-cannot-start", "the replica's broker cannot start because its disk is corrupt";
}

/// A transaction may time out just before the run ends. The run waits only for those that have been prepared for
/// this long.
const COMPLETION_TIME: Duration = Duration::from_secs(1);

/// The last record of a transactional id.
struct LastState {
    offset: i64,
    /// Its place in [`ORDER`].
    number: usize,
    state: TransactionLogValue,
}

pub fn judge(run: &RunEnd, model: &Model, facts: &Facts<'_>, tallies: &mut Tallies) {
    let is_checked = |log: &&ReplicaLog| {
        let it = &log.partition;
        it.topic == TRANSACTIONS_TOPIC || it.topic == OFFSETS_TOPIC || run.read_back.committed.contains_key(it)
    };
    for disk in &run.disks {
        let logs = model.parsed_disks.get(disk, &run.setup);
        tallies.of(Check::Stable).exempt(logs.damaged.iter().filter(is_checked).count(), DAMAGED);
        for log in logs.sound.iter().filter(is_checked) {
            let replica = LogOnDisk { facts, model, disk, log, is_down: run.spoilt.contains(&disk.node) };
            if log.partition.topic == TRANSACTIONS_TOPIC {
                replica.states(tallies);
            } else {
                replica.markers(&run.disks, tallies);
            }
        }
    }
}

/// When the last of those transactions was prepared that would count as hanging if the run ended now.
pub fn last_overdue_transaction(model: &Model, now: Time) -> Option<Time> {
    let mut last = None;
    for process in model.hosts.values().filter_map(|host| host.process.as_ref()) {
        for (partition, coordinator) in &process.coordinators {
            let Some(replica) = model.replica(process.node, partition) else { continue };
            for decision in coordinator.decisions.values() {
                if decision.completion.is_some_and(|offset| offset < replica.current_high_watermark()) {
                    continue;
                }
                let prepared_at = preparation_time(model, partition, decision.offset);
                last = last.max(prepared_at.filter(|at| *at + COMPLETION_TIME <= now));
            }
        }
    }
    last
}

/// When the PrepareCommit or PrepareAbort record at this offset was first appended. While its append still waits for
/// an fsync, the record is in the file already, and counts from when the coordinator wrote it.
fn preparation_time(model: &Model, partition: &TopicPartition, offset: Offset) -> Option<Time> {
    let log = model.committed_log(partition);
    let batch = log.and_then(|log| log.first_seen.range(..=(offset, LeaderEpoch(i32::MAX))).next_back());
    if let Some((_, seen)) = batch
        && offset <= seen.last
    {
        return Some(seen.at);
    }

    let coordinators = model.hosts.values().filter_map(|host| host.process.as_ref()?.coordinators.get(partition));
    let mut decisions = coordinators.flat_map(|coordinator| coordinator.decisions.values());
    decisions.find(|decision| decision.offset == offset).map(|decision| decision.known_at)
}

/// What a log has of a producer so far.
#[derive(Default)]
struct Written {
    epoch: i16,
    coordinator_epoch: i32,
    /// Its last batch, and its last marker.
    last: [Option<DiskBatch>; 2],
    /// The first offsets and the epochs of its batches with records since the last marker.
    open: Vec<(Offset, i16)>,
}

struct LogOnDisk<'a> {
    facts: &'a Facts<'a>,
    model: &'a Model,
    disk: &'a HostDisk,
    log: &'a ReplicaLog,
    is_down: bool,
}

impl LogOnDisk<'_> {
    fn at(&self, violation: Violation, offset: Offset) -> Violation {
        violation.with_place("batch", (&self.log.partition, offset)).with("disk", &*self.disk.host)
    }

    /// A leader forgets the epochs of a producer when that expires.
    fn expired(&self, producer: i64, before: Option<DiskBatch>, batch: &DiskBatch) -> Option<Reason> {
        let partition = &self.log.partition;
        let appended_at = |batch: &DiskBatch| {
            Some(self.model.committed_log(partition)?.first_seen.get(&(batch.base, batch.epoch))?.at)
        };
        // A leader knows a batch from when it writes it, which a stalled disk may complete much later.
        let before = before?;
        let versions = self.model.partitions.get(partition).and_then(|it| it.written.producers.get(&producer));
        let known_at = versions.and_then(|it| it.written_at(before.base, before.epoch)).or(appended_at(&before));
        let between = known_at.unwrap_or(Time::ZERO)..=appended_at(batch).unwrap_or(Time::NEVER);
        let mut expiries = self.model.coordinators.forgotten.get(&(partition.clone(), producer))?.iter();
        expiries.any(|at| between.contains(at)).then_some(PRODUCER_EXPIRED_BETWEEN_BATCHES)
    }

    fn markers(&self, disks: &[HostDisk], tallies: &mut Tallies) {
        let mut producers: SortedMap<i64, Written> = SortedMap::new();
        for (batch, bytes) in self.log.contents(&self.disk.files) {
            let header = bytes.slice(0, 61).to_vec();
            let is_transactional = header[22] & 0x10 != 0;
            let is_marker = header[22] & 0x20 != 0;
            let is_empty = header[57..] == [0; 4];
            if !is_transactional {
                continue;
            }
            let id = i64::from_be_bytes(header[43..51].try_into().expect("eight bytes"));
            let epoch = i16::from_be_bytes([header[51], header[52]]);
            let written = producers.entry(id).or_default();
            // A producer with an open transaction does not expire.
            let may_expire = written.open.is_empty();
            let before = written.last[0].replace(*batch);
            if epoch < std::mem::replace(&mut written.epoch, epoch) {
                let exemption = if may_expire { self.expired(id, before, batch) } else { None };
                tallies
                    .of(Check::Markers)
                    .count_violation(exemption, || self.at(Violation::of(EPOCH_BACK), batch.base));
            }
            if !is_marker {
                written.open.extend((!is_empty).then_some((batch.base, epoch)));
                continue;
            }
            let Some((commits, coordinator_epoch)) = records(bytes.to_vec()).first().and_then(marker) else { continue };
            let before = written.last[1].replace(*batch);
            if coordinator_epoch < std::mem::replace(&mut written.coordinator_epoch, coordinator_epoch) {
                tallies.of(Check::Markers).count_violation(self.expired(id, before, batch), || {
                    self.at(Violation::of(FORMER_COORDINATOR), batch.base)
                });
            } else {
                tallies.of(Check::Markers).judged += 1;
            }
            for (base, epoch) in written.open.drain(..) {
                self.outcome((id, epoch), base, (batch.base, commits), tallies);
            }
        }
        tallies.of(Check::Stable).judged += 1;

        // The final read does not wait for a transaction whose records have all been deleted, so its timeout may not
        // have passed yet.
        let start = self.facts.run.read_back.partitions.get(&self.log.partition).map_or(Offset::ZERO, |it| it.start);
        for (id, written) in &producers {
            let Some(&(base, epoch)) = written.open.iter().find(|(base, _)| *base >= start) else { continue };
            let stuck = why_no_marker(self.model, disks, &self.log.partition, *id, base..self.log.end);
            if let Some(why) = self.is_down.then_some(DOWN).or(stuck) {
                tallies.of(Check::Stable).exempt(1, why);
            } else if self.model.coordinators.crossings.has_producer_crossed(*id) {
                tallies.of(Check::Stable).exempt(1, ID_CROSSED);
            } else {
                let violation = self.at(Violation::of(NO_MARKER), base);
                self.facts.hangs(tallies, &self.log.partition, |it| it.producer == (*id, epoch), violation);
            }
        }
    }

    /// Checks the marker that follows the batch at `base`.
    fn outcome(&self, producer: (i64, i16), base: Offset, (at, commits): (Offset, bool), tallies: &mut Tallies) {
        let facts = self.facts;
        let send = facts.acknowledged.get(&self.log.partition).and_then(|sends| sends.get(&base));
        let writer = send.and_then(|send| facts.writer(Value::Of(send.id)));
        // A replica that is not in sync may have another batch at this offset.
        let Some((index, _)) = writer.filter(|(_, writer)| writer.producer == producer) else { return };
        if facts.is_committed(index) == Some(!commits) {
            let check = if self.log.compacted { Check::Compaction } else { Check::Markers };
            let says = format!("{} at offset {at}", if commits { "COMMIT" } else { "ABORT" });
            let violation = Violation::of(WRONG_OUTCOME);
            facts.record_violation(
                tallies,
                check,
                index,
                self.at(violation, base).with("marker", says).about_offsets([at]),
            );
        } else {
            tallies.of(Check::Compaction).judged += u64::from(self.log.compacted);
        }
    }

    /// Whether the record at this offset was appended so late that its transaction had no time to complete.
    fn is_recent(&self, offset: Offset) -> bool {
        let prepared_at = preparation_time(self.model, &self.log.partition, offset);
        prepared_at.is_some_and(|at| at + COMPLETION_TIME > Time(self.facts.run.ended_ns))
    }

    fn states(&self, tallies: &mut Tallies) {
        let mut last: SortedMap<Bytes, LastState> = SortedMap::new();
        // Compaction has removed no record between these offsets.
        let mut whole = 0..0;
        for record in self.log.contents(&self.disk.files).flat_map(|(_, bytes)| records(bytes.to_vec())) {
            whole = if record.offset == whole.end { whole.start } else { record.offset }..record.offset + 1;
            let before = last.remove(&record.key);
            let Some((next, state)) = record.value.as_ref().and_then(state) else { continue };
            last.insert(record.key, LastState { offset: record.offset, number: next, state });
            let Some(LastState { number: before, .. }) = before.filter(|it| whole.contains(&it.offset)) else {
                continue;
            };
            tallies.of(Check::Markers).judged += 1;
            if !ORDER[before].1.contains(&next) {
                let step = format!("{} after {}", ORDER[next].0, ORDER[before].0);
                let violation = Violation::of(IMPOSSIBLE_STEP);
                tallies
                    .of(Check::Markers)
                    .record_violation(|| self.at(violation, Offset(record.offset)).with("step", step));
            }
        }
        for LastState { offset, number, state } in last.values().filter(|it| ORDER[it.number].0.starts_with("Prepare"))
        {
            if self.is_recent(Offset(*offset)) {
                instrument::sometimes!("transaction_prepared_at_the_end");
                continue;
            }
            let needs = |partition: &TopicPartition| {
                let TopicPartition { topic, partition: index } = named(partition);
                let mut topics = state.transaction_partitions.iter().flatten();
                *partition == self.log.partition
                    || topics.any(|it| it.topic == topic && it.partition_ids.contains(&index))
            };
            let exemption = self.is_down.then_some(DOWN).or_else(|| obstacle(self.facts.run, needs));
            tallies.of(Check::Stable).count_violation(exemption, || {
                let violation = Violation::of(NEVER_COMPLETE);
                self.at(violation, Offset(*offset)).with("state", ORDER[*number].0)
            });
        }
    }
}

fn records(batch: Vec<u8>) -> Vec<LogRecord> {
    let mut records = Vec::new();
    batch_records(&Bytes::from(batch), &mut records);
    records
}

/// Whether a marker commits, and the epoch of its coordinator. Key and value begin with a version of two bytes.
fn marker(record: &LogRecord) -> Option<(bool, i32)> {
    let epoch = record.value.as_ref()?.get(2..)?.first_chunk()?;
    Some((*record.key.get(3)? == 1, i32::from_be_bytes(*epoch)))
}

/// Each state by its number: its name, and the states that may follow it.
const ORDER: [(&str, &[usize]); 6] = [
    ("Empty", &[0, 1, 3]),
    ("Ongoing", &[1, 2, 3]),
    ("PrepareCommit", &[4]),
    ("PrepareAbort", &[5]),
    ("CompleteCommit", &[0, 1, 3]),
    ("CompleteAbort", &[0, 1, 3]),
];

fn state(bytes: &Bytes) -> Option<(usize, TransactionLogValue)> {
    let state: TransactionLogValue = value(bytes)?;
    Some((usize::try_from(state.transaction_status).ok().filter(|number| *number < ORDER.len())?, state))
}
