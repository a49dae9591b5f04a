//! Markers on their way to the leaders of partitions.
//!
//! A transaction whose outcome is committed needs a marker in each of its partitions. There is one request at a time to
//! each broker, with all markers that were due for it. A partition that no longer exists counts as done. When every
//! partition is done, the transaction is complete, and its record says so.

use std::collections::BTreeSet;

use collections::SortedMap;
use instrument::{Timer, TimerKind, inject};
use protocol::messages::write_txn_markers_request::{WritableTxnMarker, WritableTxnMarkerTopic};
use protocol::messages::{WriteTxnMarkersRequest, WriteTxnMarkersResponse};
use protocol::{ErrorCode, LeaderEpoch, Monotonic, NodeId, Str, TopicPartition};

use super::core::Core;
use super::event::{Effect, Flight};
use super::record::{NO_ID, Phase, Transaction};

const RETRY: Timer = Timer::fixed(TimerKind::Repeat, "the next attempt to write a transaction's markers");

/// The partitions of some transactions, by transactional id.
type Targets = SortedMap<Str, BTreeSet<TopicPartition>>;

/// See the module's documentation.
#[derive(Debug)]
pub struct Markers {
    epoch: LeaderEpoch,
    flights: u64,
    /// The partitions without a marker. Invariant: each of them is in exactly one of the fields below, and each
    /// transaction here is prepared and committed.
    open: Targets,
    /// Partitions whose markers will be in the next request to a broker.
    due: SortedMap<NodeId, Targets>,
    /// The requests that are not answered yet.
    sent: SortedMap<NodeId, (Flight, Targets)>,
    /// Partitions that wait for a change of the metadata: they have no leader.
    without_leader: Targets,
    /// Partitions whose leader has refused, and transactions without open partitions whose record was refused.
    failed: Targets,
    /// When `failed` is tried again.
    retry_at: Option<Monotonic>,
}

impl Markers {
    pub const fn new() -> Self {
        Self {
            epoch: LeaderEpoch::NONE,
            flights: 0,
            open: Targets::new(),
            due: SortedMap::new(),
            sent: SortedMap::new(),
            without_leader: Targets::new(),
            failed: Targets::new(),
            retry_at: None,
        }
    }

    /// Serves in this epoch from now on. What is under way goes on.
    pub fn elected(&mut self, core: &mut Core, epoch: LeaderEpoch) {
        self.epoch = epoch;
        self.metadata_changed(core);
    }

    /// Something about a transactional id was committed.
    pub fn committed(&mut self, core: &mut Core, id: Str) {
        let Some(transaction) = core.table.committed(&id).filter(|it| it.phase.is_prepared()) else { return };
        if self.open.contains_key(&id) {
            return;
        }
        let partitions = transaction.partitions.clone();
        self.open.insert(id.clone(), partitions.clone());
        self.route(core, id, partitions);
    }

    /// A record about a transactional id was refused. If it said that the transaction is complete, it is written again.
    pub fn refused(&mut self, core: &Core, id: Str) {
        let states = [core.table.committed(&id), core.table.newest(&id)];
        if states.iter().all(|state| state.is_some_and(|it| it.phase.is_prepared())) {
            self.open.insert(id.clone(), BTreeSet::new());
            self.fail(core, id, BTreeSet::new());
        }
    }

    /// Takes each partition to the queue of its leader.
    fn route(&mut self, core: &mut Core, id: Str, partitions: BTreeSet<TopicPartition>) {
        for partition in partitions {
            let mut registration = core.image.partition_named(&partition);
            inject!(markers_dropped_after_deletion if core.saw_deletion, registration = None);
            let Some(registration) = registration else {
                inject!(marker_awaits_deleted_topic, {
                    self.without_leader.entry(id.clone()).or_default().insert(partition);
                    continue;
                });
                // A partition that was deleted needs no marker.
                self.done(&id, &partition);
                continue;
            };

            let mut leader = core.image.live_broker(registration.leader);
            inject!(markers_wait_for_all_brokers if core.image.brokers().any(|it| it.fenced), leader = None);
            inject!(leaderless_marker_dropped if leader.is_none(), {
                self.done(&id, &partition);
                continue;
            });
            let queue = match leader {
                Some(broker) => self.due.entry(broker.id).or_default(),
                None => &mut self.without_leader,
            };
            queue.entry(id.clone()).or_default().insert(partition);
        }
        self.complete_if_done(core, id);
    }

