//! The interface to the host: election, commit, loss; and periodic work.

use super::*;

#[test]
fn only_the_first_leader_writes_bootstrap_records() {
    let mut cluster = Cluster::new(0);
    assert_eq!(cluster.batches, [4], "one batch: begin, metadata.version, group.version, end");
    assert_eq!(cluster.image().features().get("metadata.version"), Some(&30));
    cluster.lose(0);
    cluster.elect();
    assert_eq!(cluster.batches, [4]);
}

#[test]
fn a_new_leader_aborts_open_metadata_transactions() {
    let mut cluster = Cluster::new(0);
    cluster.lose(0);
    for record in bootstrap::records(0, 1).into_iter().take(1) {
        cluster.log.push(Some(record));
    }
    cluster.log.push(Some(
        protocol::messages::topic_record::TopicRecord {
            name: Str::from("half"),
            topic_id: Uuid::from_halves(5, 5),
            ..Default::default()
        }
        .into(),
    ));
    cluster.elect();
    assert!(matches!(cluster.log.last(), Some(Some(Record::AbortTransaction(_)))));
    assert!(cluster.image().topic_named("half").is_none());
    assert!(!cluster.controller.state.ids.contains_key("half"));
}

#[test]
fn a_node_that_does_not_lead_refuses_everything() {
    let mut cluster = Cluster::new(1);
    cluster.lose(0);
    let not_controller = ErrorCode::NotController.code();
    assert_eq!(cluster.beat(1).error_code, not_controller);
    assert_eq!(cluster.create(topic("x", 1, 1)), ErrorCode::NotController);
    assert_eq!(cluster.try_register(2, 1), Err(ErrorCode::NotController));
    assert!(cluster.controller.deadline().is_none(), "nothing is due");
}

#[test]
fn responses_wait_for_everything_they_have_read() {
    let mut cluster = Cluster::new(1);
    cluster.commits_at_once = false;
    let request = CreateTopicsRequest { topics: vec![topic("x", 1, 1)], ..Default::default() };
    let first = cluster.call(Request::CreateTopics(request.clone()));
    let end = Offset(cluster.log.len() as i64);
    // This request writes nothing, but its refusal depends on a topic that is not committed.
    let second = cluster.call(Request::CreateTopics(request));
    assert!(!cluster.responded.contains_key(&first) && !cluster.responded.contains_key(&second));
    cluster.commit(end.plus(-1));
    assert!(!cluster.responded.contains_key(&first));
    cluster.commit(end);
    assert!(matches!(cluster.response(first), Response::CreateTopics(it) if it.topics[0].error_code == 0));
    let exists = ErrorCode::TopicAlreadyExists.code();
    assert!(matches!(cluster.response(second), Response::CreateTopics(it) if it.topics[0].error_code == exists));
}

#[test]
fn losing_leadership_reverts_uncommitted_records() {
    let mut cluster = Cluster::new(1);
    cluster.commits_at_once = false;
    let id = cluster
        .call(Request::CreateTopics(CreateTopicsRequest { topics: vec![topic("x", 1, 1)], ..Default::default() }));
    cluster.lose(0);
    assert!(cluster.response(id).is_not_controller());
    cluster.commits_at_once = true;
    cluster.elect();
    assert_eq!(cluster.create(topic("x", 1, 1)), ErrorCode::None, "the name is free again");
}

#[test]
fn refused_requests_can_survive_a_change_of_leader() {
    let mut cluster = Cluster::new(1);
    cluster.commits_at_once = false;
    let id = cluster
        .call(Request::CreateTopics(CreateTopicsRequest { topics: vec![topic("x", 1, 1)], ..Default::default() }));
    cluster.lose(2);
    assert!(cluster.response(id).is_not_controller());
    cluster.commits_at_once = true;
    cluster.elect();
    assert_eq!(cluster.create(topic("x", 1, 1)), ErrorCode::TopicAlreadyExists);
}

#[test]
fn sessions_start_again_at_a_new_controller() {
    let mut cluster = Cluster::new(1);
    cluster.advance(SESSION - Duration::from_millis(1));
    cluster.lose(0);
    cluster.elect();
    cluster.advance(SESSION - Duration::from_millis(1));
    cluster.tick();
    assert!(!cluster.controller.state.brokers.get(&NodeId(1)).expect("registered").fenced);
    assert_eq!(cluster.try_register(1, 99), Err(ErrorCode::DuplicateBrokerRegistration));
    cluster.advance(Duration::from_millis(1));
    cluster.tick();
    assert!(cluster.controller.state.brokers.get(&NodeId(1)).expect("registered").fenced);
}

