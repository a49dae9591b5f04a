//! Nodes in the simulated world that lack disk space, file descriptors, or brokers for the replicas of internal topics.

use std::collections::BTreeMap;
use std::time::Duration;

use broker::{Broker, Config, Release, StopError};
use client::{
    Admin, AdminError, ClientConfig, Consumer, ConsumerEvent, NewTopic, Outcome, Producer, ProducerRecord, Start,
};
use protocol::messages::FindCoordinatorRequest;
use protocol::{Bytes, ErrorCode, NodeId, Offset, Str, TopicPartition, Uuid};
use runtime::{Address, Env};
use tokio::sync::oneshot;
use transport::client::{Channel, ChannelOptions, ClientOptions};
use world::{HostId, Stop, World};

use crate::quick::QUICK;

const RESERVE: (&str, &str) = ("wavetank.disk.reserve.bytes", "1048576");

/// A layout of the log directories. The tests fill `data`, which either has the metadata log or is a second disk.
struct Layout {
    properties: &'static [(&'static str, &'static str)],
    last_reserve_file: &'static str,
}

const ONE_DISK: Layout =
    Layout { properties: &[RESERVE], last_reserve_file: "__cluster_metadata-0/reserve-31.deleted" };
const SECOND_DISK: Layout = Layout {
    properties: &[RESERVE, ("log.dirs", "first,data"), ("cordoned.log.dirs", "first")],
    last_reserve_file: "reserve-31.deleted",
};

type Stopped = Result<(), StopError>;

/// A node of a cluster whose only voter is node 1.
struct Node {
    world: World,
    host: HostId,
    config: Config,
    running: Option<(oneshot::Sender<()>, oneshot::Receiver<Stopped>)>,
}

impl Node {
    fn new(world: &World, id: i32, descriptors_max: usize, more: &[(&str, &str)]) -> Self {
        let (roles, controller) = if id == 1 { ("broker,controller", ",CONTROLLER://b1:9093") } else { ("broker", "") };
        let number = id.to_string();
        let listeners = format!("PLAINTEXT://b{id}:9092{controller}");
        let own = [
            ("node.id", number.as_str()),
            ("process.roles", roles),
            ("listeners", &listeners),
            ("cluster.id", "room"),
            ("controller.quorum.voters", "1@b1:9093"),
            ("offsets.topic.num.partitions", "2"),
            ("transaction.state.log.num.partitions", "2"),
            ("log.retention.check.interval.ms", "1000"),
            ("log.initial.task.delay.ms", "1000"),
        ];
        let properties = own.into_iter().chain(QUICK).chain(more.iter().copied());
        let config = Config { descriptors_max, ..Config::from_properties(properties).expect("a good configuration") };
        Self { world: world.clone(), host: world.add_host(&format!("b{id}")), config, running: None }
    }

    /// Starts the node, and returns whether it serves within half a minute.
    async fn start(&mut self) -> bool {
        let env = self.world.start(self.host);
        let config = self.config.clone();
        let (ready, mut is_ready) = oneshot::channel();
        let (stop, requested) = oneshot::channel();
        let (stopped, result) = oneshot::channel();
        self.running = Some((stop, result));
        env.clone().spawn_detached("node", async move {
            let mut broker = Broker::start(env, config, Release::current()).await.expect("a good start");
            broker.ready().await;
            ready.send(()).expect("the test waits for this");
            tokio::select! {
                biased;
                why = broker.failed() => panic!("the node cannot continue: {why}"),
                _ = requested => {}
            }
            drop(stopped.send(broker.try_stop().await));
        });
        for _ in 0..300 {
            self.world.sleep(Duration::from_millis(100)).await;
            if is_ready.try_recv().is_ok() {
                return true;
            }
        }
        false
    }

    async fn stop(&mut self) -> Stopped {
        let (stop, result) = self.running.take().expect("it runs");
        stop.send(()).expect("it waits for this");
        let result = result.await.expect("it stops");
        self.world.stop(self.host, Stop::Exit);
        result
    }

    fn kill(&self) {
        self.world.stop(self.host, Stop::Kill);
    }

    fn has(&self, file: &str) -> bool {
        self.world.files(self.host, "data").contains_key(file)
    }

    /// Fills the disk, as another program might.
    fn fill_disk(&self) {
        let used = self.world.files(self.host, "data").values().map(|content| content.len() as u64).sum();
        self.world.set_capacity(self.host, "data", Some(used));
    }
}

struct Client {
    env: Env,
    admin: Admin,
}

impl Client {
    fn new(world: &World) -> Self {
        let env = world.start(world.add_host("client"));
        Self { admin: Admin::new(&env, Self::config()), env }
    }

