//! What outages, records and rebalances waited for, against the arithmetic of Kafka's default timers.

use std::ops::Range;

use crate::cli::support::{Workdir, words};

const SCENARIO: &str = r#"
schema = 2
name = "waits"
about = "One partition with Kafka's timers."
cluster = { brokers = 3, controllers = 3, config = { "min.insync.replicas" = 2 } }
topics.orders = { partitions = 1, replicas = 3 }
load.shop = { produce = "orders", rate = "5/s" }
load.billing = { consume = "orders", group = "billing", clients = 2, config = { "session.timeout.ms" = 10000 } }
timeline.phases = [{ name = "start", for = "6s", measure = false }, { name = "main", for = "16s" }]
expect = { slo = ["outage(orders) <= 5s"], allow = [{ what = "quorum-loss", why = "It is a case." }] }
"#;

const LEADER: &str = "leader(orders/0)";
const SESSION: &str = "`broker.session.timeout.ms`";
/// A session ends 9 s after the last heartbeat, which came up to 2 s before the fault.
const REST_OF_SESSION: Range<f64> = 6.9..9.1;

fn workdir() -> Workdir {
    let workdir = Workdir::new();
    workdir.write("waits.toml", SCENARIO);
    workdir
}

/// Asserts that the metric has these waits, with lengths in seconds, and that nearly all of it is named.
#[track_caller]
fn waits(slowest: &str, faults: &str, sets: &str, expected: &[(&str, Range<f64>)]) {
    let command = format!("why waits.toml --seed 1 --format json --slowest {slowest} --set timeline.faults=[{faults}]");
    let printed = workdir().run(&format!("{command} {sets}"), 0, "shares");
    let answer: serde_json::Value = serde_json::from_str(&printed).unwrap();
    let seconds = |value: &serde_json::Value| value.as_f64().unwrap() / 1e9;
    let shares = answer["shares"].as_array().unwrap();
    let line = &answer["line"];
    for (name, length) in expected {
        let share = shares.iter().find(|share| share["name"] == *name);
        assert!(share.is_some_and(|share| length.contains(&seconds(&share["length_ns"]))), "{name}: {line}");
    }
    assert_eq!(shares.iter().map(|share| share["length_ns"].as_u64().unwrap()).sum::<u64>(), answer["length_ns"]);
    assert!(seconds(&answer["named_ns"]) > 0.99 * seconds(&answer["length_ns"]), "{line}");
}

#[test]
fn a_producer_is_charged_only_from_the_time_at_which_another_broker_led() {
    let timeout = ("the producer's `request.timeout.ms`", 2.9..5.1);
    let faults = format!("{{at='8s',power_off='{LEADER}'}}");
    waits("outage", &faults, "--set load.shop.request_timeout='12s'", &[(SESSION, REST_OF_SESSION), timeout]);
}

#[test]
fn a_producer_that_is_busy_with_other_partitions_has_still_waited_for_its_timeout() {
    let timeout = ("the producer's `request.timeout.ms`", 2.9..6.1);
    let sets = "--set load.shop.request_timeout='12s' --set load.shop.rate='50/s' --set topics.orders.partitions=6 \
                --set cluster.brokers=6 --set topics.orders.replicas=2 --set min.insync.replicas=1 --set cluster.conduct=kafka";
    waits("outage", &format!("{{at='8s',power_off='{LEADER}'}}"), sets, &[(SESSION, 5.9..9.1), timeout]);
}

#[test]
fn a_pause_is_not_taken_for_busy_cores_when_another_fault_follows() {
    let faults = format!("{{at='8s',pause='{LEADER}',for='4s'}},{{at='11s',cut='shop-1|{LEADER}',for='3s'}}");
    waits("outage", &faults, "", &[("the fault `pause`", 2.7..4.01)]);
}

