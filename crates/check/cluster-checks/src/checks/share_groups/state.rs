//! The model of one share-partition: its stored state, its deliveries, and the acquisition locks on its leaders.

use std::fmt;
use std::sync::Arc;
use std::time::Duration;

use collections::{SortedMap, SortedSet};
use protocol::run_time::Time;
use protocol::{LeaderEpoch, Offset, Str, Uuid};

use crate::checks::share_groups::spans::{ALL_OFFSETS, DisplayOffsets, OffsetRangeMap, Offsets};
use crate::model::coordinators::deletions::RequestId;
use crate::model::partition::lineage::WriteStamp;
use crate::model::partition::versions::Versions;

#[derive(Clone, PartialEq, Eq, PartialOrd, Ord)]
pub struct SharePartitionKey {
    pub group: Str,
    pub topic_id: Uuid,
    pub partition: i32,
}

impl SharePartitionKey {
    pub fn new(group: &Str, topic_id: Uuid, partition: i32) -> Self {
        Self { group: group.detached(), topic_id, partition }
    }
}

/// A DeleteShareGroupState request that a broker has received.
pub struct DeleteStateRequest {
    pub request: RequestId,
    pub host: Arc<str>,
    pub read_at: Time,
    pub has_timed_out: bool,
}

#[derive(Default)]
pub struct SharePartition {
    /// The stored state after each record in `__share_group_state`.
    pub stored: Versions<StoredState>,
    /// The DeleteShareGroupState requests that may still lead to a tombstone, oldest first.
    pub pending_deletions: Vec<DeleteStateRequest>,
    /// The offset of the most recent tombstone that any coordinator wrote for this share-partition.
    pub last_tombstone: Option<Offset>,
    /// The state epochs in the InitializeShareGroupState requests so far.
    pub requested_state_epochs: SortedSet<i32>,
    /// The leader epochs in the ReadShareGroupState requests so far.
    pub requested_leader_epochs: SortedSet<i32>,
    /// What happened in each state epoch.
    pub epoch_histories: SortedMap<StateEpochId, StateEpochHistory>,
    /// For each host, the share-partition as that host last loaded it.
    pub leaders: SortedMap<Arc<str>, LeaderState>,
    /// The requests that acknowledge records of this share-partition and have no response yet.
    pub pending_acknowledgements: SortedSet<RequestId>,
    /// The share sessions that include this share-partition, as (broker host, member id).
    pub sessions: SortedSet<(Arc<str>, Str)>,
}

impl SharePartition {
    /// Returns the share-partition as `host` last loaded it, and the history of the state epoch that was loaded.
    pub(crate) fn leader_on(&mut self, host: &str) -> Option<(&mut LeaderState, &mut StateEpochHistory)> {
        let leader = self.leaders.get_mut(host)?;
        let epoch_history = self.epoch_histories.get_mut(&leader.epoch_id)?;
        Some((leader, epoch_history))
    }
}

/// The stored delivery count and delivery state of a record. When two states conflict, the greater one wins: first by
/// count, then by state.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub struct RecordState {
    pub count: i16,
    pub state: i8,
}

impl RecordState {
    /// Whether the record is acknowledged or archived, so that it will not be delivered again.
    pub const fn is_finished(self) -> bool {
        const ACKNOWLEDGED: i8 = 2;
        const ARCHIVED: i8 = 4;
        matches!(self.state, ACKNOWLEDGED | ARCHIVED)
    }
}

/// A share-partition's start offset, and the delivery states of the records from that offset on. The start offset is -1
/// before the first write.
#[derive(Clone, PartialEq)]
pub struct DeliveryStates {
    pub start: i64,
    pub states: OffsetRangeMap<RecordState>,
}

impl DeliveryStates {
    /// Whether every record state in `other`, from this start offset on, is also here or is superseded by a greater
    /// state.
    pub fn covers(&self, other: &Self) -> bool {
        other.states.within(self.start..i64::MAX).all(|(offsets, state)| {
            self.states.gaps(offsets.clone()).is_empty() && self.states.within(offsets).all(|(_, own)| own >= state)
        })
    }
}

