//! Three nodes on the operating system, with real sockets, files and threads.
//!
//! Each node has its own runtime in its own thread. A kill ends it between two polls, like the end of a process: its
//! sockets are closed, and the page cache remains. The timeouts are short, but no test asserts a time: acknowledged
//! records must exist, and the cluster must recover.

use std::path::PathBuf;
use std::thread::JoinHandle;
use std::time::Duration;

use broker::{Broker, Config, Release};
use client::{Acks, Admin, ClientConfig, Consumer, ConsumerEvent, NewTopic, Outcome, Producer, ProducerRecord, Start};
use protocol::{Bytes, NodeId, Offset, Str, TopicPartition};
use runtime::{Address, Env, os};
use tokio::sync::oneshot;

use crate::ports::free_ports;

const FAST: &[(&str, &str)] = &[
    ("broker.heartbeat.interval.ms", "300"),
    ("broker.session.timeout.ms", "1500"),
    ("controller.quorum.fetch.timeout.ms", "600"),
    ("controller.quorum.election.timeout.ms", "300"),
    ("controller.quorum.request.timeout.ms", "600"),
    ("controller.socket.timeout.ms", "600"),
    ("replica.socket.timeout.ms", "600"),
    ("request.timeout.ms", "600"),
    ("controller.quorum.append.linger.ms", "5"),
    ("replica.fetch.wait.max.ms", "100"),
    ("replica.fetch.backoff.ms", "100"),
    ("replica.lag.time.max.ms", "2500"),
    ("min.insync.replicas", "2"),
    ("wavetank.shards", "2"),
];
const TOPIC: &str = "orders";
const PARTITIONS: i32 = 3;
/// The longest time that any step may take, even on a busy machine.
const TIMEOUT: Duration = Duration::from_secs(90);

/// How a node is asked to end.
enum Ask {
    Stop,
    Kill,
}

struct Node {
    ask: oneshot::Sender<Ask>,
    thread: JoinHandle<()>,
}

struct Cluster {
    root: tempfile::TempDir,
    /// For each node its port for clients and the port of its controller.
    ports: Vec<(u16, u16)>,
    nodes: Vec<Option<Node>>,
}

impl Cluster {
    fn start() -> Self {
        let ports = (0..3).map(|_| (free_ports(1), free_ports(1))).collect();
        let root = tempfile::tempdir().expect("a temporary directory");
        let mut cluster = Self { root, ports, nodes: (0..3).map(|_| None).collect() };
        for id in 1..=3 {
            cluster.start_node(NodeId(id));
        }
        cluster
    }

    fn config(&self, id: NodeId) -> Config {
        let voters: Vec<String> =
            (1..).zip(&self.ports).map(|(id, (_, port))| format!("{id}@127.0.0.1:{port}")).collect();
        let (port, controller) = self.ports[index(id)];
        let node = id.to_string();
        let voters = voters.join(",");
        let listeners = format!("PLAINTEXT://127.0.0.1:{port},CONTROLLER://127.0.0.1:{controller}");
        let own = [
            ("node.id", &*node),
            ("cluster.id", "AAAAAAAAAAAAAAAAAAAABQ"),
            ("listeners", &*listeners),
            ("controller.quorum.voters", &*voters),
        ];
        Config::from_properties(own.into_iter().chain(FAST.iter().copied())).expect("a good configuration")
    }

    #[expect(clippy::disallowed_methods, reason = "a node of its own needs a runtime of its own, and that a thread")]
    fn start_node(&mut self, id: NodeId) {
        let root = self.root.path().join(id.to_string());
        let config = self.config(id);
        let (ask, requested) = oneshot::channel();
        let thread = std::thread::spawn(move || serve(root, config, requested));
        self.nodes[index(id)] = Some(Node { ask, thread });
    }

    /// Ends a node, and waits until its thread has ended.
    async fn end_node(&mut self, id: NodeId, how: Ask) {
        let Node { ask, thread } = self.nodes[index(id)].take().expect("it runs");
        ask.send(how).ok().expect("it listens");
        let joined = tokio::task::spawn_blocking(|| thread.join()).await.expect("a join");
        joined.expect("a node ends without a panic");
    }

    fn servers(&self) -> Vec<Address> {
        self.ports.iter().map(|(port, _)| Address::new("127.0.0.1", *port)).collect()
    }

    /// Kills the remaining nodes. In a controlled shutdown the last two would wait in vain for another node to take
    /// over.
    async fn end(mut self) {
        for id in 1..=3 {
            if self.nodes[index(NodeId(id))].is_some() {
                self.end_node(NodeId(id), Ask::Kill).await;
            }
        }
    }
}

fn index(id: NodeId) -> usize {
    usize::try_from(id.0 - 1).expect("ids count from one")
}