#[test]
fn a_back_off_is_not_blamed_for_a_failover() {
    waits("outage", &format!("{{at='8s',kill='{LEADER}'}}"), "", &[(SESSION, REST_OF_SESSION)]);
    waits("e2e", &format!("{{at='8s',kill='{LEADER}'}}"), "", &[(SESSION, REST_OF_SESSION)]);
    waits("outage", &format!("{{at='8s',kill='{LEADER}'}}"), "--set load.shop.transaction=5", &[(SESSION, 6.0..9.1)]);
}

#[test]
fn a_new_controller_begins_the_session_again() {
    let faults = format!("{{at='8s',kill='{LEADER}'}},{{at='12s',power_off='controller'}}");
    waits("outage", &faults, "", &[(SESSION, 12.4..13.1)]);
    let faults = format!("{{at='8s',kill='{LEADER}'}},{{at='8s',kill='majority',restart_after='5s',label='voters'}}");
    waits("outage", &faults, "", &[("the fault `voters`", 4.9..5.1), (SESSION, 8.9..9.1)]);
}

#[test]
fn a_broker_that_restarts_waits_for_its_own_session() {
    let faults = format!("{{at='8s',kill='{LEADER}',restart_after='3s'}}");
    waits("outage", &faults, "--set topics.orders.replicas=1", &[(SESSION, REST_OF_SESSION)]);
    // In Kafka compatibility mode a clean stop leaves the session too, and no fencing marks its end.
    let faults = format!("{{at='8s',stop='{LEADER}',restart_after='4s'}}");
    let sets = "--set topics.orders.replicas=2 --set cluster.conduct=kafka";
    waits("outage", &faults, sets, &[(SESSION, 6.9..11.1)]);
}

#[test]
fn what_holds_a_broker_beyond_its_old_session_is_not_taken_for_its_next_attempt() {
    let first = "{at='8s',stop='b1',restart_after='4s'}";
    let sets = "--set cluster.brokers=2 --set topics.orders.replicas=2 --set cluster.conduct=kafka";
    for second in ["stop='b1',restart_after='12s'", "pause='b1',for='12s'"] {
        let faults = format!("{first},{{at='13s',{second},label='it'}}");
        let sets = format!("{sets} --set timeline.phases=[{{name='main',for='30s'}}]");
        waits("outage", &faults, &sets, &[("the fault `it`", 11.9..12.1)]);
    }
}

#[test]
fn a_fault_is_named_for_the_time_in_which_it_held_the_way() {
    for word in ["pause", "hang", "stall_disk"] {
        let faults = format!("{{at='8s',{word}='{LEADER}',for='4s',label='it'}}");
        waits("outage", &faults, "", &[("the fault `it`", 3.7..4.01)]);
    }
    let faults = format!("{{at='8s',kill='except({LEADER})',restart_after='12s',label='it'}}");
    waits("outage", &faults, "", &[("the fault `it`", 11.7..12.01)]);
    let faults = format!("{{at='8s',slow_link='shop-1|{LEADER}',latency='70ms',for='2s',label='it'}}");
    waits("produce", &faults, "", &[("the fault `it`", 0.139..0.142), ("the producer's `linger.ms`", 0.0049..0.007)]);
}

#[test]
fn a_fault_that_did_not_hold_the_way_is_not_named() {
    // The follower goes on, and the old leader starts again, while the partition has no leader anyway.
    let faults =
        format!("{{at='8s',pause='follower(orders/0)',for='1s'}},{{at='8s',kill='{LEADER}',restart_after='4s'}}");
    waits("outage", &faults, "", &[(SESSION, REST_OF_SESSION)]);
}

#[test]
fn a_follower_that_is_cut_off_leaves_the_isr_late() {
    let faults = format!("{{at='8s',cut='{LEADER}|follower(orders/0)'}}");
    let sets = "--set cluster.config={'replica.lag.time.max.ms'=4000}";
    waits("outage", &faults, sets, &[("`replica.lag.time.max.ms`", 3.5..6.1)]);
}

#[test]
fn a_group_waits_for_the_session_of_a_member_that_was_killed() {
    let session = "the consumer's `session.timeout.ms`";
    waits("rebalance", "{at='8s',kill='billing-1',restart_after='1s'}", "", &[(session, 5.9..9.1)]);
    waits(
        "e2e",
        "{at='8s',kill='billing-1'},{at='8s',kill='billing-2',restart_after='1s'}",
        "",
        &[(session, 6.7..10.1)],
    );
}

