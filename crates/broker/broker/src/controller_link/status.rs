//! The state of a broker in its cluster, shared by the tasks of the link.

use std::sync::{Arc, Mutex};

use protocol::BrokerEpoch;
use runtime::lock;

/// The state of a broker in its cluster.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Debug)]
pub enum BrokerState {
    /// The broker is not registered yet.
    Starting,
    /// The broker is registered and fenced. Its logs or its metadata are not ready yet.
    Recovery,
    /// The broker is unfenced.
    Running,
    /// The controller has fenced the broker after it was unfenced.
    Fenced,
    /// The broker has asked the controller to take over its leadership.
    PendingControlledShutdown,
    /// The broker may stop.
    ShuttingDown,
}

/// The present state and epoch of the broker.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct BrokerStatus {
    pub state: BrokerState,
    /// The epoch of the registration; [`BrokerEpoch::NONE`] before there is one.
    pub epoch: BrokerEpoch,
}

/// The status that the tasks share.
#[derive(Clone, Debug)]
pub struct Shared(Arc<Mutex<BrokerStatus>>);

impl Shared {
    pub fn new(status: BrokerStatus) -> Self {
        Self(Arc::new(Mutex::new(status)))
    }

    pub fn status(&self) -> BrokerStatus {
        *lock(&self.0)
    }

    pub fn set(&self, status: BrokerStatus) {
        *lock(&self.0) = status;
    }
}
