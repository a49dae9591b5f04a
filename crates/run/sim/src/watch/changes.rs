//! When leaders last changed what they serve. That tells whether the readings at the end of a run are of one state.

use cluster_checks::event::{Stamped, StampedFact};
use collections::SortedMap;
use protocol::run_time::Time;
use protocol::topics::OFFSETS_TOPIC;
use protocol::{NodeId, Offset, TopicPartition};
use runtime::{Fact, Observation};

use crate::watch::cluster::ClusterState;

#[derive(Default)]
pub struct Changes {
    /// No change is noted before the end of a run.
    pub is_following: bool,
    last: SortedMap<TopicPartition, Time>,
    /// The metadata offset of the last deletion of a topic.
    last_deletion: Option<Offset>,
    /// The metadata offset that each running broker has applied.
    images: SortedMap<NodeId, Offset>,
    /// Until then, a broker may have served a deleted topic in place of a new topic with the same name.
    deletion_applied_at: Option<Time>,
}

impl Changes {
    pub fn observe(&mut self, event: &Stamped, cluster: &ClusterState) {
        self.follow_deletions(event);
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

    pub fn observe_fact(&mut self, fact: &StampedFact, cluster: &ClusterState) {
        let is_broker = cluster.unfenced.contains_key(&fact.node);
        if is_broker && let Fact::MetadataApplied { last, .. } = fact.what {
            let before = self.images.insert(fact.node, last);
            self.replace_image(before, fact.at());
        }
    }

    fn follow_deletions(&mut self, event: &Stamped) {
        match event.what {
            Observation::TopicDeleted { offset, .. } => self.last_deletion = self.last_deletion.max(Some(offset)),
            Observation::ProcessEnded { .. } => {
                let before = self.images.remove(&event.node);
                self.replace_image(before, event.at());
            }
            _ => {}
        }
    }

    /// A broker no longer serves clients from the image with this offset.
    fn replace_image(&mut self, image: Option<Offset>, at: Time) {
        if image.is_some() && image < self.last_deletion {
            self.deletion_applied_at = Some(at);
        }
    }

    /// Whether a running broker has yet to apply the deletion of a topic.
    pub(crate) fn is_deletion_pending(&self) -> bool {
        self.images.values().any(|image| Some(*image) < self.last_deletion)
    }

    pub fn note(&mut self, partition: &TopicPartition, at: Time) {
        if self.is_following {
            self.last.insert(partition.clone(), at);
        }
    }

    pub fn has_changed(&self, partition: &TopicPartition, since: Time) -> bool {
        self.deletion_applied_at >= Some(since) || self.last.get(partition).is_some_and(|at| *at >= since)
    }

    pub(crate) fn have_groups_changed(&self, since: Time) -> bool {
        self.last.iter().any(|(partition, at)| partition.topic == OFFSETS_TOPIC && *at >= since)
    }
}

#[cfg(test)]
mod tests {
    use protocol::Uuid;

    use super::*;

    #[test]
    fn a_reading_is_outdated_if_it_began_before_a_broker_applied_a_deletion() {
        let broker = NodeId(2);
        let mut cluster = ClusterState::default();
        cluster.unfenced.insert(broker, true);
        let applied = |at_ns, offset| {
            let fact = Fact::MetadataApplied { last: Offset(offset), records: Vec::new() };
            StampedFact::new(0, at_ns, "b2".into(), broker, fact)
        };
        let what = Observation::TopicDeleted { topic: "orders".into(), topic_id: Uuid::ZERO, offset: Offset(8) };
        let deleted = Stamped { id: 0, at_ns: 20, host: "c1".into(), node: NodeId(3), cause: 0, what };

        let mut changes = Changes::default();
        changes.observe_fact(&applied(10, 7), &cluster);
        changes.observe(&deleted, &cluster);
        assert!(changes.is_deletion_pending());

        changes.observe_fact(&applied(30, 8), &cluster);
        assert!(!changes.is_deletion_pending());

        changes.observe_fact(&applied(50, 9), &cluster);
        let orders = TopicPartition::new("orders", 0);
        assert!(changes.has_changed(&orders, Time(25)));
        assert!(!changes.has_changed(&orders, Time(35)));
    }
}
