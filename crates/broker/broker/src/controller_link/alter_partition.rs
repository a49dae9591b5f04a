//! Sends the shards' ISR changes to the controller with AlterPartition. Only one request is in flight, and it carries
//! all changes that were pending when it was sent.

use collections::SortedMap;
use instrument::inject;
use metadata::LeaderRecovery;
use protocol::messages::alter_partition_request::{AlterPartitionRequest, BrokerState, PartitionData, TopicData};
use protocol::messages::alter_partition_response::{self, AlterPartitionResponse};
use protocol::{BrokerEpoch, ErrorCode, LeaderEpoch, Monotonic, NodeId, PartitionEpoch, TopicIdPartition, Uuid};
use replication::{AlterPartition, AlterResponse};
use runtime::Inbox;

use super::channel::{Attempt, ControllerChannel};
use super::status::SharedStatus;

/// A change that a shard requests for the ISR of a partition which it leads.
pub struct IsrChange {
    pub partition: TopicIdPartition,
    /// The new ISR with its broker epochs. This broker's own epoch is filled in when the request is sent.
    pub change: AlterPartition,
    /// Whether the leader has recovered from an unclean election.
    pub recovery: LeaderRecovery,
    /// Called exactly once with the outcome. It runs in the `alter-partition` task, so it must not block.
    pub done: Box<dyn FnOnce(AlterResponse) + Send>,
}

impl std::fmt::Debug for IsrChange {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        write!(f, "IsrChange({:?} {:?})", self.partition, self.change)
    }
}

/// Sends the changes that arrive in `inbox`, until all handles have been dropped.
pub async fn run(node: NodeId, status: SharedStatus, mut channel: ControllerChannel, mut inbox: Inbox<IsrChange>) {
    let mut pending: SortedMap<TopicIdPartition, IsrChange> = SortedMap::new();
    loop {
        if pending.is_empty() {
            match inbox.recv().await {
                Some(alter) => add_change(&mut pending, alter),
                None => return,
            }
        }
        // Changes that have arrived meanwhile are added, even if this is a retry.
        while let Some(alter) = inbox.try_recv() {
            add_change(&mut pending, alter);
        }

        let request = build_request(node, status.get().epoch, &pending);
        match channel.attempt(&request, Monotonic::NEVER).await {
            Attempt::Answer(response) if response.error_code == ErrorCode::NotController.code() => {
                instrument::sometimes!("controller_moved");
                inject!(isr_change_not_retried, pending.clear());
            }
            Attempt::Answer(response) => {
                complete_changes(std::mem::take(&mut pending), &response);
                continue;
            }
            Attempt::Hopeless(error) => {
                tracing::error!(%error, "the request to alter partitions cannot be sent");
                for alter in std::mem::take(&mut pending).into_values() {
                    (alter.done)(AlterResponse::Unknown);
                }
                continue;
            }
            Attempt::Again => {}
        }
        channel.back_off(Monotonic::NEVER).await;
    }
}

/// Adds a change. If it replaces an older one for the same partition, the outcome of that one is unknown, because an
/// earlier attempt may have reached the controller.
fn add_change(pending: &mut SortedMap<TopicIdPartition, IsrChange>, alter: IsrChange) {
    if let Some(older) = pending.insert(alter.partition, alter) {
        (older.done)(AlterResponse::Unknown);
    }
}

fn build_request(
    node: NodeId,
    epoch: BrokerEpoch,
    pending: &SortedMap<TopicIdPartition, IsrChange>,
) -> AlterPartitionRequest {
    let mut topics: SortedMap<Uuid, TopicData> = SortedMap::new();
    for (id, alter) in pending {
        let member = |(member, member_epoch): &(NodeId, BrokerEpoch)| BrokerState {
            broker_id: member.0,
            broker_epoch: if *member == node { epoch.0 } else { member_epoch.0 },
            ..Default::default()
        };
        let topic =
            topics.entry(id.topic_id).or_insert_with(|| TopicData { topic_id: id.topic_id, ..Default::default() });
        topic.partitions.push(PartitionData {
            partition_index: id.partition,
            leader_epoch: alter.change.leader_epoch.0,
            new_isr_with_epochs: alter.change.isr.iter().map(member).collect(),
            leader_recovery_state: alter.recovery.code(),
            partition_epoch: alter.change.partition_epoch.0,
            ..Default::default()
        });
    }

    AlterPartitionRequest {
        broker_id: node.0,
        broker_epoch: epoch.0,
        topics: topics.into_values().collect(),
        ..Default::default()
    }
}

