//! No order fails while its partition gets a new leader.

use wavetank::client::{Outcome, Producer, ProducerRecord};
use wavetank::{Exit, Process, Scenario, Test};

const SCENARIO: &str = r#"schema = 2
name = "failover"
about = "The test kills a leader between two orders."
cluster = { brokers = 3, timers = "fast", config = { "min.insync.replicas" = 2 } }
topics.orders = { partitions = 1, replicas = 3 }
program.shop = { once = true }
timeline.phases = [{ name = "test", for = "60s" }]
expect.safety = "all""#;

async fn shop(shop: Process) -> Exit {
    let producer = Producer::new(&shop.env, shop.config.clone());
    let before = producer.send(ProducerRecord::new("orders", "first")).await;
    let kill = shop.fault(r#"kill = "leader(orders/0)""#).await?;
    let during = producer.send(ProducerRecord::new("orders", "second"));
    shop.wait("leader_changed(orders/0)", Some(&kill)).await?;
    let outcomes = [before.outcome, during.await.outcome];
    assert!(outcomes.iter().all(|it| matches!(it, Outcome::Ok { .. })), "{outcomes:?}");
    Ok(())
}

#[test]
fn orders_survive_a_failover() {
    let scenario = Scenario::parse(SCENARIO, &[]).unwrap();
    Test::new(scenario).program("shop", shop).assert_passes(1..6);
}