fn serve(root: PathBuf, config: Config, requested: oneshot::Receiver<Ask>) {
    os::run(root, None, |env| async move {
        let Env::Os(process) = env.clone() else { unreachable!("this arm") };
        let mut broker = Broker::start(env, config, Release::current()).await.expect("a good start");
        let ask = tokio::select! {
            biased;
            ask = requested => ask.unwrap_or(Ask::Kill),
            why = broker.failed() => panic!("the node gave up: {why}"),
        };
        if let Ask::Stop = ask {
            broker.stop().await;
        }
        assert_eq!(process.panics(), [], "a task panicked");
    });
}

/// Where the record with this number was stored.
struct Acknowledged {
    partition: i32,
    offset: Offset,
    number: u32,
}

/// Produces records until all in-sync replicas have acknowledged each of them.
async fn produce(producer: &Producer, from: u32, count: u32) -> Vec<Acknowledged> {
    let mut acknowledged = Vec::new();
    for number in from..from + count {
        let partition = (number % PARTITIONS as u32) as i32;
        let value = Bytes::from(number.to_be_bytes().to_vec());
        match producer.send(ProducerRecord::new(TOPIC, value).to(partition)).await.outcome {
            Outcome::Ok { offset, .. } => acknowledged.push(Acknowledged { partition, offset, number }),
            other => panic!("record {number}: {other:?}"),
        }
    }
    acknowledged
}

/// Reads until all acknowledged records were seen, and checks their offsets.
async fn check(env: &Env, servers: &[Address], acknowledged: &[Acknowledged]) {
    let partitions = (0..PARTITIONS).map(|partition| (TopicPartition::new(TOPIC, partition), Start::Earliest));
    let mut consumer = Consumer::new(env, ClientConfig::fast("reader", servers.to_vec()), partitions);
    let mut missing: std::collections::BTreeMap<(i32, Offset), u32> =
        acknowledged.iter().map(|record| ((record.partition, record.offset), record.number)).collect();
    assert_eq!(missing.len(), acknowledged.len(), "an offset was acknowledged twice");
    let reading = async {
        while !missing.is_empty() {
            if let ConsumerEvent::Records { partition, records, .. } = consumer.next().await {
                for record in records.iter() {
                    if let Some(number) = missing.remove(&(partition.partition, record.offset)) {
                        assert_eq!(record.value.as_deref(), Some(&number.to_be_bytes()[..]), "at {}", record.offset);
                    }
                }
            }
        }
    };
    let outcome = env.timeout(TIMEOUT, reading).await;
    assert!(outcome.is_ok(), "acknowledged, but not read: {missing:?}");
}

async fn until_in_sync(env: &Env, admin: &Admin) {
    let topics = [Str::from(TOPIC)];
    let waiting = async {
        loop {
            if let Ok(metadata) = admin.metadata(&topics).await
                && (0..PARTITIONS)
                    .all(|partition| metadata.partition(TOPIC, partition).is_some_and(|state| state.isr.len() == 3))
            {
                return;
            }
            env.sleep(Duration::from_millis(100)).await;
        }
    };
    env.timeout(TIMEOUT, waiting).await.expect("all replicas in sync again");
}

#[test]
fn a_cluster_survives_the_loss_of_its_leaders() {
    let client = tempfile::tempdir().expect("a temporary directory");
    os::run(client.path(), None, |env| async move {
        let mut cluster = Cluster::start();
        let servers = cluster.servers();
        let mut config = ClientConfig::fast("admin", servers.clone());
        // A CreateTopics request that timed out would be repeated, and fail because the topic exists.
        config.request_timeout = TIMEOUT / 3;
        config.default_api_timeout = TIMEOUT;
        let admin = Admin::new(&env, config);
        let forming = async {
            while admin.describe_cluster().await.map_or(0, |cluster| cluster.brokers.len()) < 3 {
                env.sleep(Duration::from_millis(100)).await;
            }
        };
        env.timeout(TIMEOUT, forming).await.expect("three brokers");
        let made = admin.create_topics(&[NewTopic::new(TOPIC, PARTITIONS, 3)]).await;
        assert!(made.values().all(Result::is_ok), "{made:?}");
        until_in_sync(&env, &admin).await;

        let mut config = ClientConfig::fast("writer", servers.clone());
        config.acks = Acks::All;
        config.set("delivery.timeout.ms", "90000").expect("a client property");
        let producer = Producer::new(&env, config);
        let mut acknowledged = produce(&producer, 0, 60).await;
        for (round, how) in [Ask::Kill, Ask::Stop].into_iter().enumerate() {
            let metadata = admin.metadata(&[Str::from(TOPIC)]).await.expect("metadata");
            let (leader, _) = metadata.leader(TOPIC, 0).expect("a leader");
            cluster.end_node(leader, how).await;
            acknowledged.extend(produce(&producer, 1_000 * (round as u32 + 1), 60).await);
            check(&env, &servers, &acknowledged).await;
            cluster.start_node(leader);
            until_in_sync(&env, &admin).await;
            check(&env, &servers, &acknowledged).await;
        }
        cluster.end().await;
    });
}
