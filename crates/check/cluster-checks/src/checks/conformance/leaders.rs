//! The history of the leaders of one partition.

use protocol::run_time::Time;
use protocol::{LeaderEpoch, NodeId, Offset};

/// An interval in which a replica believes that it is the leader. The terms of a stale leader and its successor
/// overlap.
#[derive(Clone, Copy, Debug)]
pub struct LeaderTerm {
    pub node: NodeId,
    epoch: LeaderEpoch,
    /// The leader's log end offset when it was elected.
    log_end_at_election: Offset,
    pub from: Time,
    /// When the leader's high watermark reached `log_end_at_election`.
    pub caught_up_at: Time,
    /// In an internal topic: when the coordinator first finished loading the log.
    loaded_at: Option<Time>,
    /// When another replica became the leader of a later epoch.
    pub replaced_at: Time,
    /// When the replica stopped acting as the leader.
    pub until: Time,
}

impl LeaderTerm {
    /// When a session really starts if a Heartbeat was accepted at `at`. As in Kafka, a coordinator that is loading
    /// accepts every Heartbeat, and starts all sessions when it has finished loading.
    pub(crate) fn session_start(&self, at: Time) -> Time {
        match self.loaded_at {
            Some(loaded_at) if (self.from..loaded_at).contains(&at) => loaded_at,
            _ => at,
        }
    }

    /// The part of an interval that lies within this term. If there is none, the result ends before it begins.
    pub fn overlap(&self, from: Time, to: Time) -> (Time, Time) {
        (self.from.max(from), self.until.min(to))
    }
}

#[derive(Default)]
pub struct LeaderHistory {
    current: Vec<LeaderTerm>,
    ended: Vec<LeaderTerm>,
}

impl LeaderHistory {
    /// The terms that had not ended before this time.
    pub(crate) fn terms_since(&self, since: Time) -> impl Iterator<Item = &LeaderTerm> {
        self.current.iter().chain(self.ended.iter().rev().take_while(move |term| term.until >= since))
    }

    pub(crate) fn start_term(&mut self, node: NodeId, epoch: LeaderEpoch, end: Offset, at: Time) {
        for term in self.current.iter_mut().filter(|term| term.node != node && term.epoch < epoch) {
            term.replaced_at = term.replaced_at.min(at);
        }
        // This leader is stale from the start if a current term, or the last ended one, has a later epoch.
        let is_stale = self.terms_since(Time::ZERO).take(self.current.len() + 1).any(|term| term.epoch > epoch);

        // A leader that is re-elected keeps its in-memory state, so its term continues.
        if let Some(term) = self.current.iter_mut().find(|term| term.node == node && term.replaced_at == Time::NEVER) {
            term.epoch = epoch;
            return;
        }

        self.end_term(node, at);
        let replaced_at = if is_stale { at } else { Time::NEVER };
        let caught_up_at = Time::NEVER;
        let term = LeaderTerm {
            node,
            epoch,
            log_end_at_election: end,
            from: at,
            caught_up_at,
            loaded_at: None,
            replaced_at,
            until: Time::NEVER,
        };
        self.current.push(term);
    }

    pub(crate) fn end_term(&mut self, node: NodeId, at: Time) {
        let terms = self.current.extract_if(.., |term| term.node == node);
        self.ended.extend(terms.map(|term| LeaderTerm { until: at, ..term }));
    }

    pub(crate) fn record_coordinator_load(&mut self, node: NodeId, at: Time) {
        for term in self.current.iter_mut().filter(|term| term.node == node) {
            term.loaded_at.get_or_insert(at);
        }
    }

    /// Notes when a leader's high watermark first reaches the log end offset that it had at its election.
    pub(crate) fn record_high_watermark(&mut self, node: NodeId, high_watermark: Offset, at: Time) {
        for term in
            self.current.iter_mut().filter(|term| term.node == node && term.log_end_at_election <= high_watermark)
        {
            term.caught_up_at = term.caught_up_at.min(at);
        }
    }
}
