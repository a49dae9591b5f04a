//! Fetch sessions (KIP-227) of a broker, as clients use them, and their effect on followers.

use std::time::Duration;

use crate::records::cluster::*;
use protocol::messages::fetch_request::{FetchTopic, ForgottenTopic, ReplicaState};
use protocol::messages::{FetchRequest, FetchResponse};
use runtime::Env;
use transport::client::Connection;
use world::{DiskFault, Drive, End, Which, World};

fn in_the_world<F: Future<Output = ()> + Send + 'static>(body: impl FnOnce(World, Env) -> F) {
    World::run(1, |world| async move {
        let host = world.add_host("b1");
        let env = world.start(host);
        if env.clone().spawn("body", body(world.clone(), env)).join().await.is_none() {
            match world.ended(host).await {
                End::Panicked { message, .. } => panic!("{message}"),
                end => panic!("{end:?}"),
            }
        }
    });
}

struct Client(Connection);

impl Client {
    async fn send(&self, (id, epoch): (i32, i32), listed: &[(i32, i64)], max_wait_ms: i32) -> FetchResponse {
        self.0.send(&request((id, epoch), listed, max_wait_ms)).await.expect("an answer")
    }
}

fn request((session_id, session_epoch): (i32, i32), listed: &[(i32, i64)], max_wait_ms: i32) -> FetchRequest {
    let partitions = listed
        .iter()
        .map(|(partition, offset)| fetch_request(*partition, *offset, 0).topics.remove(0).partitions.remove(0));
    let topic = FetchTopic { topic_id: TOPIC, partitions: partitions.collect(), ..Default::default() };
    let topics = if listed.is_empty() { Vec::new() } else { vec![topic] };
    FetchRequest { session_id, session_epoch, topics, ..fetch_request(0, 0, max_wait_ms) }
}

/// What a response says about one partition.
#[derive(PartialEq, Eq, Debug)]
struct Part {
    partition: i32,
    error: i16,
    high_watermark: i64,
    has_records: bool,
}

fn part(partition: i32, error: i16, high_watermark: i64, has_records: bool) -> Part {
    Part { partition, error, high_watermark, has_records }
}

fn parts(response: &FetchResponse) -> Vec<Part> {
    assert_eq!(response.error_code, 0);
    let parts = response.responses.iter().flat_map(|topic| &topic.partitions);
    parts
        .map(|data| {
            let has_records = data.records.as_ref().is_some_and(|records| !records.is_empty());
            part(data.partition_index, data.error_code, data.high_watermark, has_records)
        })
        .collect()
}

#[test]
fn an_incremental_response_contains_only_changes() {
    in_the_world(|_, env| async move {
        let cluster = Cluster::default();
        cluster.start(&env, 1, "b1", &[]).await;
        cluster.create_topic(&[1], 3, &[]);
        let client = Client(Connection::open(&env, cluster.address(1), &options()).await.unwrap());
        let producer = Connection::open(&env, cluster.address(1), &options()).await.unwrap();

        let full = client.send((0, 0), &[(0, 0), (1, 0), (2, 0)], 0).await;
        assert_eq!(parts(&full), [part(0, 0, 0, false), part(1, 0, 0, false), part(2, 0, 0, false)]);
        let id = full.session_id;
        assert!(id > 0);
        let before = env.now().mono;
        let idle = client.send((id, 1), &[], 200).await;
        assert_eq!((idle.session_id, parts(&idle)), (id, vec![]));
        assert!(env.now().mono.since(before) >= Duration::from_millis(200), "nothing to say, so it waits");

        let parked = client.0.send(&request((id, 2), &[], 60_000));
        env.sleep(Duration::from_millis(20)).await;
        assert_eq!(produce(&producer, 1, 1, &batch("x")).await.error_code, 0);
        assert_eq!(parts(&parked.await.unwrap()), [part(1, 0, 1, true)]);
        let again = client.send((id, 3), &[], 60_000).await;
        assert_eq!(parts(&again), [part(1, 0, 1, true)], "unread data comes again");
        assert_eq!(parts(&client.send((id, 4), &[(1, 1)], 0).await), [], "the high watermark is known");
        let beyond = client.send((id, 5), &[(2, 9)], 60_000).await;
        assert_eq!(parts(&beyond), [part(2, 1, -1, false)], "an error ends the wait");
        assert_eq!(parts(&client.send((id, 6), &[], 60_000).await), [part(2, 1, -1, false)], "and comes again");
        assert_eq!(parts(&client.send((id, 7), &[(2, 0)], 0).await), [part(2, 0, 0, false)], "its recovery is told");
    });
}

