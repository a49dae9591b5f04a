//! Tells when a node continues with other disks: those of its twin, or those that an operator has put in. What a twin
//! did before, and what the former process does afterwards, reaches no check.

use std::sync::Arc;

use collections::{SortedMap, SortedSet};
use history::hosts::original_of;
use protocol::NodeId;
use runtime::Observation;

use crate::event::Stamped;

check::reasons! {
    /// Covers the responses and batches of a process that a duplicate broker has replaced. What that process commits as
    /// a leader still counts for its followers. For C-OWED the process counts as one item.
    pub SUPERSEDED: Unjudged = "process-superseded", "another process had taken the node's id";
}

/// Whether a broker can see that an operator has exchanged one of its disks.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
#[non_exhaustive]
pub enum DiskChange {
    /// The directory has another id, or none.
    OtherId,
    /// It is a copy of the same directory.
    SameId,
}

#[derive(Default, Debug)]
pub(crate) struct Takeovers {
    /// The host of each node's last process.
    hosts: SortedMap<NodeId, Arc<str>>,
    /// The nodes whose disks were exchanged since.
    exchanged: SortedSet<NodeId>,
}

impl Takeovers {
    pub(crate) fn note_disk_change(&mut self, node: NodeId) {
        self.exchanged.insert(node);
    }

    /// Takes an event. Returns whether a process with another disk is the node from now on. Each twin has a new copy.
    pub(crate) fn observe(&mut self, event: &Stamped) -> bool {
        if event.what != Observation::ProcessStarted {
            return false;
        }
        let takes_over = self.would_take_over(event);
        let is_exchanged = self.exchanged.remove(&event.node);
        if takes_over && !is_exchanged && self.hosts.get(&event.node) == Some(&event.host) {
            instrument::sometimes!("duplicate_replaced_duplicate");
        }
        self.hosts.insert(event.node, Arc::clone(&event.host));
        takes_over
    }

    /// Whether a start on the host of this event would be such a takeover.
    pub(crate) fn would_take_over(&self, event: &Stamped) -> bool {
        self.exchanged.contains(&event.node)
            || self.hosts.get(&event.node).is_some_and(|before| *before != event.host || original_of(before).is_some())
    }
}
