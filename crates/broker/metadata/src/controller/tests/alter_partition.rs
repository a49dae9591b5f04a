//! AlterPartition.

use super::*;

fn code(response: &AlterPartitionResponse) -> ErrorCode {
    match ErrorCode::from_code(response.error_code) {
        ErrorCode::None => ErrorCode::from_code(response.topics[0].partitions[0].error_code),
        code => code,
    }
}

#[test]
fn a_valid_change_returns_the_new_state() {
    let mut cluster = Cluster::new(3);
    let orders = cluster.topic_on("orders", &[1, 2, 3]);
    let response = cluster.set_isr(orders, &[1, 2]);
    assert_eq!(
        (response.error_code, response.leader_id, response.leader_epoch, response.partition_epoch),
        (0, 1, 0, 1)
    );
    assert_eq!(response.isr, [1, 2]);
    assert_eq!(cluster.state(orders), (1, vec![1, 2]));
    cluster.set_isr(orders, &[1, 2, 3]);
    assert_eq!(cluster.state(orders), (1, vec![1, 2, 3]));
}

#[test]
fn an_unchanged_isr_succeeds_without_a_record() {
    let mut cluster = Cluster::new(2);
    let orders = cluster.topic_on("orders", &[1, 2]);
    let end = cluster.log.len();
    let response = cluster.set_isr(orders, &[1, 2]);
    assert_eq!((response.error_code, response.partition_epoch), (0, 0));
    assert_eq!(cluster.log.len(), end);
}

#[test]
fn every_check_has_its_code() {
    type Change = fn(&mut alter_partition_request::PartitionData);
    let mut cluster = Cluster::new(3);
    let orders = cluster.topic_on("orders", &[1, 2, 3]);
    cluster.set_isr(orders, &[1, 2]);
    // Broker 2 leads, in leader epoch 1 and partition epoch 2.
    cluster.beat_with(1, |request| request.want_fence = true);
    assert_eq!(cluster.state(orders), (2, vec![2]));
    for (expected, change) in [
        (ErrorCode::UnknownTopicOrPartition, (|it| it.partition_index = 7) as Change),
        (ErrorCode::NotController, |it| it.leader_epoch += 1),
        (ErrorCode::NotController, |it| it.partition_epoch += 1),
        (ErrorCode::FencedLeaderEpoch, |it| it.leader_epoch -= 1),
        (ErrorCode::InvalidUpdateVersion, |it| it.partition_epoch -= 1),
        (ErrorCode::InvalidRequest, |it| it.new_isr_with_epochs[1].broker_id = 9),
        (ErrorCode::InvalidRequest, |it| it.new_isr_with_epochs[1].broker_id = 2),
        (ErrorCode::InvalidRequest, |it| drop(it.new_isr_with_epochs.remove(0))),
        (ErrorCode::InvalidRequest, |it| it.leader_recovery_state = 1),
        (ErrorCode::InvalidRequest, |it| it.leader_recovery_state = 2),
        (ErrorCode::IneligibleReplica, |it| it.new_isr_with_epochs[1].broker_id = 1),
        (ErrorCode::IneligibleReplica, |it| it.new_isr_with_epochs[1].broker_epoch -= 1),
        (ErrorCode::None, |it| it.new_isr_with_epochs[1].broker_epoch = -1),
    ] {
        let request = cluster.wish(orders, &[2, 3], change);
        let before = cluster.partition(orders);
        assert_eq!(code(&cluster.alter(request)), expected);
        let after = cluster.partition(orders);
        let is_written = matches!(expected, ErrorCode::None | ErrorCode::IneligibleReplica);
        assert_eq!(
            (after != before, after.isr != before.isr),
            (is_written, expected == ErrorCode::None),
            "{expected:?}"
        );
    }
}