    fn config() -> ClientConfig {
        let mut config = ClientConfig::fast("test", vec![Address::new("b1", 9092)]);
        config.set("delivery.timeout.ms", "5000").expect("a client property");
        config.set("enable.idempotence", "false").expect("a client property");
        config
    }

    async fn create(&self, topic: NewTopic) -> Result<Uuid, AdminError> {
        self.admin.create_topics(&[topic]).await.into_values().next().expect("one topic")
    }

    /// Sends a record of `bytes` to each of the partitions, and returns how many were acknowledged.
    async fn produce(&self, topic: &str, partitions: i32, bytes: usize) -> i32 {
        let producer = Producer::new(&self.env, Self::config());
        let record = |partition| ProducerRecord::new(topic, Bytes::from(vec![7; bytes])).to(partition);
        let sent = futures_util::future::join_all((0..partitions).map(|it| producer.send(record(it)))).await;
        sent.iter().filter(|sent| matches!(sent.outcome, Outcome::Ok { .. })).count() as i32
    }

    /// Reads `count` records from the beginnings of the partitions.
    async fn read(&self, topic: &str, partitions: i32, mut count: usize) {
        let from = (0..partitions).map(|partition| (TopicPartition::new(topic, partition), Start::Earliest));
        let mut consumer = Consumer::new(&self.env, Self::config(), from);
        let reading = async {
            while count > 0 {
                if let ConsumerEvent::Records { records, .. } = consumer.next().await {
                    count -= records.len();
                }
            }
        };
        let waited = self.env.timeout(Duration::from_secs(20), reading).await;
        waited.unwrap_or_else(|_| panic!("{count} records of {topic} cannot be read"));
    }

    /// Asks for a group (0) or transaction (1) coordinator, and returns the replication factor of its internal topic.
    async fn internal_replicas(&self, key_type: i8) -> Option<usize> {
        let channel =
            Channel::new(&self.env, Address::new("b1", 9092), ChannelOptions::new(ClientOptions::new("test")));
        let request = FindCoordinatorRequest { key_type, coordinator_keys: vec!["key".into()], ..Default::default() };
        channel.send(request).await.expect("a response");
        self.env.sleep(Duration::from_secs(1)).await;
        let name = Str::from(["__consumer_offsets", "__transaction_state"][key_type as usize]);
        let all = channel.send(protocol::messages::MetadataRequest { topics: None, ..Default::default() }).await;
        let topic = all.expect("a response").topics.into_iter().find(|topic| topic.name.as_ref() == Some(&name))?;
        Some(topic.partitions[0].replica_nodes.len())
    }
}

struct Filled {
    node: Node,
    client: Client,
    /// The id of the topic `large`.
    large: Uuid,
}

/// A node with a record in each of the partitions of `small`, and a large one in `large`.
async fn with_records(world: &World, more: &[(&str, &str)]) -> Filled {
    let mut node = Node::new(world, 1, usize::MAX, more);
    let client = Client::new(world);
    // The node reserves at most a sixteenth of the disk, so add a large unrelated file to make the disk big enough.
    let disk = world.start(node.host).disk("data");
    disk.replace("other", Bytes::from(vec![1; 16 << 20]).into()).await.expect("room");
    world.stop(node.host, Stop::Exit);
    assert!(node.start().await);
    client.create(NewTopic::new("small", 8, 1)).await.expect("a topic");
    let large = client.create(NewTopic::new("large", 1, 1)).await.expect("a topic");
    assert_eq!((client.produce("small", 8, 10).await, client.produce("large", 1, 900_000).await), (8, 1));
    Filled { node, client, large }
}

#[test]
fn a_node_starts_and_stops_on_a_full_disk_again_and_again() {
    restart_on_a_full_disk(&ONE_DISK);
}

#[test]
fn a_node_starts_and_stops_on_a_full_second_disk() {
    restart_on_a_full_disk(&SECOND_DISK);
}

fn restart_on_a_full_disk(layout: &'static Layout) {
    World::run(1, |world| async move {
        let Filled { mut node, client, .. } = with_records(&world, layout.properties).await;
        for is_killed in [true, true, false, true, false, false] {
            node.fill_disk();
            if is_killed {
                node.kill();
            } else {
                node.stop().await.expect("a clean stop");
                assert!(node.has(".kafka_cleanshutdown"));
            }
            node.fill_disk();
            assert!(node.start().await);
            client.read("small", 8, 8).await;
            assert_eq!(client.produce("small", 8, 10).await, 0, "records do not use up the reserve");
        }
        world.set_capacity(node.host, "data", None);
        assert_eq!(client.produce("small", 8, 10).await, 8);
    });
}

