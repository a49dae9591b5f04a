//! Every setting that a timer names can be halved, and nothing else changes with it.

use scenario::{Scenario, good};

use super::{Unchangeable, halve, value};
use crate::setting::Setting;

enum Owner {
    Nodes,
    Writers,
    Readers,
}

struct Named {
    key: &'static str,
    owner: Owner,
}

const fn named(key: &'static str, owner: Owner) -> Named {
    Named { key, owner }
}

/// What the timers of the code name. `dev/tidy` compares it with the code.
const NAMED: &[Named] = &[
    named("add.partitions.to.txn.retry.backoff.max.ms", Owner::Nodes),
    named("broker.heartbeat.interval.ms", Owner::Nodes),
    named("broker.session.timeout.ms", Owner::Nodes),
    named("commit", Owner::Readers),
    named("controller.quorum.append.linger.ms", Owner::Nodes),
    named("controller.quorum.election.backoff.max.ms", Owner::Nodes),
    named("controller.quorum.election.timeout.ms", Owner::Nodes),
    named("controller.quorum.fetch.timeout.ms", Owner::Nodes),
    named("controller.quorum.request.timeout.ms", Owner::Nodes),
    named("controller.quorum.retry.backoff.ms", Owner::Nodes),
    named("controller.socket.timeout.ms", Owner::Nodes),
    named("delivery.timeout.ms", Owner::Writers),
    named("fetch.max.wait.ms", Owner::Readers),
    named("group.consumer.heartbeat.interval.ms", Owner::Nodes),
    named("group.consumer.session.timeout.ms", Owner::Nodes),
    named("group.initial.rebalance.delay.ms", Owner::Nodes),
    named("group.share.heartbeat.interval.ms", Owner::Nodes),
    named("group.share.record.lock.duration.ms", Owner::Nodes),
    named("group.share.session.timeout.ms", Owner::Nodes),
    named("heartbeat.interval.ms", Owner::Readers),
    named("leader.imbalance.check.interval.seconds", Owner::Nodes),
    named("linger.ms", Owner::Writers),
    named("max.block.ms", Owner::Writers),
    named("max.poll.interval.ms", Owner::Readers),
    named("metadata.max.age.ms", Owner::Writers),
    named("metadata.max.idle.interval.ms", Owner::Nodes),
    named("offsets.commit.timeout.ms", Owner::Nodes),
    named("process", Owner::Readers),
    named("reconnect.backoff.max.ms", Owner::Writers),
    named("reconnect.backoff.ms", Owner::Writers),
    named("replica.fetch.backoff.ms", Owner::Nodes),
    named("replica.fetch.wait.max.ms", Owner::Nodes),
    named("replica.lag.time.max.ms", Owner::Nodes),
    named("replica.socket.timeout.ms", Owner::Nodes),
    named("request.timeout.ms", Owner::Nodes),
    named("request.timeout.ms", Owner::Readers),
    named("request.timeout.ms", Owner::Writers),
    named("retry.backoff.max.ms", Owner::Writers),
    named("retry.backoff.ms", Owner::Writers),
    named("session.timeout.ms", Owner::Readers),
    named("share.coordinator.write.timeout.ms", Owner::Nodes),
    named("silence", Owner::Writers),
    named("slow_record", Owner::Readers),
    named("socket.connection.setup.timeout.ms", Owner::Writers),
    named("transaction", Owner::Writers),
    named("transaction.timeout.ms", Owner::Writers),
    named("wavetank.world.unclean.election.ms", Owner::Nodes),
];

fn plan(timers: &str, more: &str) -> Scenario {
    good(&format!(
        r#"schema = 2
name = "halves"
about = "Has every timer."
expect.safety = "all"
cluster = {{ brokers = 3, timers = "{timers}" }}
topics.orders = {{ partitions = 1, replicas = 3 }}
load.writers = {{ produce = "orders", rate = "10/s", transaction = 4, silence = "2s" }}
[load.readers]
consume = "orders"
group = "billing"
process = "lognormal(p50=2ms, p99=8ms)"
slow_record = {{ takes = "2s", every = 100 }}
[timeline]
phases = [{{ name = "steady", for = "20s" }}, {{ name = "calm", for = "20s" }}]
{more}
"#
    ))
}

