//! Whole brokers in the simulated world: quorum, controller, shards and clients together.
//!
//! Each test checks what the clients saw: an acknowledged record can be read at its offset, once, whatever happened to
//! the brokers in between.

use std::collections::BTreeMap;
use std::sync::{Arc, Mutex};
use std::time::Duration;

use crate::quick::QUICK;
use broker::{Broker, Config, Release};
use client::{
    Admin, AutoOffsetReset, ClientConfig, Consumer, ConsumerEvent, NewTopic, Outcome, Producer, ProducerRecord, Start,
};
use futures_util::future::{Either, select};
use protocol::messages::update_features_request::{FeatureUpdateKey, UpdateFeaturesRequest};
use protocol::{BrokerEpoch, Bytes, NodeId, Offset, Str, TopicPartition};
use rand::RngExt;
use runtime::observation::ProcessEnd;
use runtime::{Address, Env, Observation, Post, inbox};
use transport::client::{Channel, ChannelOptions, ClientOptions};
use world::{HostId, Link, Lose, NetworkFault, ProcessFault, Stop, World};

/// The roles of the nodes. Separate controllers are the nodes 11 to 13 on the hosts c1 to c3.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
enum Layout {
    /// Three nodes, each a broker and a controller.
    Combined,
    /// Three brokers with three shards each, and three controllers.
    Apart,
    /// Three combined nodes in a cluster that began at this level of `metadata.version`.
    Old(i16),
}

fn config(id: i32, layout: Layout) -> Config {
    let (roles, listeners, voters) = match layout {
        Layout::Combined | Layout::Old(_) => (
            "broker,controller",
            format!("PLAINTEXT://b{id}:9092,CONTROLLER://b{id}:9093"),
            "1@b1:9093,2@b2:9093,3@b3:9093",
        ),
        Layout::Apart if id > 10 => {
            ("controller", format!("CONTROLLER://c{}:9093", id - 10), "11@c1:9093,12@c2:9093,13@c3:9093")
        }
        Layout::Apart => ("broker", format!("PLAINTEXT://b{id}:9092"), "11@c1:9093,12@c2:9093,13@c3:9093"),
    };
    let level = if let Layout::Old(level) = layout { level } else { 30 };
    let own = [
        ("wavetank.metadata.version", &*level.to_string()),
        ("node.id", &*id.to_string()),
        ("process.roles", roles),
        ("wavetank.shards", if layout == Layout::Apart { "3" } else { "1" }),
        ("cluster.id", "AAAAAAAAAAAAAAAAAAAABA"),
        ("listeners", &*listeners),
        ("controller.quorum.voters", voters),
        ("request.timeout.ms", "600"),
        ("replica.socket.timeout.ms", "600"),
        ("replica.fetch.wait.max.ms", "100"),
        ("replica.fetch.backoff.ms", "100"),
        ("replica.lag.time.max.ms", "2500"),
        ("min.insync.replicas", "2"),
    ];
    Config::from_properties(own.into_iter().chain(QUICK)).expect("a good configuration")
}

/// The leader and the ISR of a partition.
type Committed = (NodeId, Vec<NodeId>);

/// The leaders and ISRs of all partitions.
type Partitions = BTreeMap<TopicPartition, (NodeId, Vec<NodeId>)>;

#[derive(Clone)]
struct Tank {
    world: World,
    layout: Layout,
    /// The hosts by node id.
    hosts: BTreeMap<i32, HostId>,
    /// Asks a node to shut down cleanly.
    stops: Arc<Mutex<BTreeMap<i32, Post<()>>>>,
    client: Env,
    /// The last committed state of each partition.
    partitions: Arc<Mutex<BTreeMap<TopicPartition, Committed>>>,
    /// The registration of each broker; `None` if it is fenced.
    brokers: Arc<Mutex<BTreeMap<NodeId, Option<BrokerEpoch>>>>,
    /// The reasons why processes have ended unexpectedly.
    crashes: Arc<Mutex<Vec<String>>>,
}

