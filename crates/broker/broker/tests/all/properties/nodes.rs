//! Properties that say what a node is, whom it serves, and how it creates topics.

use std::time::Duration;

use futures_util::future::join;
use protocol::batch::{BatchBuilder, Codec};
use protocol::messages::delete_topics_request::DeleteTopicState;
use protocol::messages::describe_topic_partitions_request::TopicRequest;
use protocol::messages::fetch_request::{FetchPartition, FetchTopic};
use protocol::messages::metadata_request::MetadataRequestTopic;
use protocol::messages::{
    ApiVersionsRequest, DescribeTopicPartitionsRequest, FetchRequest, MetadataRequest, MetadataResponse,
};
use protocol::{ApiKey, ErrorCode, Timestamp};
use runtime::{Address, Env, Observation};
use transport::client::{Channel, ChannelOptions, ClientOptions};

use super::rig::{Rig, effects};
use crate::admin::cluster::{TOPIC, count};

effects! {
    node_id: "node.id", async |rig| brokers(rig, 1, &[("2:node.id", "{value}")]).await, ["2" => [1, 2], "7" => [1, 7]];
    roles: "process.roles", async |rig| brokers(rig, 2, &[("2:process.roles", "{value}")]).await,
        ["broker,controller" => [1, 2], "controller" => [0, 1]];
    voters: "controller.quorum.voters", async |rig| brokers(rig, 1, &[("2:controller.quorum.voters", "{value}")]).await,
        ["1@b1:9093" => [1, 2], "1@b1:9099" => [0, 1]];
    bootstrap_servers: "controller.quorum.bootstrap.servers", bootstrapped, ["b1:9093" => [1, 2], "b1:9099" => [0, 1]];
    initial_controllers: "wavetank.initial.controllers", listed_voters,
        ["standalone" => 1, "1@b1:9093:AAAAAAAAAAEAAAAAAAAAAQ,2@b2:9093:AAAAAAAAAAEAAAAAAAAAAg" => 2];
    auto_join: "controller.quorum.auto.join.enable",
        async |rig| dynamic_voters(rig, &[("1:wavetank.initial.controllers", "standalone")]).await,
        ["false" => 1, "true" => 2];
    cluster_id: "cluster.id", async |rig| metadata(rig).await.cluster_id.as_deref() == Some("own"),
        ["own" => true, "other" => false];
    rack: "broker.rack", async |rig| metadata(rig).await.brokers[0].rack.as_deref() == Some("east"),
        ["east" => true, "west" => false];
    log_dir: "log.dirs", async |rig| { rig.one(&[]).await; rig.files(TOPIC, ".log") }, ["data" => 1, "other" => 0];
    metadata_version: "wavetank.metadata.version", async |rig| level(rig, "metadata.version").await,
        ["21" => 21, "30" => 30];
    transaction_version: "wavetank.transaction.version", async |rig| level(rig, "transaction.version").await,
        ["1" => 1, "2" => 2];
    elr_version: "wavetank.eligible.leader.replicas.version",
        async |rig| level(rig, "eligible.leader.replicas.version").await, ["0" => 0, "1" => 1];

    listeners: "listeners", other_port,
        ["PLAINTEXT://b1:9092" => Port::Closed, "PLAINTEXT://b1:9092,OTHER://b1:9094" => Port::Broker];
    controller_listeners: "controller.listener.names", other_port,
        ["CONTROLLER" => Port::Broker, "CONTROLLER, OTHER" => Port::Controller];
    advertised: "advertised.listeners", async |rig| metadata(rig).await.brokers[0].port,
        ["PLAINTEXT://b1:9092" => 9092, "PLAINTEXT://b1:19092" => 19092];
    broker_listener: "inter.broker.listener.name", replicated_write,
        ["PLAINTEXT" => ErrorCode::None, "OTHER" => ErrorCode::RequestTimedOut];

    connections: "max.connections", connections_of_twelve, ["8" => 7, "100" => 12];
    connections_of_a_host: "max.connections.per.ip", connections_of_twelve, ["8" => 8, "100" => 12];
    idle_connections: "connections.max.idle.ms", is_connected_after_three_seconds, ["2000" => false, "-1" => true];
    request_size: "socket.request.max.bytes", takes_a_large_request, ["10000" => false, "30000" => true];
    pipelining: "wavetank.connection.requests.max", appends_of_two_stuck_writes, ["1" => 1, "2" => 2];
    fetch_size: "fetch.max.bytes", records_in_a_fetch, ["2500" => 2, "100000" => 5];
    fetch_sessions: "max.incremental.fetch.session.cache.slots", gets_a_session, ["0" => false, "100" => true];
    described_partitions: "max.request.partition.size.limit", described_of_five, ["2" => 2, "10" => 5];

    partitions: "num.partitions", created, ["2" => (2, _), "5" => (5, _)];
    replicas: "default.replication.factor", created, ["1" => (_, 1), "3" => (_, 3)];
    partitions_at_a_broker: "num.partitions", created_by_a_broker, ["1" => (1, _), "2" => (2, _)];
    replicas_at_a_broker: "default.replication.factor", created_by_a_broker, ["1" => (_, 1), "2" => (_, 2)];
    auto_creation: "auto.create.topics.enable", created_by_a_broker, ["true" => (3, 3), "false" => (0, 0)];
    deletion: "delete.topic.enable", deleted, ["true" => ErrorCode::None, "false" => ErrorCode::TopicDeletionDisabled];
}

