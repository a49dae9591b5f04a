//! One partition of a shard: its machine, its log, and what waits for them.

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
use crate::shard::coordinator::machine::{Coordinated, Hosted};
use crate::shard::directories::Place;
use crate::shard::repair::state::RepairState;
use crate::shard::rules::LogUpkeep;
use crate::shard::vitals::Traffic;

/// A partition with a replica on this broker.
pub struct HostedPartition {
    pub id: TopicIdPartition,
    pub name: TopicPartition,
    /// The number of the log's opening. Completions with an older number belong to an earlier log.
    pub opening: u64,
    pub machine: Partition,
    pub log: Log,
    pub place: Place,
    /// Whether it is undecided which log directory will have the log. Nothing is reported to checkpoints meanwhile.
    pub is_switching: bool,
    /// Invariant: equal to `machine.view()` after the last step.
    pub view: View,
    pub upkeep: LogUpkeep,
    pub start: StoredStart,
    /// The time at which `flush.ms` ends for the first unflushed record.
    pub flush_at: Option<Monotonic>,
    pub waiters: SortedMap<Token, Waiter>,
    /// Waiters of Produce whose timeout has not begun, each with the end of its batch.
    pub unreported: VecDeque<(Offset, Token)>,
    pub tickets: SortedMap<Ticket, Purpose>,
    /// The truncations that are under way. They are not among `tickets`, because every append asks for them.
    pub cuts: SortedSet<Ticket>,
    /// Fetch sessions that wait for a change of this partition.
    pub parked_sessions: Vec<ParkedSession>,
    /// The error if the log refused an append of the current step.
    pub append_error: Option<ErrorCode>,
    /// Whether the last fetch response left this follower below the leader's high watermark, or there was none yet.
    pub lags: bool,
    /// The high watermark in the last fetch response. A fetch session repeats it only when it changes.
    pub leader_high_watermark: Option<Offset>,
    /// Whether the truncation that the machine has just decided may remove committed records.
    pub may_truncate_committed: bool,
    /// Appends that wait until the log has been truncated and its first dirty offset is in the cleaner's checkpoint.
    pub held_appends: VecDeque<(Effect, Option<Incoming>)>,
    /// An epoch that the log could not store because the disk was full, or that waits for the cleaner's checkpoint.
    pub unassigned: Option<LeaderEpoch>,
    /// Whether the failure to store that epoch was logged. The attempt is repeated twice a second.
    pub has_warned_of_full_disk: bool,
    /// When the log repeats what has failed for lack of room.
    pub retry_at: Option<Monotonic>,
    /// Events for the machine, each with the records that it brings.
    pub events: VecDeque<(Event, Option<Box<Incoming>>)>,
    /// The time under which the shard's timer queue has this partition.
    pub timer: Option<Monotonic>,
    /// The leader from which the fetchers copy.
    /// The number is the index of the fetcher for that broker.
    pub following: Option<(NodeId, usize)>,
    pub touched: bool,
    /// The leader gave a contradictory response in this epoch.
    pub mistrusted: bool,
    /// An append has failed, and the fetchers do not know it yet.
    pub starved: bool,
    pub closed: bool,
    /// Why the log did not close cleanly.
    pub close_error: Option<String>,
    /// The records and bytes that this partition has received and sent.
    pub traffic: Traffic,
    /// The number of producer ids that observers were last told.
    pub reported_producers: usize,
    pub cleaning: CleaningState,
    /// `None` while the log is not known to be corrupt.
    pub repair: Option<Box<RepairState>>,
    /// Whether the log may have lost records before it was opened, and has not been in an ISR with a leader since.
    pub is_in_doubt: bool,
    /// What the heartbeats say about the log.
    pub log_report: Option<LogReport>,
    /// Transactional batches that wait until their coordinator has confirmed them.
    pub verifications: Verifications,
    /// Whose records belong into this partition, if they are not those of clients.
    pub coordinates: Option<Coordinated>,
    /// The coordinator of the groups, while this replica leads.
    pub coordinator: Option<Box<Hosted<Coordinator>>>,
    /// The coordinator of the transactional ids, while this replica leads.
    pub transactions: Option<Box<Hosted<transactions::Coordinator>>>,
    /// The same for a partition of `__share_group_state`.
    pub share_states: Option<Box<Hosted<coordinator::share_state::Coordinator>>>,
}

impl HostedPartition {
    pub fn new(
        id: TopicIdPartition,
        name: TopicPartition,
        opening: u64,
        (log, place): (Log, Place),
        upkeep: LogUpkeep,
        make: impl FnOnce(LogFacts) -> Partition,
        high_watermark: Offset,
    ) -> Self {
        let machine = make(LogFacts {
            log_start_offset: log.log_start_offset(),
            log_end_offset: log.log_end_offset(),
            high_watermark,
            epochs: log.epochs().clone(),
            open: log.producers().open_transactions(),
        });
        Self {
            id,
            coordinates: match &*name.topic {
                OFFSETS_TOPIC => Some(Coordinated::Groups),
                TRANSACTIONS_TOPIC => Some(Coordinated::Transactions),
                SHARE_GROUPS_TOPIC => Some(Coordinated::ShareStates),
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
            unreported: VecDeque::new(),
            tickets: SortedMap::new(),
            cuts: SortedSet::new(),
            parked_sessions: Vec::new(),
            append_error: None,
            lags: true,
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
            mistrusted: false,
            starved: false,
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
    pub fn is_about_to_lead(&self) -> bool {
        self.view.role == Role::Leader && !self.view.serving
    }

    /// The error for a read that corruption prevents. Clients retry it by themselves as long as another replica may
    /// help; Java's consumer throws an exception for CORRUPT_MESSAGE.
    pub fn corruption_error(&self) -> ErrorCode {
        let is_overdue = self.repair.as_ref().is_some_and(|repair| repair.machine.is_overdue());
        if self.log.redundancy() == Redundancy::OtherReplicas && !is_overdue {
            ErrorCode::KafkaStorageError
        } else {
            ErrorCode::CorruptMessage
        }
    }

    pub fn is_cutting(&self) -> bool {
        !self.cuts.is_empty()
    }
}
