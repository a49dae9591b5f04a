//! The cluster is not blamed for waiting as long as a program has asked it to.

use std::time::Duration;

use wavetank::Test;
use wavetank::client::{ProducerRecord, TransactionalProducer};

use crate::support::{place, scenario_with};

#[test]
fn a_transaction_that_a_program_leaves_open_gets_its_own_timeout() {
    let load = r#"load.bookers = { produce = "invoices", rate = "10/s", transaction = 3 }"#;
    let test = Test::new(scenario_with("once = true", "", load)).program("app", async |mut process| {
        process.config.set("transactional.id", "billing")?;
        process.config.transaction_timeout = Duration::from_secs(120);
        let mut producer = TransactionalProducer::init(&process.env, process.config.clone(), Box::new(|_| {})).await?;
        producer.submit(ProducerRecord::new("invoices", "committed"), 0).await?;
        producer.commit().await?;
        producer.submit(ProducerRecord::new("invoices", "left open"), 1).await?;
        producer.flush().await;
        Ok(())
    });
    place(test).assert_passes([1]);
}
