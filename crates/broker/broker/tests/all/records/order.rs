//! The requests of a connection are appended in their order.

use std::time::Duration;

use world::{DiskProfile, World};

use super::*;

/// A request arrives at each instant at which the disk can complete an operation. The seed decides whether the shard
/// gets both at once.
#[test]
fn a_request_does_not_overtake_those_that_waited_for_a_new_leader() {
    const STEP: Duration = Duration::from_micros(10);
    let config = world::Config { disk: DiskProfile { read: STEP, write: STEP, sync: 2 * STEP }, ..Default::default() };
    for seed in 1..=20 {
        let offsets = World::run_with(seed, config, |world| async move {
            let env = world.start(world.add_host("b1"));
            let client = env.clone().spawn("client", async move {
                let (_cluster, connection) = single(&env, "b1", &[]).await;
                let mut responses = Vec::new();
                for _ in 0..90 {
                    responses.push(connection.send(&produce_request(0, 1, &batch("a"))));
                    env.sleep(STEP).await;
                }
                let mut offsets = Vec::new();
                for response in responses {
                    offsets.push(response.await.unwrap().responses[0].partition_responses[0].base_offset);
                }
                offsets
            });
            client.join().await
        });
        assert_eq!(offsets, Ok(Some((0..90).collect())), "seed {seed}");
    }
}