#[test]
fn no_op_records_are_written_at_every_interval() {
    let idle = Duration::from_millis(500);
    let mut cluster = Cluster::with(Config { idle_interval: Some(idle), ..config() });
    let start = cluster.now;
    for round in 1..=3_u32 {
        assert_eq!(cluster.controller.deadline(), Some(start + idle * round));
        cluster.now = start + idle * round;
        let end = cluster.log.len();
        cluster.tick();
        assert_eq!(cluster.log.len(), end + 1);
        assert!(matches!(cluster.log.last(), Some(Some(Record::NoOp(_)))));
    }
}

#[test]
fn preferred_replicas_in_sync_lead_again() {
    let interval = Duration::from_secs(300);
    let mut cluster = Cluster::new(2);
    let ready = cluster.topic_on("ready", &[1, 2]);
    let lagging = cluster.topic_on("lagging", &[1, 2]);
    cluster.advance(SESSION);
    cluster.beat(2);
    cluster.tick();
    cluster.start(1);
    cluster.set_isr(ready, &[2, 1]);
    assert_eq!((cluster.state(ready).0, cluster.state(lagging).0), (2, 2));
    cluster.advance(interval);
    cluster.beat(1);
    cluster.beat(2);
    cluster.tick();
    assert_eq!(cluster.state(ready), (1, vec![2, 1]));
    assert_eq!(cluster.state(lagging), (2, vec![2]));
}

#[test]
fn unclean_elections_need_the_topics_permission() {
    let mut cluster = Cluster::new(2);
    let strict = cluster.topic_on("strict", &[1, 2]);
    let allowed = with_config(assigned("loose", &[(0, &[1, 2])]), "unclean.leader.election.enable", Some("true"));
    assert_eq!(cluster.create(allowed), ErrorCode::None);
    let loose = cluster.partition_of("loose");
    for partition in [strict, loose] {
        cluster.set_isr(partition, &[1]);
    }
    cluster.advance(SESSION);
    cluster.beat(2);
    cluster.tick();
    assert_eq!(cluster.state(strict), (-1, vec![1]));
    assert_eq!(cluster.state(loose), (2, vec![2]));
    assert_eq!(cluster.partition(loose).recovery, crate::partition::LeaderRecovery::Recovering);
    // The leader reports, with itself as the only member of the ISR, that it has recovered. Then others can join.
    let request = cluster.wish(loose, &[2], |wish| wish.leader_recovery_state = 0);
    assert_eq!(cluster.alter(request).topics[0].partitions[0].error_code, 0);
    assert_eq!(cluster.partition(loose).recovery, crate::partition::LeaderRecovery::Recovered);
}

#[test]
fn large_changes_are_split_into_batches() {
    let mut cluster = Cluster::new(2);
    for name in ["a", "b"] {
        let many: Vec<(i32, &[i32])> = (0..6_000).map(|partition| (partition, &[1, 2][..])).collect();
        assert_eq!(cluster.create(assigned(name, &many)), ErrorCode::None);
    }
    cluster.advance(SESSION);
    cluster.beat(2);
    let before = cluster.batches.len();
    cluster.tick();
    assert_eq!(cluster.batches[before..], [10_000, 2_001]);
    assert!(cluster.image().topics().all(|topic| topic.partitions.values().all(|it| it.leader == NodeId(2))));
}

#[test]
fn late_news_of_the_quorum_change_nothing() {
    let mut cluster = Cluster::new(1);
    let orders = cluster.topic_on("orders", &[1]);
    cluster.step(Event::Appended { ticket: AppendId(0), last: Offset(0) });
    cluster.lose(0);
    cluster.step(Event::Committed { offset: cluster.high_watermark });
    cluster.elect();
    assert_eq!(cluster.state(orders), (1, vec![1]));
}

#[test]
fn a_refusal_tells_whether_another_node_is_the_controller() {
    for request in [Request::BrokerRegistration(Default::default()), Request::AlterPartition(Default::default())] {
        let codes = [ErrorCode::NotController, ErrorCode::StaleBrokerEpoch];
        assert_eq!(codes.map(|code| request.refused(code).is_not_controller()), [true, false]);
    }
}
