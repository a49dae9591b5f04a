//! A run for measuring the CPU time of a `Test`.

use std::time::Duration;

use wavetank::client::{Producer, ProducerRecord};
use wavetank::{Exit, Process, Scenario, Test};

use crate::support::place;

const SCENARIO: &str = r#"schema = 2
name = "minute"
about = "A program writes 100 records a second for a minute."
cluster.brokers = 3
topics.orders = { partitions = 3, replicas = 3 }
program.app = { once = true }
timeline.phases = [{ name = "steady", for = "70s" }]
expect.safety = "all""#;

async fn write(process: Process) -> Exit {
    let producer = Producer::new(&process.env, process.config.clone());
    let start = process.env.mono();
    for number in 0..6000 {
        process.env.sleep_until(start + Duration::from_millis(10) * number).await;
        producer.submit(ProducerRecord::new("orders", format!("{number:100}")), 0)?;
    }
    producer.flush().await;
    Ok(())
}

#[test]
#[ignore = "it is there to be timed"]
fn a_minute_at_100_records_a_second() {
    place(Test::new(Scenario::parse(SCENARIO, &[]).unwrap()).program("app", write)).assert_passes([1]);
}