#[test]
fn shutdowns_on_a_full_disk_do_not_use_reserved_space_for_files_that_a_start_rebuilds() {
    World::run(1, |world| async move {
        let Filled { mut node, client, .. } = with_records(&world, &[RESERVE]).await;
        node.fill_disk();
        for _ in 0..12 {
            node.stop().await.expect("a clean stop");
            assert!(node.has(".kafka_cleanshutdown"));
            for file in ["small-0/00000000000000000000.timeindex", "small-0/00000000000000000001.snapshot"] {
                assert!(!node.has(file), "{file} was written");
            }
            assert!(node.start().await);
            client.read("small", 8, 8).await;
        }
        assert!(node.has("__cluster_metadata-0/reserve-24.deleted"), "three quarters of the reserve are left");
    });
}

#[test]
fn without_reserved_space_a_shutdown_on_a_full_disk_fails_and_the_start_waits_for_space() {
    World::run(1, |world| async move {
        let Filled { mut node, client, .. } = with_records(&world, &[(RESERVE.0, "0")]).await;
        node.fill_disk();
        let why = node.stop().await.expect_err("no room for the indexes").to_string();
        assert!(why.contains("logs that could not be closed: 9") && why.contains("No space left"), "{why}");
        assert!(!node.has(".kafka_cleanshutdown"));
        node.fill_disk();
        assert!(!node.start().await);
        node.kill();
        world.set_capacity(node.host, "data", None);
        assert!(node.start().await);
        client.read("small", 8, 8).await;
    });
}

#[test]
fn topic_deletion_and_retention_free_space_on_a_full_disk() {
    for (layout, deletes) in [(ONE_DISK, true), (ONE_DISK, false), (SECOND_DISK, true), (SECOND_DISK, false)] {
        World::run(1, |world| async move {
            let Filled { mut node, client, large } = with_records(&world, layout.properties).await;
            node.kill();
            node.fill_disk();
            assert!(node.start().await);
            if deletes {
                client.admin.delete_topic(large).await.expect("it is deleted");
            } else {
                let change = BTreeMap::from([("retention.ms".to_owned(), Some("1".to_owned()))]);
                client.admin.alter_topic(&"large".into(), &change).await.expect("it is changed");
            }
            // Much less than `log.segment.delete.delay.ms`.
            world.sleep(Duration::from_secs(5)).await;
            assert_eq!(client.produce("small", 8, 10).await, 8, "deletes: {deletes}");
            assert!(node.has(layout.last_reserve_file), "the reserve is whole again");
        });
    }
}

#[test]
fn a_full_disk_does_not_affect_the_other_disks() {
    World::run(1, |world| async move {
        let Filled { mut node, client, .. } = with_records(&world, &[RESERVE, ("log.dirs", "first,data")]).await;
        node.kill();
        node.fill_disk();
        assert!(node.start().await);
        client.read("small", 8, 8).await;
        assert_eq!(client.produce("small", 8, 10).await, 4);
    });
}

#[test]
fn a_node_does_not_touch_the_disk_space_reserved_by_another_node() {
    for layout in [ONE_DISK, SECOND_DISK] {
        World::run(1, |world| async move {
            let Filled { node, .. } = with_records(&world, layout.properties).await;
            node.kill();
            let before = world.files(node.host, "data");
            assert!(before.contains_key(layout.last_reserve_file));

            // If the configured size changes, a node replaces all files of its own reserve.
            let log_dirs = if node.config.layout().for_metadata == "data" { "data" } else { "own,data" };
            let other = Node::new(&world, 2, usize::MAX, &[(RESERVE.0, "131072"), ("log.dirs", log_dirs)]);
            assert!(Broker::start(world.start(node.host), other.config, Release::current()).await.is_err());
            assert!(world.files(node.host, "data") == before, "the directory has changed");
        });
    }
}

#[test]
fn partitions_created_on_a_full_disk_do_not_prevent_a_restart() {
    World::run(1, |world| async move {
        let Filled { mut node, client, .. } = with_records(&world, &[RESERVE]).await;
        node.fill_disk();
        client.create(NewTopic::new("late", 3, 1)).await.expect("the metadata has room");
        let doomed = client.create(NewTopic::new("doomed", 3, 1)).await.expect("the metadata has room");
        client.admin.delete_topic(doomed).await.expect("it is deleted");
        node.stop().await.expect("a clean stop");
        assert!(node.start().await);
        client.read("small", 8, 8).await;
        assert!(!node.has("late-0/partition.metadata"));
        world.set_capacity(node.host, "data", None);
        assert_eq!(client.produce("late", 3, 10).await, 3);
    });
}

#[test]
fn an_idle_node_on_a_full_disk_keeps_its_reserved_space() {
    World::run(1, |world| async move {
        let Filled { mut node, .. } = with_records(&world, &[RESERVE]).await;
        node.kill();
        node.fill_disk();
        assert!(node.start().await);
        let metadata = || world.files(node.host, "data")["__cluster_metadata-0/00000000000000000000.log"].len();
        let before = metadata();
        world.sleep(Duration::from_secs(30)).await;
        assert_eq!(metadata(), before);
    });
}