impl Tank {
    async fn new(world: World, layout: Layout) -> Self {
        let mut hosts: BTreeMap<i32, HostId> = (1..=3).map(|id| (id, world.add_host(&format!("b{id}")))).collect();
        if layout == Layout::Apart {
            hosts.extend((1..=3).map(|id| (id + 10, world.add_host(&format!("c{id}")))));
        }
        let client_host = world.add_host("client");
        let client = world.start(client_host);
        let partitions: Arc<Mutex<Partitions>> = Arc::default();
        let reported = Arc::clone(&partitions);
        let brokers: Arc<Mutex<BTreeMap<NodeId, Option<BrokerEpoch>>>> = Arc::default();
        let registered = Arc::clone(&brokers);
        let crashes: Arc<Mutex<Vec<String>>> = Arc::default();
        let crashed = Arc::clone(&crashes);
        world.on_event(Box::new(move |event| match &event.what {
            Observation::PartitionCommitted { partition, leader, isr, .. } => {
                reported.lock().expect("one thread").insert(partition.clone(), (*leader, isr.clone()));
            }
            Observation::BrokerCommitted { broker, fenced, epoch, .. } => {
                registered.lock().expect("one thread").insert(*broker, (!fenced).then_some(*epoch));
            }
            Observation::ProcessEnded { how: ProcessEnd::Panicked, why } => {
                crashed.lock().expect("one thread").push(why.clone());
            }
            _ => {}
        }));
        let tank = Self { world, layout, hosts, stops: Arc::default(), client, partitions, brokers, crashes };
        for id in tank.hosts.keys() {
            tank.start(*id);
        }
        tank.until("all brokers run", |tank| (1..=3).all(|id| tank.running(id).is_some())).await;
        tank
    }

    /// The registration of an unfenced broker, as the controller has committed it.
    fn running(&self, id: i32) -> Option<BrokerEpoch> {
        self.brokers.lock().expect("one thread").get(&NodeId(id)).copied().flatten()
    }

    fn host(&self, id: i32) -> HostId {
        self.hosts[&id]
    }

    fn start(&self, id: i32) {
        let env = self.world.start(self.host(id));
        let (stop, mut stopped) = inbox(1);
        self.stops.lock().expect("one thread").insert(id, stop);
        let world = self.world.clone();
        let host = self.host(id);
        let layout = self.layout;
        env.clone().spawn_detached("main", async move {
            let started = Broker::start(env.clone(), config(id, layout), Release::current()).await;
            let mut broker = started.unwrap_or_else(|error| panic!("broker {id}: {error}"));
            let requested = {
                let failed = std::pin::pin!(broker.failed());
                let requested = std::pin::pin!(stopped.recv());
                match select(requested, failed).await {
                    Either::Left(_) => true,
                    Either::Right((why, _)) => panic!("broker {id} failed: {why}"),
                }
            };
            assert!(requested);
            broker.stop().await;
            world.stop(host, Stop::Exit);
        });
    }

    /// Shuts a node down cleanly, and waits until it has stopped.
    async fn stop(&self, id: i32) {
        self.stops.lock().expect("one thread")[&id].post(());
        self.world.ended(self.host(id)).await;
    }

    fn kill(&self, id: i32) {
        self.world.apply(ProcessFault::Kill(self.host(id)));
    }

    fn client_config(&self, name: &str) -> ClientConfig {
        let servers = (1..=3).map(|id| Address::new(format!("b{id}"), 9092)).collect();
        ClientConfig { auto_offset_reset: AutoOffsetReset::None, ..ClientConfig::fast(Str::from(name), servers) }
    }

