//! The limits of a node's memory, and requests that are too large to be served at once, in the simulated world.

use std::time::Duration;

use broker::{Broker, Config, Release};
use futures_util::future::{join, join_all};
use protocol::batch::{BatchBuilder, Codec};
use protocol::messages::create_topics_request::CreatableTopic;
use protocol::messages::describe_configs_request::DescribeConfigsResource;
use protocol::messages::describe_producers_request::TopicRequest;
use protocol::messages::fetch_request::{FetchPartition, FetchTopic};
use protocol::messages::fetch_response::PartitionData;
use protocol::messages::list_offsets_request::{ListOffsetsPartition, ListOffsetsTopic};
use protocol::messages::produce_request::{PartitionProduceData, TopicProduceData};
use protocol::messages::write_txn_markers_request::{WritableTxnMarker, WritableTxnMarkerTopic};
use protocol::messages::{
    CreateTopicsRequest, DescribeConfigsRequest, DescribeProducersRequest, FetchRequest, ListOffsetsRequest,
    ProduceRequest, WriteTxnMarkersRequest,
};
use protocol::{Bytes, Chunks, ErrorCode, Request, Timestamp};
use runtime::{Address, Env};
use transport::client::{ClientOptions, Connection};
use world::{DiskFault, Drive, HostId, ProcessFault, World};

const TOPIC: &str = "t";

/// A node with one topic, and the host of its clients.
struct Node {
    world: World,
    host: HostId,
    client: Env,
}

impl Node {
    async fn start(world: World, partitions: i32, properties: &[(&str, &str)]) -> Self {
        let own = [
            ("node.id", "1"),
            ("listeners", "PLAINTEXT://b1:9092,CONTROLLER://b1:9093"),
            ("controller.quorum.voters", "1@b1:9093"),
        ];
        let config = Config::from_properties(own.iter().chain(properties).copied()).expect("a good configuration");
        let host = world.add_host("b1");
        let env = world.start(host);
        env.clone().spawn_detached("node", async move {
            let _broker = Broker::start(env, config, Release::current()).await.expect("a good start");
            std::future::pending::<()>().await;
        });
        world.sleep(Duration::from_secs(10)).await;
        let node = Self { client: world.start(world.add_host("client")), host, world };
        let topic = CreatableTopic {
            name: TOPIC.into(),
            num_partitions: partitions,
            replication_factor: 1,
            ..Default::default()
        };
        let request = CreateTopicsRequest { topics: vec![topic], timeout_ms: 10_000, ..Default::default() };
        assert_eq!(node.ask(&request, 7).await.topics[0].error_code, 0);
        node.world.sleep(Duration::from_secs(10)).await;
        node
    }

    async fn connect(&self) -> Connection {
        Connection::open(&self.client, Address::new("b1", 9092), &ClientOptions::new("test")).await.unwrap()
    }

    async fn ask<R: Request>(&self, request: &R, version: i16) -> R::Response {
        self.connect().await.send_version(request, version).await.unwrap()
    }

    /// Reads these partitions, each from an offset.
    async fn fetch(&self, from: impl IntoIterator<Item = (i32, i64)>) -> Vec<PartitionData> {
        let partition = |(partition, fetch_offset)| FetchPartition {
            partition,
            fetch_offset,
            partition_max_bytes: 50 << 20,
            ..Default::default()
        };
        let partitions = from.into_iter().map(partition).collect();
        let topics = vec![FetchTopic { topic: TOPIC.into(), partitions, ..Default::default() }];
        let request = FetchRequest { max_bytes: 50 << 20, session_epoch: -1, topics, ..Default::default() };
        self.ask(&request, 12).await.responses.remove(0).partitions
    }
}

/// A request with one record of `bytes` for each partition.
fn produce(partitions: std::ops::Range<i32>, bytes: usize) -> ProduceRequest {
    let mut batch = BatchBuilder::new(Codec::None);
    batch.append(Timestamp(5), None, Some(Bytes::from(vec![b'x'; bytes])), &[]);
    let records = Some(batch.build().unwrap().bytes);
    let data = partitions.map(|index| PartitionProduceData { index, records: records.clone(), ..Default::default() });
    let topic = TopicProduceData { name: TOPIC.into(), partition_data: data.collect(), ..Default::default() };
    ProduceRequest { acks: -1, timeout_ms: 10_000, topic_data: vec![topic], ..Default::default() }
}

/// A request for the first partitions, without a session.
fn fetch_of(partitions: i32) -> FetchRequest {
    let partition = |partition| FetchPartition { partition, partition_max_bytes: 1000, ..Default::default() };
    let partitions = (0..partitions).map(partition).collect();
    let topics = vec![FetchTopic { topic: TOPIC.into(), partitions, ..Default::default() }];
    FetchRequest { session_epoch: -1, topics, ..Default::default() }
}

fn bytes(partition: &PartitionData) -> usize {
    partition.records.as_ref().map_or(0, Chunks::len)
}

