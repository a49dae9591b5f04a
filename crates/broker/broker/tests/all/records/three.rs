//! Three brokers in a simulated world.

use std::sync::{Arc, Mutex};
use std::time::Duration;

use runtime::Env;
use transport::client::Connection;
use world::{Stop, World};

use super::cluster::*;

/// Three brokers in a simulated world, and a client.
pub struct Three {
    pub world: World,
    pub cluster: Cluster,
    pub client: Env,
    pub properties: Vec<(&'static str, &'static str)>,
}

impl Three {
    pub async fn new(world: World, min_isr: &'static str, properties: &[(&'static str, &'static str)]) -> Self {
        let client = world.add_host("client");
        let client = world.start(client);
        let three = Self { world, cluster: Cluster::default(), client, properties: properties.to_vec() };
        for id in 1..=3 {
            three.world.add_host(&format!("b{id}"));
            three.start(id).await;
        }
        three.cluster.create_topic(&[1, 2, 3], 1, &[("min.insync.replicas", min_isr)]);
        three
    }

    pub async fn start(&self, id: i32) {
        let name = format!("b{id}");
        let host = self.world.host(&name).expect("a host");
        let env = self.world.start(host);
        let cluster = self.cluster.clone();
        let properties = self.properties.clone();
        let started = env.clone().spawn("start", async move { cluster.start(&env, id, &name, &properties).await });
        started.join().await.expect("the broker starts");
    }

    pub fn kill(&self, id: i32, how: Stop) {
        self.cluster.gone(id);
        self.world.stop(self.world.host(&format!("b{id}")).expect("a host"), how);
    }

    pub fn leader(&self) -> i32 {
        self.cluster.partition(0).leader.0
    }

    pub async fn connect(&self) -> Connection {
        Connection::open(&self.client, self.cluster.address(self.leader()), &options()).await.expect("it listens")
    }

    pub async fn until(&self, what: &str, done: impl Fn() -> bool) {
        for _ in 0..1_000 {
            if done() {
                return;
            }
            self.client.sleep(Duration::from_millis(20)).await;
        }
        panic!("never: {what}: {:?}", self.cluster.partition(0));
    }

    pub fn in_sync(&self) -> usize {
        self.cluster.partition(0).isr.len()
    }
}

pub fn story<F: Future<Output = ()>>(seed: u64, body: impl FnOnce(World) -> F) {
    World::run(seed, |world| async move {
        let panics: Arc<Mutex<Vec<String>>> = Arc::default();
        body(world.clone()).await;
        for id in 1..=3 {
            let host = world.host(&format!("b{id}")).expect("a host");
            assert!(world.is_running(host), "b{id} ended: {:?}", world.ended(host).await);
        }
        assert!(panics.lock().unwrap().is_empty());
    });
}
