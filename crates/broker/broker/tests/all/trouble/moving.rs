//! A group that is stored in the wrong partition of `__consumer_offsets` moves to the right one, whatever happens to
//! the two coordinators meanwhile.

use coordinator::partition_of;
use protocol::ErrorCode;
use protocol::messages::alter_partition_reassignments_request::{ReassignablePartition, ReassignableTopic};
use protocol::messages::{AlterPartitionReassignmentsRequest, ElectLeadersRequest, ListGroupsRequest};
use protocol::topics::OFFSETS_TOPIC;

use super::rig::{Rig, run};
use crate::admin::coordinators::{commit, committed, key, value, write};
use crate::admin::groups::{GROUP, coordinator};

impl Rig {
    /// The partition of `__consumer_offsets` that comes `after` places after the group's own.
    pub fn of_offsets(after: i32) -> i32 {
        (partition_of(&GROUP, 3) + after) % 3
    }

    /// Reassigns a partition of `__consumer_offsets` to these brokers, and waits until the first of them leads.
    pub async fn place(&self, partition_index: i32, replicas: &[i32]) {
        let partition =
            ReassignablePartition { partition_index, replicas: Some(replicas.into()), ..Default::default() };
        let topics =
            vec![ReassignableTopic { name: OFFSETS_TOPIC.into(), partitions: vec![partition], ..Default::default() }];
        self.ask(1, &AlterPartitionReassignmentsRequest { topics, ..Default::default() }).await;
        self.until(async || {
            self.ask(1, &ElectLeadersRequest { topic_partitions: None, ..Default::default() }).await;
            let partition = self.metadata(1).await.topics[0].partitions.remove(partition_index as usize);
            partition.leader_id == replicas[0] && partition.isr_nodes.len() == replicas.len()
        })
        .await;
        self.sleep(100).await;
    }

    /// Makes broker 3 the group's coordinator, and broker 2 the leader of the next partition.
    pub async fn place_coordinators(&self) {
        coordinator(self, 1).await;
        self.place(Self::of_offsets(0), &[3]).await;
        self.place(Self::of_offsets(1), &[2]).await;
    }

    async fn lists_group(&self, at: i32) -> bool {
        !self.ask(at, &ListGroupsRequest::default()).await.groups.is_empty()
    }
}

#[test]
fn misplaced_offsets_survive_leader_changes_until_their_coordinator_is_back() {
    for replicas in [&[2][..], &[1, 2], &[1]] {
        run(1, &[], async |rig| {
            rig.create(&[1]).await;
            rig.place_coordinators().await;
            rig.shut_down(3).await;
            write(rig, 2, Rig::of_offsets(1), key(), Some(value(41))).await;
            rig.sleep(2_000).await;
            rig.place(Rig::of_offsets(1), replicas).await;
            rig.sleep(5_000).await;
            assert!(rig.lists_group(replicas[0]).await, "nothing is deleted before it has arrived");
            rig.restart(3, &[], true);
            rig.until(async || committed(rig, 3).await == Ok(41)).await;
            rig.until(async || !rig.lists_group(replicas[0]).await).await;
        });
    }
}

#[test]
fn a_misplaced_offset_does_not_overwrite_one_committed_in_the_right_partition() {
    run(1, &[], async |rig| {
        let topic = rig.create(&[1]).await;
        rig.place_coordinators().await;
        assert_eq!(commit(rig, 3, topic, 7).await, ErrorCode::None);
        write(rig, 2, Rig::of_offsets(1), key(), Some(value(41))).await;
        rig.sleep(2_000).await;
        assert_eq!((committed(rig, 3).await, rig.lists_group(2).await), (Ok(7), false));
    });
}
