//! The state of a partition replica: its state machine, its log, and the requests that wait for them.

use std::collections::VecDeque;

use collections::{SortedMap, SortedSet};
use coordinator::{Coordinator, transactions};
use metadata::controller::LogReport;
use protocol::topics::{OFFSETS_TOPIC, SHARE_GROUPS_TOPIC, TRANSACTIONS_TOPIC};
use protocol::{ErrorCode, LeaderEpoch, Monotonic, NodeId, Offset, TopicIdPartition, TopicPartition};
use replication::{Effect, Event, LogFacts, Partition, Role, Token, View};
use storage::{Log, Redundancy, Ticket};

use super::waiting::{Incoming, ParkedSession, Purpose, StoredStart, Verifications, Waiter};
use crate::shard::cleaning::state::CleaningState;
use crate::shard::coordinator::machine::{CoordinatorKind, Hosted};
use crate::shard::directories::Place;
use crate::shard::repair::state::RepairState;
use crate::shard::rules::LogUpkeep;
use crate::shard::vitals::Traffic;

/// A partition with a replica on this broker.
pub struct HostedPartition {
    pub id: TopicIdPartition,
    pub name: TopicPartition,
    /// Identifies this instance of the open log. A result that carries an older number belongs to an earlier instance.
    pub opening: u64,
    /// The replication state machine.
    pub machine: Partition,
    pub log: Log,
    /// The log directory that holds the log.
    pub place: Place,
    /// Whether a move to another log directory is in its last step, so that either directory may end up with the log.
    /// Nothing is reported to checkpoints meanwhile.
    pub is_switching: bool,
    /// Invariant: equal to `machine.view()` after the last step.
    pub view: View,
    pub upkeep: LogUpkeep,
    pub start: StoredStart,
    /// When `flush.ms` expires for the oldest unflushed record.
    pub flush_at: Option<Monotonic>,
    /// The delayed requests, like those in Kafka's purgatory.
    pub waiters: SortedMap<Token, Waiter>,
    /// Produce requests whose timeout starts only once the leader has written their batch, each with the batch's end
    /// offset.
    pub untimed_produces: VecDeque<(Offset, Token)>,
    /// The pending log operations.
    pub tickets: SortedMap<Ticket, Purpose>,
    /// The pending truncations. They are kept apart from `tickets`, because every append checks whether there are any.
    pub truncations: SortedSet<Ticket>,
    /// Fetch sessions that wait for a change of this partition.
    pub parked_sessions: Vec<ParkedSession>,
    /// The error if the log refused an append of the current step.
    pub append_error: Option<ErrorCode>,
    /// Whether the last fetch response left this follower below the leader's high watermark. True before the first
    /// response.
    pub is_lagging: bool,
    /// The high watermark in the last fetch response. A fetch session repeats it only when it changes.
    pub leader_high_watermark: Option<Offset>,
    /// Whether the truncation that the machine has just decided may remove committed records.
    pub may_truncate_committed: bool,
    /// Appends that wait for a truncation to finish, or for the cleaner's checkpoint to store a lowered first dirty
    /// offset.
    pub held_appends: VecDeque<(Effect, Option<Incoming>)>,
    /// A leader epoch that must be assigned to the log again, because the disk was full or the cleaner's checkpoint was
    /// pending.
    pub unassigned: Option<LeaderEpoch>,
    /// Whether the failure to store that epoch was logged. The attempt is repeated twice a second.
    pub has_warned_of_full_disk: bool,
    /// When to retry the log operations that failed because the disk was full.
    pub retry_at: Option<Monotonic>,
    /// Queued events for the state machine, each with the records to append, if any.
    pub events: VecDeque<(Event, Option<Box<Incoming>>)>,
    /// The deadline of this partition's entry in the shard's timer queue.
    pub timer: Option<Monotonic>,
    /// The leader that this follower fetches from, and the index of the replica fetcher for that broker.
    pub following: Option<(NodeId, usize)>,
    /// Whether this partition is in [`Context::touched`](crate::shard::context::Context::touched).
    pub touched: bool,
    /// Whether the leader has sent a contradictory fetch response in this epoch.
    pub is_leader_mistrusted: bool,
    /// Whether an append has failed and the replica fetcher has not yet been told to back off.
    pub must_back_off: bool,
    pub closed: bool,
    /// Why the log did not close cleanly.
    pub close_error: Option<storage::LogError>,
    /// The records and bytes that this partition has received and sent.
    pub traffic: Traffic,
    /// The number of producer ids that was last reported to observers.
    pub reported_producers: usize,
    pub cleaning: CleaningState,
    /// `None` while the log is not known to be corrupt.
    pub repair: Option<Box<RepairState>>,
    /// Whether the log may have lost records before it was opened. This is cleared once the replica is in the ISR while
    /// the partition has a leader.
    pub is_in_doubt: bool,
    /// How far the log reaches. Heartbeats report it in a tagged field, so that elections can compare logs.
    pub log_report: Option<LogReport>,
    /// Transactional batches that wait until their coordinator has confirmed them.
    pub verifications: Verifications,
    /// The kind of coordinator that stores its records in this partition; `None` unless the topic is internal.
    pub coordinates: Option<CoordinatorKind>,
    /// The group coordinator, while this replica leads a partition of `__consumer_offsets`.
    pub coordinator: Option<Box<Hosted<Coordinator>>>,
    /// The transaction coordinator, while this replica leads a partition of `__transaction_state`.
    pub transactions: Option<Box<Hosted<transactions::Coordinator>>>,
    /// The share coordinator, while this replica leads a partition of `__share_group_state`.
    pub share_states: Option<Box<Hosted<coordinator::share_state::Coordinator>>>,
}

