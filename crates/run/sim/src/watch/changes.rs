//! When leaders last changed what they serve. That tells whether the readings at the end of a run are of one state.

use audit::event::Stamped;
use collections::SortedMap;
use protocol::TopicPartition;
use protocol::run_time::Time;
use protocol::topics::OFFSETS_TOPIC;
use runtime::Observation;

use crate::watch::cluster::ClusterState;

#[derive(Default)]
pub struct Changes {
    /// Nothing is noted before the end of a run.
    pub is_following: bool,
    last: SortedMap<TopicPartition, Time>,
}

impl Changes {
    pub fn observe(&mut self, event: &Stamped, cluster: &ClusterState) {
        if !self.is_following {
            return;
        }
        match &event.what {
            Observation::Appended { partition, .. }
            | Observation::HighWatermark { partition, .. }
            | Observation::LogStart { partition, .. }
            | Observation::LogCleaned { partition, .. }
                if cluster.partitions.get(partition).is_some_and(|state| state.leader == event.node) =>
            {
                self.note(partition, event.at());
            }
            // Replicas differ in what they have compacted.
            Observation::ReplicaRole { partition, .. } | Observation::GroupState { partition, .. } => {
                self.note(partition, event.at());
            }
            _ => {}
        }
    }

    pub fn note(&mut self, partition: &TopicPartition, at: Time) {
        if self.is_following {
            self.last.insert(partition.clone(), at);
        }
    }

    pub fn has_changed(&self, partition: &TopicPartition, since: Time) -> bool {
        self.last.get(partition).is_some_and(|at| *at >= since)
    }

    pub fn have_groups_changed(&self, since: Time) -> bool {
        self.last.iter().any(|(partition, at)| partition.topic == OFFSETS_TOPIC && *at >= since)
    }
}
