//! Tells when a twin becomes the node. What it did before, and what the former process does afterwards, reaches no
//! check.

use std::sync::Arc;

use collections::SortedMap;
use history::hosts::original_of;
use protocol::NodeId;
use runtime::Observation;

use crate::event::Stamped;

/// The host of each node's last process.
#[derive(Default, Debug)]
pub(crate) struct Takeovers(SortedMap<NodeId, Arc<str>>);

impl Takeovers {
    /// Takes an event. Returns whether a process with another disk is the node from now on. Each twin has a new copy.
    pub(crate) fn observe(&mut self, event: &Stamped) -> bool {
        if event.what != Observation::ProcessStarted {
            return false;
        }
        let takes_over = self.would_take_over(event);
        if takes_over && self.0.get(&event.node) == Some(&event.host) {
            instrument::sometimes!("duplicate_replaced_duplicate");
        }
        self.0.insert(event.node, Arc::clone(&event.host));
        takes_over
    }

    /// Whether a start on the host of this event would be such a takeover.
    pub(crate) fn would_take_over(&self, event: &Stamped) -> bool {
        self.0.get(&event.node).is_some_and(|before| *before != event.host || original_of(before).is_some())
    }
}
