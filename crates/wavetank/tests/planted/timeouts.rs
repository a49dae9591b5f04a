//! The cluster may wait as long as a program has asked it to, and no longer.

use std::time::Duration;

use wavetank::client::{ProducerRecord, TransactionalProducer};
use wavetank::{Scenario, Test};

use crate::turn::assert_finds;

const SCENARIO: &str = r#"schema = 2
name = "open"
about = "A program leaves a transaction open in the topic of a load."
cluster = { brokers = 1, timers = "fast" }
topics.invoices = { partitions = 1, replicas = 1 }
load.bookers = { produce = "invoices", rate = "10/s", transaction = 3 }
program.app = { once = true }
timeline.phases = [{ name = "steady", for = "6s" }]
expect.safety = "all""#;

#[test]
fn a_transaction_that_a_program_leaves_open_gets_the_timeout_that_it_has_asked_for() {
    let test = Test::new(Scenario::parse(SCENARIO, &[]).unwrap()).program("app", async |mut process| {
        process.config.set("transactional.id", "billing")?;
        process.config.transaction_timeout = Duration::from_secs(120);
        let mut producer = TransactionalProducer::init(&process.env, process.config.clone(), Box::new(|_| {})).await?;
        producer.submit(ProducerRecord::new("invoices", "committed"), 0).await?;
        producer.commit().await?;
        producer.submit(ProducerRecord::new("invoices", "left open"), 1).await?;
        producer.flush().await;
        Ok(())
    });
    test.assert_passes([1]);
    assert_finds(&test, "transaction_timeout_doubled", "lso-advances");
}
