//! What is known of one partition in one share group: its stored states, its deliveries, and its leaders' locks.

use std::fmt;
use std::sync::Arc;
use std::time::Duration;

use collections::{SortedMap, SortedSet};
use protocol::run_time::Time;
use protocol::{LeaderEpoch, Offset, Str, Uuid};

use crate::checks::share_groups::spans::{ALL, Offsets, Shown, Spans};
use crate::model::coordinators::deletions::RequestId;
use crate::model::partition::lineage::Stamp;
use crate::model::partition::versions::Versions;

#[derive(Clone, PartialEq, Eq, PartialOrd, Ord)]
pub struct Key {
    pub group: Str,
    pub topic_id: Uuid,
    pub partition: i32,
}

impl Key {
    pub fn new(group: &Str, topic_id: Uuid, partition: i32) -> Self {
        Self { group: group.detached(), topic_id, partition }
    }
}

/// A DeleteShareGroupState that a host has read.
pub struct Deletion {
    pub request: RequestId,
    pub host: Arc<str>,
    pub read_at: Time,
    pub has_timed_out: bool,
}

#[derive(Default)]
pub struct SharePartition {
    pub stored: Versions<Stored>,
    /// The requests to delete the state that may still lead to a tombstone, the oldest first.
    pub asked_deletions: Vec<Deletion>,
    /// The one that was written last, in whichever log.
    pub last_tombstone: Option<Offset>,
    /// The state epochs that initializations have asked for.
    pub asked_state_epochs: SortedSet<i32>,
    /// The leader epochs that reads have named.
    pub asked_leader_epochs: SortedSet<i32>,
    pub terms: SortedMap<TermId, Term>,
    /// The last one of each host.
    pub leaders: SortedMap<Arc<str>, Leader>,
    /// The unanswered requests that acknowledge records of it.
    pub acknowledging: SortedSet<RequestId>,
    /// The hosts and members whose share sessions have it.
    pub sessions: SortedSet<(Arc<str>, Str)>,
}

impl SharePartition {
    pub fn leader_on(&mut self, host: &str) -> Option<(&mut Leader, &mut Term)> {
        let leader = self.leaders.get_mut(host)?;
        let term = self.terms.get_mut(&leader.term)?;
        Some((leader, term))
    }
}

/// The stored state of a record. Of two the greater one holds.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub struct RecordState {
    pub count: i16,
    pub state: i8,
}

impl RecordState {
    /// Whether it is acknowledged or archived.
    pub const fn is_finished(self) -> bool {
        matches!(self.state, 2 | 4)
    }
}

/// A start offset, which is -1 before the first write, and the states from it on.
#[derive(Clone, PartialEq)]
pub struct Content {
    pub start: i64,
    pub states: Spans<RecordState>,
}

impl Content {
    /// Whether nothing of `other` is missing here.
    pub fn covers(&self, other: &Self) -> bool {
        other.states.within(self.start..i64::MAX).all(|(offsets, state)| {
            self.states.gaps(offsets.clone()).is_empty() && self.states.within(offsets).all(|(_, own)| own >= state)
        })
    }
}

impl fmt::Display for Content {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        const MOST: usize = 6;
        write!(f, "start {}", self.start)?;
        for (offsets, state) in self.states.within(ALL).take(MOST) {
            let word = if state.is_finished() { "finished" } else { "available" };
            write!(f, ", {} {word} after delivery {}", Shown(&offsets), state.count)?;
        }
        if self.states.within(ALL).nth(MOST).is_some() { write!(f, " and more") } else { Ok(()) }
    }
}

/// What a log of `__share_group_state` says up to one of its records.
#[derive(Clone)]
pub struct Stored {
    pub term: TermId,
    pub leader_epoch: i32,
    pub content: Content,
    /// The last snapshot, at which a load must begin.
    pub snapshot: Stamp,
}

/// State epochs may begin again after a deletion.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Default)]
pub struct TermId {
    pub last_tombstone: Option<Offset>,
    pub state_epoch: i32,
}

