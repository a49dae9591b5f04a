//! The state of a leader: the progress of each replica, the delayed fetches, and the batches that are waiting to be
//! appended.

use collections::{SortedMap, SortedSet, StableSort};
use instrument::inject;
use protocol::{LeaderEpoch, Monotonic, NodeId, Now, Offset, Timestamp, Uuid};

use crate::event::{Batch, RequestId};
use crate::message::{FetchRequest, VoterKey};

#[derive(Debug)]
pub(crate) struct Leader {
    /// The offset of the LeaderChange record.
    pub(crate) epoch_start: Offset,
    /// The offset below which this leader knows everything to be committed. Invariant: `None` or above `epoch_start`;
    /// never decreases.
    pub(crate) high_watermark: Option<Offset>,
    /// The offset from which the current voter set applies: `epoch_start`, or the offset of this leader's last
    /// VotersRecord.
    pub(crate) voter_set_offset: Offset,
    /// The other voters.
    pub(crate) voters: SortedMap<NodeId, Replica>,
    /// The replicas that fetch but are not voters.
    pub(crate) observers: SortedMap<VoterKey, Replica>,
    /// The voters that have fetched since the check-quorum timer was started.
    pub(crate) fetched_voters: SortedSet<NodeId>,
    /// When the leader resigns unless a majority has fetched, or `None` if it is the only voter.
    pub(crate) check_quorum_deadline: Option<Monotonic>,
    /// The fetches that are waiting for records or for a new high watermark.
    pub(crate) delayed_fetches: SortedMap<RequestId, DelayedFetch>,
    /// Batches that have offsets but are not in the log yet.
    pub(crate) pending: Vec<Batch>,
    pub(crate) pending_bytes: usize,
    /// When the linger time of `pending` ends.
    pub(crate) linger_deadline: Option<Monotonic>,
    /// The offset that the next proposed record gets. Invariant: the log end offset plus the number of pending records.
    pub(crate) next_offset: Offset,
}

#[derive(Clone, Copy, Debug)]
pub(crate) struct Replica {
    /// The replica's log end offset at its last valid fetch. A voter has flushed its log up to this offset.
    pub(crate) end: Option<Offset>,
    pub(crate) last_fetch: Option<Now>,
    /// The leader's log end offset at the time of that fetch.
    pub(crate) leader_end: Offset,
    /// The directory id in the replica's last fetch, or zero if it has not fetched.
    pub(crate) directory: Uuid,
    pub(crate) last_caught_up: Option<Timestamp>,
    /// When to send BeginQuorumEpoch to a voter, unless it fetches first.
    pub(crate) begin_epoch_deadline: Monotonic,
}

#[derive(Clone, Copy, Debug)]
pub(crate) struct DelayedFetch {
    pub(crate) request: FetchRequest,
    pub(crate) until: Monotonic,
}

/// The state of the quorum as its leader knows it (DescribeQuorum).
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct Description {
    pub epoch: LeaderEpoch,
    pub high_watermark: Option<Offset>,
    /// The voters, including this node, in the order of their ids.
    pub voters: Vec<ReplicaDescription>,
    /// The other nodes that have fetched within the last five minutes.
    pub observers: Vec<ReplicaDescription>,
}

/// One replica in a [`Description`].
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct ReplicaDescription {
    pub key: VoterKey,
    /// The replica's log end offset, if it has fetched.
    pub log_end: Option<Offset>,
    /// The time of its last fetch, on this node's wall clock.
    pub last_fetch: Timestamp,
    /// The last time at which it had all records, on this node's wall clock.
    pub last_caught_up: Timestamp,
}

impl Replica {
    pub(crate) fn new(begin_epoch_deadline: Monotonic) -> Self {
        Self {
            end: None,
            last_fetch: None,
            leader_end: Offset::ZERO,
            directory: Uuid::ZERO,
            last_caught_up: None,
            begin_epoch_deadline,
        }
    }
}

impl Leader {
    /// The leader's next deadline. An overdue BeginQuorumEpoch is left out: it is waiting for a response or for the end
    /// of a backoff, and both cause a step anyway.
    pub(crate) fn deadline(&self, now: Monotonic) -> Option<Monotonic> {
        let delayed = self.delayed_fetches.values().map(|delayed| delayed.until).min();
        let begin = self.voters.values().map(|replica| replica.begin_epoch_deadline).filter(|at| *at > now).min();
        [self.check_quorum_deadline, self.linger_deadline, delayed, begin].into_iter().flatten().min()
    }

    /// Whether the record that established the current voter set is committed.
    pub(crate) fn has_committed_voters(&self) -> bool {
        self.high_watermark > Some(self.voter_set_offset)
    }

    /// Whether an observer has caught up to the log end offset at some point, and its node has not fetched with another
    /// directory id since.
    pub(crate) fn has_caught_up(&self, key: VoterKey) -> bool {
        let of_node = self.observers.iter().filter(|(observer, _)| observer.id == key.id);
        let latest = of_node.max_by_key(|(_, replica)| replica.last_fetch.map(|fetch| fetch.mono));
        latest.is_some_and(|(observer, replica)| *observer == key && replica.last_caught_up.is_some())
    }

    /// The other voters in the order in which they should start an election: longest log first, then lowest id.
    pub(crate) fn successors(&self) -> Vec<NodeId> {
        let mut voters: Vec<_> = self.voters.iter().map(|(node, replica)| (replica.end, *node)).collect();
        voters.stable_sort_by(|a, b| b.0.cmp(&a.0).then(a.1.cmp(&b.1)));
        voters.into_iter().map(|(_, node)| node).collect()
    }

    /// The request ids of the delayed fetches.
    pub(crate) fn delayed_fetch_ids(&self) -> impl Iterator<Item = RequestId> {
        self.delayed_fetches.keys().copied().collect::<Vec<_>>().into_iter()
    }

    pub(crate) fn check_invariants(&self, end: Offset) {
        let pending: i64 = self.pending.iter().map(|batch| batch.last.0 - batch.base.0 + 1).sum();
        assert_eq!(self.next_offset, end.plus(pending), "next offset of a leader");
        assert_eq!(self.linger_deadline.is_some(), !self.pending.is_empty(), "linger");
        if let Some(high_watermark) = self.high_watermark {
            inject!(hw_at_epoch_start, return);
            assert!(high_watermark > self.epoch_start, "committed before its LeaderChange (KAFKA-12619)");
        }
    }
}
