//! A simulated cluster in which one property has one value, and the table that compares two such clusters.

use std::cell::OnceCell;
use std::ops::Deref;
use std::sync::{Arc, Mutex};
use std::time::Duration;

use broker::{Config, Release};
use metadata::broker_configs::{UpdateMode, broker_config};
use metadata::configs::TOPIC_CONFIGS;
use protocol::batch::{BatchBuilder, Codec};
use protocol::messages::CreateTopicsRequest;
use protocol::messages::create_topics_request::CreatableTopic;
use protocol::messages::metadata_response::{MetadataResponsePartition, MetadataResponseTopic};
use protocol::messages::produce_response::PartitionProduceResponse;
use protocol::{ApiKey, Bytes, ErrorCode, Timestamp, Uuid};
use world::{Event, HostId, Link, MessageKind, Messages, SentFrame, Tape, World};

use crate::admin::cluster::{Cluster, TOPIC};
use crate::quick::QUICK;

/// Generates a test from each row: `test: "property", probe, ["value" => outcome, "other" => outcome];`. The probe runs
/// with both values, set in every way ([`Via`]) that the property allows. The outcomes are mutually exclusive patterns.
macro_rules! effects {
    ($($test:ident: $name:literal, $probe:expr, [$a:literal => $of_a:pat, $b:literal => $of_b:pat];)*) => {
        pub const PROPERTIES: &[&str] = &[$($name),*];

        $(#[test]
        #[allow(clippy::redundant_pattern_matching, reason = "some outcomes are `true` or `Err(_)`")]
        fn $test() {
            for via in super::rig::Via::all($name) {
                let [a, b] = [$a, $b].map(|value| super::rig::observe($name, value, via, $probe));
                let outcomes = format!("{} via {via:?}: {} gives {a:?}, {} gives {b:?}", $name, $a, $b);
                assert!(matches!(a, $of_a) && matches!(b, $of_b), "{outcomes}");
                assert!(!matches!(a, $of_b) && !matches!(b, $of_a), "the row shows no effect: {outcomes}");
            }
        })*
    };
}
pub(super) use effects;

/// The ways in which a property is set.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum Via {
    File,
    /// While the cluster runs, for all brokers.
    Cluster,
    /// While the cluster runs, for each broker by its id.
    Broker,
    /// While the cluster runs, under this key of the topic.
    Topic(&'static str),
}

impl Via {
    /// All ways in which Kafka lets this property be set.
    pub fn all(name: &str) -> Vec<Self> {
        let mut all = vec![Self::File];
        if broker_config(name).is_some_and(|config| config.update == UpdateMode::ClusterWide) {
            all.push(Self::Cluster);
            // The controller applies these two, and it ignores per-broker values.
            all.extend(
                (!["min.insync.replicas", "unclean.leader.election.enable"].contains(&name)).then_some(Self::Broker),
            );
        }
        all.extend(TOPIC_CONFIGS.iter().filter(|key| key.broker_name == Some(name)).map(|key| Self::Topic(key.name)));
        all
    }
}

/// Properties of the nodes besides the one under test. `{id}` in a value is the number of the node, and `2:name` is for
/// node 2 only. If a value is `{value}`, the value under test is set there and nowhere else.
pub type Settings<'a> = &'a [(&'a str, &'a str)];

/// One broker is enough for the internal topics.
const SMALL: Settings = &[
    ("offsets.topic.num.partitions", "1"),
    ("offsets.topic.replication.factor", "1"),
    ("transaction.state.log.num.partitions", "1"),
    ("transaction.state.log.replication.factor", "1"),
    ("transaction.state.log.min.isr", "1"),
    ("group.initial.rebalance.delay.ms", "0"),
];

pub const TOPIC_RESOURCE: i8 = 2;
const BROKER_RESOURCE: i8 = 4;

/// What `probe` sees in a new world in which the property has the value.
pub fn observe<T>(name: &'static str, value: &'static str, via: Via, probe: impl AsyncFnOnce(&Rig) -> T) -> T {
    World::run(1, |world| async move { probe(&Rig::new(world, name, value, via)).await })
}

/// The cluster of one probe. The probe starts the nodes first, and can then use the rig as a [`Cluster`].
pub struct Rig {
    world: World,
    name: &'static str,
    value: &'static str,
    via: Via,
    cluster: OnceCell<Cluster>,
    topic_id: OnceCell<Uuid>,
    events: Arc<Mutex<Vec<Event>>>,
}