    /// Runs a task in the client's process.
    async fn in_client<T: Send + 'static>(
        &self,
        name: &'static str,
        work: impl Future<Output = T> + Send + 'static,
    ) -> T {
        match self.client.spawn(name, work).join().await {
            Some(output) => output,
            None => panic!("the client's task `{name}` panicked"),
        }
    }

    async fn create(&self, topic: NewTopic) {
        let admin = Admin::new(&self.client, self.client_config("admin"));
        let name = topic.name.clone();
        let results = admin.create_topics(&[topic]).await;
        results[&name].as_ref().unwrap_or_else(|error| panic!("{name}: {error}"));
        admin.wait_for_leaders(&[name]).await.expect("leaders");
    }

    fn load(&self, topic: &str, partitions: i32, every: Duration) -> Load {
        let outcomes: Outcomes = Arc::default();
        let reported = Arc::clone(&outcomes);
        let producer = Producer::with_sink(&self.client, self.client_config("producer"), move |delivered| {
            reported.lock().expect("one thread").insert(delivered.tag, delivered.outcome);
        });
        let (stop, mut stopped) = inbox::<()>(1);
        let env = self.client.clone();
        let topic = Str::from(topic);
        let task = self.client.spawn("load", async move {
            let mut tag = 0;
            while env.timeout(every, stopped.recv()).await.is_err() {
                let record = ProducerRecord::new(topic.clone(), Bytes::from(format!("record {tag}")));
                let _ = producer.submit(record.to((tag % partitions as u64) as i32), tag);
                tag += 1;
            }
            producer.flush().await;
            tag
        });
        Load { outcomes, stop, task }
    }

    /// All records below the high watermark, by partition and offset.
    async fn read_back(&self, topic: &str, partitions: i32) -> BTreeMap<(i32, Offset), Bytes> {
        let all: Vec<TopicPartition> = (0..partitions).map(|partition| TopicPartition::new(topic, partition)).collect();
        let assigned = all.iter().map(|partition| (partition.clone(), Start::Earliest)).collect::<Vec<_>>();
        let mut consumer = Consumer::new(&self.client, self.client_config("reader"), assigned);
        let env = self.client.clone();
        self.in_client("read", async move {
            let mut read = BTreeMap::new();
            // The consumer has read everything if no event arrives for a second.
            while let Ok(event) = env.timeout(Duration::from_secs(1), consumer.next()).await {
                match event {
                    ConsumerEvent::Records { partition, records, .. } => {
                        for record in records {
                            let value = record.value.expect("a value");
                            assert_eq!(read.insert((partition.partition, record.offset), value), None);
                        }
                    }
                    ConsumerEvent::Positioned { .. } => {}
                    other => panic!("{other:?}"),
                }
            }
            read
        })
        .await
    }

    fn partition(&self, topic: &str, partition: i32) -> (i32, Vec<i32>) {
        let known = self.partitions.lock().expect("one thread");
        let (leader, isr) = &known[&TopicPartition::new(topic, partition)];
        let mut isr: Vec<i32> = isr.iter().map(|id| id.0).collect();
        isr.sort_unstable();
        (leader.0, isr)
    }

    async fn until(&self, what: &str, done: impl Fn(&Self) -> bool) -> Duration {
        let start = self.world.now();
        while !done(self) {
            let partitions = self.partitions.lock().expect("one thread").clone();
            assert!(self.world.now().since(start) < Duration::from_secs(30), "never: {what}; {partitions:?}");
            self.world.sleep(Duration::from_millis(10)).await;
        }
        self.world.now().since(start)
    }

    async fn until_in_sync(&self, topic: &str, partitions: i32) -> Duration {
        self.until("every ISR is whole", |tank| {
            (0..partitions).all(|it| {
                let (leader, isr) = tank.partition(topic, it);
                leader > 0 && isr == [1, 2, 3]
            })
        })
        .await
    }
}

type Outcomes = Arc<Mutex<BTreeMap<u64, Outcome>>>;

struct Load {
    outcomes: Outcomes,
    stop: Post<()>,
    task: runtime::Task<u64>,
}

impl Load {
    /// Ends the load, and waits for all outcomes.
    async fn end(self) -> (u64, BTreeMap<u64, Outcome>) {
        self.stop.post(());
        let sent = self.task.join().await.expect("the load does not panic");
        let outcomes = self.outcomes.lock().expect("one thread").clone();
        (sent, outcomes)
    }
}

/// Checks that every acknowledged record is at its offset.
fn check_acknowledged_records(outcomes: &BTreeMap<u64, Outcome>, read: &BTreeMap<(i32, Offset), Bytes>) -> usize {
    let mut acknowledged = 0;
    for (tag, outcome) in outcomes {
        if let Outcome::Ok { partition, offset, .. } = outcome {
            acknowledged += 1;
            let there = read.get(&(*partition, *offset)).map(|value| String::from_utf8_lossy(value).into_owned());
            assert_eq!(there, Some(format!("record {tag}")), "acknowledged at {partition}/{offset}");
        }
    }
    acknowledged
}

