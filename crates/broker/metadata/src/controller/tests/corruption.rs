//! Replicas whose brokers report a corrupt log.

use protocol::messages::ElectLeadersRequest;

use super::*;

/// Sends a heartbeat that lists these replicas as corrupt.
fn report(cluster: &mut Cluster, broker: i32, corrupt: &[TopicIdPartition]) {
    let mut replicas = CorruptReplicas::default();
    for replica in corrupt {
        replicas.set(*replica, true);
    }
    cluster.beat_with(broker, |request| request.unknown_tagged_fields.extend(replicas.field()));
}

fn elect_preferred_leaders(cluster: &mut Cluster) {
    cluster.call(Request::ElectLeaders(ElectLeadersRequest { topic_partitions: None, ..Default::default() }));
}

#[test]
fn a_corrupt_leader_gives_way_and_stays_in_the_isr() {
    let mut cluster = Cluster::new(2);
    let corrupt = cluster.topic_on("corrupt", &[1, 2]);
    let sound = cluster.topic_on("sound", &[1, 2]);

    report(&mut cluster, 1, &[corrupt]);

    assert_eq!(cluster.state(corrupt), (2, vec![1, 2]));
    assert_eq!(cluster.state(sound), (1, vec![1, 2]));
}

#[test]
fn a_corrupt_replica_is_elected_only_after_its_repair() {
    let mut cluster = Cluster::new(3);
    let id = cluster.topic_on("orders", &[1, 2, 3]);
    report(&mut cluster, 2, &[id]);
    report(&mut cluster, 1, &[id]);

    elect_preferred_leaders(&mut cluster);
    assert_eq!(cluster.state(id).0, 3);

    report(&mut cluster, 1, &[]);
    elect_preferred_leaders(&mut cluster);
    assert_eq!(cluster.state(id).0, 1);
}

#[test]
fn a_corrupt_leader_stays_until_the_isr_has_a_sound_replica() {
    let mut cluster = Cluster::new(3);
    let id = cluster.topic_on("orders", &[1, 2, 3]);
    cluster.set_isr(id, &[1, 2]);

    report(&mut cluster, 2, &[id]);
    report(&mut cluster, 1, &[id]);
    assert_eq!(cluster.state(id), (1, vec![1, 2]), "broker 2 is corrupt too, and broker 3 is not in sync");

    report(&mut cluster, 2, &[]);
    report(&mut cluster, 1, &[id]);
    assert_eq!(cluster.state(id), (2, vec![1, 2]));
}

#[test]
fn a_corrupt_replica_is_better_than_no_leader() {
    let mut cluster = Cluster::new(2);
    let id = cluster.topic_on("orders", &[1, 2]);
    report(&mut cluster, 2, &[id]);

    cluster.beat_with(1, |request| request.want_shut_down = true);

    assert_eq!(cluster.state(id), (2, vec![2]));
}

#[test]
fn a_controller_that_has_lost_changes_skips_ids_and_epochs_and_trusts_no_isr() {
    let mut cluster = Cluster::new(2);
    let id = cluster.topic_on("orders", &[1, 2]);
    cluster.controller.config.has_lost_changes = true;

    cluster.step(Event::Lost { epoch: LeaderEpoch(cluster.epoch) });
    cluster.elect();

    let state = &cluster.controller.state;
    assert!(*state.next_producer_id.get() >= 1 << 32);
    assert_eq!(state.partitions.get(&id).expect("the partition stays").leader_epoch, LeaderEpoch(1_000_000));
    assert_eq!(cluster.state(id).0, -1, "the logs are compared first");
}