impl Deref for Rig {
    type Target = Cluster;

    fn deref(&self) -> &Cluster {
        self.cluster.get().expect("the nodes are started")
    }
}

impl Rig {
    fn new(world: World, name: &'static str, value: &'static str, via: Via) -> Self {
        let events: Arc<Mutex<Vec<Event>>> = Arc::default();
        let seen = Arc::clone(&events);
        world.on_event(Box::new(move |event| seen.lock().expect("one thread").push(event.clone())));
        Self { world, name, value, via, cluster: OnceCell::new(), topic_id: OnceCell::new(), events }
    }

    fn config(&self, id: i32, voters: i32, settings: Settings) -> Config {
        let quorum: Vec<String> = (1..=voters).map(|voter| format!("{voter}@b{voter}:9093")).collect();
        let quorum = quorum.join(",");
        let mut all = vec![
            ("node.id", "{id}"),
            ("cluster.id", "AAAAAAAAAAAAAAAAAAAABA"),
            ("process.roles", if id <= voters { "broker,controller" } else { "broker" }),
            ("listeners", "PLAINTEXT://b{id}:9092"),
            ("controller.quorum.voters", quorum.as_str()),
        ];
        all.extend(QUICK.iter().chain(SMALL).chain(settings.iter().filter(|(name, _)| !name.contains(':'))));
        if self.via == Via::File && settings.iter().all(|(_, value)| *value != "{value}") {
            all.push((self.name, self.value));
        }
        all.extend(settings.iter().filter_map(|(name, value)| Some((name.strip_prefix(&format!("{id}:"))?, *value))));
        let filled = |(name, value): &(&str, &str)| {
            let more = if *name == "listeners" && id <= voters { ",CONTROLLER://b{id}:9093" } else { "" };
            (value.replace("{value}", self.value) + more).replace("{id}", &id.to_string())
        };
        let values: Vec<String> = all.iter().map(filled).collect();
        let properties = all.iter().zip(&values).map(|((name, _), value)| (*name, value.as_str()));
        Config::from_properties(properties).expect("a good configuration")
    }

    /// Starts nodes, of which the first `voters` are controllers too. It does not wait for them.
    pub fn launch(&self, nodes: i32, voters: i32, settings: Settings) {
        let configs = (1..=nodes).map(|id| self.config(id, voters, settings)).collect();
        self.cluster.get_or_init(|| Cluster::launch(self.world.clone(), Release::current(), configs));
    }

    /// Starts nodes, and creates the topic on `replicas`.
    pub async fn start_nodes(&self, nodes: i32, voters: i32, replicas: &[i32], settings: Settings<'_>) {
        self.launch(nodes, voters, settings);
        self.until_all_serve().await;
        let id = self.create(replicas).await;
        self.topic_id.get_or_init(|| id);
    }

