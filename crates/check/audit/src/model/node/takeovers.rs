//! Tells when a node continues with other disks: those of its duplicate broker, or those that an operator has put in.
//! What a duplicate broker did before, and what the former process does afterwards, reaches no check.

use std::sync::Arc;

use collections::{SortedMap, SortedSet};
use history::hosts::original_of;
use protocol::NodeId;

use crate::event::Stamped;

check::reasons! {
    /// Covers the responses and batches of a process that a duplicate broker has replaced. What that process commits as
    /// a leader still counts for its followers. For `work-done` the process counts as one item.
    pub SUPERSEDED: Unchecked = "process-superseded", "another process had taken over the node id";
}

/// Whether a broker can see that an operator has exchanged one of its disks.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
#[non_exhaustive]
pub enum DiskChange {
    /// The directory is empty.
    Emptied,
    /// The directory is gone or has another id, which only metadata with directory ids can show.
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

    /// Records the start of a process. Returns whether the node has another disk from now on.
    pub(crate) fn record_start(&mut self, event: &Stamped) -> bool {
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
        self.exchanged.contains(&event.node) || self.is_other_process(event)
    }

    /// Whether a start on the host of this event would replace a duplicate broker or its original.
    pub(crate) fn is_other_process(&self, event: &Stamped) -> bool {
        self.hosts.get(&event.node).is_some_and(|before| *before != event.host || original_of(before).is_some())
    }
}
