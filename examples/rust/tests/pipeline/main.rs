//! One pipeline in three places: in a world, under madsim, and on real sockets.

mod billing;

use std::time::Duration;

use wavetank::client::{
    Admin, ClientConfig, Consumer, ConsumerEvent, IsolationLevel, NewTopic, Producer, ProducerRecord, Start,
    TopicPartition,
};
use wavetank::{Address, Broker, Env, Scenario, Test};

fn test() -> Test {
    let scenario = Scenario::parse(include_str!("billing.toml"), &[]).unwrap();
    Test::new(scenario).program("billing", |process| billing::bill(process.env, process.config))
}

#[test]
fn in_a_world() {
    test().assert_passes(1..4);
}

#[cfg(madsim)]
#[test]
fn under_madsim() {
    test().under_madsim().assert_passes(1..4);
}

#[test]
#[expect(clippy::disallowed_types, reason = "only to find free ports")]
fn on_real_sockets() {
    let free = [(); 2].map(|()| std::net::TcpListener::bind("127.0.0.1:0").unwrap());
    let [port, controller] = free.map(|listener| listener.local_addr().unwrap().port());
    let properties = [
        ("node.id", "1"),
        ("listeners", &format!("PLAINTEXT://127.0.0.1:{port},CONTROLLER://127.0.0.1:{controller}")),
        ("controller.quorum.voters", &format!("1@127.0.0.1:{controller}")),
        ("offsets.topic.replication.factor", "1"),
        ("offsets.topic.num.partitions", "1"),
        ("transaction.state.log.replication.factor", "1"),
        ("transaction.state.log.num.partitions", "1"),
        ("transaction.state.log.min.isr", "1"),
        ("group.initial.rebalance.delay.ms", "0"),
    ];
    let folder = format!("{}/broker-{}", env!("CARGO_TARGET_TMPDIR"), std::process::id());
    std::fs::create_dir_all(&folder).unwrap();
    let invoices = wavetank::run_on_os(&folder, None, async |env| {
        let mut broker = Broker::start(&env, &properties).await.unwrap();
        broker.ready().await.unwrap();
        let mut config = ClientConfig::new("billing-1", vec![Address::new("127.0.0.1", port)]);
        config.group_id = "billing".into();
        let topics = ["orders", "invoices"].map(|name| NewTopic::new(name, 1, 1));
        Admin::new(&env, config.clone()).create_topics(&topics).await;
        env.spawn("billing", billing::bill(env.clone(), config.clone()));
        env.timeout(Duration::from_secs(120), order(&env, config, &["tea", "milk"])).await
    });
    std::fs::remove_dir_all(folder).unwrap();
    assert_eq!(invoices.unwrap(), ["tea", "milk"]);
}

/// Sends orders, and reads as many invoices.
async fn order(env: &Env, mut config: ClientConfig, orders: &[&'static str]) -> Vec<String> {
    let producer = Producer::new(env, config.clone());
    for order in orders {
        producer.send(ProducerRecord::new("orders", *order)).await;
    }
    config.isolation_level = IsolationLevel::ReadCommitted;
    let mut consumer = Consumer::new(env, config, [(TopicPartition::new("invoices", 0), Start::Earliest)]);
    let mut invoices = Vec::new();
    while invoices.len() < orders.len() {
        if let ConsumerEvent::Records { records, .. } = consumer.next().await {
            invoices.extend(records.into_iter().map(|it| String::from_utf8(it.value.unwrap().to_vec()).unwrap()));
        }
    }
    invoices
}