impl HostedPartition {
    pub fn new(
        id: TopicIdPartition,
        name: TopicPartition,
        opening: u64,
        (log, place): (Log, Place),
        upkeep: LogUpkeep,
        new_machine: impl FnOnce(LogFacts) -> Partition,
        high_watermark: Offset,
    ) -> Self {
        let machine = new_machine(LogFacts {
            log_start_offset: log.log_start_offset(),
            log_end_offset: log.log_end_offset(),
            high_watermark,
            epochs: log.epochs().clone(),
            open: log.producers().open_transactions(),
        });
        Self {
            id,
            coordinates: match &*name.topic {
                OFFSETS_TOPIC => Some(CoordinatorKind::Groups),
                TRANSACTIONS_TOPIC => Some(CoordinatorKind::Transactions),
                SHARE_GROUPS_TOPIC => Some(CoordinatorKind::ShareStates),
                _ => None,
            },
            name,
            opening,
            view: machine.view(),
            machine,
            start: StoredStart::new(log.log_start_offset()),
            log,
            place,
            is_switching: false,
            upkeep,
            flush_at: None,
            waiters: SortedMap::new(),
            untimed_produces: VecDeque::new(),
            tickets: SortedMap::new(),
            truncations: SortedSet::new(),
            parked_sessions: Vec::new(),
            append_error: None,
            is_lagging: true,
            leader_high_watermark: None,
            may_truncate_committed: false,
            held_appends: VecDeque::new(),
            unassigned: None,
            has_warned_of_full_disk: false,
            retry_at: None,
            events: VecDeque::new(),
            timer: None,
            following: None,
            touched: false,
            is_leader_mistrusted: false,
            must_back_off: false,
            closed: false,
            close_error: None,
            traffic: Traffic::default(),
            reported_producers: 0,
            cleaning: CleaningState::default(),
            repair: None,
            is_in_doubt: false,
            log_report: None,
            verifications: Verifications::default(),
            coordinator: None,
            transactions: None,
            share_states: None,
        }
    }

    /// Whether requests should wait: this node has become leader, and its epoch is not durable yet.
    pub(crate) fn is_about_to_lead(&self) -> bool {
        self.view.role == Role::Leader && !self.view.serving
    }

    /// The error for a read that fails because the log is corrupt. While another replica may still repair the log, the
    /// error is one that clients retry. CORRUPT_MESSAGE comes last, because the Java consumer throws an exception for
    /// it.
    pub(crate) fn corruption_error(&self) -> ErrorCode {
        let is_overdue = self.repair.as_ref().is_some_and(|repair| repair.machine.is_overdue());
        if self.log.redundancy() == Redundancy::OtherReplicas && !is_overdue {
            ErrorCode::KafkaStorageError
        } else {
            ErrorCode::CorruptMessage
        }
    }

    pub fn is_truncating(&self) -> bool {
        !self.truncations.is_empty()
    }
}
