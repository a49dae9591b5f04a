//! C-TXN-MARK, C-CMP-TXN and C-TXN-LSO: the transactions in the logs of all replicas at the end of the run.
//!
//! A transactional batch is committed or aborted by the next marker of its producer. That marker must agree with what
//! the producer was told and with what consumers saw. C-CMP-TXN checks this in compacted topics, and C-TXN-MARK in the
//! others. C-TXN-MARK also checks the epochs of markers, and the state transitions in `__transaction_state`. C-TXN-LSO
//! requires that no transaction is left open.

use std::time::Duration;

use collections::SortedMap;
use history::Value;
use history::topics::named;
use history_checks::Tag;
use history_checks::data_loss::TRANSACTIONAL_ID_LOST_DATA;
use history_checks::obstacle::find_obstacle;
use history_checks::transactions::{Check, Facts, Tallies};
use history_checks::{Reason, Violation};
use protocol::batch::HEADER_SIZE;
use protocol::messages::TransactionLogValue;
use protocol::run_time::Time;
use protocol::topics::{OFFSETS_TOPIC, TRANSACTIONS_TOPIC};
use protocol::{Bytes, LeaderEpoch, Offset, TopicPartition};

use crate::checks::transactions::state::Phase;
use crate::checks::transactions::stuck::why_no_marker;
use crate::disk::coordinator_log::{LogRecord, read_batch_records};
use crate::disk::damage::DAMAGED;
use crate::disk::reader::{DiskBatch, ReplicaLog};
use crate::host_disk::HostDisk;
use crate::model::Model;
use crate::model::coordinators::table::decode_value;
use crate::model::partition::committed::BatchId;
use crate::run_end::RunEnd;

history_checks::rules! {
    EPOCH_DECREASED = "markers/epoch-back", "a producer epoch decreases within a log";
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

history_checks::reasons! {
    /// Used by `check_markers`. Covers one batch whose epoch decreases. A replica must have forgotten that producer
    /// between
    /// the two batches. Tested by `short_expiry_takes_any_marker`.
    PRODUCER_EXPIRED_BETWEEN_BATCHES: ByDesign = "producer-expired-between-batches",
        "the producer's state had expired between the two batches";
    /// Used by `lso-advances`. Covers one log, or an open transaction in it. Tested by `markers_wait_for_all_brokers`.
    NODE_CANNOT_START: Exemption = "node-cannot-start", "the replica's broker cannot start because its disk is corrupt";
}

/// How long a prepared transaction may take to complete. A transaction may time out just before the run ends, so only
/// one that has been prepared for at least this long counts as hanging.
const COMPLETION_TIME: Duration = Duration::from_secs(1);

// The byte positions of fields in a batch header, and the bits in the low byte of its attributes.
const ATTRIBUTES_LOW_BYTE_AT: usize = 22;
const PRODUCER_ID_AT: usize = 43;
const PRODUCER_EPOCH_AT: usize = 51;
const RECORD_COUNT_AT: usize = 57;
const TRANSACTIONAL_BIT: u8 = 0x10;
const CONTROL_BIT: u8 = 0x20;

/// The last record of a transactional id in `__transaction_state`.
struct LastState {
    offset: i64,
    epoch: LeaderEpoch,
    phase: Phase,
    state: TransactionLogValue,
}

/// Checks every readable replica of `__transaction_state`, `__consumer_offsets` and the topics that were read back.
pub(crate) fn check_final_logs(run: &RunEnd, model: &Model, facts: &Facts<'_>, tallies: &mut Tallies) {
    let is_checked = |log: &&ReplicaLog| {
        let partition = &log.partition;
        partition.topic == TRANSACTIONS_TOPIC
            || partition.topic == OFFSETS_TOPIC
            || run.read_back.committed.contains_key(partition)
    };
    for disk in &run.disks {
        let logs = model.parsed_disks.get_or_parse(disk, &run.setup, model.is_outside);
        tallies.of(Check::LastStableOffset).exempt(logs.damaged.iter().filter(is_checked).count(), DAMAGED);
        for log in logs.intact.iter().filter(is_checked) {
            let replica = LogOnDisk { facts, model, disk, log, is_down: run.spoilt.contains(&disk.node) };
            if log.partition.topic == TRANSACTIONS_TOPIC {
                replica.check_state_log(tallies);
            } else {
                replica.check_markers(&run.disks, tallies);
            }
        }
    }
}

/// Among the transactions that would count as hanging if the run ended now, the latest time at which one was prepared.
pub fn last_overdue_transaction(model: &Model, now: Time) -> Option<Time> {
    let mut last = None;
    for process in model.hosts.values().filter_map(|host| host.process.as_ref()) {
        for (partition, coordinator) in &process.coordinators {
            let Some(replica) = model.replica(process.node, partition) else { continue };
            // From outside, only the role shows that a coordinator has resigned.
            if model.is_outside && !replica.role.now().is_leader() {
                continue;
            }
            let committed_end = replica.current_high_watermark().max(model.replicated_end(partition));
            for decision in coordinator.prepared_transactions.values() {
                if decision.completion_offset.is_some_and(|offset| offset < committed_end) {
                    continue;
                }
                let prepared_at = preparation_time(model, partition, decision.offset);
                last = last.max(prepared_at.filter(|at| *at + COMPLETION_TIME <= now));
            }
        }
    }
    last
}

/// When the PrepareCommit or PrepareAbort record at this offset was first appended. A record whose append is still
/// waiting for an fsync is already in the file, and counts from when the coordinator wrote it.
fn preparation_time(model: &Model, partition: &TopicPartition, offset: Offset) -> Option<Time> {
    let log = model.committed_log(partition);
    let batch = log.and_then(|log| log.first_appends.range(..=(offset, LeaderEpoch(i32::MAX))).next_back());
    if let Some((_, seen)) = batch
        && offset <= seen.last
    {
        return Some(seen.at);
    }

    let coordinators = model.hosts.values().filter_map(|host| host.process.as_ref()?.coordinators.get(partition));
    let mut decisions = coordinators.flat_map(|coordinator| coordinator.prepared_transactions.values());
    decisions.find(|decision| decision.offset == offset).map(|decision| decision.known_at)
}

/// The state of one producer while a log is read from its start.
#[derive(Default)]
struct ProducerInLog {
    epoch: i16,
    coordinator_epoch: i32,
    last_batch: Option<DiskBatch>,
    last_marker: Option<DiskBatch>,
    /// The base offset and the producer epoch of each data batch since the producer's last marker.
    open: Vec<(Offset, i16)>,
}

/// One replica's log at the end of the run.
struct LogOnDisk<'a> {
    facts: &'a Facts<'a>,
    model: &'a Model,
    disk: &'a HostDisk,
    log: &'a ReplicaLog,
    /// Whether the broker cannot start because its disk is corrupt.
    is_down: bool,
}