impl fmt::Display for DeliveryStates {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        const MAX_SHOWN_RANGES: usize = 6;
        write!(f, "start {}", self.start)?;
        for (offsets, state) in self.states.within(ALL_OFFSETS).take(MAX_SHOWN_RANGES) {
            let word = if state.is_finished() { "finished" } else { "available" };
            write!(f, ", {} {word} after delivery {}", DisplayOffsets(&offsets), state.count)?;
        }
        if self.states.within(ALL_OFFSETS).nth(MAX_SHOWN_RANGES).is_some() { write!(f, " and more") } else { Ok(()) }
    }
}

/// The state of a share-partition that results from replaying `__share_group_state` up to some record.
#[derive(Clone)]
pub struct StoredState {
    pub epoch_id: StateEpochId,
    pub leader_epoch: i32,
    pub content: DeliveryStates,
    /// The position of the last ShareSnapshot record. A coordinator that loads the state needs the log from there on.
    pub snapshot: WriteStamp,
}

/// Identifies a [`StateEpochHistory`]. The state epoch alone is not unique, because state epochs may restart after a
/// tombstone.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Default)]
pub struct StateEpochId {
    pub last_tombstone: Option<Offset>,
    pub state_epoch: i32,
}

/// The history of a share-partition in one state epoch, from one initialization to the next. The delivery guarantees
/// hold only within a term.
#[derive(Default)]
pub struct StateEpochHistory {
    /// The time at which the first snapshot was last written, and the start offset in that snapshot.
    pub initialized: (Time, i64),
    /// The highest start offset with which a leader loaded the share-partition.
    pub loaded_start: i64,
    /// The highest start offset that was stored.
    pub stored_start: i64,
    /// Whether the last delivery used the isolation level `read_uncommitted`.
    pub is_read_uncommitted: bool,
    /// The highest delivery count of each record.
    pub delivery_counts: OffsetRangeMap<i16>,
    /// For each record, the successful acknowledgements of type Release.
    pub released: OffsetRangeMap<Vec<SuccessfulAck>>,
    /// For each record, the successful acknowledgements of type Accept or Reject.
    pub completed: OffsetRangeMap<Vec<SuccessfulAck>>,
    /// The time of the last successful acknowledgement.
    pub last_acknowledged_at: Time,
    /// For each record, the number of events that may have finished it: accepts and rejects by the lock holder, and
    /// deliveries that reached the delivery count limit.
    pub possible_completions: OffsetRangeMap<u32>,
    /// The records that any coordinator has stored as acknowledged or archived.
    pub stored_finished: OffsetRangeMap<()>,
}

impl StateEpochHistory {
    pub(crate) fn record_stored_state(&mut self, content: &DeliveryStates) {
        self.stored_start = self.stored_start.max(content.start);
        for (offsets, _) in content.states.within(ALL_OFFSETS).filter(|(_, state)| state.is_finished()) {
            self.stored_finished.set(offsets, ());
        }
    }

    pub(crate) fn add_possible_completion(&mut self, offsets: Offsets) {
        self.possible_completions.set_or_update(offsets, 1, |possible_completions| *possible_completions += 1);
    }

    pub(crate) fn remove_possible_completion(&mut self, offsets: Offsets) {
        let mut emptied = Vec::new();
        self.possible_completions.update(offsets, |part, possible_completions| {
            *possible_completions -= 1;
            if *possible_completions == 0 {
                emptied.push(part.clone());
            }
        });
        for part in emptied {
            self.possible_completions.remove(part);
        }
    }
}

/// An acknowledgement to which a leader has responded with success.
#[derive(Clone, Copy, PartialEq, Eq)]
pub struct SuccessfulAck {
    /// When the leader received the request.
    pub requested_at: Time,
    pub responded_at: Time,
    /// The delivery count of the acknowledged delivery.
    pub count: i16,
    pub leader_epoch: LeaderEpoch,
}

