//! Three nodes of which only the first is a controller, so that the others can fail while the cluster keeps running.

use std::ops::Deref;
use std::sync::{Arc, Mutex};
use std::time::Duration;

use broker::{Broker, Config, Release};
use protocol::batch::Batches;
use protocol::messages::create_topics_request::CreatableTopic;
use protocol::messages::delete_topics_request::DeleteTopicState;
use protocol::messages::update_features_request::FeatureUpdateKey;
use protocol::messages::{CreateTopicsRequest, UpdateFeaturesRequest};
use protocol::{Chunks, ErrorCode, Request};
use runtime::observation::ProcessEnd;
use runtime::{Env, Observation, OpenMode, Task};
use tokio::sync::Notify;
use transport::client::Response;
use world::{DiskFault, Drive, FaultId, Glob, HostId, Refinement, Stop, Which, World};

use crate::admin::cluster::{Cluster, TOPIC};
use crate::quick::QUICK;

pub type Settings = &'static [(&'static str, &'static str)];

const USUAL: Settings = &[
    ("cluster.id", "AAAAAAAAAAAAAAAAAAAABA"),
    ("controller.quorum.voters", "1@b1:9093"),
    ("replica.fetch.wait.max.ms", "100"),
    ("replica.fetch.backoff.ms", "100"),
    ("replica.high.watermark.checkpoint.interval.ms", "200"),
    ("request.timeout.ms", "2000"),
    ("log.segment.delete.delay.ms", "100"),
    ("wavetank.disk.reserve.bytes", "0"),
    ("wavetank.log.tail.bytes", "0"),
    ("wavetank.shards", "1"),
    ("offsets.topic.num.partitions", "3"),
    ("offsets.topic.replication.factor", "1"),
    ("transaction.state.log.num.partitions", "3"),
    ("transaction.state.log.replication.factor", "1"),
    ("transaction.state.log.min.isr", "1"),
];

const NAMES_VOTERS: [&str; 2] = ["controller.quorum.voters", "wavetank.initial.controllers"];

/// A node reads these from [`Config::given`] when it starts.
const OF_AUTHORIZER: [&str; 3] = ["authorizer.class.name", "allow.everyone.if.no.acl.found", "super.users"];

pub struct Rig {
    cluster: Cluster,
    settings: Settings,
    /// Why nodes have failed, or have not started.
    failures: Arc<Mutex<Vec<String>>>,
}

impl Deref for Rig {
    type Target = Cluster;

    fn deref(&self) -> &Cluster {
        &self.cluster
    }
}

fn config(id: i32, settings: &[(&str, &str)]) -> Config {
    let is_voter = id == 1
        || settings.iter().any(|(name, voters)| NAMES_VOTERS.contains(name) && voters.contains(&format!("{id}@b{id}")));
    let (roles, more) =
        if is_voter { ("broker,controller", format!(",CONTROLLER://b{id}:9093")) } else { ("broker", String::new()) };
    let node = id.to_string();
    let listeners = format!("PLAINTEXT://b{id}:9092{more}");
    let own = [("node.id", &*node), ("process.roles", roles), ("listeners", &*listeners)];
    let all = own.into_iter().chain(QUICK).chain(USUAL.iter().chain(settings).copied());
    let (plain, of_authorizer): (Vec<_>, Vec<_>) = all.partition(|(name, _)| !OF_AUTHORIZER.contains(name));
    let mut config = Config::from_properties(plain).expect("a good configuration");
    config.given.extend(of_authorizer.into_iter().map(|(name, value)| (name.to_owned(), value.to_owned())));
    config
}

/// Runs a test once all nodes serve. No node may panic.
pub fn run<T>(seed: u64, settings: Settings, body: impl AsyncFnOnce(&Rig) -> T) -> T {
    World::run(seed, |world| async move {
        let failures: Arc<Mutex<Vec<String>>> = Arc::default();
        let seen = Arc::clone(&failures);
        world.on_event(Box::new(move |event| match &event.what {
            Observation::Fatal { why } => seen.lock().expect("one thread").push(why.to_string()),
            Observation::ProcessEnded { how: ProcessEnd::Panicked, why } => panic!("seed {seed}: {why}"),
            _ => {}
        }));
        let cluster = Cluster::launch(world, Release::current(), (1..=3).map(|id| config(id, settings)).collect());
        cluster.until_all_serve().await;
        body(&Rig { cluster, settings, failures }).await
    })
}

pub const fn code(code: i16) -> ErrorCode {
    ErrorCode::from_code(code)
}

/// A fault that hits some operations of a disk.
pub type Failing = fn(Drive, Which) -> DiskFault;

pub const READS: Failing = |disk, which| DiskFault::ReadError { disk, which };
pub const WRITES: Failing = |disk, which| DiskFault::WriteError { disk, which };
pub const FSYNCS: Failing = |disk, which| DiskFault::SyncError { disk, which };
pub const ALWAYS: Which = Which::Share(1_000_000);

/// Overwrites a byte in batch number `batch` of a segment, unnoticed by the running process. The CRC does not cover the
/// bytes 0 to 7 (the base offset) and 12 to 15 (the leader epoch).
pub async fn damage(process: &Env, path: &str, batch: usize, (at, byte): (usize, u8)) {
    let disk = process.disk("data");
    let batches = Batches::new(disk.read_all(path).await.expect("a segment")).flatten();
    let position = batches.take(batch).map(|batch| batch.bytes.len()).sum::<usize>() + at;
    let file = disk.open(path, OpenMode::Existing).await.expect("a segment");
    disk.write_at(&file, position as u64, vec![byte].into()).await.expect("a sound disk");
}

