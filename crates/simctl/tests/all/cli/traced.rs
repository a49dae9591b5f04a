//! Another broker program on the nodes of a simulated cluster. Here that is Wavetank's own.

use super::support::{Workdir, words};
use crate::messages::message;

const SCENARIO: &str = r#"schema = 2
name = "t"
about = "Traced nodes."
cluster = { brokers = 3, timers = "fast" }
topics.orders = { partitions = 2, replicas = 3 }
load.w = { produce = "orders", rate = "10/s" }
load.r = { consume = "orders", group = "g" }
timeline.phases = [{ name = "work", for = "8s" }]
timeline.faults = [{ at = "work + 2s", kill = "leader(orders/0)", restart_after = "3s" }]
expect.reach = ["leader_changed(orders/0)", "isr_expanded(orders)"]
"#;
const RUN: &str = "run t.toml --seed 1 --broker broker.toml";

/// `before` is a shell command that runs before each start.
fn prepare(scenario: &str, before: &str) -> Workdir {
    let workdir = Workdir::new();
    let simctl = env!("CARGO_BIN_EXE_simctl");
    let start = format!(r#"{before}; exec "{simctl}" serve --log warn --config "$WAVETANK_PROPERTIES_FILE""#);
    workdir.write("broker.toml", &format!("name = 'another'\nstart = '''{start}'''"));
    workdir.write("t.toml", scenario);
    workdir
}

#[test]
fn a_seed_repeats_a_failover_and_the_result_says_what_was_not_seen() {
    let workdir = prepare(SCENARIO, "echo WARN starting");
    let printed = workdir.run(&format!("{RUN} --twice --history h.jsonl"), 0, "has the same trace");
    assert!(
        words(&printed).contains("another, checked from outside") && !printed.contains("may not repeat"),
        "{printed}"
    );

    assert!(words(&workdir.read("results/runs/latest/summary.txt")).contains("unjudged high-watermark-safe"));
    assert_eq!(workdir.read("results/runs/latest/nodes.log").matches("WARN starting").count(), 4);
    workdir.run("judge h.jsonl", 0, "PASS");
    workdir.run("replay results/runs/latest --trace b1", 0, "WARN starting");
}

#[test]
fn a_program_that_loses_records_fails_and_its_scenario_shrinks() {
    let scenario = SCENARIO.replace("replicas = 3", "replicas = 1").replace("expect.reach", "# ");
    let forget =
        r#"for log in "$WAVETANK_DATA"/orders-*/*.log; do [ -e "$log" ] && : > "$log" && echo ERROR forgot; done"#;
    let workdir = prepare(&(scenario + "expect.safety = 'all'"), forget);
    let printed = workdir.run(RUN, 1, message("acked-durable/gone"));
    assert!(printed.contains("ERROR forgot"), "{printed}");

    workdir.run("shrink results/runs/latest --budget 3s --jobs 1 -o small.toml", 0, "shrunk to");
    assert!(workdir.read("small.toml").contains("broker.toml"));
}

#[test]
fn a_single_node_is_followed_through_its_metadata() {
    let scenario = SCENARIO.replace("brokers = 3", "brokers = 1").replace("replicas = 3", "replicas = 1");
    let allow = "expect.allow = [{ what = 'quorum-loss', why = 'There is one node.' }]\n# ";
    prepare(&scenario.replace("expect.reach", allow), ":").run(RUN, 0, "kill b1");
}

#[test]
fn what_cannot_apply_or_start_is_refused_by_name() {
    let workdir =
        prepare(&SCENARIO.replace("kill =", "twin =").replace("restart_after", "for"), "echo no such option; exit 3");
    workdir.run(RUN, 2, "this `twin` cannot apply to another broker");
    workdir.run(&format!("{RUN} --skip-faults"), 6, "no such option");
    workdir.run("run t.toml --seed 1..3 --skip-faults --broker missing.toml", 2, "failed to read");
    workdir.run("size t.toml --skip-faults --broker broker.toml", 2, "no capacity");
}
