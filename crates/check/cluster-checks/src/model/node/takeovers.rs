//! Detects when a node continues with different disks: those of its duplicate broker, or disks that an operator has put
//! in. The checks do not see what a duplicate broker did before it took over, or what the former process does
//! afterwards.

use std::sync::Arc;

use collections::{SortedMap, SortedSet};
use history::hosts::original_of;
use protocol::NodeId;

use crate::event::Stamped;

history_checks::reasons! {
    /// Covers the responses and batches of a process that a duplicate broker has replaced. What that process commits as
    /// a leader still counts for its followers. For `work-done` the process counts as one item.
    pub SUPERSEDED: Unchecked = "process-superseded", "another process had taken over the node id";
}

/// What a broker finds in a log directory whose disk an operator has replaced. This decides whether the broker can
/// detect the replacement.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum DiskChange {
    /// The directory is empty.
    Emptied,
    /// The directory is gone or has another id. The broker can detect that only if the metadata have directory ids.
    OtherId,
    /// The directory is a copy of the former one, with the same id.
    SameId,
}

#[derive(Default, Debug)]
pub(crate) struct Takeovers {
    /// The host of each node's last process.
    hosts: SortedMap<NodeId, Arc<str>>,
    /// The nodes whose disks were replaced since their last start.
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

    /// Whether the node would continue with another disk if it started on the host of this event.
    pub(crate) fn would_take_over(&self, event: &Stamped) -> bool {
        self.exchanged.contains(&event.node) || self.is_other_process(event)
    }

    /// Whether a start on the host of this event would replace a duplicate broker or its original.
    pub(crate) fn is_other_process(&self, event: &Stamped) -> bool {
        self.hosts.get(&event.node).is_some_and(|before| *before != event.host || original_of(before).is_some())
    }
}
