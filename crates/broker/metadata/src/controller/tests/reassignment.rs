//! Reassignments (KIP-455) during the life of a cluster. The table beside the code tests when one ends.

use protocol::messages::alter_partition_reassignments_request::{ReassignablePartition, ReassignableTopic};
use protocol::messages::{AlterPartitionReassignmentsRequest, ListPartitionReassignmentsRequest};

use super::*;
use crate::partition::{LeaderRecovery, ids};

impl Cluster {
    pub(super) fn reassign(&mut self, topic: &str, partition: ReassignablePartition) -> ErrorCode {
        let topics = vec![ReassignableTopic { name: topic.into(), partitions: vec![partition], ..Default::default() }];
        let request = AlterPartitionReassignmentsRequest { topics, ..Default::default() };
        self.response_of(request)
    }

    fn response_of(&mut self, request: AlterPartitionReassignmentsRequest) -> ErrorCode {
        let id = self.call(Request::AlterPartitionReassignments(request));
        match self.responded.get(&id) {
            Some(Response::AlterPartitionReassignments(it)) => {
                ErrorCode::from_code(it.responses[0].partitions[0].error_code)
            }
            Some(other) => panic!("{other:?}"),
            // The reassignment is not committed yet.
            None => ErrorCode::None,
        }
    }

    /// Moves the first partition of `orders` to these brokers, or cancels the move.
    fn move_to(&mut self, replicas: Option<&[i32]>) -> ErrorCode {
        let replicas = replicas.map(<[i32]>::to_vec);
        self.reassign("orders", ReassignablePartition { replicas, ..Default::default() })
    }

    /// The replicas of a partition that is being moved, and those of them that are being added and removed.
    fn moving(&mut self) -> Option<(Vec<i32>, Vec<i32>, Vec<i32>)> {
        let request = ListPartitionReassignmentsRequest { topics: None, ..Default::default() };
        let id = self.call(Request::ListPartitionReassignments(request));
        let Response::ListPartitionReassignments(response) = self.response(id) else { panic!("another answer") };
        let partition = response.topics.first()?.partitions[0].clone();
        Some((partition.replicas, partition.adding_replicas, partition.removing_replicas))
    }
}

#[test]
fn reassignments_end_with_all_new_replicas_in_sync() {
    let mut cluster = Cluster::new(4);
    let orders = cluster.topic_on("orders", &[1, 2]);
    assert_eq!(cluster.move_to(Some(&[3, 4])), ErrorCode::None);
    assert_eq!(cluster.moving(), Some((vec![3, 4, 1, 2], vec![3, 4], vec![1, 2])));
    assert_eq!((cluster.state(orders), cluster.partition(orders).leader_epoch.0), ((1, vec![1, 2]), 0));
    assert_eq!(cluster.set_isr(orders, &[1, 2, 3]).error_code, 0);
    assert!(cluster.moving().is_some());
    // The reassignment has ended, and the leader that asked is not a replica any more.
    assert_eq!(cluster.set_isr(orders, &[1, 2, 3, 4]).error_code, ErrorCode::NewLeaderElected.code());
    assert_eq!((cluster.state(orders), cluster.moving()), ((3, vec![3, 4]), None));
    let partition = cluster.partition(orders);
    assert_eq!((ids(&partition.replicas), partition.leader_epoch.0), (vec![3, 4], 1));
    let directories: Vec<Uuid> = [3, 4].map(|id| Uuid::from_halves(id, 1 << 20)).to_vec();
    assert_eq!(partition.directories, directories);
}

#[test]
fn only_new_partitions_need_an_active_broker() {
    let mut cluster = Cluster::new(4);
    let orders = cluster.topic_on("orders", &[1, 2]);
    cluster.advance(SESSION);
    for id in [1, 2].iter() {
        cluster.beat(*id);
    }
    cluster.tick();
    assert_eq!(cluster.move_to(Some(&[3, 4])), ErrorCode::None);
    assert_eq!(cluster.moving(), Some((vec![3, 4, 1, 2], vec![3, 4], vec![1, 2])));
    assert_eq!(cluster.state(orders), (1, vec![1, 2]));
    assert_eq!(cluster.create(assigned("dark", &[(0, &[3, 4])])), ErrorCode::InvalidReplicaAssignment);
    assert_eq!(cluster.create(assigned("dim", &[(0, &[4, 1])])), ErrorCode::None);
}

#[test]
fn removing_and_reordering_replicas_is_immediate() {
    let mut cluster = Cluster::new(3);
    let orders = cluster.topic_on("orders", &[1, 2, 3]);
    for (replicas, epoch) in [(&[2, 1, 3][..], 0), (&[2, 1], 1), (&[2, 1], 1)] {
        assert_eq!(cluster.move_to(Some(replicas)), ErrorCode::None);
        let partition = cluster.partition(orders);
        assert_eq!((ids(&partition.replicas), partition.leader.0), (replicas.to_vec(), 1));
        assert_eq!((partition.leader_epoch.0, cluster.moving()), (epoch, None), "{replicas:?}");
    }
}