#[test]
fn work_on_a_core_is_not_taken_for_the_disk() {
    let slow = "--set hardware.b3.cpu={cores=1,append='30ms'}";
    let printed = workdir().run(&format!("why waits.toml --seed 1 {slow}"), 0, "the cores of b");
    assert!(!printed.split("\n\n").nth(1).unwrap().contains("disk"), "{printed}");
}

#[test]
fn a_record_of_a_transaction_waits_for_its_commit() {
    let others = ("the producer's `transaction`", 1.7..1.9);
    waits("produce", "", "--set load.shop.transaction=10", &[others]);
}

#[test]
fn a_record_that_a_consumer_has_not_reached_is_not_called_read() {
    workdir().run("why waits.toml --seed 1 --slowest e2e --set load.billing.process='60s'", 0, "still not read after");
}

#[test]
fn the_report_of_a_run_has_the_line_below_the_outage_and_the_slo() {
    let printed =
        workdir().run(&format!("run waits.toml --seed 1 --set timeline.faults=[{{at='8s',kill='{LEADER}'}}]"), 3, "");
    assert_eq!(words(&printed).matches(SESSION).count(), 2, "{printed}");
    assert!(words(&printed).contains("why leader failover: "), "{printed}");
}

#[test]
fn a_leader_that_waits_for_a_replica_outside_the_isr_is_named_instead_of_the_producers_timeout() {
    let sets = "--set cluster.conduct=kafka --set topics.orders.partitions=6 --set load.shop.request_timeout='4s' \
                --set cluster.config={'log.dirs'='/a,/b','metadata.log.dir'='/m','replica.lag.time.max.ms'=4000} \
                --set load.shop.rate='5/s' --set load.shop.keys='seq'";
    waits("outage", "{at='8s',fail_disk='b2',dir='/b'}", sets, &[("`replica.lag.time.max.ms`", 3.5..6.1)]);
}

#[test]
fn one_screen_names_a_missing_coordinator_and_evictions() {
    let why =
        |seed, sets| words(&workdir().screen(&format!("why waits.toml --seed {seed} --slowest e2e {sets}"), 0, 30));

    // In some seeds the coordinator also leads the partition, whose failover then explains the wait.
    let sets = "--set offsets.topic.replication.factor=1 \
                --set timeline.faults=[{at='8s',kill='coordinator(billing)'},{at='8s',kill='billing-1'}]";
    let mut screens = (1..=8).map(|seed| why(seed, sets));
    assert!(screens.any(|screen| screen.contains("no group coordinator: billing") && screen.contains("has 1 replica")));

    let screen =
        why(1, "--set load.billing.process='1s' --set load.billing.config={'max.poll.interval.ms'=4000} --prove");
    assert!(screen.contains("eviction") && !screen.contains("coordinator"), "{screen}");
}