#[test]
fn queued_max_request_bytes_limits_unfinished_requests() {
    for (limit, expected) in [("9000000", 1), ("-1", 5)] {
        World::run(1, |world| async move {
            let node = Node::start(world, 4, &[("queued.max.request.bytes", limit)]).await;
            let frame = produce(0..4, 1_000_000).to_frame(9, 1, None).unwrap();
            let mut unfinished = Chunks::from((frame.len() as i32 + 1).to_be_bytes().to_vec());
            unfinished.append(frame);
            let send = async |_| {
                let mut peer = node.client.connect(Address::new("b1", 9092)).await.unwrap();
                let written = peer.writer.write_chunks(unfinished.clone());
                (node.client.timeout(Duration::from_secs(1), written).await.is_ok(), peer)
            };
            let peers = join_all((0..5).map(send)).await;
            assert_eq!(peers.iter().filter(|(is_read, _)| *is_read).count(), expected, "{limit}");
        });
    }
}

#[test]
fn queued_max_response_bytes_limits_the_records_of_a_fetch() {
    for (limit, batches) in [("16000000", 2), ("1000000000", 10)] {
        World::run(1, |world| async move {
            let node = Node::start(world, 1, &[("wavetank.queued.max.response.bytes", limit)]).await;
            for _ in 0..10 {
                node.ask(&produce(0..1, 500_000), 9).await;
            }
            assert_eq!(bytes(&node.fetch([(0, 0)]).await[0]) / 500_000, batches, "{limit}");
        });
    }
}

#[test]
fn wide_fetches_return_early_when_the_memory_for_waiting_fetches_is_used_up() {
    World::run(1, |world| async move {
        let node = Node::start(world, 200, &[("wavetank.queued.max.response.bytes", "6000000")]).await;
        let request = FetchRequest { max_wait_ms: 10_000, min_bytes: 1, ..fetch_of(200) };
        let fetches = (0..10).map(|_| node.client.timeout(Duration::from_secs(1), node.ask(&request, 12)));
        let answered = join_all(fetches).await.iter().flatten().count();
        assert_eq!(answered, 8, "two fit into half of their megabyte, and only they wait as long as they asked");
    });
}

#[test]
fn a_waiting_fetch_whose_client_has_left_frees_its_memory_when_its_wait_is_over() {
    World::run(1, |world| async move {
        let node = Node::start(world, 200, &[("wavetank.queued.max.response.bytes", "6000000")]).await;
        let request = FetchRequest { max_wait_ms: 2_500, min_bytes: 1, ..fetch_of(200) };
        for round in 0..3 {
            let host = node.world.add_host(&format!("leaver-{round}"));
            let leaver = Node { client: node.world.start(host), world: node.world.clone(), host };
            let fetches = (0..3).map(|_| node.client.timeout(Duration::from_secs(1), leaver.ask(&request, 12)));
            assert_eq!(join_all(fetches).await.iter().flatten().count(), 1, "two have room to wait in round {round}");
            node.world.apply(ProcessFault::Kill(host));
            node.world.sleep(Duration::from_secs(2)).await;
        }
    });
}

#[test]
fn an_incremental_fetch_loses_its_session_if_there_is_no_memory_for_its_partitions() {
    World::run(1, |world| async move {
        let node = Node::start(world, 200, &[("wavetank.queued.max.response.bytes", "500000")]).await;
        let mut requests = Vec::new();
        for _ in 0..6 {
            let session_id = node.ask(&FetchRequest { session_epoch: 0, ..fetch_of(200) }, 12).await.session_id;
            let waiting = FetchRequest { min_bytes: 2, max_wait_ms: 1_000, ..Default::default() };
            requests.push(FetchRequest { session_id, session_epoch: 1, ..waiting });
        }
        let answers = join_all(requests.iter().map(|request| node.ask(request, 12))).await;
        let count = |code: ErrorCode| answers.iter().filter(|answer| answer.error_code == code.code()).count();
        assert_eq!((count(ErrorCode::None), count(ErrorCode::FetchSessionIdNotFound)), (2, 4));
    });
}

#[test]
fn more_concurrent_fetches_than_a_shard_handles_in_one_batch_are_all_served() {
    World::run(1, |world| async move {
        let node = Node::start(world, 20, &[("wavetank.shards", "1")]).await;
        let connections = join_all((0..700).map(|_| node.connect())).await;
        let paused = node.world.apply(ProcessFault::Pause(node.host));
        let answers: Vec<_> = connections.iter().map(|it| it.send_version(&fetch_of(20), 12)).collect();
        node.world.sleep(Duration::from_millis(200)).await;
        node.world.heal(paused);
        assert!(join_all(answers).await.into_iter().all(|it| it.unwrap().responses[0].partitions.len() == 20));
    });
}

