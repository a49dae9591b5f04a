//! A client that knows nothing of Wavetank runs under madsim, and shows that a broker with a planted bug loses records.

use std::collections::BTreeMap;
use std::time::{Duration, UNIX_EPOCH};

use rskafka::BackoffConfig;
use rskafka::chrono::DateTime;
use rskafka::client::ClientBuilder;
use rskafka::client::partition::{Compression, UnknownTopicHandling};
use rskafka::record::Record;
use wavetank::{Exit, Process, Scenario, Test};

const SCENARIO: &str = r#"
schema = 2
name   = "rskafka"
about  = "rskafka writes orders while links between the brokers fail."

cluster       = { brokers = 3, timers = "fast", config = { "min.insync.replicas" = 2 } }
topics.orders = { partitions = 1, replicas = 3 }
program.shop  = { says = { accepted = 'accepted (\S+)' } }

timeline.phases = [{ name = "steady", for = "10s" }]
chaos           = { window = "steady", every = "exp(2s)", menu = { cut = 3, pause = 1, kill = 1 } }

[expect]
safety = "all"
allow  = [{ what = "retry-duplicate", why = "rskafka has no idempotence." }]
"#;

async fn shop(shop: Process) -> Exit {
    // With longer and longer pauses rskafka would take entropy that madsim cannot replace.
    let pause = Duration::from_millis(200);
    let backoff = BackoffConfig { init_backoff: pause, max_backoff: pause, ..BackoffConfig::default() };
    let brokers = shop.config.bootstrap_servers.iter().map(ToString::to_string).collect();
    let client = ClientBuilder::new(brokers).backoff_config(backoff).build().await?;
    let orders = client.partition_client("orders", 0, UnknownTopicHandling::Retry).await?;
    loop {
        let now = UNIX_EPOCH.elapsed()?;
        let id = format!("order-{}", now.as_micros());
        let timestamp = DateTime::from_timestamp_nanos(now.as_nanos().try_into()?);
        let order =
            Record { key: Some(id.clone().into()), value: Some("tea".into()), headers: BTreeMap::new(), timestamp };
        // rskafka has no timeout of its own.
        tokio::time::timeout(Duration::from_secs(10), orders.produce(vec![order], Compression::NoCompression))
            .await??;
        shop.say(format!("accepted {id}"));
        tokio::time::sleep(Duration::from_millis(50)).await;
    }
}

#[test]
fn a_planted_loss_is_found_within_50_seeds() {
    let test = Test::new(Scenario::parse(SCENARIO, &[]).unwrap()).program("shop", shop).under_madsim();
    test.assert_passes(1..7);

    // A leader that is replaced acknowledges the records that wait for replication.
    instrument::plant("replicate_result_by_term");
    let report =
        (1..=50).map(|seed| test.run(seed).unwrap()).find(|report| !report.passed()).expect("a seed that fails");
    assert!(report.broken().contains(&"leader-complete"), "{report}");
}
