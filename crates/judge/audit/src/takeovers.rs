//! Tells when a twin becomes the node. What it did before, and what the former process does afterwards, reaches no
//! check.

use std::collections::BTreeMap;
use std::sync::Arc;

use protocol::NodeId;
use runtime::Observation;

use crate::event::Stamped;

/// The host of each node's last process.
#[derive(Default, Debug)]
pub(crate) struct Takeovers(BTreeMap<NodeId, Arc<str>>);

impl Takeovers {
    /// Takes an event. Returns whether a process on another host is the node from now on.
    pub(crate) fn observe(&mut self, event: &Stamped) -> bool {
        event.what == Observation::ProcessStarted
            && self.0.insert(event.node, Arc::clone(&event.host)).is_some_and(|before| before != event.host)
    }
}
