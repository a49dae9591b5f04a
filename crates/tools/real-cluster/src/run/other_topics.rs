//! Keeps random faults from destroying the records of other people's topics on a shared cluster.

use std::collections::BTreeSet;

use protocol::messages::MetadataResponse;
use protocol::run_time::Time;
use protocol::{NodeId, Str};

/// Which brokers hold replicas of the topics that do not belong to the run.
#[derive(Default)]
pub(super) struct OtherTopics {
    /// When the metadata were requested. `None` before the first response.
    asked_at: Option<Time>,
    holders: BTreeSet<NodeId>,
    /// The holders of a partition that has one replica, or a replica that is out of sync.
    irreplaceable: BTreeSet<NodeId>,
}

impl OtherTopics {
    /// Reads the metadata of all topics. `shown` gives the id that a broker has in the scenario.
    pub fn of(response: &MetadataResponse, asked_at: Time, own: &[Str], shown: &dyn Fn(i32) -> NodeId) -> Self {
        let mut topics = Self { asked_at: Some(asked_at), ..Self::default() };
        for topic in &response.topics {
            // The budget itself follows the internal topics.
            if topic.is_internal || topic.name.as_ref().is_some_and(|name| own.contains(name)) {
                continue;
            }
            for partition in &topic.partitions {
                let holders = partition.replica_nodes.iter().map(|id| shown(*id));
                if partition.isr_nodes.len() < partition.replica_nodes.len().max(2) {
                    topics.irreplaceable.extend(holders.clone());
                }
                topics.holders.extend(holders);
            }
        }
        topics
    }

    /// Whether all their records survive if these brokers lose data. `calm_since` is the end of the last fault, and
    /// `None` while one is active.
    pub fn survive_loss_of(&self, brokers: &BTreeSet<NodeId>, calm_since: Option<Time>) -> bool {
        let Some(asked_at) = self.asked_at else { return false };
        let is_current = calm_since.is_some_and(|since| since < asked_at);
        match self.holders.intersection(brokers).count() {
            0 => true,
            1 => is_current && self.irreplaceable.is_disjoint(brokers),
            _ => false,
        }
    }
}

#[cfg(test)]
mod tests {
    use protocol::messages::metadata_response::{MetadataResponsePartition, MetadataResponseTopic};

    use super::*;

    /// A cluster with one topic of one partition, as seen at the time 10.
    fn seen(name: &'static str, replicas: &[i32], isr: &[i32]) -> OtherTopics {
        let partition = MetadataResponsePartition {
            replica_nodes: replicas.to_vec(),
            isr_nodes: isr.to_vec(),
            ..Default::default()
        };
        let topic =
            MetadataResponseTopic { name: Some(name.into()), partitions: vec![partition], ..Default::default() };
        let response = MetadataResponse { topics: vec![topic], ..Default::default() };
        OtherTopics::of(&response, Time(10), &["ours".into()], &NodeId)
    }

    #[test]
    fn a_broker_may_lose_data_only_if_other_topics_have_a_current_copy_elsewhere() {
        let first = &BTreeSet::from([NodeId(1)]);
        let calm = Some(Time(5));
        assert!(seen("theirs", &[1, 2], &[1, 2]).survive_loss_of(first, calm));
        assert!(seen("theirs", &[2], &[2]).survive_loss_of(first, None));
        assert!(seen("ours", &[1], &[1]).survive_loss_of(first, None));

        assert!(!seen("theirs", &[1], &[1]).survive_loss_of(first, calm));
        assert!(!seen("theirs", &[1, 2], &[1]).survive_loss_of(first, calm));
        assert!(!seen("theirs", &[1, 2], &[1, 2]).survive_loss_of(first, None));
        assert!(!seen("theirs", &[1, 2], &[1, 2]).survive_loss_of(first, Some(Time(20))), "the metadata are too old");
        assert!(!seen("theirs", &[1, 2], &[1, 2]).survive_loss_of(&[NodeId(1), NodeId(2)].into(), calm));
        assert!(!OtherTopics::default().survive_loss_of(first, calm));
    }
}
