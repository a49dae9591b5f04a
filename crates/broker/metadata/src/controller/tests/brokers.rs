//! Brokers: registration, sessions, fencing, controlled shutdown.

use protocol::messages::UnregisterBrokerRequest;
use protocol::messages::feature_level_record::FeatureLevelRecord;

use super::*;

#[test]
fn a_broker_epoch_is_the_offset_of_the_registration_record() {
    let mut cluster = Cluster::new(0);
    let epoch = cluster.try_register(1, 7).expect("registered");
    assert!(matches!(&cluster.log[epoch.0 as usize], Some(Record::RegisterBroker(record)) if record.broker_id == 1));
}

#[test]
fn other_incarnations_wait_for_the_session_to_end() {
    let mut cluster = Cluster::new(1);
    cluster.advance(SESSION - Duration::from_nanos(1));
    assert_eq!(cluster.try_register(1, 99), Err(ErrorCode::DuplicateBrokerRegistration));
    cluster.advance(Duration::from_nanos(1));
    assert!(cluster.try_register(1, 99).is_ok());
}

#[test]
fn a_session_begins_with_the_registration() {
    let mut cluster = Cluster::new(0);
    cluster.try_register(1, 1).expect("registered");
    assert_eq!(cluster.try_register(1, 2), Err(ErrorCode::DuplicateBrokerRegistration));
    cluster.advance(SESSION);
    assert!(cluster.try_register(1, 2).is_ok());
}

#[test]
fn the_same_incarnation_keeps_its_epoch_and_stays_unfenced() {
    let mut cluster = Cluster::new(0);
    let epoch = cluster.try_register(1, 7).expect("registered");
    cluster.beat(1);
    assert_eq!(cluster.try_register(1, 7), Ok(epoch));
    assert!(!cluster.controller.state.brokers.get(&NodeId(1)).expect("registered").fenced);
}

#[test]
fn unfencing_needs_a_broker_that_knows_its_registration() {
    let mut cluster = Cluster::new(0);
    let epoch = cluster.try_register(1, 7).expect("registered");
    let early = cluster.beat_with(1, |request| request.current_metadata_offset = epoch.0 - 1);
    assert!(early.is_fenced && !early.is_caught_up);
    let waiting = cluster.beat_with(1, |request| request.want_fence = true);
    assert!(waiting.is_fenced && waiting.is_caught_up);
    assert!(!cluster.beat(1).is_fenced);
}

#[test]
fn registrations_that_make_no_sense_are_refused() {
    let mut cluster = Cluster::new(1);
    let good = Cluster::registration(2, 1);
    for (code, change) in [
        (
            ErrorCode::InconsistentClusterId,
            (|it| it.cluster_id = Str::from("tank")) as fn(&mut BrokerRegistrationRequest),
        ),
        (ErrorCode::InvalidRegistration, |it| it.log_dirs.clear()),
        (ErrorCode::InvalidRegistration, |it| it.log_dirs.push(it.log_dirs[0])),
        (ErrorCode::InvalidRegistration, |it| it.log_dirs = vec![Uuid::from_halves(0, 99)]),
        (ErrorCode::InvalidRegistration, |it| it.log_dirs = vec![Uuid::from_halves(1, 1 << 20)]),
        (ErrorCode::InvalidRegistration, |it| it.features.clear()),
        (ErrorCode::UnsupportedVersion, |it| it.features[0].max_supported_version = 29),
    ] {
        let mut request = good.clone();
        change(&mut request);
        assert_eq!(ErrorCode::from_code(cluster.register(request).error_code), code);
    }
    assert_eq!(cluster.register(good).error_code, 0);
}

/// Kafka finalizes levels for groups, transactions and other features, and its directories contain them.
#[test]
fn unused_features_do_not_exclude_brokers() {
    let mut config = config();
    let name = Str::from_static("share.version");
    config.bootstrap.insert(1, FeatureLevelRecord { name, feature_level: 1, ..Default::default() }.into());
    let mut cluster = Cluster::with(config);
    assert_eq!(cluster.image().features().get("share.version"), Some(&1));
    assert_eq!(cluster.register(Cluster::registration(1, 1)).error_code, 0);
}

#[test]
fn a_heartbeat_of_another_registration_is_stale() {
    let mut cluster = Cluster::new(1);
    let stale = ErrorCode::StaleBrokerEpoch.code();
    assert_eq!(cluster.beat_with(1, |request| request.broker_epoch -= 1).error_code, stale);
    assert_eq!(cluster.beat_with(9, |_| ()).error_code, stale);
}