#[test]
fn only_the_registered_leader_can_change_the_isr() {
    let mut cluster = Cluster::new(3);
    let orders = cluster.topic_on("orders", &[1, 2, 3]);
    let good = cluster.wish(orders, &[1, 2], |_| ());
    let follower = AlterPartitionRequest { broker_id: 2, broker_epoch: cluster.broker_epoch(2), ..good.clone() };
    assert_eq!(code(&cluster.alter(follower)), ErrorCode::InvalidRequest);
    let former = AlterPartitionRequest { broker_epoch: good.broker_epoch - 1, ..good.clone() };
    assert_eq!(code(&cluster.alter(former)), ErrorCode::StaleBrokerEpoch);
    let mut unknown = good.clone();
    unknown.topics[0].topic_id = Uuid::from_halves(9, 9);
    assert_eq!(code(&cluster.alter(unknown)), ErrorCode::UnknownTopicId);
    assert_eq!(code(&cluster.alter(good)), ErrorCode::None);
}

#[test]
fn future_epochs_are_checked_first() {
    let mut cluster = Cluster::new(3);
    let orders = cluster.topic_on("orders", &[1, 2, 3]);
    let mut request = cluster.wish(orders, &[9], |wish| wish.partition_epoch += 5);
    request.broker_id = 2;
    request.broker_epoch = cluster.broker_epoch(2);
    assert_eq!(code(&cluster.alter(request)), ErrorCode::NotController);
}

#[test]
fn brokers_in_shutdown_cannot_join_the_isr() {
    let mut cluster = Cluster::new(3);
    let orders = cluster.topic_on("orders", &[1, 2, 3]);
    cluster.topic_on("theirs", &[3]);
    cluster.beat_with(3, |request| request.want_shut_down = true);
    assert_eq!(cluster.state(orders), (1, vec![1, 2]));
    let request = cluster.wish(orders, &[1, 2, 3], |_| ());
    assert_eq!(code(&cluster.alter(request)), ErrorCode::IneligibleReplica);
}

#[test]
fn fetches_of_former_incarnations_do_not_count() {
    let mut cluster = Cluster::new(2);
    let orders = cluster.topic_on("orders", &[1, 2]);
    let old = cluster.wish(orders, &[1, 2], |_| ());
    cluster.advance(SESSION);
    cluster.beat(1);
    cluster.start(2);
    assert_eq!(cluster.state(orders), (1, vec![1]));
    let mut request = cluster.wish(orders, &[1, 2], |_| ());
    let former = &old.topics[0].partitions[0].new_isr_with_epochs;
    request.topics[0].partitions[0].new_isr_with_epochs = former.clone();
    assert_eq!(code(&cluster.alter(request)), ErrorCode::IneligibleReplica);
}

#[test]
fn a_repeated_partition_is_changed_once() {
    let mut cluster = Cluster::new(3);
    let orders = cluster.topic_on("orders", &[1, 2, 3]);
    let mut request = cluster.wish(orders, &[1, 2], |_| ());
    let again = cluster.wish(orders, &[1, 3], |_| ()).topics[0].partitions[0].clone();
    request.topics[0].partitions.push(again);
    let responses = cluster.alter(request).topics[0].partitions.iter().map(|it| it.error_code).collect::<Vec<_>>();
    assert_eq!(responses, [0, ErrorCode::InvalidRequest.code()]);
    assert_eq!(cluster.state(orders), (1, vec![1, 2]));
}

#[test]
fn a_late_copy_of_a_refused_request_changes_nothing() {
    let mut cluster = Cluster::new(2);
    let orders = cluster.topic_on("orders", &[1, 2]);
    cluster.beat_with(2, |request| request.want_fence = true);
    let request = cluster.wish(orders, &[1, 2], |_| ());
    assert_eq!(code(&cluster.alter(request.clone())), ErrorCode::IneligibleReplica);
    cluster.beat(2);
    assert_eq!(code(&cluster.alter(request)), ErrorCode::InvalidUpdateVersion);
    let request = cluster.wish(orders, &[1, 2], |_| ());
    assert_eq!(code(&cluster.alter(request)), ErrorCode::None);
}
