//! Which broker a client asks if any of them can answer.

use client::Cluster;
use protocol::NodeId;
use world::World;

use crate::fake::{FakeCluster, config};

#[test]
fn broker_whose_connection_timed_out_is_tried_last() {
    World::run(1, |world| async move {
        FakeCluster::start(&world, 3, "t");
        let env = world.start(world.add_host("c"));
        let cluster = Cluster::new(&env, config(3));
        cluster.refresh(&[]).await.expect("metadata");

        world.pause(world.host("b3").expect("a broker"));
        let frozen = cluster.channel(NodeId(3)).expect("a known broker");
        assert!(frozen.connection().await.is_err_and(|error| error.is_timeout()));

        // No broker is connected, and the order is otherwise random.
        for _ in 0..20 {
            assert_eq!(cluster.anybody()[2].address(), frozen.address());
        }
    });
}