#[test]
fn silent_brokers_are_fenced_at_the_exact_deadline() {
    let mut cluster = Cluster::new(2);
    let orders = cluster.topic_on("orders", &[1, 2]);
    cluster.advance(Duration::from_secs(1));
    cluster.beat(2);
    let silent = cluster.controller.deadline().expect("a session runs");
    assert_eq!(silent, cluster.now + Duration::from_millis(500));
    cluster.now = silent - Duration::from_nanos(1);
    cluster.tick();
    assert_eq!(cluster.state(orders), (1, vec![1, 2]));
    cluster.now = silent;
    cluster.tick();
    assert_eq!(cluster.state(orders), (2, vec![2]));
    assert_eq!(cluster.partition(orders).leader_epoch, LeaderEpoch(1));
}

#[test]
fn a_lone_controller_ignores_its_former_session() {
    let own = |incarnation| Some((NodeId(1), Uuid::from_halves(1, incarnation)));
    let mut cluster = Cluster::with(Config { lone_broker: own(1), ..config() });
    cluster.try_register(1, 1).expect("registered");
    assert!(!cluster.beat(1).is_fenced);
    // The same process is elected again: its broker is alive.
    cluster.lose(0);
    cluster.elect();
    assert_eq!(cluster.try_register(1, 2), Err(ErrorCode::DuplicateBrokerRegistration));
    assert!(!cluster.beat(1).is_fenced);
    // The process was killed and has restarted.
    cluster.lose(0);
    cluster.controller.config.lone_broker = own(2);
    cluster.elect();
    cluster.try_register(1, 2).expect("no session to wait for");
    assert!(!cluster.beat(1).is_fenced);
}

#[test]
fn brokers_that_fail_together_do_not_replace_each_other() {
    let mut cluster = Cluster::new(3);
    let orders = cluster.topic_on("orders", &[1, 2, 3]);
    let pairs = cluster.topic_on("pairs", &[1, 2]);
    cluster.advance(SESSION - Duration::from_millis(1));
    cluster.beat(3);
    cluster.advance(Duration::from_millis(1));
    cluster.tick();
    assert_eq!(cluster.state(orders), (3, vec![3]));
    assert_eq!(cluster.state(pairs), (-1, vec![2]));
}

#[test]
fn the_last_isr_member_leads_again_after_returning() {
    let mut cluster = Cluster::new(2);
    let orders = cluster.topic_on("orders", &[1]);
    cluster.advance(SESSION);
    cluster.beat(2);
    cluster.tick();
    assert_eq!(cluster.state(orders), (-1, vec![1]));
    cluster.start(1);
    assert_eq!(cluster.state(orders), (1, vec![1]));
    assert_eq!(cluster.partition(orders).leader_epoch, LeaderEpoch(2));
}

#[test]
fn new_incarnations_leave_isrs_unless_they_are_last() {
    let mut cluster = Cluster::new(2);
    let shared = cluster.topic_on("shared", &[1, 2]);
    let alone = cluster.topic_on("alone", &[1]);
    // The session ends, but the broker registers again before it is fenced.
    cluster.advance(SESSION);
    cluster.beat(2);
    let end = cluster.log.len() as i64;
    let epoch = cluster.try_register(1, 99).expect("registered");
    assert_eq!(epoch, BrokerEpoch(end), "the epoch is the next offset when handled");
    assert_eq!(cluster.state(shared), (2, vec![2]));
    assert_eq!(cluster.state(alone), (-1, vec![1]));
    assert!(matches!(cluster.log.last(), Some(Some(Record::RegisterBroker(_)))), "the clean-up comes first");
}

#[test]
fn a_controlled_shutdown_moves_leaders_and_ends_the_session() {
    let mut cluster = Cluster::new(2);
    let orders = cluster.topic_on("orders", &[1, 2]);
    let response = cluster.beat_with(1, |request| request.want_shut_down = true);
    assert!(!response.should_shut_down && !response.is_fenced);
    assert_eq!(cluster.state(orders), (2, vec![2]));
    // Broker 2 has not reported that it knows of the change.
    assert!(!cluster.beat_with(1, |request| request.want_shut_down = true).should_shut_down);
    cluster.beat(2);
    let response = cluster.beat_with(1, |request| request.want_shut_down = true);
    assert!(response.should_shut_down && response.is_fenced);
    assert!(cluster.try_register(1, 99).is_ok(), "no session is left to wait out");
}

#[test]
fn brokers_in_shutdown_keep_only_lone_partitions() {
    let mut cluster = Cluster::new(2);
    let alone = cluster.topic_on("alone", &[1]);
    cluster.beat_with(1, |request| request.want_shut_down = true);
    assert_eq!(cluster.state(alone), (-1, vec![1]));
    assert_eq!(cluster.create(assigned("more", &[(0, &[1])])), ErrorCode::InvalidReplicaAssignment);
}