#[test]
fn an_unknown_session_id_or_a_wrong_session_epoch_gets_kafkas_error() {
    in_the_world(|_, env| async move {
        let cluster = Cluster::default();
        cluster.start(&env, 1, "b1", &[]).await;
        cluster.create_topic(&[1], 2, &[]);
        let client = Client(Connection::open(&env, cluster.address(1), &options()).await.unwrap());
        let refused = |response: &FetchResponse| (response.error_code, response.session_id, response.responses.len());

        assert_eq!(refused(&client.send((77, 1), &[], 0).await), (70, 0, 0));
        let id = client.send((0, 0), &[(0, 0), (1, 0)], 0).await.session_id;
        assert_eq!(refused(&client.send((id, 2), &[], 0).await), (71, 0, 0));
        assert_eq!(client.send((id, 1), &[], 0).await.session_id, id);
        assert_eq!(refused(&client.send((id, 1), &[], 0).await), (71, 0, 0), "an epoch counts once");
        let second = client.send((id, 0), &[(0, 0)], 0).await.session_id;
        assert!(second != id && second > 0);
        assert_eq!(refused(&client.send((id, 2), &[], 0).await), (70, 0, 0), "a full fetch ends what it names");
        let forgotten = ForgottenTopic { topic_id: TOPIC, partitions: vec![0], ..Default::default() };
        let forgets = FetchRequest { forgotten_topics_data: vec![forgotten], ..request((second, 1), &[], 60_000) };
        let empty = client.0.send(&forgets).await.unwrap();
        assert_eq!(refused(&empty), (0, 0, 0), "without partitions it ends, and nothing waits");
        assert_eq!(refused(&client.send((second, 2), &[], 0).await), (70, 0, 0));
        assert_eq!(client.send((0, -1), &[(0, 0)], 0).await.session_id, 0);

        let lost = client.send((0, 0), &[(0, 0)], 0).await.session_id;
        let parked = client.0.send(&request((lost, 1), &[], 60_000));
        let other = Client(Connection::open(&env, cluster.address(1), &options()).await.unwrap());
        env.sleep(Duration::from_millis(20)).await;
        assert_eq!(other.send((lost, 2), &[], 100).await.error_code, 0);
        assert_eq!(produce(&other.0, 0, 1, &batch("x")).await.error_code, 0);
        drop(parked);
    });
}

#[test]
fn a_full_session_cache_causes_full_responses() {
    in_the_world(|_, env| async move {
        let cluster = Cluster::default();
        cluster.start(&env, 1, "b1", &[("max.incremental.fetch.session.cache.slots", "0")]).await;
        cluster.create_topic(&[1], 1, &[]);
        let client = Client(Connection::open(&env, cluster.address(1), &options()).await.unwrap());
        for _ in 0..2 {
            let full = client.send((0, 0), &[(0, 0)], 0).await;
            assert_eq!((full.session_id, parts(&full)), (0, vec![part(0, 0, 0, false)]));
        }
    });
}

#[test]
fn followers_of_an_idle_partition_stay_in_sync() {
    in_the_world(|world, env| async move {
        let cluster = Cluster::default();
        let properties = [("replica.lag.time.max.ms", "1000")];
        cluster.start(&env, 1, "b1", &properties).await;
        let second = world.add_host("b2");
        let other = world.start(second);
        cluster.start(&other, 2, "b2", &properties).await;
        cluster.create_topic(&[1, 2], 1, &[("min.insync.replicas", "2")]);
        let producer = Connection::open(&env, cluster.address(1), &options()).await.unwrap();
        assert_eq!(produce(&producer, 0, -1, &batch("a")).await.error_code, 0);
        let quiet = cluster.partition(0).partition_epoch;
        // The partition is idle for ten times the allowed lag. Then one record arrives while the follower is paused for
        // a moment.
        env.sleep(Duration::from_secs(10)).await;
        world.pause(second);
        let late = producer.send(&produce_request(0, -1, &batch("b")));
        env.sleep(Duration::from_millis(700)).await;
        world.resume(second);
        let late = late.await.unwrap();
        assert_eq!(late.responses[0].partition_responses[0].error_code, 0);
        let now = cluster.partition(0);
        assert_eq!((now.isr.len(), now.partition_epoch), (2, quiet), "it never left the ISR");
    });
}