fn of_load(load: &str, key: &'static str) -> Setting {
    Setting::Load { load: load.to_owned(), key }
}

#[test]
fn what_a_timer_names_is_halved_by_its_words() {
    for timers in ["kafka", "fast"] {
        let plan = plan(timers, "");
        for Named { key, owner } in NAMED {
            let setting = match owner {
                Owner::Nodes => Setting::Node { property: key },
                Owner::Writers => of_load("writers", key),
                Owner::Readers => of_load("readers", key),
            };
            let change = halve(&plan, &setting).unwrap_or_else(|why| panic!("{key} with {timers} timers: {why}"));
            let after = value::halved(&change.plan, &setting).expect("it can be halved again");
            assert_eq!(after.from, change.to, "{key} with {timers} timers");
            assert_ne!(change.from, change.to, "{key} with {timers} timers");
        }
    }
}

#[test]
fn a_lower_setting_follows_only_if_it_would_come_too_close() {
    let session = Setting::Node { property: "broker.session.timeout.ms" };
    let once = halve(&plan("kafka", ""), &session).unwrap();
    assert_eq!(once.sets, ["broker.session.timeout.ms=4500"]);
    let twice = halve(&once.plan, &session).unwrap();
    assert_eq!(twice.sets, ["broker.session.timeout.ms=2250", "broker.heartbeat.interval.ms=1000"]);
}

#[test]
fn of_the_faults_of_a_seed_only_one_is_halved() {
    let chaos = "[chaos]\nwindow = \"steady\"\nevery = \"3s\"\nswarm = false\nmenu = { pause = 1, cut = 1 }";
    let plan = plan("fast", chaos).derive(1);
    let mut expected = plan.clone();
    let fault = expected.faults.iter_mut().rfind(|fault| fault.lasts.is_some()).expect("the seed draws faults");
    fault.lasts = fault.lasts.map(|lasts| lasts / 2);
    let change = halve(&plan, &Setting::Fault { label: fault.label.clone() }).unwrap();
    assert_eq!(change.plan.resolved(), expected.resolved());
}

#[test]
fn of_a_flap_each_cut_is_halved() {
    let plan = plan("fast", r#"faults = [{ at = "steady", flap = "b1 | b2", every = "2s", for = "9s" }]"#);
    let change = halve(&plan, &Setting::Fault { label: "flap".to_owned() }).unwrap();
    assert_eq!(change.plan.resolved(), plan.resolved().replace(r#"every = "2s""#, r#"every = "1s""#));
}

#[test]
fn of_a_fault_that_slows_or_loses_the_strength_is_halved() {
    let cases = [
        (r#"slow_link = "b1 | b2", latency = "80ms""#, r#"latency = "80ms""#, r#"latency = "40ms""#),
        (r#"slow_link = "b1 | b2", mbit_s = 8"#, "mbit_s = 8", "mbit_s = 16"),
        (r#"loss = "b1 | b2", share = "30%""#, "30%", "15%"),
        (r#"slow_disk = "b1", write = "70ms""#, r#"write = "70ms""#, r#"write = "35ms""#),
    ];
    for (fault, from, to) in cases {
        let plan = plan("fast", &format!(r#"faults = [{{ at = "steady", {fault}, for = "9s", label = "it" }}]"#));
        let change = halve(&plan, &Setting::Fault { label: "it".to_owned() }).unwrap();
        assert!(plan.resolved().contains(from), "{}", plan.resolved());
        assert_eq!(change.plan.resolved(), plan.resolved().replace(from, to));
    }
}

#[test]
fn what_cannot_be_halved_says_why() {
    let plan = plan("fast", r#"faults = [{ at = "steady+1s", kill = "b1" }]"#);
    let why = |setting| halve(&plan, &setting).map(|change| change.sets).unwrap_err();
    assert_eq!(why(Setting::Fault { label: "kill".to_owned() }), Unchangeable::NoLength);
    assert_eq!(why(of_load("readers", "delivery.timeout.ms")), Unchangeable::NotSettable);
    assert_eq!(why(of_load("readers", "silence")), Unchangeable::TooSmall);
}