fn run<F: Future>(seed: u64, body: impl FnOnce(Tank) -> F) -> F::Output {
    run_as(Layout::Combined, seed, body)
}

fn run_as<F: Future>(layout: Layout, seed: u64, body: impl FnOnce(Tank) -> F) -> F::Output {
    World::run(seed, |world| async move {
        let tank = Tank::new(world, layout).await;
        let crashes = Arc::clone(&tank.crashes);
        let output = body(tank).await;
        assert_eq!(*crashes.lock().expect("one thread"), Vec::<String>::new(), "seed {seed}");
        output
    })
}

#[test]
fn produced_records_can_be_read() {
    run(1, |tank| async move {
        tank.create(NewTopic::new("orders", 3, 3)).await;
        let load = tank.load("orders", 3, Duration::from_millis(10));
        tank.world.sleep(Duration::from_secs(3)).await;
        let (sent, outcomes) = load.end().await;
        let read = tank.read_back("orders", 3).await;
        assert_eq!(check_acknowledged_records(&outcomes, &read) as u64, sent);
        assert_eq!(read.len() as u64, sent, "nothing twice");
        assert!(sent > 250);
    });
}

/// Raises the level of a feature of the cluster.
async fn raise(tank: &Tank, feature: &str, level: i16) {
    let update =
        FeatureUpdateKey { feature: feature.into(), max_version_level: level, upgrade_type: 1, ..Default::default() };
    let request = UpdateFeaturesRequest { feature_updates: vec![update], timeout_ms: 10_000, ..Default::default() };
    let channel =
        Channel::new(&tank.client, Address::new("b1", 9092), ChannelOptions::new(ClientOptions::new("admin")));
    let response = tank.in_client("raise", async move { channel.send(request).await }).await.expect("an answer");
    assert_eq!(response.error_code, 0, "{:?}", response.error_message);
}

#[test]
fn a_cluster_is_upgraded_from_3_3_to_4_3_while_it_serves() {
    run_as(Layout::Old(7), 33, |tank| async move {
        tank.create(NewTopic::new("orders", 3, 3)).await;
        let load = tank.load("orders", 3, Duration::from_millis(10));
        let version = |level| Some(("metadata.version", level));
        for change in [None, version(14), version(21), version(30), Some(("kraft.version", 1))] {
            if let Some((feature, level)) = change {
                raise(&tank, feature, level).await;
            }
            tank.world.sleep(Duration::from_secs(1)).await;
            let (leader, _) = tank.partition("orders", 0);
            tank.kill(leader);
            tank.until("another leads", |tank| tank.partition("orders", 0).0 != leader).await;
            tank.world.sleep(Duration::from_secs(1)).await;
            tank.start(leader);
            tank.until_in_sync("orders", 3).await;
        }
        let (_, outcomes) = load.end().await;
        let read = tank.read_back("orders", 3).await;
        assert!(check_acknowledged_records(&outcomes, &read) > 500);
    });
}

#[test]
fn acknowledged_records_survive_the_death_of_their_leader() {
    run(2, |tank| async move {
        tank.create(NewTopic::new("orders", 3, 3)).await;
        let load = tank.load("orders", 3, Duration::from_millis(10));
        tank.world.sleep(Duration::from_secs(1)).await;
        let (leader, _) = tank.partition("orders", 0);
        tank.kill(leader);
        tank.until("another leads", |tank| tank.partition("orders", 0).0 != leader).await;
        tank.world.sleep(Duration::from_secs(2)).await;
        tank.start(leader);
        tank.until_in_sync("orders", 3).await;
        let (sent, outcomes) = load.end().await;
        let read = tank.read_back("orders", 3).await;
        assert_eq!(
            check_acknowledged_records(&outcomes, &read) as u64,
            sent,
            "a failover takes less than the delivery timeout"
        );
    });
}

