//! Runs the clients against a broker that advertises older versions of its APIs.

use std::time::Duration;

use broker::{Broker, Config, Release};
use client::{
    Admin, AutoOffsetReset, ClientConfig, GroupConsumer, GroupEvent, IsolationLevel, NewTopic, OffsetSpec, Outcome,
    Producer, ProducerRecord, TransactionalProducer,
};
use protocol::{ApiKey, Offset, Str, TopicPartition};
use runtime::{Address, Env};
use world::World;

use crate::quick::QUICK;

/// Each API that the clients use, with the oldest version that they can use. Kafka 2.1 has it or a later one.
const OLDEST: [(ApiKey, i16); 21] = [
    (ApiKey::Produce, 3),
    (ApiKey::Fetch, 4),
    (ApiKey::ListOffsets, 2),
    (ApiKey::Metadata, 4),
    (ApiKey::OffsetCommit, 2),
    (ApiKey::OffsetFetch, 2),
    (ApiKey::FindCoordinator, 1),
    (ApiKey::JoinGroup, 1),
    (ApiKey::Heartbeat, 0),
    (ApiKey::LeaveGroup, 0),
    (ApiKey::SyncGroup, 0),
    (ApiKey::DescribeGroups, 0),
    (ApiKey::ListGroups, 0),
    (ApiKey::CreateTopics, 2),
    (ApiKey::DeleteTopics, 1),
    (ApiKey::DeleteRecords, 0),
    (ApiKey::InitProducerId, 0),
    (ApiKey::AddOffsetsToTxn, 0),
    (ApiKey::EndTxn, 0),
    (ApiKey::TxnOffsetCommit, 0),
    (ApiKey::DeleteGroups, 0),
];

fn config(name: &str) -> ClientConfig {
    ClientConfig {
        group_id: "billing".into(),
        auto_offset_reset: AutoOffsetReset::Earliest,
        isolation_level: IsolationLevel::ReadCommitted,
        enable_auto_commit: false,
        ..ClientConfig::fast(Str::from(name), vec![Address::new("b1", 9092)])
    }
}

async fn next_offset(member: &mut GroupConsumer) -> Offset {
    loop {
        if let GroupEvent::Read(client::ConsumerEvent::Records { records, .. }) = member.next().await {
            return records[0].offset;
        }
    }
}

/// Creates, writes, reads in a group, commits with and without a transaction, and removes everything.
async fn use_everything(env: Env) {
    let orders = TopicPartition::new("orders", 0);
    let admin = Admin::new(&env, config("admin"));
    admin.create_topics(&[NewTopic::new("orders", 1, 1)]).await["orders"].as_ref().unwrap();
    let producer = Producer::new(&env, config("producer"));
    let write = async || {
        assert!(matches!(producer.send(ProducerRecord::new("orders", "tea")).await.outcome, Outcome::Ok { .. }))
    };
    let join = || GroupConsumer::new(&env, config("member"), vec!["orders".into()]);

    let mut member = join();
    // From its second Fetch on, a consumer sends a leader epoch.
    for offset in 0..2 {
        write().await;
        assert_eq!(next_offset(&mut member).await, Offset(offset));
    }
    let transactional = ClientConfig { transactional_id: Some("copier".into()), ..config("copier") };
    let mut copier = TransactionalProducer::init(&env, transactional, Box::new(|_| {})).await.unwrap();
    copier.submit(ProducerRecord::new("orders", "copy"), 0).await.unwrap();
    copier.send_offsets(&member.membership().unwrap(), &[(orders.clone(), Offset(2))]).await.unwrap();
    copier.commit().await.unwrap();
    env.sleep(Duration::from_millis(100)).await;
    assert_eq!(admin.group_offset("billing", &orders).await.unwrap(), Some(Offset(2)));
    member.leave();
    while !matches!(member.next().await, GroupEvent::Left) {}
    assert!(admin.describe_classic_group("billing").await.unwrap().members.is_empty());

    admin.set_group_offset("billing", &orders, Offset(1)).await.unwrap();
    assert_eq!(admin.group_offsets("billing").await.unwrap()[&orders].0, Offset(1));
    assert_eq!(next_offset(&mut join()).await, Offset(1));
    admin.delete_records(&[(orders.clone(), Offset(1))]).await.unwrap();
    assert_eq!(admin.list_offsets(&[(orders.clone(), OffsetSpec::Earliest)]).await.unwrap()[&orders].offset, Offset(1));

    assert_eq!(admin.list_groups().await.unwrap().len(), 1);
    admin.remove_group(&"billing".into()).await.unwrap();
    assert!(admin.list_groups().await.unwrap().is_empty());
    admin.delete_topic_named(&orders.topic).await.unwrap();
    env.sleep(Duration::from_millis(100)).await;
    assert!(!admin.metadata(&["orders".into()]).await.unwrap().topics["orders"].error.is_ok());
}

fn with_newest(newest: &[(ApiKey, i16)]) {
    let mut release = Release::current();
    for (key, version) in newest {
        let api = release.broker_apis.iter_mut().find(|api| api.key == *key).unwrap();
        api.advertised = *api.advertised.start()..=*version;
        api.served = *api.served.start()..=*version;
    }
    let is_done = World::run(1, async move |world| {
        let own = [
            ("node.id", "1"),
            ("process.roles", "broker,controller"),
            ("cluster.id", "AAAAAAAAAAAAAAAAAAAABA"),
            ("listeners", "PLAINTEXT://b1:9092,CONTROLLER://b1:9093"),
            ("controller.quorum.voters", "1@b1:9093"),
            ("offsets.topic.replication.factor", "1"),
            ("offsets.topic.num.partitions", "1"),
            ("group.min.session.timeout.ms", "400"),
            ("transaction.state.log.replication.factor", "1"),
            ("transaction.state.log.min.isr", "1"),
            ("transaction.state.log.num.partitions", "1"),
        ];
        let config = Config::from_properties(own.into_iter().chain(QUICK)).unwrap();
        let node = world.start(world.add_host("b1"));
        node.clone().spawn_detached("main", async move {
            Broker::start(node, config, release).await.unwrap().failed().await;
        });
        let client = world.start(world.add_host("client"));
        let env = client.clone();
        let work = async move { env.timeout(Duration::from_secs(60), use_everything(env.clone())).await.is_ok() };
        client.spawn("client", work).join().await
    });
    assert_eq!(is_done, Some(true), "with {newest:?}");
}

#[test]
fn the_clients_work_with_each_older_version_of_each_api() {
    for (api, oldest) in OLDEST {
        for version in oldest..api.max_version() {
            with_newest(&[(api, version)]);
        }
    }
}

#[test]
fn the_clients_work_with_the_oldest_versions_of_all_apis() {
    with_newest(&OLDEST);
}
