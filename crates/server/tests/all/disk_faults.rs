//! The program on real disks that are full or fail to write.

#[path = "../../../base/world/tests/all/conformance/command.rs"]
mod command;
#[path = "../../../base/world/tests/all/conformance/mounted.rs"]
mod mounted;

use std::collections::BTreeSet;
use std::io::Write as _;

use crate::common::{Program, TIMEOUT, create, free_ports, patient_client};
use client::{ClientConfig, Consumer, ConsumerEvent, NewTopic, Outcome, Producer, ProducerRecord, Start};
use mounted::Mounted;
use protocol::{Bytes, TopicPartition};
use runtime::{Address, Env, os};

const TOPIC: &str = "orders";
/// The size of each record.
const BYTES: usize = 50_000;

struct Client {
    env: Env,
    server: Address,
    /// The number of the next record.
    next: u32,
    acknowledged: BTreeSet<u32>,
}

impl Client {
    async fn new(env: Env, port: u16) -> Self {
        let server = Address::new("127.0.0.1", port);
        create(&env, &server, NewTopic::new(TOPIC, 1, 1)).await;
        Self { env, server, next: 0, acknowledged: BTreeSet::new() }
    }

    /// Produces records one after the other until one is acknowledged, or until one is refused.
    async fn produce_until(&mut self, acknowledged: bool) {
        let mut config = ClientConfig::fast("writer", vec![self.server.clone()]);
        config.set("delivery.timeout.ms", "1500").expect("a client property");
        let producer = Producer::new(&self.env, config);
        let producing = async {
            loop {
                let number = self.next;
                self.next += 1;
                let mut value = vec![7; BYTES];
                value[..4].copy_from_slice(&number.to_be_bytes());
                let outcome = producer.send(ProducerRecord::new(TOPIC, Bytes::from(value)).to(0)).await.outcome;
                let is_ok = matches!(outcome, Outcome::Ok { .. });
                if is_ok {
                    self.acknowledged.insert(number);
                }
                if is_ok == acknowledged {
                    return;
                }
            }
        };
        let waited = self.env.timeout(TIMEOUT, producing).await;
        waited.unwrap_or_else(|_| panic!("no record was {}acknowledged", if acknowledged { "" } else { "not " }));
    }

    /// Checks that every acknowledged record can be read.
    async fn check(&self) {
        let partition = [(TopicPartition::new(TOPIC, 0), Start::Earliest)];
        let config = patient_client("reader", vec![self.server.clone()]);
        let mut consumer = Consumer::new(&self.env, config, partition);
        let mut missing = self.acknowledged.clone();
        let reading = async {
            while !missing.is_empty() {
                if let ConsumerEvent::Records { records, .. } = consumer.next().await {
                    for record in records.iter() {
                        let value = record.value.as_deref().expect("a value");
                        assert_eq!(value.len(), BYTES);
                        missing.remove(&u32::from_be_bytes(*value.first_chunk().expect("a number")));
                    }
                }
            }
        };
        let waited = self.env.timeout(TIMEOUT, reading).await;
        waited.unwrap_or_else(|_| panic!("acknowledged and gone: {missing:?}"));
    }
}

#[test]
#[expect(clippy::disallowed_methods, reason = "somebody else fills the disk")]
fn on_a_full_disk_producers_get_errors_reads_go_on_and_service_resumes_with_space() {
    let dir = tempfile::tempdir().expect("a temporary directory");
    let small = dir.path().join("small");
    let _mounted = match Mounted::new(small.clone(), 16 << 20) {
        Ok(mounted) => mounted,
        Err(why) => {
            let reported = "SKIPPED on_a_full_disk_producers_get_errors_reads_go_on_and_service_resumes_with_space";
            return drop(writeln!(std::io::stderr(), "\n{reported}: {why}"));
        }
    };
    let port = free_ports(1);
    let listen = format!("127.0.0.1:{port}");
    let arguments = ["--listen", &listen, "--data", "small/data", "--set", "log.segment.bytes=1048576"];
    let mut program = Program::start(dir.path(), &arguments);
    program.until_ready();
    std::fs::write(small.join("filler"), vec![1; 10 << 20]).expect("there is room for it");
    os::run(dir.path().join("client"), None, async |env| {
        let mut client = Client::new(env, port).await;
        client.produce_until(false).await;
        assert!(client.acknowledged.len() > 10, "{} records fit", client.acknowledged.len());
        client.check().await;
        std::fs::remove_file(small.join("filler")).expect("it is there");
        client.produce_until(true).await;
        client.check().await;
        // The disk is full again, and the program is killed. The next start serves all records, and takes more once
        // there is room.
        std::fs::write(small.join("filler"), vec![1; 6 << 20]).expect("there is room for it");
        client.produce_until(false).await;
        program.ask_to_end(true);
        program.end();
        std::fs::write(small.join("rest"), vec![1; 1 << 20]).expect_err("the last block is taken");
        let mut program = Program::start(dir.path(), &arguments);
        program.until_ready();
        client.check().await;
        std::fs::remove_file(small.join("filler")).expect("it is there");
        client.produce_until(true).await;
        program.ask_to_end(false);
        let (status, errors) = program.end();
        assert!(status.success(), "{errors}");
    });
}

/// A limit on the size of files simulates a failing disk: a write fails, and not for lack of space.
#[cfg(unix)]
#[test]
fn a_failing_disk_stops_the_broker_without_losing_records() {
    let dir = tempfile::tempdir().expect("a temporary directory");
    let port = free_ports(1);
    let listen = format!("127.0.0.1:{port}");
    // The unit of the limit is 512 bytes, or 1,024 in some shells.
    let mut program = Program::start_after("trap '' XFSZ; ulimit -f 2000", dir.path(), &["--listen", &listen]);
    program.until_ready();
    os::run(dir.path().join("client"), None, async |env| {
        let mut client = Client::new(env, port).await;
        // A record can also time out on a slow machine, before the file has reached the limit.
        let deadline = client.env.now().mono + TIMEOUT;
        while program.child.try_wait().expect("a status").is_none() {
            assert!(client.env.now().mono < deadline, "the broker has not stopped");
            client.produce_until(false).await;
        }
        let (status, errors) = program.end();
        assert_eq!(status.code(), Some(1), "{errors}");
        let reported =
            ["cannot continue: log of orders/0: failed to append to orders-0/00000000000000000000.log at position"];
        assert!(reported.iter().all(|reported| errors.contains(reported)), "{errors}");
        let mut program = Program::start(dir.path(), &["--listen", &listen]);
        program.until_ready();
        client.check().await;
        client.produce_until(true).await;
        program.ask_to_end(false);
        program.end();
    });
}

#[cfg(unix)]
#[test]
fn a_stop_that_fails_says_why_and_does_not_exit_with_0() {
    for (brokers, data) in [("1", "data"), ("2", "data/2")] {
        let dir = tempfile::tempdir().expect("a temporary directory");
        let listen = format!("127.0.0.1:{}", free_ports(2));
        let mut program = Program::start(dir.path(), &["--listen", &listen, "--brokers", brokers]);
        program.until_ready();
        // The mark of a clean shutdown is written under this name first.
        std::fs::create_dir(dir.path().join(data).join(".kafka_cleanshutdown.tmp")).expect("a directory");
        program.ask_to_end(false);
        let (status, errors) = program.end();
        assert_eq!(status.code(), Some(1), "{errors}");
        assert!(errors.contains("did not stop cleanly: failed to write .kafka_cleanshutdown"), "{errors}");
    }
}