impl LogOnDisk<'_> {
    fn add_location(&self, violation: Violation, offset: Offset) -> Violation {
        violation.with_place("batch", (&self.log.partition, offset)).with("disk", &*self.disk.host)
    }

    /// Returns an exemption if a replica expired the producer between the batches `before` and `batch`. A leader
    /// forgets the epochs of an expired producer.
    fn why_producer_expired(&self, producer: i64, before: Option<DiskBatch>, batch: &DiskBatch) -> Option<Reason> {
        let partition = &self.log.partition;
        let appended_at = |batch: &DiskBatch| {
            Some(self.model.committed_log(partition)?.first_appends.get(&(batch.base, batch.epoch))?.at)
        };

        // A leader knows a batch as soon as it begins the append, which a stalled disk may complete much later.
        let before = before?;
        let versions = self.model.partitions.get(partition).and_then(|it| it.written.producers.get(&producer));
        let known_at = versions.and_then(|it| it.written_at(before.base, before.epoch)).or(appended_at(&before));
        let between = known_at.unwrap_or(Time::ZERO)..=appended_at(batch).unwrap_or(Time::NEVER);
        if self.model.is_outside {
            return self.model.why_producer_may_have_expired(partition, producer, [*between.start(), *between.end()]);
        }
        let mut expiries = self.model.coordinators.producer_expirations.get(&(partition.clone(), producer))?.iter();
        expiries.any(|at| between.contains(at)).then_some(PRODUCER_EXPIRED_BETWEEN_BATCHES)
    }

    /// Checks the epochs and the outcomes of all transactional batches and markers, and that no transaction stays open.
    fn check_markers(&self, disks: &[HostDisk], tallies: &mut Tallies) {
        let mut producers: SortedMap<i64, ProducerInLog> = SortedMap::new();
        for (batch, bytes) in self.log.contents(&self.disk.files) {
            let header = bytes.slice(0, HEADER_SIZE).to_vec();
            let is_transactional = header[ATTRIBUTES_LOW_BYTE_AT] & TRANSACTIONAL_BIT != 0;
            let is_marker = header[ATTRIBUTES_LOW_BYTE_AT] & CONTROL_BIT != 0;
            let is_empty = header[RECORD_COUNT_AT..] == [0; 4];
            if !is_transactional {
                continue;
            }
            let id = i64::from_be_bytes(header[PRODUCER_ID_AT..PRODUCER_EPOCH_AT].try_into().expect("eight bytes"));
            let epoch = i16::from_be_bytes([header[PRODUCER_EPOCH_AT], header[PRODUCER_EPOCH_AT + 1]]);
            let producer_state = producers.entry(id).or_default();

            // The producer epoch may decrease only after an expiry, and a producer with an open transaction does not
            // expire.
            let may_expire = producer_state.open.is_empty();
            let before = producer_state.last_batch.replace(*batch);
            if epoch < std::mem::replace(&mut producer_state.epoch, epoch) {
                let exemption = if may_expire { self.why_producer_expired(id, before, batch) } else { None };
                tallies
                    .of(Check::Markers)
                    .count_violation(exemption, || self.add_location(Violation::of(EPOCH_DECREASED), batch.base));
            }
            if !is_marker {
                producer_state.open.extend((!is_empty).then_some((batch.base, epoch)));
                continue;
            }

            // A marker must not come from an older coordinator, and ends all open batches of its producer.
            let Some((commits, coordinator_epoch)) = parse_records(bytes.to_vec()).first().and_then(parse_marker)
            else {
                continue;
            };
            let before = producer_state.last_marker.replace(*batch);
            if coordinator_epoch < std::mem::replace(&mut producer_state.coordinator_epoch, coordinator_epoch) {
                tallies.of(Check::Markers).count_violation(self.why_producer_expired(id, before, batch), || {
                    self.add_location(Violation::of(FORMER_COORDINATOR), batch.base)
                });
            } else {
                tallies.of(Check::Markers).checked += 1;
            }
            for (base, epoch) in producer_state.open.drain(..) {
                self.check_outcome((id, epoch), base, (batch.base, commits), tallies);
            }
        }
        tallies.of(Check::LastStableOffset).checked += 1;

        // The final read does not wait for a transaction whose records have all been deleted, so its timeout may not
        // have passed yet.
        let start = self.facts.run.read_back.partitions.get(&self.log.partition).map_or(Offset::ZERO, |it| it.start);
        for (id, producer_state) in &producers {
            let Some(&(base, epoch)) = producer_state.open.iter().find(|(base, _)| *base >= start) else { continue };
            let stuck_reason = why_no_marker(self.model, disks, &self.log.partition, *id, base..self.log.end);
            if let Some(why) = self.is_down.then_some(NODE_CANNOT_START).or(stuck_reason) {
                tallies.of(Check::LastStableOffset).exempt(1, why);
            } else if self.model.has_lost_batch_of(*id) {
                tallies.of(Check::LastStableOffset).exempt(1, TRANSACTIONAL_ID_LOST_DATA);
            } else {
                let violation = self.add_location(Violation::of(NO_MARKER), base);
                self.facts.count_hanging_transaction(
                    tallies,
                    &self.log.partition,
                    |it| it.producer == (*id, epoch),
                    violation,
                );
            }
        }
    }

    /// Checks that the marker which ends the batch at `base` agrees with the outcome that the clients saw.
    fn check_outcome(
        &self,
        producer: (i64, i16),
        base: Offset,
        (marker_offset, commits): (Offset, bool),
        tallies: &mut Tallies,
    ) {
        let facts = self.facts;
        let send = facts.acknowledged.get(&self.log.partition).and_then(|sends| sends.get(&base));
        let writer = send.and_then(|send| facts.transaction_of(Value::Of(send.id)));

        // An out-of-sync replica may have another producer's batch at this offset.
        let Some((index, _)) = writer.filter(|(_, writer)| writer.producer == producer) else { return };
        if facts.is_committed(index) == Some(!commits) {
            let check = if self.log.compacted { Check::Compaction } else { Check::Markers };
            let marker_text = format!("{} at offset {marker_offset}", if commits { "COMMIT" } else { "ABORT" });
            let violation = Violation::of(WRONG_OUTCOME);
            facts.record_violation(
                tallies,
                check,
                index,
                self.add_location(violation, base)
                    .tagged(Tag::Transaction)
                    .with("marker", marker_text)
                    .about_offsets([marker_offset]),
            );
        } else {
            tallies.of(Check::Compaction).checked += u64::from(self.log.compacted);
        }
    }

    /// Whether the record at this offset was appended so late that its transaction had no time to complete.
    fn is_recent(&self, offset: Offset) -> bool {
        let prepared_at = preparation_time(self.model, &self.log.partition, offset);
        prepared_at.is_some_and(|at| at + COMPLETION_TIME > Time(self.facts.run.ended_ns))
    }

    fn why_write_may_have_failed(&self, written: &LastState, (next, epoch): BatchId) -> Option<Reason> {
        // A new coordinator loads the failed record like any other.
        if epoch != written.epoch {
            return None;
        }
        let time_of = |offset| preparation_time(self.model, &self.log.partition, offset);
        let timeout = Duration::from_millis(written.state.transaction_timeout_ms.unsigned_abs().into());
        self.model.why_write_may_have_failed(
            &self.log.partition,
            (Offset(written.offset), epoch),
            [time_of(Offset(written.offset))?, time_of(next)?],
            timeout,
        )
    }

    /// Checks the state transitions in a partition of `__transaction_state`, and that no transaction stays prepared.
    fn check_state_log(&self, tallies: &mut Tallies) {
        let mut last_states: SortedMap<Bytes, LastState> = SortedMap::new();
        // The current run of consecutive offsets. Two states are compared only within such a run, because compaction
        // may have removed a state between them otherwise.
        let mut consecutive = 0..0;
        let records = self
            .log
            .contents(&self.disk.files)
            .flat_map(|(batch, bytes)| parse_records(bytes.to_vec()).into_iter().map(|record| (batch.epoch, record)));
        for (epoch, record) in records {
            let run_start = if record.offset == consecutive.end { consecutive.start } else { record.offset };
            consecutive = run_start..record.offset + 1;
            let before = last_states.remove(&record.key);
            let Some((phase, state)) = record.value.as_ref().and_then(parse_state) else { continue };
            last_states.insert(record.key, LastState { offset: record.offset, epoch, phase, state });
            let Some(before) = before.filter(|it| consecutive.contains(&it.offset)) else { continue };

            tallies.of(Check::Markers).checked += 1;
            if !phase.may_follow(before.phase) {
                let step = format!("{phase} after {}", before.phase);
                let violation = Violation::of(IMPOSSIBLE_STEP);
                let exemption = self.why_write_may_have_failed(&before, (Offset(record.offset), epoch));
                tallies.of(Check::Markers).violation_unless(exemption, || {
                    self.add_location(violation, Offset(record.offset)).with("step", step)
                });
            }
        }

        for LastState { offset, phase, state, .. } in
            last_states.values().filter(|it| matches!(it.phase, Phase::Prepare(_)))
        {
            if self.is_recent(Offset(*offset)) {
                instrument::sometimes!("transaction_prepared_at_the_end");
                continue;
            }

            // Completing the transaction needs this partition and all partitions of the transaction.
            let needs_partition = |partition: &TopicPartition| {
                let TopicPartition { topic, partition: index } = named(partition);
                let mut topics = state.transaction_partitions.iter().flatten();
                *partition == self.log.partition
                    || topics.any(|it| it.topic == topic && it.partition_ids.contains(&index))
            };
            let exemption =
                self.is_down.then_some(NODE_CANNOT_START).or_else(|| find_obstacle(self.facts.run, needs_partition));
            tallies.of(Check::LastStableOffset).count_violation(exemption, || {
                let violation = Violation::of(NEVER_COMPLETE);
                self.add_location(violation, Offset(*offset)).with("state", phase.to_string())
            });
        }
    }
}

fn parse_records(batch: Vec<u8>) -> Vec<LogRecord> {
    let mut records = Vec::new();
    read_batch_records(&Bytes::from(batch), &mut records);
    records
}

/// Returns whether a marker is a commit, and its coordinator epoch. Both key and value begin with a two-byte version.
fn parse_marker(record: &LogRecord) -> Option<(bool, i32)> {
    let epoch = record.value.as_ref()?.get(2..)?.first_chunk()?;
    Some((*record.key.get(3)? == 1, i32::from_be_bytes(*epoch)))
}

/// Parses a value of `__transaction_state`. Returns `None` if the value is unreadable or has an unknown status.
fn parse_state(bytes: &Bytes) -> Option<(Phase, TransactionLogValue)> {
    let state: TransactionLogValue = decode_value(bytes)?;
    Some((Phase::from_status(state.transaction_status)?, state))
}