/// A broker that leads both partitions of a topic with these replicas, and three connections to it.
async fn leader(env: &Env, replicas: &[i32], properties: &[(&str, &str)]) -> (Cluster, [Connection; 3]) {
    let cluster = Cluster::default();
    cluster.start(env, 1, "b1", properties).await;
    cluster.create_topic(replicas, 2, &[]);
    let open = async || Connection::open(env, cluster.address(1), &options()).await.unwrap();
    let connections = [open().await, open().await, open().await];
    env.sleep(Duration::from_millis(20)).await;
    (cluster, connections)
}

fn of_follower(request: FetchRequest) -> FetchRequest {
    FetchRequest { replica_state: ReplicaState { replica_id: 2, ..Default::default() }, ..request }
}

#[test]
fn a_partition_removed_from_the_session_does_not_wake_a_waiting_fetch() {
    in_the_world(|_, env| async move {
        let (_cluster, [consumer, producer, _]) = leader(&env, &[1], &[]).await;
        let id = consumer.send(&request((0, 0), &[(0, 0), (1, 0)], 0)).await.unwrap().session_id;
        let forgotten = ForgottenTopic { topic_id: TOPIC, partitions: vec![0], ..Default::default() };
        let forgets = FetchRequest { forgotten_topics_data: vec![forgotten], ..request((id, 1), &[], 60_000) };
        let waiting = consumer.send(&forgets);
        for partition in [0, 1] {
            env.sleep(Duration::from_millis(20)).await;
            assert_eq!(produce(&producer, partition, 1, &batch("x")).await.error_code, 0);
        }
        assert_eq!(parts(&waiting.await.unwrap()), [part(1, 0, 1, true)]);
    });
}

#[test]
fn a_fetch_whose_session_is_gone_is_woken_only_by_its_own_partitions() {
    in_the_world(|_, env| async move {
        let (_cluster, [consumer, other, _]) = leader(&env, &[1], &[]).await;
        for (written, is_woken) in [(0, false), (1, true)] {
            let ends = [(0, i64::from(written)), (1, 0)];
            let id = consumer.send(&request((0, 0), &ends, 0)).await.unwrap().session_id;
            let forgotten = ForgottenTopic { topic_id: TOPIC, partitions: vec![0], ..Default::default() };
            let forgets = FetchRequest { forgotten_topics_data: vec![forgotten], ..request((id, 1), &[], 500) };
            let before = env.now().mono;
            let waiting = consumer.send(&forgets);
            env.sleep(Duration::from_millis(20)).await;
            other.send(&request((id, -1), &[], 0)).await.unwrap();
            assert_eq!(produce(&other, written, 1, &batch("x")).await.error_code, 0);
            assert_eq!(waiting.await.unwrap().error_code, 0);
            assert_eq!(env.now().mono.since(before) < Duration::from_millis(400), is_woken);
        }
    });
}

#[test]
fn a_restarted_follower_is_woken_by_new_records_after_its_previous_fetch_expires() {
    in_the_world(|_, env| async move {
        let (_cluster, [former, present, producer]) = leader(&env, &[1, 2], &[]).await;
        let last = former.send(&of_follower(request((0, 0), &[(0, 0)], 100)));
        env.sleep(Duration::from_millis(20)).await;
        let waiting = present.send(&of_follower(request((0, 0), &[(0, 0)], 5_000)));
        last.await.unwrap();
        let before = env.now().mono;
        assert_eq!(produce(&producer, 0, 1, &batch("x")).await.error_code, 0);
        assert_eq!(parts(&waiting.await.unwrap()), [part(0, 0, 0, true)]);
        assert!(env.now().mono.since(before) < Duration::from_secs(1));
    });
}

#[test]
fn a_follower_that_closes_its_session_or_drops_the_partition_leaves_the_isr_after_the_lag_time() {
    for forgets in [false, true] {
        in_the_world(move |_, env| async move {
            let lag = [("replica.lag.time.max.ms", "1000")];
            let (cluster, [follower, producer, _]) = leader(&env, &[1, 2], &lag).await;
            let id = follower.send(&of_follower(request((0, 0), &[(0, 0)], 0))).await.unwrap().session_id;
            for epoch in 1..10 {
                follower.send(&of_follower(request((id, epoch), &[], 400))).await.unwrap();
            }
            let mut last = request((id, if forgets { 10 } else { -1 }), &[(1, 0)], 0);
            if forgets {
                let topic = last.topics[0].topic.clone();
                let topic_id = last.topics[0].topic_id;
                last.forgotten_topics_data =
                    vec![ForgottenTopic { topic, topic_id, partitions: vec![0], ..Default::default() }];
            }
            follower.send(&of_follower(last)).await.unwrap();
            assert_eq!(produce(&producer, 0, 1, &batch("x")).await.error_code, 0);
            for (ms, in_sync) in [(900, 2), (700, 1)] {
                env.sleep(Duration::from_millis(ms)).await;
                assert_eq!(cluster.partition(0).isr.len(), in_sync);
            }
        });
    }
}

