//! The circumstances in which the faults of a run began. Shrinking uses them to replace times and host names, which
//! hold for only one seed.

use serde::{Deserialize, Serialize};

#[derive(Clone, PartialEq, Eq, Debug, Default, Serialize, Deserialize)]
pub struct Anchors {
    /// The first replica assignment of each topic, as in a scenario file.
    pub assignments: Vec<(String, String)>,
    pub faults: Vec<FaultAnchors>,
}

impl Anchors {
    pub const fn is_empty(&self) -> bool {
        self.assignments.is_empty() && self.faults.is_empty()
    }

    /// The anchors of the fault with this label, when it first began.
    pub fn of_fault(&self, label: &str) -> Option<&FaultAnchors> {
        self.faults.iter().find(|fault| fault.label == label)
    }
}

#[derive(Clone, PartialEq, Eq, Debug, Serialize, Deserialize)]
pub struct FaultAnchors {
    pub label: String,
    /// The events that preceded the fault, the latest first.
    pub events: Vec<PrecedingEvent>,
    /// Pairs of a host of the fault and a role that it had, such as `b2` and `leader(orders/0)`.
    pub roles: Vec<(String, String)>,
}

#[derive(Clone, PartialEq, Eq, Debug, Serialize, Deserialize)]
pub struct PrecedingEvent {
    /// The event as a value of `on`.
    pub term: String,
    pub at_ns: u64,
    /// When the same event last happened before that.
    pub previous_ns: Option<u64>,
    pub host: Option<String>,
}
