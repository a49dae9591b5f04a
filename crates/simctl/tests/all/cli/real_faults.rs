//! Random faults, other brokers, fuzzer clients and the kills of hooks on real processes.

use super::support::{Workdir, words};
use super::targets::{foreign, scenario};
use crate::messages::message;

/// Our own broker as one that simctl does not know, behind a shell that stays.
fn write_broker_file(workdir: &Workdir) {
    let simctl = env!("CARGO_BIN_EXE_simctl");
    let file = format!(
        r#"name = "another"
format = 'echo "$WAVETANK_NODE" >> formatted'
start = 'echo "$WAVETANK_NODE" >> started; "{simctl}" serve --config "$WAVETANK_PROPERTIES_FILE"; exit $?'"#
    );
    workdir.write("broker.toml", &file);
}

#[test]
fn a_roll_replaces_a_broker_and_keeps_its_data() {
    let workdir = Workdir::new();
    write_broker_file(&workdir);
    let timeline = r#"timeline.phases = [
  { name = "there", for = "2min", until = "rolled" },
  { name = "back", for = "2min", until = "rolled" },
]
timeline.faults = [{ at = "there + 1s", roll = "b1", to = "other" }, { at = "back", roll = "b1", to = "this" }]"#;
    let text = scenario(1, timeline);
    workdir.write("t.toml", &text);
    workdir.write("formatted", "");
    workdir.run("run t.toml --seed 1 --on local --broker broker.toml", 0, "PASS");
    assert_eq!([workdir.read("started"), workdir.read("formatted")], ["b1\n", ""]);
    workdir.run("run t.toml --on local", 2, "--broker for the other broker");

    workdir.write("t.toml", &text.replace(r#""back", for = "2min""#, r#""back", for = "1ms""#));
    workdir.run("run t.toml --seed 1", 4, "phase back ended before");
    workdir.write("t.toml", &text.replace(r#"at = "back""#, r#"at = "there""#));
    workdir.run("check t.toml", 2, "no `roll` to wait for");
}

#[test]
fn another_broker_gets_signals_and_is_formatted_only_when_it_is_empty() {
    let workdir = Workdir::new();
    write_broker_file(&workdir);
    let timeline = r#"timeline.phases = [{ name = "work", for = "7s" }]
timeline.faults = [
  { at = "work + 1s", kill = "b1", restart_after = "100ms" },
  { at = "work + 4s", wipe = "b1", restart_after = "100ms" },
]
expect.keep = "nothing""#;
    workdir.write("t.toml", &scenario(1, timeline).replace("brokers = 1", "brokers = 1, controllers = 1"));
    let printed = workdir.run("run t.toml --seed 1 --on local --broker broker.toml", 1, message("acked-durable/gone"));
    assert!(words(&printed).contains("2 nodes of another") && printed.contains("--broker broker.toml"), "{printed}");
    assert_eq!(["started", "formatted"].map(|name| workdir.read(name).matches("b1").count()), [3, 2]);
    assert!(workdir.read("results/runs/latest/nodes.log").contains("== b1"));

    workdir.write("broker.toml", "start = 'echo no such option; exit 3'");
    workdir.run("run t.toml --on local --broker broker.toml", 6, "no such option");
    assert!(workdir.read("results/runs/nodes.log").contains("no such option"));
    workdir.write("broker.toml", "timeout = '1s'\r\nstart = '''\r\nsleep \\\r\n  60\r\n'''\r\n");
    workdir.run("run t.toml --on local --broker broker.toml", 6, "did not form within 1s: no broker responded");
    workdir.run("run t.toml --on kafka:127.0.0.1:1 --broker broker.toml", 2, "--broker needs --on local");
}

#[test]
fn random_faults_are_those_of_the_target_and_stay_within_the_budget() {
    let workdir = Workdir::new();
    // The only replica may be paused, but not wiped.
    let chaos = r#"timeline.phases = [{ name = "calm", for = "1s" }, { name = "work", for = "3s" }]
timeline.faults = [{ at = "calm + 500ms", wipe = "b1", restart_after = "100ms", within_budget = true }]
chaos = { window = "work", every = "200ms", menu = { pause = 1, bit_rot = 9 }, max_concurrent = 1 }"#;
    let text = scenario(1, chaos).replace("brokers = 1", "brokers = 1, controllers = 1");
    workdir
        .write("t.toml", &text.replace("allow = [", r#"allow = [{ what = "effect(wipe)", why = "it is refused" }, "#));
    let printed = workdir.run("run t.toml --seed 1 --on local", 0, "PASS");
    assert!(words(&printed).contains("random faults exclude bit_rot"), "{printed}");
    let result = workdir.json("results/runs/latest/result.json");
    let skipped = result["skipped"].as_array().unwrap();
    assert!(skipped[0]["what"] == "wipe b1" && skipped[0]["reason"] == "budget", "{}", skipped[0]);
    assert!(skipped.iter().any(|row| row["reason"] == "concurrent"), "{printed}");
    assert_eq!(result["measured"]["faults"][0]["kind"], "pause");

    workdir.write("t.toml", &workdir.read("t.toml").replace("pause = 1, ", ""));
    workdir.run("run t.toml --on local", 2, "none of the faults in [chaos] (bit_rot)");
}

#[test]
fn fuzzer_clients_check_real_brokers() {
    let workdir = Workdir::new();
    let loads = r#"timeline.phases = [{ name = "work", for = "3s" }]
load.odd = { unusual = "records", clients = 4, rate = "200/s" }"#;
    workdir.write("t.toml", &scenario(1, loads));
    workdir.run("run t.toml --seed 1 --on local -v", 0, "protocol fuzzer assertions");
    // This broker refuses ordinary sessions, which the scenario knows nothing of.
    workdir.write("t.toml", &scenario(1, &loads.replace("records", "groups").replace("3s", "8s")));
    write_broker_file(&workdir);
    let template = "\nproperties = \"${WAVETANK_SCENARIO_PROPERTIES}\\n${WAVETANK_NODE_PROPERTIES}\\ngroup.min.session.timeout.ms=60000\"";
    workdir.write("broker.toml", &(workdir.read("broker.toml") + template));
    workdir.run("run t.toml --seed 1 --on local --broker broker.toml", 1, "api-conduct");
    assert!(workdir.read("results/runs/latest/conduct.txt").contains("not INVALID_SESSION_TIMEOUT"));
    workdir.run("run t.toml --on kafka:127.0.0.1:1", 2, "needs a dedicated cluster");
}

#[test]
fn a_hook_that_kills_nothing_makes_the_run_inconclusive() {
    let workdir = Workdir::new();
    let (_broker, on) = foreign(&workdir);
    let timeline = r#"timeline.phases = [{ name = "work", for = "5s" }]
timeline.faults = [{ at = "work + 2s", kill = "b1", restart_after = "100ms" }]"#;
    workdir.write("t.toml", &scenario(1, timeline));
    workdir.write("hooks.toml", r#"kill = { begin = "true", end = "" }"#);
    let printed = workdir.run(&format!("run t.toml {on} --hooks hooks.toml"), 4, "INCONCLUSIVE");
    assert!(words(&printed).contains("did not kill the broker: b1 still responded"), "{printed}");
}