impl Rig {
    pub fn host(&self, id: i32) -> HostId {
        self.hosts[id as usize - 1]
    }

    pub async fn sleep(&self, ms: u64) {
        self.world.sleep(Duration::from_millis(ms)).await;
    }

    pub fn kill(&self, id: i32) {
        self.world.stop(self.host(id), Stop::Kill);
    }

    /// Shuts a node down cleanly.
    pub async fn shut_down(&self, id: i32) {
        self.stop(id);
        self.sleep(3_000).await;
        self.world.stop(self.host(id), Stop::Exit);
    }

    /// Kills a node and starts it with additional settings. If it fails, its process keeps running, as the real program
    /// does for a moment. With `stops`, the node is shut down after its failure.
    pub fn restart(&self, id: i32, more: Settings, stops: bool) -> Env {
        self.kill(id);
        let env = self.world.start(self.host(id));
        let config = config(id, &[self.settings, more].concat());
        let failures = Arc::clone(&self.failures);
        let process = env.clone();
        env.spawn_detached("node", async move {
            match Broker::start(process, config, Release::current()).await {
                Err(error) => failures.lock().expect("one thread").push(error.to_string()),
                Ok(mut broker) => {
                    broker.failed().await;
                    if stops { broker.stop().await } else { std::future::pending().await }
                }
            }
        });
        env
    }

    /// Starts a node, and shuts it down cleanly once `stop` is notified.
    pub fn start_until(&self, id: i32, stop: Arc<Notify>) -> Task<()> {
        let env = self.world.start(self.host(id));
        let config = config(id, self.settings);
        env.clone().spawn("node", async move {
            let broker = Broker::start(env, config, Release::current()).await.expect("a good start");
            stop.notified().await;
            broker.stop().await;
        })
    }

    /// The reason of the first failure since the last call.
    pub fn failure(&self) -> Option<String> {
        std::mem::take(&mut *self.failures.lock().expect("one thread")).into_iter().next()
    }

    /// Waits for a failure, whose reason must contain `words`.
    pub async fn fails(&self, words: &str) {
        self.until(async || !self.failures.lock().expect("one thread").is_empty()).await;
        let why = self.failure().expect("waited for");
        assert!(why.contains(words), "{why}");
    }

    /// Applies a fault to these files of a node.
    pub fn of_files(&self, id: i32, files: &str, fault: impl FnOnce(Drive) -> DiskFault) -> FaultId {
        let refinement = Refinement { files: Some(Glob::new(files)), ..Refinement::default() };
        self.world.apply_refined("trouble".to_owned(), fault(Drive::all_of(self.host(id))).into(), refinement)
    }

    /// Makes each operation on these files take `ms` milliseconds.
    pub fn slow(&self, id: i32, files: &str, ms: u64) -> FaultId {
        let time = Some(Duration::from_millis(ms));
        self.of_files(id, files, |disk| DiskFault::Slow { disk, read: time, write: time, fsync: time, x: 1 })
    }

    pub fn fill(&self, id: i32, after: u64) -> FaultId {
        self.world.apply(DiskFault::Full { disk: Drive::all_of(self.host(id)), after })
    }

    pub fn file(&self, id: i32, path: &str) -> Vec<u8> {
        self.world.files(self.host(id), "data").get(path).map(Chunks::to_vec).unwrap_or_default()
    }

    /// Kills a node, and replaces one of its files.
    pub async fn rewrite(&self, id: i32, path: &str, content: Vec<u8>) {
        self.kill(id);
        let disk = self.world.start(self.host(id)).disk("data");
        disk.replace(path, content.into()).await.expect("room on the disk");
        self.kill(id);
    }

    /// Sends a request in the newest version that is at most `version`. The response can be awaited later.
    pub async fn send<R: Request>(&self, id: i32, request: &R, version: i16) -> Response<R::Response> {
        let channel = &self.channels[id as usize - 1];
        self.until(async || channel.connection().await.is_ok()).await;
        let connection = channel.connection().await.expect("it has just connected");
        connection.send_version(request, connection.version(R::KEY).expect("a served API").min(version))
    }

    pub async fn create_more(&self, at: i32, name: &str, num_partitions: i32) -> ErrorCode {
        let topic = CreatableTopic { name: name.into(), num_partitions, replication_factor: 1, ..Default::default() };
        let request = CreateTopicsRequest { topics: vec![topic], timeout_ms: 10_000, ..Default::default() };
        code(self.ask(at, &request).await.topics[0].error_code)
    }

    pub async fn delete_topic(&self) {
        let by_name = DeleteTopicState { name: Some(TOPIC.into()), ..Default::default() };
        assert_eq!(self.delete(by_name).await, ErrorCode::None);
    }

    /// Sets a property of the topic.
    pub async fn set(&self, key: &str, value: &str) {
        assert_eq!(self.configure(1, 2, TOPIC, key, Some(value)).await, ErrorCode::None);
        self.sleep(100).await;
    }

    pub async fn raise(&self, feature: &str, level: i16) {
        self.raise_at(1, feature, level).await;
    }

    pub async fn raise_at(&self, at: i32, feature: &str, level: i16) {
        let update = FeatureUpdateKey { feature: feature.into(), max_version_level: level, ..Default::default() };
        let request = UpdateFeaturesRequest { feature_updates: vec![update], timeout_ms: 10_000, ..Default::default() };
        assert_eq!(self.ask(at, &request).await.error_code, 0);
    }

    /// The brokers that the controller's node lists.
    pub async fn brokers(&self) -> Vec<i32> {
        self.metadata(1).await.brokers.iter().map(|broker| broker.node_id).collect()
    }
}