#[test]
fn fenced_brokers_can_stop_at_once() {
    let mut cluster = Cluster::new(1);
    cluster.try_register(2, 5).expect("registered");
    let before = cluster.log.len();
    assert!(cluster.beat_with(2, |request| request.want_shut_down = true).should_shut_down);
    assert_eq!(cluster.log.len(), before, "nothing to write: it is fenced already");
}

#[test]
fn a_broker_that_asks_to_be_fenced_can_stop_at_once() {
    let mut cluster = Cluster::new(2);
    let orders = cluster.topic_on("orders", &[1, 2]);
    let response = cluster.beat_with(1, |request| {
        request.want_fence = true;
        request.want_shut_down = true;
    });
    assert!(response.should_shut_down && response.is_fenced);
    assert_eq!(cluster.state(orders), (2, vec![2]));
}

#[test]
fn a_heartbeat_that_was_overtaken_fences_nobody() {
    let mut cluster = Cluster::new(2);
    let orders = cluster.topic_on("orders", &[1, 2]);
    cluster.beat_with(1, |_| {});
    let late = cluster.beat_with(1, |request| {
        request.want_fence = true;
        request.current_metadata_offset = 1;
    });
    assert!(!late.is_fenced);
    assert_eq!(cluster.state(orders), (1, vec![1, 2]));
}

#[test]
fn an_unfenced_broker_may_ask_to_be_fenced() {
    let mut cluster = Cluster::new(2);
    let orders = cluster.topic_on("orders", &[1, 2]);
    assert!(cluster.beat_with(1, |request| request.want_fence = true).is_fenced);
    assert_eq!(cluster.state(orders), (2, vec![2]));
    assert_eq!(cluster.try_register(1, 99), Err(ErrorCode::DuplicateBrokerRegistration), "its session goes on");
}

#[test]
fn unregistered_brokers_leave_isrs_and_can_return() {
    let mut cluster = Cluster::new(2);
    let orders = cluster.topic_on("orders", &[1, 2]);
    let mut unregister = |broker_id| {
        let id = cluster.call(Request::UnregisterBroker(UnregisterBrokerRequest { broker_id, ..Default::default() }));
        match cluster.response(id) {
            Response::UnregisterBroker(response) => ErrorCode::from_code(response.error_code),
            other => panic!("{other:?}"),
        }
    };
    assert_eq!(unregister(9), ErrorCode::BrokerIdNotRegistered);
    assert_eq!(unregister(1), ErrorCode::None);
    assert_eq!(unregister(1), ErrorCode::BrokerIdNotRegistered);
    assert_eq!(cluster.state(orders), (2, vec![2]));
    assert_eq!(cluster.beat(1).error_code, ErrorCode::StaleBrokerEpoch.code());
    assert!(cluster.image().broker(NodeId(1)).is_none());
    cluster.start(1);
}

/// The same cluster with a new controller that is like Kafka's.
fn like_kafka(mut cluster: Cluster) -> Cluster {
    cluster.lose(0);
    cluster.controller = cluster.controller.like_kafka();
    cluster.elect();
    cluster
}

#[test]
fn a_controller_like_kafkas_fences_at_its_next_check() {
    let fenced_after = |mut cluster: Cluster| {
        cluster.advance(Duration::from_millis(100));
        cluster.beat(1);
        let contact = cluster.now;
        while cluster.controller.view().fenced == 0 {
            cluster.now = cluster.controller.deadline().expect("a session");
            cluster.tick();
        }
        cluster.now.since(contact)
    };
    assert_eq!(fenced_after(Cluster::new(1)), SESSION);
    assert_eq!(fenced_after(like_kafka(Cluster::new(1))), SESSION * 9 / 8 - Duration::from_millis(100));
}

#[test]
fn a_controller_like_kafkas_keeps_the_session_of_a_stopped_broker() {
    let mut cluster = like_kafka(Cluster::new(1));
    assert!(cluster.beat_with(1, |request| request.want_shut_down = true).should_shut_down);
    cluster.advance(SESSION - Duration::from_nanos(1));
    assert_eq!(cluster.try_register(1, 99), Err(ErrorCode::DuplicateBrokerRegistration));
    cluster.advance(Duration::from_nanos(1));
    assert!(cluster.try_register(1, 99).is_ok());
}

#[test]
fn a_lone_controller_like_kafkas_waits_for_its_former_session() {
    let mut cluster = Cluster::new(1);
    cluster.controller.config.lone_broker = Some((NodeId(1), Uuid::from_halves(1, 99)));
    assert_eq!(like_kafka(cluster).try_register(1, 99), Err(ErrorCode::DuplicateBrokerRegistration));
}
