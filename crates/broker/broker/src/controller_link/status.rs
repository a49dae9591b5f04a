//! The broker's lifecycle state and epoch, which the tasks of the controller link share.

use std::sync::{Arc, Mutex};

use protocol::BrokerEpoch;
use runtime::lock;

/// The lifecycle state of a broker.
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
    /// The broker has asked the controller to move the leadership of its partitions to other brokers.
    PendingControlledShutdown,
    /// The broker may stop.
    ShuttingDown,
}

/// The current state and epoch of the broker.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct BrokerStatus {
    pub state: BrokerState,
    /// The epoch of the registration; [`BrokerEpoch::NONE`] before there is one.
    pub epoch: BrokerEpoch,
}

/// A [`BrokerStatus`] that all clones share.
#[derive(Clone, Debug)]
pub struct SharedStatus(Arc<Mutex<BrokerStatus>>);

impl SharedStatus {
    pub fn new(status: BrokerStatus) -> Self {
        Self(Arc::new(Mutex::new(status)))
    }

    pub fn get(&self) -> BrokerStatus {
        *lock(&self.0)
    }

    pub fn set(&self, status: BrokerStatus) {
        *lock(&self.0) = status;
    }
}