#[test]
fn log_tail_total_bytes_limits_the_tails_of_all_logs() {
    for (limit, expected) in [("250000", [false, false, true, true]), ("500000", [true; 4])] {
        World::run(1, |world| async move {
            let node = Node::start(world, 4, &[("wavetank.log.tail.total.bytes", limit)]).await;
            for partition in 0..4 {
                node.ask(&produce(partition..partition + 1, 100_000), 9).await;
            }
            node.world.apply(DiskFault::Stall { disk: Drive::all_of(node.host) });
            for (partition, is_in_memory) in (0..).zip(expected) {
                let fetched = node.client.timeout(Duration::from_millis(100), node.fetch([(partition, 0)])).await;
                assert_eq!(fetched.is_ok(), is_in_memory, "partition {partition} with {limit}");
            }
        });
    }
}

#[test]
fn requests_for_thousands_of_partitions_are_divided_and_keep_their_order() {
    const PARTITIONS: i32 = 4200;
    World::run(1, |world| async move {
        let node = Node::start(world, PARTITIONS, &[]).await;
        let client = node.connect().await;
        let all = client.send_version(&produce(0..PARTITIONS, 1), 9);
        let (all, last) = join(all, client.send_version(&produce(PARTITIONS - 1..PARTITIONS, 1), 9)).await;
        let all = all.unwrap().responses.remove(0).partition_responses;
        assert!(all.len() == PARTITIONS as usize && all.iter().all(|it| (it.error_code, it.base_offset) == (0, 0)));
        assert_eq!(last.unwrap().responses[0].partition_responses[0].base_offset, 1);

        let fetched = node.fetch((0..PARTITIONS).map(|partition| (partition, 0))).await;
        assert!(fetched.len() == PARTITIONS as usize && fetched.iter().all(|it| bytes(it) > 0));

        let by_time = |partition_index| ListOffsetsPartition { partition_index, timestamp: 5, ..Default::default() };
        let topic =
            ListOffsetsTopic { name: TOPIC.into(), partitions: (0..100).map(by_time).collect(), ..Default::default() };
        let request = ListOffsetsRequest { replica_id: -1, topics: vec![topic], ..Default::default() };
        let found = node.ask(&request, 6).await.topics.remove(0).partitions;
        assert!(found.len() == 100 && found.iter().all(|it| (it.error_code, it.offset, it.timestamp) == (0, 0, 5)));
    });
}

#[test]
fn a_producer_is_served_between_thousands_of_markers_for_its_partition() {
    World::run(1, |world| async move {
        let node = Node::start(world, 1, &[]).await;
        let topic = WritableTxnMarkerTopic { name: TOPIC.into(), partition_indexes: vec![0; 30], ..Default::default() };
        let marker = |producer_id| WritableTxnMarker { producer_id, topics: vec![topic.clone()], ..Default::default() };
        let request = WriteTxnMarkersRequest { markers: (0..100).map(marker).collect(), ..Default::default() };
        let append = async || node.ask(&produce(0..1, 1), 9).await.responses[0].partition_responses[0].base_offset;
        let between = async {
            node.world.sleep(Duration::from_millis(15)).await;
            append().await
        };
        let (marked, offset) = join(node.ask(&request, 1), between).await;
        let results = marked.markers.iter().flat_map(|it| &it.topics).flat_map(|it| &it.partitions);
        assert_eq!(results.filter(|it| it.error_code == 0).count(), 3000);
        assert!((0..3000).contains(&offset), "the record at {offset} waited for all markers");
        assert_eq!(append().await, 3001);
    });
}

#[test]
fn repeating_a_partition_or_resource_in_a_request_does_not_multiply_the_response() {
    World::run(1, |world| async move {
        let node = Node::start(world, 1, &[]).await;
        for _ in 0..2 {
            node.ask(&produce(0..1, 1000), 9).await;
        }
        let fetched = node.fetch([(0, 0); 1000].into_iter().chain([(0, 1)])).await;
        assert_eq!((fetched.len(), bytes(&fetched[0]) / 1000), (1, 1), "the last offset counts");

        let topic = TopicRequest { name: TOPIC.into(), partition_indexes: vec![0; 1000], ..Default::default() };
        let described = node.ask(&DescribeProducersRequest { topics: vec![topic], ..Default::default() }, 0).await;
        assert_eq!(described.topics[0].partitions.iter().filter(|it| it.error_code == 0).count(), 17);

        let broker = DescribeConfigsResource { resource_type: 4, resource_name: "1".into(), ..Default::default() };
        let request =
            DescribeConfigsRequest { resources: vec![broker; 2000], include_synonyms: true, ..Default::default() };
        let results = node.ask(&request, 4).await.results;
        let values: usize = results.iter().flat_map(|it| &it.configs).map(|it| 1 + it.synonyms.len()).sum();
        assert!((500_000..501_000).contains(&values), "{values}");
        assert_eq!((results[0].error_code, results[1999].error_code), (0, ErrorCode::InvalidRequest.code()));
    });
}