#[test]
fn replicas_beyond_the_limit_of_open_files_are_refused() {
    World::run(1, |world| async move {
        let mut first = Node::new(&world, 1, 1_024, &[]);
        let mut second = Node::new(&world, 2, 96, &[]);
        assert!(first.start().await && second.start().await);
        let client = Client::new(&world);
        let is_refused = |result: Result<(), AdminError>| {
            matches!(result, Err(AdminError::Code { code: ErrorCode::PolicyViolation, message })
                if message.contains("broker 2") && message.contains("96 open files allows 39") && message.contains("ulimit"))
        };
        assert!(is_refused(client.create(NewTopic::new("full", 40, 2)).await.map(drop)));
        let full = client.create(NewTopic::new("full", 39, 2)).await.expect("just enough room");
        assert!(is_refused(client.admin.grow_topic(&"full".into(), 40).await));
        let on = |id| BTreeMap::from([(0, vec![NodeId(id)])]);
        client.create(NewTopic { assignments: on(1), ..NewTopic::new("moved", -1, -1) }).await.expect("room on 1");
        assert!(is_refused(client.admin.reassign(&"moved".into(), &on(2)).await));
        assert_eq!(client.produce("full", 39, 10).await, 39);
        client.admin.delete_topic(full).await.expect("it is deleted");
        client.admin.reassign(&"moved".into(), &on(2)).await.expect("room on 2");
    });
}

#[test]
fn a_log_without_a_file_descriptor_is_offline_and_recovered_later() {
    World::run(1, |world| async move {
        let mut node = Node::new(&world, 1, 256, &[]);
        let client = Client::new(&world);
        assert!(node.start().await);
        let mut topics = Vec::new();
        for name in ["first", "second"] {
            topics.push(client.create(NewTopic::new(name, 30, 1)).await.expect("a topic"));
            assert_eq!(client.produce(name, 30, 10).await, 30);
        }
        node.kill();
        node.config.descriptors_max = 96;
        assert!(node.start().await);
        client.read("first", 30, 30).await;
        assert_eq!(client.produce("second", 30, 10).await, 1, "there is room for 31 replicas");
        node.stop().await.expect("the open logs close");
        assert!(!node.has(".kafka_cleanshutdown"), "the other logs are as the crash has left them");
        assert!(node.start().await);
        client.admin.delete_topic(topics[0]).await.expect("it is deleted");
        client.read("second", 30, 31).await;
    });
}

#[test]
fn the_only_voter_creates_internal_topics_with_one_replica_only_while_it_is_alone() {
    World::run(1, |world| async move {
        let mut nodes = [1, 2, 3].map(|id| Node::new(&world, id, usize::MAX, &[]));
        let client = Client::new(&world);
        assert!(nodes[0].start().await);
        assert_eq!(client.internal_replicas(0).await, Some(1));
        client.create(NewTopic::new("orders", 1, 1)).await.expect("a topic");
        let partition = TopicPartition::new("orders", 0);
        client.admin.set_group_offset("billing", &partition, Offset(7)).await.expect("a commit");
        assert!(nodes[1].start().await);
        assert_eq!(client.internal_replicas(1).await, None);
        assert!(nodes[2].start().await);
        assert_eq!(client.internal_replicas(1).await, Some(3));
    });
}

#[test]
fn a_single_node_does_not_lower_an_explicit_replication_factor_of_an_internal_topic() {
    World::run(1, |world| async move {
        let mut node = Node::new(&world, 1, usize::MAX, &[("offsets.topic.replication.factor", "3")]);
        assert!(node.start().await);
        let client = Client::new(&world);
        assert_eq!((client.internal_replicas(0).await, client.internal_replicas(1).await), (None, Some(1)));
    });
}

#[test]
fn the_controller_listener_accepts_more_connections_on_a_node_that_is_not_also_a_broker() {
    let alone = [("process.roles", "controller"), ("listeners", "CONTROLLER://b1:9093")];
    for (properties, takes_all) in [(alone.to_vec(), true), (Vec::new(), false)] {
        World::run(1, |world| async move {
            let mut node = Node::new(&world, 1, 256, &properties);
            assert!(node.start().await);
            let env = world.start(world.add_host("client"));
            let mut served = Vec::new();
            for _ in 0..100 {
                let options = ChannelOptions::new(ClientOptions::new("test"));
                let channel = Channel::new(&env, Address::new("b1", 9093), options);
                if channel.connection().await.is_ok() {
                    served.push(channel);
                }
            }
            let expected = if takes_all { 100..=100 } else { 1..=256 / 8 };
            assert!(expected.contains(&served.len()), "{} connections", served.len());
        });
    }
}