/// The ids of the brokers that two nodes register, in order; 0 for one that is missing.
async fn brokers(rig: &Rig, voters: i32, settings: &[(&str, &str)]) -> [i32; 2] {
    rig.launch(2, voters, settings);
    rig.sleep(4_000).await;
    let mut ids = [0; 2];
    for (id, broker) in ids.iter_mut().zip(rig.metadata(1).await.brokers) {
        *id = broker.node_id;
    }
    ids.sort_unstable();
    ids
}

/// How many voters node 1 knows, if two controllers have only bootstrap servers.
async fn dynamic_voters(rig: &Rig, settings: &[(&str, &str)]) -> usize {
    let dynamic = [("controller.quorum.voters", ""), ("controller.quorum.bootstrap.servers", "b1:9093")];
    rig.launch(2, 2, &[&dynamic, settings].concat());
    rig.sleep(5_000).await;
    let request = protocol::messages::DescribeClusterRequest { endpoint_type: 2, ..Default::default() };
    channel(&rig.client, 9093).send(request).await.expect("a response").brokers.len()
}

async fn listed_voters(rig: &Rig) -> usize {
    dynamic_voters(rig, &[("1:wavetank.initial.controllers", "{value}")]).await
}

async fn bootstrapped(rig: &Rig) -> [i32; 2] {
    brokers(rig, 1, &[("2:controller.quorum.voters", ""), ("2:controller.quorum.bootstrap.servers", "{value}")]).await
}

async fn metadata(rig: &Rig) -> MetadataResponse {
    rig.one(&[]).await;
    rig.metadata(1).await
}

async fn level(rig: &Rig, feature: &str) -> i16 {
    rig.one(&[]).await;
    let client_software_name = "test".into();
    let client_software_version = "1".into();
    let request = ApiVersionsRequest { client_software_name, client_software_version, ..Default::default() };
    let features = rig.ask(1, &request).await.finalized_features;
    features.iter().find(|it| it.name.as_str() == feature).map_or(0, |it| it.max_version_level)
}

fn channel(client: &Env, port: u16) -> Channel {
    Channel::new(client, Address::new("b1", port), ChannelOptions::new(ClientOptions::new("test")))
}

const TWO_LISTENERS: (&str, &str) = ("listeners", "PLAINTEXT://b{id}:9092,OTHER://b{id}:9094");

#[derive(Debug)]
enum Port {
    Closed,
    Broker,
    Controller,
}

async fn other_port(rig: &Rig) -> Port {
    rig.one(&[TWO_LISTENERS]).await;
    match channel(&rig.client, 9094).connection().await {
        Ok(connection) if connection.peer_range(ApiKey::Produce).is_some() => Port::Broker,
        Ok(_) => Port::Controller,
        Err(_) => Port::Closed,
    }
}

