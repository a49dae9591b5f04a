//! What a shard has seen of the cluster, in the form that its file has.

use cluster_checks::event::Stamped;
use protocol::run_time::Time;
use protocol::{LeaderEpoch, NodeId, TopicPartition, Uuid};
use report::gauges::PartitionState;
use runtime::Observation;
use runtime::observation::ProcessEnd;
use scenario_runner::observer::GROUP_MEMBERS;
use serde::{Deserialize, Serialize};

use super::cluster_view::ClusterView;

#[derive(Clone, Debug, Serialize, Deserialize)]
pub(super) enum SavedEvent {
    Partition {
        topic: String,
        partition: i32,
        leader: i32,
        epoch: i32,
        isr: Vec<i32>,
        replicas: Vec<i32>,
    },
    Controller {
        leader: i32,
        epoch: i32,
    },
    Group {
        name: String,
        is_stable: bool,
        generation: i32,
        members: u32,
        /// Each shard has a group of its own under this name. They are numbered when shards are added.
        #[serde(skip)]
        shard: i32,
    },
    Started {
        host: String,
    },
    Ended {
        host: String,
        is_killed: bool,
        why: String,
    },
}

impl SavedEvent {
    pub fn of(event: &Stamped) -> Option<Self> {
        let host = event.host.to_string();
        let ids = |nodes: &[NodeId]| nodes.iter().map(|node| node.0).collect();
        Some(match &event.what {
            Observation::PartitionCommitted { partition, leader, leader_epoch, isr, replicas, .. } => Self::Partition {
                topic: partition.topic.to_string(),
                partition: partition.partition,
                leader: leader.0,
                epoch: leader_epoch.0,
                isr: ids(isr),
                replicas: ids(replicas),
            },
            Observation::QuorumState { leader, epoch, .. } => Self::Controller { leader: leader.0, epoch: epoch.0 },
            Observation::GroupSeen { group, is_stable, generation, members, .. } => Self::Group {
                name: group.to_string(),
                is_stable: *is_stable,
                generation: *generation,
                members: *members,
                shard: 0,
            },
            Observation::ProcessStarted => Self::Started { host },
            Observation::ProcessEnded { how, why } => {
                Self::Ended { host, is_killed: *how == ProcessEnd::Killed, why: why.clone() }
            }
            _ => return None,
        })
    }

    pub fn replay(self, at: Time, view: &mut ClusterView) {
        let nodes = |ids: Vec<i32>| ids.into_iter().map(NodeId).collect();
        match self {
            Self::Partition { topic, partition, leader, epoch, isr, replicas } => {
                let state = PartitionState {
                    leader: NodeId(leader),
                    leader_epoch: LeaderEpoch(epoch),
                    partition_epoch: 0,
                    isr: nodes(isr),
                    replicas: nodes(replicas),
                };
                view.set_partition(at, TopicPartition::new(topic.as_str(), partition), Uuid::default(), state);
            }
            Self::Controller { leader, epoch } => view.set_controller(at, NodeId(leader), LeaderEpoch(epoch)),
            Self::Group { name, is_stable, generation, members, shard } => {
                let what =
                    Observation::GroupSeen { group: name.as_str().into(), shard, is_stable, generation, members };
                view.record_event(at, GROUP_MEMBERS, what);
            }
            Self::Started { host } => view.record_event(at, &host, Observation::ProcessStarted),
            Self::Ended { host, is_killed, why } => {
                let how = if is_killed { ProcessEnd::Killed } else { ProcessEnd::Exited };
                view.record_event(at, &host, Observation::ProcessEnded { how, why });
            }
        }
    }
}
