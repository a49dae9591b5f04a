//! What has become of the log directories of a process.

use std::sync::Arc;

use collections::{SortedMap, SortedSet};
use protocol::Uuid;
use protocol::messages::{BrokerHeartbeatRequest, BrokerHeartbeatResponse};
use runtime::{Fact, WireMessage};

#[derive(Default)]
pub struct Disks {
    /// The disks on which the world has refused an operation.
    pub refusing: SortedSet<Arc<str>>,
    /// The directories that the process has taken offline.
    pub offline: SortedSet<String>,
    /// The ids of those that a heartbeat has named, to which a controller has responded.
    pub reported: SortedSet<Uuid>,
    /// The replicas that it has taken offline, by topic id and number.
    pub offline_replicas: SortedSet<(Uuid, i32)>,
    /// The directory from which it last served each replica. A move may still end after that has failed.
    pub served_from: SortedMap<(Uuid, i32), String>,
}

impl Disks {
    pub const SOUND: Self = Self {
        refusing: SortedSet::new(),
        offline: SortedSet::new(),
        reported: SortedSet::new(),
        offline_replicas: SortedSet::new(),
        served_from: SortedMap::new(),
    };

    pub fn observe_failure(&mut self, fact: &Fact) {
        match fact {
            Fact::DiskRefused { device } => _ = self.refusing.insert(device.clone()),
            Fact::DirectoryOffline { directory, .. } => _ = self.offline.insert(directory.clone()),
            Fact::ReplicaOffline { partition, topic_id } => {
                self.offline_replicas.insert((*topic_id, partition.partition));
            }
            _ => {}
        }
    }

    /// The process has read a heartbeat, or the response to one.
    pub fn heartbeat_read(&mut self, message: &WireMessage) {
        if !self.offline.is_empty()
            && let Some(request) = message.request.as_deref().and_then(|it| it.decode::<BrokerHeartbeatRequest>())
            && message.decode::<BrokerHeartbeatResponse>().is_some_and(|response| response.error_code == 0)
        {
            self.reported.extend(&request.offline_log_dirs);
        }
    }
}