/// The result of a replicated write, while the second listener advertises a closed port.
async fn replicated_write(rig: &Rig) -> ErrorCode {
    rig.three(&[TWO_LISTENERS, ("advertised.listeners", "PLAINTEXT://b{id}:9092,OTHER://b{id}:9099")]).await;
    rig.put(0, 10).await
}

/// How many of twelve connections from a new host are served. The rig has one of its own.
async fn connections_of_twelve(rig: &Rig) -> usize {
    rig.one(&[]).await;
    let client = rig.world.start(rig.world.add_host("other"));
    let channels: Vec<Channel> = (0..12).map(|_| channel(&client, 9092)).collect();
    let mut served = 0;
    for channel in &channels {
        served += usize::from(channel.connection().await.is_ok());
    }
    served
}

async fn is_connected_after_three_seconds(rig: &Rig) -> bool {
    rig.one(&[]).await;
    rig.sleep(3_000).await;
    rig.channels[0].connected()
}

async fn takes_a_large_request(rig: &Rig) -> bool {
    rig.one(&[]).await;
    rig.channels[0].send(about(&"x".repeat(20_000))).await.is_ok()
}

fn about(topic: &str) -> MetadataRequest {
    let topic = MetadataRequestTopic { name: Some(topic.into()), ..Default::default() };
    MetadataRequest { topics: Some(vec![topic]), allow_auto_topic_creation: true, ..Default::default() }
}

/// The number of appends while the first of two pipelined writes waits for a paused follower.
async fn appends_of_two_stuck_writes(rig: &Rig) -> usize {
    rig.three(&[("broker.session.timeout.ms", "20000")]).await;
    rig.put(0, 10).await;
    rig.world.pause(rig.host(3));
    let write = async || {
        let mut batch = BatchBuilder::new(Codec::None);
        batch.append(Timestamp(1), None, None, &[]);
        rig.write_batch(2, rig.topic_id(), 0, batch, -1, 500).await
    };
    let events = rig.events(rig.world.timeout(Duration::from_millis(300), join(write(), write()))).await;
    events.iter().filter(|event| matches!(event.what, Observation::Appended { .. })).count()
}

async fn gets_a_session(rig: &Rig) -> bool {
    rig.one(&[]).await;
    let topics = vec![FetchTopic {
        topic_id: rig.topic_id(),
        partitions: vec![FetchPartition::default()],
        ..Default::default()
    }];
    rig.ask(1, &FetchRequest { session_epoch: 0, topics, ..Default::default() }).await.session_id != 0
}

async fn records_in_a_fetch(rig: &Rig) -> usize {
    rig.one(&[]).await;
    for _ in 0..5 {
        rig.put(0, 1_000).await;
    }
    count(rig.fetch(1, rig.topic_id(), 0, "").await.records)
}

async fn described_of_five(rig: &Rig) -> usize {
    rig.one(&[]).await;
    rig.create_more(1, "wide", 5, 1).await;
    rig.sleep(100).await;
    let topics = vec![TopicRequest { name: "wide".into(), ..Default::default() }];
    rig.ask(1, &DescribeTopicPartitionsRequest { topics, ..Default::default() }).await.topics[0].partitions.len()
}

async fn created(rig: &Rig) -> (usize, usize) {
    rig.three(&[]).await;
    rig.create_more(1, "new", -1, -1).await;
    rig.shape("new").await
}

/// A client asks a broker for an unknown topic. The defaults of the controller are 3 and 3.
async fn created_by_a_broker(rig: &Rig) -> (usize, usize) {
    rig.three(&[("1:num.partitions", "3"), ("1:default.replication.factor", "3")]).await;
    rig.ask(2, &about("new")).await;
    rig.shape("new").await
}

async fn deleted(rig: &Rig) -> ErrorCode {
    rig.one(&[]).await;
    rig.delete(DeleteTopicState { name: Some(TOPIC.into()), ..Default::default() }).await
}