#[test]
fn a_rolling_restart_loses_no_records_and_waits_for_no_session_timeout() {
    run(3, |tank| async move {
        tank.create(NewTopic::new("orders", 3, 3)).await;
        let load = tank.load("orders", 3, Duration::from_millis(10));
        for id in 1..=3 {
            tank.stop(id).await;
            tank.start(id);
            let took = tank.until_in_sync("orders", 3).await;
            assert!(took < Duration::from_secs(5), "{id}: {took:?}");
        }
        let (sent, outcomes) = load.end().await;
        let read = tank.read_back("orders", 3).await;
        assert_eq!(check_acknowledged_records(&outcomes, &read) as u64, sent);
    });
}

async fn chaos(tank: &Tank, seed: u64) {
    let mut rng = tank.world.rng(&format!("chaos/{seed}"));
    let ids: Vec<i32> = tank.hosts.keys().copied().collect();
    let mut faults = Vec::new();
    for _ in 0..10 {
        let id = ids[rng.random_range(0..ids.len())];
        let host = tank.host(id);
        let other = tank.host(ids[rng.random_range(0..ids.len())]);
        match rng.random_range(0..5) {
            0 if tank.world.is_running(host) => tank.kill(id),
            1 => faults.push(tank.world.apply(NetworkFault::Cut(Link::between(host, other)))),
            2 => faults.push(tank.world.apply(NetworkFault::Cut(Link::one_way(host, other)))),
            3 if !faults.is_empty() => tank.world.heal(faults.swap_remove(0)),
            _ if !tank.world.is_running(host) => tank.start(id),
            _ => {}
        }
        tank.world.sleep(Duration::from_millis(rng.random_range(100..2_000))).await;
    }
    for fault in faults {
        tank.world.heal(fault);
    }
    for id in ids {
        if !tank.world.is_running(tank.host(id)) {
            tank.start(id);
        }
    }
}

#[test]
fn acknowledged_records_survive_kills_and_network_partitions() {
    for seed in 200..206 {
        let layout = if seed % 2 == 0 { Layout::Combined } else { Layout::Apart };
        run_as(layout, seed, |tank| async move {
            tank.create(NewTopic::new("orders", 3, 3)).await;
            let load = tank.load("orders", 3, Duration::from_millis(20));
            chaos(&tank, seed).await;
            tank.until_in_sync("orders", 3).await;
            let (_, outcomes) = load.end().await;
            let read = tank.read_back("orders", 3).await;
            check_acknowledged_records(&outcomes, &read);
            // The cluster has recovered, so all further records are acknowledged.
            let load = tank.load("orders", 3, Duration::from_millis(20));
            tank.world.sleep(Duration::from_secs(1)).await;
            let (sent, outcomes) = load.end().await;
            let read = tank.read_back("orders", 3).await;
            assert_eq!(check_acknowledged_records(&outcomes, &read) as u64, sent, "seed {seed}");
        });
    }
}

#[test]
fn power_failures_of_single_brokers_lose_nothing() {
    for seed in 300..304 {
        let layout = if seed % 2 == 0 { Layout::Combined } else { Layout::Apart };
        run_as(layout, seed, |tank| async move {
            let mut rng = tank.world.rng("power");
            tank.create(NewTopic::new("orders", 3, 3)).await;
            let load = tank.load("orders", 3, Duration::from_millis(10));
            for _ in 0..4 {
                tank.world.sleep(Duration::from_millis(rng.random_range(200..1_500))).await;
                let id = rng.random_range(1..=3);
                let hosts = vec![tank.host(id)];
                let before = tank.running(id);
                tank.world.apply(ProcessFault::PowerOff { hosts, lose: Lose::Mix, torn_write: Some(512) });
                tank.world.sleep(Duration::from_millis(rng.random_range(100..3_000))).await;
                tank.start(id);
                // The new incarnation must first be registered and outside every ISR.
                tank.until("it is back", |tank| tank.running(id).is_some_and(|epoch| Some(epoch) > before)).await;
                tank.until_in_sync("orders", 3).await;
            }
            let (sent, outcomes) = load.end().await;
            let read = tank.read_back("orders", 3).await;
            assert_eq!(check_acknowledged_records(&outcomes, &read) as u64, sent, "seed {seed}");
        });
    }
}