    fn done(&mut self, id: &Str, partition: &TopicPartition) {
        if let Some(open) = self.open.get_mut(id) {
            open.remove(partition);
        }
    }

    fn fail(&mut self, core: &Core, id: Str, partitions: BTreeSet<TopicPartition>) {
        self.failed.entry(id).or_default().extend(partitions);
        let mut backoff = core.config.retry_backoff;
        inject!(refused_marker_rests, backoff *= 50);
        self.retry_at.get_or_insert(core.now.mono + backoff);
    }

    /// Writes that a transaction is complete, once all its partitions have their markers.
    fn complete_if_done(&mut self, core: &mut Core, id: Str) {
        if self.open.get(&id).is_none_or(|open| !open.is_empty()) {
            return;
        }
        self.open.remove(&id);
        let before = core.table.committed(&id).expect("an id with markers exists").clone();
        core.write(id.clone(), Some(completed(before, core.now.wall.0)));
        if !core.end_operation() {
            self.refused(core, id);
        }
    }

    /// The leaders of partitions may be others now, or the partitions gone.
    pub(crate) fn metadata_changed(&mut self, core: &mut Core) {
        let waiting = std::mem::take(&mut self.without_leader);
        let due = std::mem::take(&mut self.due).into_values().flatten();
        for (id, partitions) in waiting.into_iter().chain(due) {
            self.route(core, id, partitions);
        }
    }

    /// Tries again what has failed.
    pub fn tick(&mut self, core: &mut Core) {
        if self.retry_at.is_some_and(|at| at <= core.now.mono) {
            RETRY.ran_out(core.config.retry_backoff);
            self.retry_at = None;
            for (id, partitions) in std::mem::take(&mut self.failed) {
                self.route(core, id, partitions);
            }
        }
    }

    /// Sends what is due to brokers that have responded to everything before.
    pub fn send(&mut self, core: &mut Core) {
        for (broker, targets) in std::mem::take(&mut self.due) {
            if self.sent.contains_key(&broker) {
                self.due.insert(broker, targets);
                continue;
            }
            self.flights += 1;
            let flight = Flight { epoch: self.epoch, number: self.flights };
            let marker = |(id, partitions): (&Str, &BTreeSet<TopicPartition>)| {
                let transaction = core.table.committed(id).expect("an id with markers exists");
                marker(transaction, partitions, self.epoch)
            };
            let markers = targets.iter().map(marker).collect();
            core.send(Effect::SendMarkers {
                flight,
                broker,
                request: WriteTxnMarkersRequest { markers, ..Default::default() },
            });
            self.sent.insert(broker, (flight, targets));
        }
    }

    /// A broker has responded, or will not respond.
    pub fn on_response(&mut self, core: &mut Core, flight: Flight, response: Option<WriteTxnMarkersResponse>) {
        let Some(broker) = self.sent.iter().find(|(_, (sent, _))| *sent == flight).map(|(broker, _)| *broker) else {
            return;
        };
        let (_, targets) = self.sent.remove(&broker).expect("found just now");
        inject!(old_epoch_reply_drops_markers if flight.epoch != self.epoch, return);

        let results = response.map(|response| results(&response)).unwrap_or_default();
        for (id, partitions) in targets {
            let producer = core.table.committed(&id).expect("an id with markers exists").producer_id;
            let mut failed = BTreeSet::new();
            for partition in partitions {
                let mut error = results.get(&(producer, partition.clone())).copied().map(ErrorCode::from_code);
                inject!(tv2_strict_marker_epoch if error == Some(ErrorCode::InvalidProducerEpoch), error = None);
                inject!(unanswered_marker_done if error.is_none(), error = Some(ErrorCode::None));
                inject!(marker_dropped_at_storage_error if error == Some(ErrorCode::KafkaStorageError), continue);
                match error {
                    // With INVALID_PRODUCER_EPOCH the partition has a later epoch of the producer: this transaction is
                    // not open there any more.
                    Some(
                        ErrorCode::None
                        | ErrorCode::InvalidProducerEpoch
                        | ErrorCode::UnsupportedVersion
                        | ErrorCode::UnsupportedForMessageFormat,
                    ) => self.done(&id, &partition),
                    // There is a newer coordinator. This one will learn of it.
                    Some(ErrorCode::TransactionCoordinatorFenced) => {
                        self.without_leader.entry(id.clone()).or_default().insert(partition);
                    }
                    _ => drop(failed.insert(partition)),
                }
            }
            if !failed.is_empty() {
                self.fail(core, id.clone(), failed);
            }
            self.complete_if_done(core, id);
        }
    }

