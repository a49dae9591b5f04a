//! Who has led one partition when.

use protocol::run_time::Time;
use protocol::{LeaderEpoch, NodeId, Offset};

/// A time in which a replica believes that it leads.
#[derive(Clone, Copy, Debug)]
pub struct Term {
    pub node: NodeId,
    epoch: LeaderEpoch,
    /// The end of its log at the election.
    first_end: Offset,
    pub from: Time,
    /// When its high watermark reached `first_end`.
    pub caught_up_at: Time,
    /// When its coordinator had first loaded the log.
    loaded_at: Option<Time>,
    /// When another replica began to lead a later epoch.
    pub replaced_at: Time,
    pub until: Time,
}

impl Term {
    /// When a session begins that a Heartbeat at this time seemed to renew. A coordinator that is loading accepts every
    /// Heartbeat, and begins all sessions when it has loaded, as in Kafka.
    pub fn session_begins(&self, at: Time) -> Time {
        match self.loaded_at {
            Some(loaded_at) if (self.from..loaded_at).contains(&at) => loaded_at,
            _ => at,
        }
    }

    /// Its part of a time. That ends before it begins if there is none.
    pub fn within(&self, from: Time, to: Time) -> (Time, Time) {
        (self.from.max(from), self.until.min(to))
    }
}

#[derive(Default)]
pub struct Leaders {
    present: Vec<Term>,
    past: Vec<Term>,
}

impl Leaders {
    /// The terms that had not ended before this time.
    pub fn terms_since(&self, since: Time) -> impl Iterator<Item = &Term> {
        self.present.iter().chain(self.past.iter().rev().take_while(move |term| term.until >= since))
    }

    pub fn leads(&mut self, node: NodeId, epoch: LeaderEpoch, end: Offset, at: Time) {
        for term in self.present.iter_mut().filter(|term| term.node != node && term.epoch < epoch) {
            term.replaced_at = term.replaced_at.min(at);
        }
        let is_late = self.terms_since(Time::ZERO).take(self.present.len() + 1).any(|term| term.epoch > epoch);
        // A leader that is elected again goes on with what it has in memory.
        if let Some(term) = self.present.iter_mut().find(|term| term.node == node && term.replaced_at == Time::NEVER) {
            term.epoch = epoch;
            return;
        }
        self.ends(node, at);
        let replaced_at = if is_late { at } else { Time::NEVER };
        let caught_up_at = Time::NEVER;
        let term = Term {
            node,
            epoch,
            first_end: end,
            from: at,
            caught_up_at,
            loaded_at: None,
            replaced_at,
            until: Time::NEVER,
        };
        self.present.push(term);
    }

    pub fn ends(&mut self, node: NodeId, at: Time) {
        let ended = self.present.extract_if(.., |term| term.node == node);
        self.past.extend(ended.map(|term| Term { until: at, ..term }));
    }

    pub fn loaded(&mut self, node: NodeId, at: Time) {
        for term in self.present.iter_mut().filter(|term| term.node == node) {
            term.loaded_at.get_or_insert(at);
        }
    }

    /// Takes the high watermark of a leader.
    pub fn commits(&mut self, node: NodeId, high_watermark: Offset, at: Time) {
        for term in self.present.iter_mut().filter(|term| term.node == node && term.first_end <= high_watermark) {
            term.caught_up_at = term.caught_up_at.min(at);
        }
    }
}