#[test]
fn after_a_stale_fetch_the_lag_time_counts_from_the_last_fetch_of_the_followers_session() {
    in_the_world(|_, env| async move {
        let lag = [("replica.lag.time.max.ms", "1000")];
        let (cluster, [follower, producer, given_up]) = leader(&env, &[1, 2], &lag).await;
        assert_eq!(produce(&producer, 0, 1, &batch("x")).await.error_code, 0);
        let id = follower.send(&of_follower(request((0, 0), &[(0, 1)], 0))).await.unwrap().session_id;
        for epoch in 1..20 {
            follower.send(&of_follower(request((id, epoch), &[], 100))).await.unwrap();
        }
        given_up.send(&of_follower(request((0, 0), &[(0, 0)], 0))).await.unwrap();
        for (ms, in_sync) in [(800, 2), (800, 1)] {
            env.sleep(Duration::from_millis(ms)).await;
            assert_eq!(cluster.partition(0).isr.len(), in_sync);
        }
    });
}

#[test]
fn a_read_error_in_one_partition_does_not_keep_the_others_from_returning_records() {
    in_the_world(|world, env| async move {
        let (_cluster, [client, ..]) = leader(&env, &[1], &[("wavetank.log.tail.bytes", "0")]).await;
        // The newest batch of a log stays in memory.
        for partition in [0, 0, 1, 1] {
            assert_eq!(produce(&client, partition, -1, &batch("x")).await.error_code, 0);
        }
        for session in [(0, -1), (0, 0)] {
            world.apply(DiskFault::ReadError { disk: Drive::all_of(world.host("b1").unwrap()), which: Which::Nth(1) });
            let response = client.send(&request(session, &[(0, 0), (1, 0)], 500)).await.unwrap();
            assert_eq!(parts(&response), [part(0, 56, -1, false), part(1, 0, 2, true)]);
        }
    });
}

#[test]
fn a_fetch_that_waits_for_the_disk_is_answered_when_its_topic_is_deleted() {
    in_the_world(|world, env| async move {
        let (cluster, [client, ..]) = leader(&env, &[1], &[("wavetank.log.tail.bytes", "0")]).await;
        for text in ["on the disk", "in memory"] {
            assert_eq!(produce(&client, 0, -1, &batch(text)).await.error_code, 0);
        }
        world.apply(DiskFault::Stall { disk: Drive::all_of(world.host("b1").unwrap()) });
        let waiting = client.send(&request((0, -1), &[(0, 0)], 500));
        env.sleep(Duration::from_millis(20)).await;
        cluster.delete_topic();
        assert_eq!(parts(&waiting.await.unwrap()), [part(0, 6, -1, false)]);
    });
}

#[test]
fn a_waiting_fetch_gets_the_records_of_every_shard() {
    in_the_world(|_, env| async move {
        let cluster = Cluster::default();
        cluster.start(&env, 1, "b1", &[("wavetank.shards", "3")]).await;
        cluster.create_topic(&[1], 3, &[]);
        let consumer = Connection::open(&env, cluster.address(1), &options()).await.unwrap();
        let producer = Connection::open(&env, cluster.address(1), &options()).await.unwrap();
        let mut offsets = [(0, 0), (1, 0), (2, 0)];
        for (epoch, partition) in [0, -1].into_iter().flat_map(|epoch| [0, 1, 2].map(|partition| (epoch, partition))) {
            let waiting = consumer.send(&request((0, epoch), &offsets, 600_000));
            env.sleep(Duration::from_millis(200)).await;
            assert_eq!(produce(&producer, partition, 1, &batch("x")).await.error_code, 0);
            offsets[partition as usize].1 += 1;
            let expected = offsets.map(|(number, end)| part(number, 0, end, number == partition));
            assert_eq!(parts(&waiting.await.unwrap()), expected);
        }
    });
}