    /// When something is tried again.
    pub const fn deadline(&self) -> Option<Monotonic> {
        self.retry_at
    }

    pub fn check_invariants(&self, core: &Core) {
        let mut waiting = Targets::new();
        let sent = self.sent.values().map(|(_, targets)| targets);
        for targets in self.due.values().chain(sent).chain([&self.without_leader, &self.failed]) {
            for (id, partitions) in targets {
                let all = waiting.entry(id.clone()).or_default();
                let is_new = partitions.iter().all(|partition| all.insert(partition.clone()));
                assert!(is_new, "a marker of {id} is on its way twice");
            }
        }
        assert_eq!(self.open, waiting, "a marker was forgotten");
        assert_eq!(self.retry_at.is_some(), !self.failed.is_empty(), "nothing tries failed markers again");
        for (id, transaction) in core.table.all_committed().filter(|(_, transaction)| transaction.phase.is_prepared()) {
            let is_complete = core.table.newest(id).is_some_and(|newest| newest.phase != transaction.phase);
            assert!(is_complete != self.open.contains_key(id), "{id} waits for nothing, or too long");
        }
    }
}

fn marker(
    transaction: &Transaction,
    partitions: &BTreeSet<TopicPartition>,
    coordinator_epoch: LeaderEpoch,
) -> WritableTxnMarker {
    let mut topics: Vec<WritableTxnMarkerTopic> = Vec::new();
    for partition in partitions {
        match topics.last_mut().filter(|topic| topic.name == partition.topic) {
            Some(topic) => topic.partition_indexes.push(partition.partition),
            None => topics.push(WritableTxnMarkerTopic {
                name: partition.topic.clone(),
                partition_indexes: vec![partition.partition],
                ..Default::default()
            }),
        }
    }
    WritableTxnMarker {
        producer_id: transaction.producer_id,
        producer_epoch: transaction.producer_epoch,
        transaction_result: transaction.phase == Phase::PrepareCommit,
        topics,
        coordinator_epoch: coordinator_epoch.0,
        transaction_version: transaction.version as i8,
        ..Default::default()
    }
}

/// The error code of each producer's partition.
fn results(response: &WriteTxnMarkersResponse) -> SortedMap<(i64, TopicPartition), i16> {
    let mut results = SortedMap::new();
    for marker in &response.markers {
        for topic in &marker.topics {
            for partition in &topic.partitions {
                let target = TopicPartition::new(topic.name.clone(), partition.partition_index);
                results.insert((marker.producer_id, target), partition.error_code);
            }
        }
    }
    results
}

/// The transaction when all partitions have their markers. A producer whose epochs are used up has its next id now.
fn completed(before: Transaction, now: i64) -> Transaction {
    let (producer_id, producer_epoch) = match before.next_id {
        NO_ID => (before.producer_id, before.producer_epoch),
        next => (next, 0),
    };
    Transaction {
        producer_id,
        producer_epoch,
        previous_id: before.producer_id,
        next_id: NO_ID,
        phase: if before.phase == Phase::PrepareCommit { Phase::CompleteCommit } else { Phase::CompleteAbort },
        partitions: BTreeSet::new(),
        updated: now,
        ..before
    }
}