/// The time from one initialization to the next, for which the guarantees hold.
#[derive(Default)]
pub struct Term {
    /// When its first snapshot was last written, and the start offset in it.
    pub initialized: (Time, i64),
    /// The highest start offset with which a leader began.
    pub loaded_start: i64,
    /// The highest start offset that was stored.
    pub stored_start: i64,
    /// Whether the last delivery was under `read_uncommitted`.
    pub reads_aborted: bool,
    /// The highest delivery count.
    pub counts: Spans<i16>,
    /// The releases that were confirmed.
    pub released: Spans<Vec<Confirmed>>,
    /// The accepts and rejects that were confirmed.
    pub done: Spans<Vec<Confirmed>>,
    pub last_done_at: Time,
    /// How many events may have finished a record: requests of its holders, and deliveries at the limit.
    pub endings: Spans<u32>,
    /// What a coordinator has written as finished, in whichever log.
    pub stored_finished: Spans<()>,
}

impl Term {
    pub fn note_stored(&mut self, content: &Content) {
        self.stored_start = self.stored_start.max(content.start);
        for (offsets, _) in content.states.within(ALL).filter(|(_, state)| state.is_finished()) {
            self.stored_finished.set(offsets, ());
        }
    }

    pub fn add_ending(&mut self, offsets: Offsets) {
        self.endings.set_or_change(offsets, 1, |endings| *endings += 1);
    }

    pub fn remove_ending(&mut self, offsets: Offsets) {
        let mut without = Vec::new();
        self.endings.change(offsets, |part, endings| {
            *endings -= 1;
            if *endings == 0 {
                without.push(part.clone());
            }
        });
        for part in without {
            self.endings.remove(part);
        }
    }
}

/// An acknowledgement that a leader has confirmed.
#[derive(Clone, Copy, PartialEq, Eq)]
pub struct Confirmed {
    /// When the leader read the request.
    pub asked_at: Time,
    pub answered_at: Time,
    /// The count of the delivery.
    pub count: i16,
    pub leader_epoch: LeaderEpoch,
}

/// The share-partition that one process has, from one read of the state on.
pub struct Leader {
    pub term: TermId,
    pub epoch: LeaderEpoch,
    pub start: i64,
    pub loaded_at: Time,
    pub is_dropped: bool,
    /// The last delivery of each record that is not done.
    pub deliveries: Spans<Delivery>,
    /// The offset behind the highest one that it has delivered.
    pub end: i64,
    /// The requests with acknowledgements that it has read and not answered.
    pub requests: SortedMap<RequestId, Acknowledging>,
    /// The lock time may change while the group works.
    pub longest_lock: Duration,
    /// When it last set or renewed a lock.
    pub locked_at: Time,
    /// The writes that are under way.
    pub writes: u32,
    /// The offsets of the writes that began since one last ended.
    pub writing: Spans<()>,
    /// The records whose holders' sessions ended at this time, and that no write has named since.
    pub unreleased: Spans<Time>,
    /// When the rules last looked for a record that it passes over, and what they found.
    pub looked_at: Time,
    pub passed_over: Option<PassedOver>,
}

impl Leader {
    pub fn new(term: TermId, epoch: LeaderEpoch, start: i64, loaded_at: Time) -> Self {
        Self {
            term,
            epoch,
            start,
            end: start,
            loaded_at,
            is_dropped: false,
            deliveries: Spans::default(),
            requests: SortedMap::new(),
            longest_lock: Duration::ZERO,
            locked_at: Time::ZERO,
            writes: 0,
            writing: Spans::default(),
            unreleased: Spans::default(),
            looked_at: Time::ZERO,
            passed_over: None,
        }
    }
}

#[derive(Clone, Copy)]
pub struct PassedOver {
    pub offset: i64,
    pub since: Time,
}

#[derive(Clone, PartialEq)]
pub struct Delivery {
    pub member: Str,
    pub count: i16,
    /// Whether its count is the limit.
    pub is_last: bool,
    /// Its lock lasts at least so long.
    pub lock: Duration,
    /// Its lock began between these times. A renewal takes effect between its request and its response.
    pub locked_earliest: Time,
    pub locked_latest: Time,
    /// The member's requests that accept, reject or release it, unless they were refused.
    pub acknowledgements: u32,
    /// The releases among them.
    pub releases: u32,
    /// Whether one of them was confirmed.
    pub is_returned: bool,
    pub has_session_ended: bool,
}

#[derive(Clone, Copy, PartialEq, Eq)]
pub enum Action {
    /// Accept, reject, or gap.
    Finish,
    Release,
    Renew,
}

/// What one request acknowledges of one partition.
pub struct Acknowledging {
    pub member: Str,
    pub actions: Spans<Action>,
    /// The member's deliveries on which it may act, in order of time.
    pub targets: Vec<Target>,
}

pub struct Target {
    pub offsets: Offsets,
    pub action: Action,
    pub count: i16,
}
