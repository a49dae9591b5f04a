//! The program within a small limit of open files.

#![cfg(unix)]

use std::time::Duration;

use client::{Admin, ClientConfig, Consumer, ConsumerEvent, NewTopic, Outcome, Producer, ProducerRecord, Start};
use futures_util::future::join_all;
use protocol::{Bytes, TopicPartition};
use runtime::{Address, Env, os};

use crate::common::{Program, create, free_ports};

/// All that a limit of 128 allows.
const PARTITIONS: i32 = 62;
const TOPIC: &str = "orders";

/// Begins a new segment in every partition at the same time.
async fn produce(env: &Env, server: &Address) {
    env.sleep(Duration::from_millis(5)).await;
    let producer = Producer::new(env, ClientConfig::new("writer", vec![server.clone()]));
    let record = |partition| ProducerRecord::new(TOPIC, Bytes::from_static(b"value")).to(partition);
    for sent in join_all((0..PARTITIONS).map(|partition| producer.send(record(partition)))).await {
        assert!(matches!(sent.outcome, Outcome::Ok { .. }), "{:?}", sent.outcome);
    }
}

/// Reads all segments of all partitions.
async fn read(env: &Env, server: &Address, segments: usize) {
    let from = (0..PARTITIONS).map(|partition| (TopicPartition::new(TOPIC, partition), Start::Earliest));
    let mut consumer = Consumer::new(env, ClientConfig::new("reader", vec![server.clone()]), from);
    let mut left = segments * PARTITIONS as usize;
    let reading = async {
        while left > 0 {
            if let ConsumerEvent::Records { records, .. } = consumer.next().await {
                left -= records.len();
            }
        }
    };
    let waited = env.timeout(Duration::from_secs(90), reading).await;
    waited.unwrap_or_else(|_| panic!("{left} records cannot be read"));
}

#[test]
fn what_a_node_serves_within_its_limit_it_can_stop_and_start_again() {
    let dir = tempfile::tempdir().expect("a temporary directory");
    let port = free_ports(1);
    let listen = format!("127.0.0.1:{port}");
    let arguments = ["--listen", &listen, "--set", "log.roll.ms=1", "--set", "wavetank.log.tail.bytes=0"];
    let server = Address::new("127.0.0.1", port);
    os::run(dir.path().join("client"), None, async |env| {
        for (round, is_killed) in [false, true, false].into_iter().enumerate() {
            let mut program = Program::start_after("ulimit -n 128", dir.path(), &arguments);
            program.until_ready();
            if round == 0 {
                create(&env, &server, NewTopic::new(TOPIC, PARTITIONS, 1)).await;
            }
            let admin = Admin::new(&env, ClientConfig::new("admin", vec![server.clone()]));
            let refused = admin.create_topics(&[NewTopic::new("more", 1, 1)]).await;
            assert!(format!("{refused:?}").contains("its limit of 128 open files allows 62"), "{refused:?}");
            produce(&env, &server).await;
            produce(&env, &server).await;
            read(&env, &server, 2 * (round + 1)).await;
            let files = std::fs::read_dir(dir.path().join("data/orders-0")).expect("a directory").flatten();
            let segments = files.filter(|file| file.path().extension().is_some_and(|it| it == "log"));
            assert_eq!(segments.count(), 2 * (round + 1));
            program.ask_to_end(is_killed);
            let (status, errors) = program.end();
            assert!(!errors.contains("open files"), "{errors}");
            assert_eq!(status.success(), !is_killed, "{errors}");
            assert_eq!(dir.path().join("data/.kafka_cleanshutdown").exists(), !is_killed);
        }
    });
}