#[test]
fn a_cancelled_reassignment_restores_the_replicas() {
    let mut cluster = Cluster::new(3);
    let orders = cluster.topic_on("orders", &[1, 2]);
    assert_eq!(cluster.move_to(None), ErrorCode::NoReassignmentInProgress);
    assert_eq!(cluster.move_to(Some(&[1, 2, 3])), ErrorCode::None);
    assert_eq!(cluster.move_to(None), ErrorCode::None);
    assert_eq!((cluster.moving(), ids(&cluster.partition(orders).replicas)), (None, vec![1, 2]));
}

#[test]
fn a_second_request_still_waits_for_the_new_replicas() {
    for (second, moving) in [
        (&[1, 3][..], Some((vec![1, 3, 2], vec![3], vec![2]))),
        (&[3, 1], Some((vec![3, 1, 2], vec![3], vec![2]))),
        (&[1, 4], Some((vec![1, 4, 2, 3], vec![4], vec![2, 3]))),
        // Kafka would stop waiting for 3.
        (&[1, 3, 4], Some((vec![1, 3, 4, 2], vec![3, 4], vec![2]))),
        // Kafka would still remove 2.
        (&[1, 2, 3], Some((vec![1, 2, 3], vec![3], vec![]))),
        // Kafka would both add and remove 3, and never finish.
        (&[1, 2], None),
    ] {
        let mut cluster = Cluster::new(4);
        let orders = cluster.topic_on("orders", &[1, 2]);
        assert_eq!(cluster.move_to(Some(&[1, 3])), ErrorCode::None);
        assert_eq!(cluster.move_to(Some(second)), ErrorCode::None);
        assert_eq!(cluster.moving(), moving, "{second:?}");

        assert_eq!(cluster.set_isr(orders, second).error_code, 0);
        assert_eq!((cluster.moving(), ids(&cluster.partition(orders).replicas)), (None, second.to_vec()));
    }
}

#[test]
fn replicas_that_leave_keep_their_order() {
    let mut cluster = Cluster::new(4);
    let orders = cluster.topic_on("orders", &[2, 1]);
    assert_eq!(cluster.move_to(Some(&[3, 4])), ErrorCode::None);
    assert_eq!(cluster.move_to(None), ErrorCode::None);
    assert_eq!(ids(&cluster.partition(orders).replicas), [2, 1]);
}

#[test]
fn cancelling_can_need_an_unclean_election() {
    for allowed in [false, true] {
        let mut cluster = Cluster::new(4);
        let topic = assigned("orders", &[(0, &[1, 2])]);
        let unclean = Some(if allowed { "true" } else { "false" });
        assert_eq!(cluster.create(with_config(topic, "unclean.leader.election.enable", unclean)), ErrorCode::None);
        let orders = cluster.partition_of("orders");
        assert_eq!(cluster.move_to(Some(&[3, 4])), ErrorCode::None);
        assert_eq!(cluster.set_isr(orders, &[1, 2, 3]).error_code, 0);
        cluster.advance(SESSION);
        for id in [3, 4].iter() {
            cluster.beat(*id);
        }
        cluster.tick();
        assert_eq!(cluster.state(orders), (3, vec![3]));
        assert_eq!(cluster.move_to(None), ErrorCode::InvalidReplicaAssignment, "1 and 2 are silent");
        cluster.beat(2);
        if allowed {
            assert_eq!(cluster.move_to(None), ErrorCode::None);
            assert_eq!(cluster.state(orders), (2, vec![2]));
            assert_eq!(cluster.partition(orders).recovery, LeaderRecovery::Recovering);
        } else {
            assert_eq!(cluster.move_to(None), ErrorCode::InvalidReplicaAssignment);
        }
    }
}

#[test]
fn invalid_reassignments_get_kafkas_error_codes() {
    let mut cluster = Cluster::new(3);
    cluster.topic_on("orders", &[1, 2]);
    for (code, replicas) in [
        (ErrorCode::InvalidReplicaAssignment, &[][..]),
        (ErrorCode::InvalidReplicaAssignment, &[1, 1]),
        (ErrorCode::InvalidReplicaAssignment, &[1, 9]),
    ] {
        assert_eq!(cluster.move_to(Some(replicas)), code, "{replicas:?}");
    }
    let partition = || ReassignablePartition { replicas: Some(vec![1, 2, 3]), ..Default::default() };
    assert_eq!(cluster.reassign("payments", partition()), ErrorCode::UnknownTopicOrPartition);
    let far = ReassignablePartition { partition_index: 1, ..partition() };
    assert_eq!(cluster.reassign("orders", far), ErrorCode::UnknownTopicOrPartition);
    let topic = ReassignableTopic { name: "orders".into(), partitions: vec![partition()], ..Default::default() };
    let request = AlterPartitionReassignmentsRequest {
        allow_replication_factor_change: false,
        topics: vec![topic],
        ..Default::default()
    };
    assert_eq!(cluster.response_of(request), ErrorCode::InvalidReplicationFactor);
}