/// Reports the outcome of each change to its shard.
fn complete_changes(pending: SortedMap<TopicIdPartition, IsrChange>, response: &AlterPartitionResponse) {
    let mut responses: SortedMap<TopicIdPartition, AlterResponse> = SortedMap::new();
    if response.error_code == 0 {
        for topic in &response.topics {
            for partition in &topic.partitions {
                let id = TopicIdPartition { topic_id: topic.topic_id, partition: partition.partition_index };
                responses.insert(id, partition_outcome(partition));
            }
        }
    }

    // If the whole request is refused, or the response omits a partition, the outcome is unknown.
    for (id, alter) in pending {
        (alter.done)(responses.remove(&id).unwrap_or(AlterResponse::Unknown));
    }
}

/// Classifies the response for one partition.
fn partition_outcome(partition: &alter_partition_response::PartitionData) -> AlterResponse {
    match ErrorCode::from_code(partition.error_code) {
        ErrorCode::None => AlterResponse::Committed {
            leader: NodeId(partition.leader_id),
            leader_epoch: LeaderEpoch(partition.leader_epoch),
            partition_epoch: PartitionEpoch(partition.partition_epoch),
            isr: partition.isr.iter().copied().map(NodeId).collect(),
        },
        ErrorCode::IneligibleReplica | ErrorCode::OperationNotAttempted => AlterResponse::NotDone,
        ErrorCode::UnknownTopicId
        | ErrorCode::UnknownTopicOrPartition
        | ErrorCode::FencedLeaderEpoch
        | ErrorCode::InvalidUpdateVersion
        | ErrorCode::InvalidRequest
        | ErrorCode::NewLeaderElected => AlterResponse::Superseded,
        _ => AlterResponse::Unknown,
    }
}

#[cfg(test)]
mod tests {
    use std::sync::{Arc, Mutex};

    use super::*;

    type Outcomes = Arc<Mutex<Vec<(i32, AlterResponse)>>>;

    fn isr_change(partition: i32, epoch: i32, outcomes: &Outcomes) -> IsrChange {
        let outcomes = Arc::clone(outcomes);
        IsrChange {
            partition: TopicIdPartition { topic_id: Uuid::from_halves(1, 1), partition },
            change: AlterPartition {
                leader_epoch: LeaderEpoch(3),
                partition_epoch: PartitionEpoch(epoch),
                isr: vec![(NodeId(1), BrokerEpoch::NONE), (NodeId(2), BrokerEpoch(20))],
            },
            recovery: LeaderRecovery::Recovered,
            done: Box::new(move |response| outcomes.lock().expect("one thread").push((partition, response))),
        }
    }

    #[test]
    fn a_second_change_of_a_partition_replaces_the_first_whose_outcome_is_unknown() {
        let outcomes = Outcomes::default();
        let mut pending = SortedMap::new();
        add_change(&mut pending, isr_change(0, 7, &outcomes));
        add_change(&mut pending, isr_change(0, 8, &outcomes));
        assert_eq!(*outcomes.lock().expect("one thread"), [(0, AlterResponse::Unknown)]);
        let request = build_request(NodeId(1), BrokerEpoch(10), &pending);
        let sent = &request.topics[0].partitions[0];
        assert_eq!((request.broker_epoch, sent.partition_epoch), (10, 8));
        let epochs: Vec<i64> = sent.new_isr_with_epochs.iter().map(|member| member.broker_epoch).collect();
        assert_eq!(epochs, [10, 20], "the sender's own epoch is the registration's");
    }

    #[test]
    fn each_change_gets_one_outcome_even_if_the_response_omits_its_partition() {
        let outcomes = Outcomes::default();
        let mut pending = SortedMap::new();
        for partition in 0..5 {
            add_change(&mut pending, isr_change(partition, 7, &outcomes));
        }

        let partition_response = |partition_index, code: ErrorCode| alter_partition_response::PartitionData {
            partition_index,
            error_code: code.code(),
            leader_id: 1,
            leader_epoch: 3,
            partition_epoch: 8,
            isr: vec![1, 2],
            ..Default::default()
        };
        let response = AlterPartitionResponse {
            topics: vec![alter_partition_response::TopicData {
                topic_id: Uuid::from_halves(1, 1),
                partitions: vec![
                    partition_response(0, ErrorCode::None),
                    partition_response(1, ErrorCode::IneligibleReplica),
                    partition_response(2, ErrorCode::FencedLeaderEpoch),
                    partition_response(3, ErrorCode::UnknownServerError),
                ],
                ..Default::default()
            }],
            ..Default::default()
        };

        complete_changes(pending, &response);
        let committed = AlterResponse::Committed {
            leader: NodeId(1),
            leader_epoch: LeaderEpoch(3),
            partition_epoch: PartitionEpoch(8),
            isr: vec![NodeId(1), NodeId(2)],
        };
        let expected = [
            (0, committed),
            (1, AlterResponse::NotDone),
            (2, AlterResponse::Superseded),
            (3, AlterResponse::Unknown),
            (4, AlterResponse::Unknown),
        ];
        assert_eq!(*outcomes.lock().expect("one thread"), expected);
    }
}
