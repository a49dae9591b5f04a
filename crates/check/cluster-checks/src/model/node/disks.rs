//! The failures of one process's log directories.

use std::sync::Arc;

use collections::{SortedMap, SortedSet};
use protocol::Uuid;
use protocol::messages::{BrokerHeartbeatRequest, BrokerHeartbeatResponse};
use runtime::{Fact, WireMessage};

#[derive(Default)]
pub struct DirectoryFailures {
    /// The simulated disks on which an operation has failed.
    pub failed_devices: SortedSet<Arc<str>>,
    /// The directories that the process has taken offline.
    pub offline_directories: SortedSet<String>,
    /// The ids of the offline directories that the process has reported in a heartbeat which a controller accepted.
    pub reported_offline: SortedSet<Uuid>,
    /// The replicas that the process has taken offline, by topic id and partition number.
    pub offline_replicas: SortedSet<(Uuid, i32)>,
    /// The directory from which the process last served each replica. A move to another directory may still complete
    /// after this one has failed.
    pub served_from: SortedMap<(Uuid, i32), String>,
}

impl DirectoryFailures {
    pub const NONE: Self = Self {
        failed_devices: SortedSet::new(),
        offline_directories: SortedSet::new(),
        reported_offline: SortedSet::new(),
        offline_replicas: SortedSet::new(),
        served_from: SortedMap::new(),
    };

    pub(crate) fn observe_failure(&mut self, fact: &Fact) {
        match fact {
            Fact::DiskRefused { device } => _ = self.failed_devices.insert(device.clone()),
            Fact::DirectoryOffline { directory, .. } => _ = self.offline_directories.insert(directory.clone()),
            Fact::ReplicaOffline { partition, topic_id } => {
                self.offline_replicas.insert((*topic_id, partition.partition));
            }
            _ => {}
        }
    }

    /// Applies a BrokerHeartbeat request or response that the process has read.
    pub(crate) fn observe_heartbeat(&mut self, message: &WireMessage) {
        if !self.offline_directories.is_empty()
            && let Some(request) = message.request.as_deref().and_then(|it| it.decode::<BrokerHeartbeatRequest>())
            && message.decode::<BrokerHeartbeatResponse>().is_some_and(|response| response.error_code == 0)
        {
            self.reported_offline.extend(&request.offline_log_dirs);
        }
    }
}
