//! A program for the release 7e1123a: it runs a scenario, has a check of its own, and starts a broker in a world.
#![expect(dead_code, reason = "the program is compiled, not run")]

mod paths;

use broker::lifecycle::{self, BrokerState};
use broker::shard::{Fetch, FetchReply, ShardMessage};
use broker::{Broker, Config, Release};
use client::{Admin, ClientConfig, Consumer, ConsumerEvent, NewTopic, Outcome, Producer, ProducerRecord, Start};
use harness::checker::{Checker, Finding, Judgement, RunEnd, Violation};
use harness::event::Stamped;
use harness::report::{Build, Style, Verdict};
use harness::run::Options;
use harness::run::cluster::{host_of, is_broker, node_id};
use harness::topics::{Today, Topics};
use log::{BatchProducer, ProducerStates};
use protocol::batch::{BatchBuilder, Codec};
use protocol::{Bytes, LeaderEpoch, Offset, Timestamp, TopicPartition};
use runtime::{Address, Env, Observation, ProcessEnd};
use storage::Log;
use world::World;

const SCENARIO: &str = r#"
schema = 1
name = "steady"
about = "A producer and a consumer without faults."
cluster = { brokers = 3 }
topics.orders = { partitions = 3, replicas = 3 }
load.writers = { produce = "orders", clients = 1, rate = "100/s", record = "100B", acks = "all" }
load.readers = { consume = "orders", clients = 1 }
timeline.phases = [{ name = "steady", for = "2s" }]
expect.safety = "all"
"#;

fn main() -> Result<(), String> {
    run_scenario(7)?;
    assert_eq!(World::run(7, write_and_read), 1);
    assert_eq!(host_of(node_id("b2")), "b2");
    Ok(())
}

/// Returns the summary of a run that passed.
fn run_scenario(seed: u64) -> Result<String, String> {
    let reading = harness::scenario::read("steady.toml", SCENARIO.as_bytes(), &[]);
    let reading = reading.map_err(|rejection| format!("{:?}", rejection.problems))?;
    let build = Build { version: "1".to_owned(), commit: "none".to_owned(), profile: "debug".to_owned() };
    let options = Options { path: "steady.toml".to_owned(), sets: Vec::new(), seed, trace: None, build, record: None };
    let result = harness::run::run(&reading.scenario, &options, &mut |_now_ns| {})?.result;
    match result.verdict {
        Verdict::Pass => Ok(harness::report::summary(&result, Style::default())),
        Verdict::Safety | Verdict::Slo | Verdict::Bug | Verdict::Nondeterminism | Verdict::Inconclusive => {
            Err(format!("seed {} with the trace {}: {:?}", result.seed, result.trace_hash, result.checks))
        }
    }
}

/// No broker panics.
#[derive(Default)]
struct NoPanic {
    ends: u64,
    violation: Option<Violation>,
}

impl Checker for NoPanic {
    fn id(&self) -> &'static str {
        "C-OWN"
    }

    fn slug(&self) -> &'static str {
        "no-panic"
    }

    fn unit(&self) -> &'static str {
        "ends of processes"
    }

    fn observe(&mut self, event: &Stamped) {
        let Observation::ProcessEnded { how, why } = &event.what else { return };
        self.ends += 1;
        if *how == ProcessEnd::Panicked && is_broker(&event.host) {
            self.violation = Some(Violation::new("a broker panicked").with("message", why.clone()).at(event));
        }
    }

    fn finish(&mut self, _: &RunEnd) -> Judgement {
        match self.violation.take() {
            Some(violation) => Judgement::Violated(Box::new(violation)),
            None => Judgement::held(self.ends, "no process ended"),
        }
    }
}

fn judge(topics: &Topics, events: Vec<Stamped>, mut end: RunEnd) -> Vec<Finding> {
    let mut checkers = harness::checker::all(&end.setup);
    checkers.push(Box::new(NoPanic::default()));
    for mut event in events {
        topics.name(&mut event);
        if topics.today(&event) != Today::Gone {
            checkers.iter_mut().for_each(|checker| checker.observe(&event));
        }
    }
    topics.judged(&mut end);
    harness::checker::judge(&mut checkers, &end)
}

/// Starts a broker, sends it a record, and returns the number of records that a consumer gets.
async fn write_and_read(world: World) -> usize {
    let properties = [
        ("node.id", "1"),
        ("process.roles", "broker,controller"),
        ("cluster.id", "AAAAAAAAAAAAAAAAAAAABA"),
        ("listeners", "PLAINTEXT://b1:9092,CONTROLLER://b1:9093"),
        ("controller.quorum.voters", "1@b1:9093"),
    ];
    let config = Config::from_properties(properties).expect("a valid configuration");
    let server = world.start(world.add_host("b1"));
    let started = server.spawn("start", Broker::start(server.clone(), config, Release::current()));
    let broker = started.join().await.expect("the task ends").expect("the broker starts");
    broker.ready().await;
    let client = world.start(world.add_host("client"));
    client.spawn("client", use_cluster(client.clone())).join().await.expect("the task ends")
}

async fn use_cluster(env: Env) -> usize {
    let config = ClientConfig::new("example", vec![Address::new("b1", 9092)]);
    let created = Admin::new(&env, config.clone()).create_topics(&[NewTopic::new("orders", 1, 1)]).await;
    assert!(created.values().all(Result::is_ok));
    let producer = Producer::new(&env, config.clone());
    let delivered = producer.send(ProducerRecord::new("orders", "one").keyed("key")).await;
    assert!(matches!(delivered.outcome, Outcome::Ok { offset: Offset(0), .. }));
    let mut consumer = Consumer::new(&env, config, [(TopicPartition::new("orders", 0), Start::Earliest)]);
    loop {
        if let ConsumerEvent::Records { records, .. } = consumer.next().await {
            return records.len();
        }
    }
}

/// Appends a record unless the log has it already, and returns its offset.
fn append_once(log: &mut Log, producer: BatchProducer, now: Timestamp) -> Option<Offset> {
    let states: &ProducerStates = log.producers();
    if states.judge(producer, 1) != log::Verdict::Follows {
        return None;
    }
    let mut batch = BatchBuilder::new(Codec::None).producer(producer.id, producer.epoch, producer.base_sequence);
    batch.append(now, None, Some(Bytes::from_static(b"one")), &[]);
    let assigned = log.append_as_leader(LeaderEpoch(0), vec![batch.build().ok()?], now).ok()?;
    Some(assigned.base)
}

/// Wakes a fetch that waits, if its broker runs.
fn wake(lifecycle: &lifecycle::Handle, message: ShardMessage) {
    if let ShardMessage::Fetch(Fetch { may_wait: true, reply, .. }) = message
        && lifecycle.status().state == BrokerState::Running
    {
        reply.post(FetchReply::Changed);
    }
}