/// A share-partition in the memory of one partition leader, from the moment that the leader loaded the stored state.
pub struct LeaderState {
    pub epoch_id: StateEpochId,
    pub epoch: LeaderEpoch,
    /// The start offset that was loaded.
    pub start: i64,
    pub loaded_at: Time,
    /// Whether the leader has since discarded the share-partition.
    pub is_dropped: bool,
    /// The last delivery of each record that has not been accepted or rejected.
    pub deliveries: OffsetRangeMap<Delivery>,
    /// One more than the highest offset that this leader has delivered.
    pub end: i64,
    /// The requests with acknowledgements that this leader has received and not yet responded to.
    pub requests: SortedMap<RequestId, PendingAck>,
    /// The longest lock duration that this leader has used. The group's configuration can change at any time.
    pub longest_lock: Duration,
    /// When this leader last acquired or renewed a lock.
    pub locked_at: Time,
    /// The number of state writes in progress.
    pub writes_in_progress: u32,
    /// The offsets in the state writes that have begun since the last write completed.
    pub offsets_being_written: OffsetRangeMap<()>,
    /// The locked records whose member's share session has ended, with the time of that end. A record is removed when a
    /// state write includes it.
    pub unreleased: OffsetRangeMap<Time>,
    /// When `progress` last searched for an available record that this leader fails to deliver.
    pub last_searched_at: Time,
    /// The record that the last search found.
    pub skipped_record: Option<SkippedRecord>,
}

impl LeaderState {
    pub fn new(epoch_id: StateEpochId, epoch: LeaderEpoch, start: i64, loaded_at: Time) -> Self {
        Self {
            epoch_id,
            epoch,
            start,
            end: start,
            loaded_at,
            is_dropped: false,
            deliveries: OffsetRangeMap::default(),
            requests: SortedMap::new(),
            longest_lock: Duration::ZERO,
            locked_at: Time::ZERO,
            writes_in_progress: 0,
            offsets_being_written: OffsetRangeMap::default(),
            unreleased: OffsetRangeMap::default(),
            last_searched_at: Time::ZERO,
            skipped_record: None,
        }
    }
}

/// An available record that a leader has not delivered, although members have been fetching since `since`.
#[derive(Clone, Copy)]
pub struct SkippedRecord {
    pub offset: i64,
    pub since: Time,
}

/// One acquisition of records by a member.
#[derive(Clone, PartialEq)]
pub struct Delivery {
    pub member: Str,
    pub count: i16,
    /// Whether `count` has reached `share.delivery.count.limit`.
    pub is_final_attempt: bool,
    /// The minimum duration of the acquisition lock.
    pub lock: Duration,
    /// The earliest and latest time at which the lock may have started. They differ after a renewal, which takes effect
    /// at an unknown moment between its request and its response.
    pub locked_earliest: Time,
    pub locked_latest: Time,
    /// The number of the member's requests that accept, reject or release this delivery, not counting refused requests.
    pub acknowledgements: u32,
    /// How many of `acknowledgements` are releases.
    pub releases: u32,
    /// Whether one of `acknowledgements` has succeeded.
    pub is_acknowledged: bool,
    pub has_session_ended: bool,
}

/// The effect of an acknowledge type on a record.
#[derive(Clone, Copy, PartialEq, Eq)]
pub enum AckAction {
    /// Accept, reject, or gap.
    Finish,
    Release,
    Renew,
}

/// The acknowledgements that one request carries for one partition.
pub struct PendingAck {
    pub member: Str,
    pub actions: OffsetRangeMap<AckAction>,
    /// The deliveries to the member that the request may acknowledge, oldest first.
    pub targets: Vec<AckTarget>,
}

/// A delivery that a pending request may acknowledge, identified by its offsets and its delivery count.
pub struct AckTarget {
    pub offsets: Offsets,
    pub action: AckAction,
    pub count: i16,
}
