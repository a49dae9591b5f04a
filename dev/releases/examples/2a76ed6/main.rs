//! A program for the release 2a76ed6: it runs a scenario, has a check of its own, and reads from a broker in a group.
#![expect(dead_code, reason = "the program is compiled, not run")]

mod paths;

use broker::controller_link::{self, BrokerState};
use broker::{Broker, Config, Release};
use client::{Admin, ClientConfig, ConsumerEvent, GroupConsumer, GroupEvent, NewTopic, Producer, ProducerRecord};
use harness::checker::{Checker, Finding, Judgement, RunEnd, Violation};
use harness::history::SendOutcome;
use harness::report::{Build, RunResult, Verdict};
use harness::run::Options;
use log::BatchProducer;
use protocol::batch::{BatchBuilder, Codec};
use protocol::{Bytes, LeaderEpoch, Offset, Str, Timestamp};
use runtime::{Address, Env};
use storage::Log;
use world::World;

const SCENARIO: &str = r#"
schema = 2
name = "steady"
about = "A producer and a consumer without faults."
cluster = { brokers = 3, timers = "fast" }
topics.orders = { partitions = 3, replicas = 3 }
load.writers = { produce = "orders", clients = 1, rate = "100/s", record = "100B", acks = "all" }
load.readers = { consume = "orders", clients = 1 }
timeline.phases = [{ name = "steady", for = "2s" }]
expect.safety = "all"
"#;

fn main() -> Result<(), String> {
    let result = run_scenario(7, &["cluster.brokers=5".to_owned()])?;
    assert_eq!(result.verdict, Verdict::Pass, "{:?}", result.checks);
    assert!(result.outages.is_empty());
    World::run(7, write_and_read);
    Ok(())
}

fn run_scenario(seed: u64, sets: &[String]) -> Result<RunResult, String> {
    let reading = harness::scenario::read_with("steady.toml", SCENARIO.as_bytes(), sets, None);
    let reading = reading.map_err(|rejection| format!("{:?}", rejection.problems))?;
    let build = Build { version: "1".to_owned(), commit: "none".to_owned(), profile: "debug".to_owned() };
    let sets = sets.to_vec();
    let options = Options { path: "steady.toml".to_owned(), sets, seed, trace: None, build, record: None };
    Ok(harness::run::run(&reading.scenario, &options, &mut |_now_ns| {})?.result)
}

/// Every send has an outcome.
struct Resolved;

impl Checker for Resolved {
    fn id(&self) -> &'static str {
        "C-OWN"
    }

    fn slug(&self) -> &'static str {
        "resolved"
    }

    fn unit(&self) -> &'static str {
        "sends"
    }

    fn follows_records(&self) -> bool {
        false
    }

    fn finish(&mut self, run: &RunEnd) -> Judgement {
        let sends = &run.history.sends;
        match sends.iter().find(|send| send.outcome == SendOutcome::Unresolved) {
            Some(send) => {
                let sent = format!("to {} at {} s", send.partition, send.intended_ns / 1_000_000_000);
                Judgement::Violated(Box::new(Violation::new("a send has no outcome").with("sent", sent)))
            }
            None => Judgement::held(sends.len() as u64, "nothing was sent"),
        }
    }
}

fn judge(end: &RunEnd) -> Vec<Finding> {
    let mut checkers = harness::checker::all(&end.setup);
    checkers.push(Box::new(Resolved));
    harness::checker::judge(&mut checkers, end)
}

/// Starts a broker, sends it a record, and reads that in a group.
async fn write_and_read(world: World) {
    let properties = [
        ("node.id", "1"),
        ("process.roles", "broker,controller"),
        ("cluster.id", "AAAAAAAAAAAAAAAAAAAABA"),
        ("listeners", "PLAINTEXT://b1:9092,CONTROLLER://b1:9093"),
        ("controller.quorum.voters", "1@b1:9093"),
        ("offsets.topic.replication.factor", "1"),
    ];
    let config = Config::from_properties(properties).expect("a valid configuration");
    let server = world.start(world.add_host("b1"));
    let started = server.spawn("start", Broker::start(server.clone(), config, Release::current()));
    let broker = started.join().await.expect("the task ends").expect("the broker starts");
    broker.ready().await;
    let client = world.start(world.add_host("client"));
    client.spawn("client", use_cluster(client.clone())).join().await.expect("the task ends");
}

async fn use_cluster(env: Env) {
    let mut config = ClientConfig::new("example", vec![Address::new("b1", 9092)]);
    let created = Admin::new(&env, config.clone()).create_topics(&[NewTopic::new("orders", 1, 1)]).await;
    assert!(created.values().all(Result::is_ok));
    Producer::new(&env, config.clone()).send(ProducerRecord::new("orders", "one")).await;
    config.set("group.id", "billing").expect("a property of consumers");
    config.set("auto.offset.reset", "earliest").expect("a property of consumers");
    let mut member = GroupConsumer::new(&env, config, [Str::from("orders")]).after_members(0);
    loop {
        match member.next().await {
            GroupEvent::Read(ConsumerEvent::Records { .. }) => member.commit(),
            GroupEvent::Committed(_) => member.leave(),
            GroupEvent::Left => return,
            GroupEvent::Failed { error } => panic!("the member failed: {error:?}"),
            GroupEvent::Read(_)
            | GroupEvent::Assigned { .. }
            | GroupEvent::Revoked { .. }
            | GroupEvent::Lost { .. } => {}
        }
    }
}

/// Appends a record unless the log has it already, and returns its offset.
fn append_once(log: &mut Log, producer: BatchProducer, now: Timestamp) -> Option<Offset> {
    if log.producers().check(producer, 1) != log::Verdict::Follows {
        return None;
    }
    let mut batch = BatchBuilder::new(Codec::None).producer(producer.id, producer.epoch, producer.base_sequence);
    batch.append(now, None, Some(Bytes::from_static(b"one")), &[]);
    let assigned = log.append_as_leader(LeaderEpoch(0), vec![batch.build().ok()?], now).ok()?;
    Some(assigned.base)
}

fn is_running(link: &controller_link::Handle) -> bool {
    link.status().state == BrokerState::Running
}