    /// Sets the value if it is to be set while the cluster runs.
    pub async fn set(&self) {
        let targets: Vec<Target<'_>> = match self.via {
            Via::File => Vec::new(),
            Via::Cluster => vec![Target { at: 1, kind: BROKER_RESOURCE, resource: String::new(), key: self.name }],
            Via::Broker => (1..)
                .zip(&self.hosts)
                .map(|(id, _)| Target { at: id, kind: BROKER_RESOURCE, resource: id.to_string(), key: self.name })
                .collect(),
            Via::Topic(key) => vec![Target { at: 1, kind: TOPIC_RESOURCE, resource: TOPIC.to_owned(), key }],
        };
        for Target { at, kind, resource, key } in targets {
            assert_eq!(self.configure(at, kind, &resource, key, Some(self.value)).await, ErrorCode::None);
        }
        self.sleep(100).await;
    }

    /// One node with the topic.
    pub async fn one(&self, settings: Settings<'_>) {
        self.start_nodes(1, 1, &[1], settings).await;
        self.set().await;
    }

    /// Node 1 is the controller, node 2 leads the topic, and node 3 follows.
    pub async fn three(&self, settings: Settings<'_>) {
        self.start_nodes(3, 1, &[2, 3], settings).await;
        self.set().await;
    }

    pub fn topic_id(&self) -> Uuid {
        *self.topic_id.get().expect("the topic is created")
    }

    pub fn host(&self, id: i32) -> HostId {
        self.hosts[id as usize - 1]
    }

    pub async fn sleep(&self, ms: u64) {
        self.world.sleep(Duration::from_millis(ms)).await;
    }

    /// The milliseconds since the nodes were started.
    pub fn uptime(&self) -> u128 {
        self.world.now().since(world::Time::default()).as_millis()
    }

    /// How many milliseconds `work` takes.
    pub async fn time(&self, work: impl Future) -> u128 {
        let start = self.world.now();
        work.await;
        self.world.now().since(start).as_millis()
    }

    /// The events while `work` runs.
    pub async fn events(&self, work: impl Future) -> Vec<Event> {
        self.events.lock().expect("one thread").clear();
        work.await;
        std::mem::take(&mut self.events.lock().expect("one thread"))
    }

    /// The requests of an API that one node sends to another while `work` runs, and the responses.
    pub async fn traffic(
        &self,
        api: ApiKey,
        from: i32,
        to: i32,
        work: impl Future,
    ) -> (Vec<SentFrame>, Vec<SentFrame>) {
        self.world.record_frames(Tape::new(100_000, u64::MAX));
        work.await;
        let ends =
            |is_answer| if is_answer { (self.host(to), self.host(from)) } else { (self.host(from), self.host(to)) };
        let frames = self.world.take_frames().into_iter();
        frames
            .filter(|it| it.frame.api == api && (it.from, it.to) == ends(it.frame.is_answer))
            .partition(|it| !it.frame.is_answer)
    }

    /// The next request of an API from one node to another, for a fault.
    pub fn next_request(&self, api: ApiKey, from: i32, to: i32) -> Messages {
        let link = Link { from: vec![self.host(from)], to: vec![self.host(to)], both: false };
        Messages { link, answers: false, kinds: vec![MessageKind { api: Some(api), port: None }], nth: Some(1) }
    }

    /// Creates another topic through a broker.
    pub async fn create_more(&self, at: i32, name: &str, num_partitions: i32, replication_factor: i16) {
        let topic = CreatableTopic { name: name.into(), num_partitions, replication_factor, ..Default::default() };
        let request = CreateTopicsRequest { topics: vec![topic], timeout_ms: 30_000, ..Default::default() };
        assert_eq!(self.ask(at, &request).await.topics[0].error_code, 0);
    }

    /// A topic as node 1 knows it.
    pub async fn topic(&self, name: &str) -> Option<MetadataResponseTopic> {
        self.metadata(1).await.topics.into_iter().find(|topic| topic.name.as_deref() == Some(name))
    }

    pub async fn partition(&self) -> MetadataResponsePartition {
        self.topic(TOPIC).await.expect("the topic").partitions.remove(0)
    }

    /// The numbers of partitions and replicas of a topic that is being created; zeros if it is not.
    pub async fn shape(&self, name: &str) -> (usize, usize) {
        self.sleep(200).await;
        self.topic(name).await.map_or((0, 0), |it| (it.partitions.len(), it.partitions[0].replica_nodes.len()))
    }

    /// Adds a record of `size` bytes and this age to a batch, and writes the batch to the leader.
    pub async fn send(&self, mut batch: BatchBuilder, acks: i16, age_ms: i64, size: usize) -> PartitionProduceResponse {
        batch.append(Timestamp(self.client.now().wall.0 - age_ms), None, Some(Bytes::from(vec![b'x'; size])), &[]);
        self.write_batch(self.partition().await.leader_id, self.topic_id(), 0, batch, acks, 5_000).await
    }

    /// Writes a record with `acks=all`.
    pub async fn put(&self, age_ms: i64, size: usize) -> ErrorCode {
        ErrorCode::from_code(self.send(BatchBuilder::new(Codec::None), -1, age_ms, size).await.error_code)
    }

    /// The number of files in a directory of node 1 whose names end with `end`.
    pub fn files(&self, dir: &str, end: &str) -> usize {
        self.world.files_where(self.host(1), "data", |path| path.starts_with(dir) && path.ends_with(end)).len()
    }
}

/// A key of a resource, and the node that is asked to set it.
struct Target<'a> {
    at: i32,
    kind: i8,
    resource: String,
    key: &'a str,
}