/// The mechanisms of a run as `kind(first setting)`. Asserts that the screen shows the first one.
fn mechanisms(faults: &str, sets: &str) -> Vec<String> {
    let workdir = workdir();
    workdir.write("waits.toml", &SCENARIO.replace(r#"slo = ["outage(orders) <= 5s"]"#, r#"keep = "nothing""#));
    let sets = String::from_iter(sets.split_whitespace().map(|set| format!(" --set {set}")));
    let screen = workdir.screen(&format!("run waits.toml --seed 1 --set timeline.faults=[{faults}]{sets}"), 0, 30);

    let result = workdir.json("results/runs/latest/result.json");
    let rows = result["mechanisms"].as_array().cloned().unwrap_or_default();
    assert!(rows.first().is_none_or(|row| words(&screen).contains(row["text"].as_str().unwrap())), "{screen}");
    rows.iter().map(|row| format!("{}({})", row["kind"], row["settings"][0]).replace('"', "")).collect()
}

#[test]
fn a_fault_that_harms_nobody_has_no_mechanism() {
    assert_eq!(mechanisms("{at='8s',kill='c1'}", ""), [""; 0]);
}

#[test]
fn a_follower_that_restarts_at_once_is_not_said_to_have_fallen_behind() {
    let restart = "{at='8s',kill='follower(orders/0)',restart_after='1s'}";
    let found = mechanisms(restart, "cluster.conduct=kafka");
    assert!(
        found[0].contains("(broker.session.timeout.ms=9000)") && !found.concat().contains("replica.lag"),
        "{found:?}"
    );
}

#[test]
fn a_failed_leader_has_the_mechanism_that_the_settings_give_it() {
    let stop = format!("{{at='12s',stop='{LEADER}'}}");
    assert_eq!(mechanisms(&stop, "min.insync.replicas=3")[0], "min-isr(min.insync.replicas=3)");

    let sets = "topics.orders.replicas=1 min.insync.replicas=1 load.shop.record='1KiB' \
                load.shop.config={'buffer.memory'=20000}";
    assert_eq!(mechanisms(&stop, sets)[..2], ["no-leader(replicas=1)", "full-buffer(buffer.memory=20000)"]);

    let hang = format!("{{at='8s',hang='{LEADER}',for='3s'}}");
    assert_eq!(mechanisms(&hang, "")[0], "slow-leader(broker.session.timeout.ms=9000)");

    let pause = format!("{{at='8s',pause='{LEADER}',for='12s'}}");
    assert_eq!(mechanisms(&pause, "broker.session.timeout.ms=4000")[0], "stale-leader(request.timeout.ms=30000)");

    let faults = format!("{{at='8s',kill='c1'}},{{at='8s',kill='c2'}},{{at='12s',kill='{LEADER}'}}");
    assert_eq!(mechanisms(&faults, "")[0], "lost-quorum(controller.quorum.voters)");
}

#[test]
fn lag_without_an_outage_has_a_mechanism() {
    let sets = "load.shop.transaction=5 load.shop.abandons='20%' load.shop.transaction_timeout='5s' \
                load.billing.isolation=read_committed";
    assert_eq!(mechanisms("", sets)[0], "open-transaction(transaction.timeout.ms=5000)");
    assert_eq!(mechanisms("", "load.billing.process='300ms'"), ["processing(process=300ms)"]);
}

#[test]
fn a_wait_for_a_fault_names_what_passed_the_fault_on() {
    let command = "why waits.toml --seed 1 --set timeline.faults=[{at='8s',pause='follower(orders/0)',for='3s'}]";
    let screen = words(&workdir().screen(command, 0, 30));
    assert!(screen.contains("wait for the ISR (`broker.session.timeout.ms=9000`) during the fault"), "{screen}");
}

#[test]
fn a_long_link_is_limited_by_socket_buffers_only_if_they_fill() {
    let fault = "{at='8s',slow_link='billing-1|{b1,b2,b3}',latency='400ms'}";
    let sets = "cluster.conduct=kafka load.shop.record='40kB'";
    assert_eq!(mechanisms(fault, sets)[0], "socket-buffer(receive.buffer.bytes)");
    assert!(mechanisms(fault, "cluster.conduct=kafka")[0].starts_with("client-link"));
}

#[test]
fn a_reassignment_and_a_catch_up_name_their_throttle() {
    let run = |sets: &str| words(&workdir().screen(&format!("run waits.toml --seed 1 {sets}"), 0, 30));

    let screen = run("--brokers 4 --set timeline.faults=[{at='8s',drain='b1',throttle='500kB/s'}]");
    assert!(screen.contains("; throttle 500 kB/s"), "{screen}");

    let screen = run("--set wavetank.replication.throttled.rate=20000 --set load.shop.record='20kB' \
                      --set replica.fetch.max.bytes=20000 \
                      --set topics.orders.config={'leader.replication.throttled.replicas'='*'} \
                      --set timeline.faults=[{at='1s',stop='follower(orders/0)',restart_after='6s'}]");
    assert!(screen.contains("; throttle 20 kB/s"), "{screen}");
}
