//! The sessions of brokers, which their heartbeats keep alive.

use std::time::Duration;

use collections::SortedMap;
use protocol::{BrokerEpoch, Monotonic, NodeId, Offset};

use super::replica_limit::ReplicaLimit;
use super::state::State;

/// The session of a broker, with what its heartbeats reported.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(super) struct Session {
    /// The registration that the session belongs to.
    pub(super) epoch: BrokerEpoch,
    /// The time of the last heartbeat.
    pub(super) contact: Monotonic,
    /// The offset of the broker's image.
    pub(super) metadata_offset: Offset,
    /// During a controlled shutdown: the offset of the last record that moved a partition away from the broker. The
    /// broker can stop when all active brokers have read it.
    pub(super) shutdown_offset: Option<Offset>,
    /// The most replicas that the broker can have, if it has named a limit.
    pub(super) limit: Option<ReplicaLimit>,
    /// Whether the registration of another process was refused because of it.
    pub(super) is_waited_for: bool,
    /// Whether that process lacks one of the registered log directories.
    pub(super) has_lost_directory: bool,
}

impl Session {
    pub(super) const fn new(epoch: BrokerEpoch, contact: Monotonic) -> Self {
        Self {
            epoch,
            contact,
            metadata_offset: Offset::NONE,
            shutdown_offset: None,
            limit: None,
            is_waited_for: false,
            has_lost_directory: false,
        }
    }
}

/// The time between two of Kafka's checks for expired sessions.
pub(super) fn check_interval(timeout: Duration) -> Duration {
    (timeout / 8).max(Duration::from_millis(1))
}

/// When the first session of an unfenced broker ends.
pub(super) fn next_expiry(
    state: &State,
    sessions: &SortedMap<NodeId, Session>,
    timeout: Duration,
) -> Option<Monotonic> {
    let unfenced = state.brokers.iter().filter(|(_, broker)| !broker.fenced);
    unfenced.map(|(id, _)| sessions.get(id).map_or(Monotonic::default(), |session| session.contact + timeout)).min()
}
