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
expect.safety = "all"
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
    let workdir = prepare(SCENARIO, r#"echo WARN starting with $(ls "$WAVETANK_DATA")"#);
    let printed = workdir.run(&format!("{RUN} --twice --history h.jsonl"), 0, "has the same trace");
    assert!(
        words(&printed).contains("another, checked from outside") && !printed.contains("may not repeat"),
        "{printed}"
    );

    assert!(words(&workdir.read("results/runs/latest/summary.txt")).contains("unjudged high-watermark-safe"));
    assert_eq!(workdir.read("results/runs/latest/nodes.log").matches("WARN starting").count(), 4);
    workdir.run("judge h.jsonl", 0, "PASS");
    workdir.run("replay results/runs/latest --trace log --broker broker.toml", 0, "WARN starting");
}

/// A broker whose logs the checks read, with these options.
fn prepare_with_logs(scenario: &str, options: &str) -> Workdir {
    let workdir = prepare(scenario, ":");
    let file = workdir.read("broker.toml").replace("--log warn", &format!("--log warn {options}"));
    workdir.write("broker.toml", &format!("logs = 'kafka'\n{file}"));
    workdir
}

#[test]
fn the_files_and_messages_of_a_broker_give_evidence_to_the_checks_of_its_replicas_and_its_quorum() {
    let faults = "restart_after = \"3s\" }, { at = 'work + 6s', kill = 'controller', restart_after = '0s' }";
    let workdir = prepare_with_logs(&SCENARIO.replace("restart_after = \"3s\" }", faults), "");
    workdir.run(RUN, 0, "PASS");

    let summary = words(&workdir.read("results/runs/latest/summary.txt"));
    for check in
        ["high-watermark-safe high", "log-matching batches", "leader-complete elections", "quorum-durable commits"]
    {
        assert!(summary.contains(check), "{check}: {summary}");
    }
    let unjudged = "unjudged coordinator-state, offsets-expire, answered-in-time, fetch-sessions, work-done: it needs";
    assert!(summary.contains(unjudged), "{summary}");
}

#[test]
fn a_marker_that_a_leaderless_partition_never_gets_is_found_and_explained_from_outside() {
    let scenario = include_str!("../../../../../scenarios/kafka/leaderless-marker.toml");
    prepare_with_logs(scenario, "").run(RUN, 0, "PASS");

    let workdir = prepare_with_logs(scenario, "--plant leaderless_marker_dropped");
    let printed = words(&workdir.run(RUN, 1, "committed-first/transaction-complete"));
    assert!(printed.contains("orders/0 leader nobody") && printed.contains("nodes.log"), "{printed}");
    assert!(workdir.read("results/runs/latest/timeline.json").contains("\"replica_logs\":{"));
}

#[test]
fn a_replay_that_differs_says_whether_the_broker_does() {
    let workdir = prepare(SCENARIO, ":");
    workdir.run(RUN, 0, "PASS");
    workdir
        .write("broker.toml", &format!("startup = '1s'\n{}", workdir.read("broker.toml").replace("another", "newer")));
    workdir.run(
        "replay results/runs/latest --broker broker.toml",
        5,
        "the broker differs: it was another, and is newer",
    );
}

#[test]
fn a_program_that_loses_records_fails_and_its_scenario_shrinks() {
    let scenario = SCENARIO.replace("replicas = 3", "replicas = 1").replace("expect.reach", "# ");
    let forget =
        r#"for log in "$WAVETANK_DATA"/orders-*/*.log; do [ -e "$log" ] && : > "$log" && echo ERROR forgot; done"#;
    let workdir = prepare(&scenario, forget);
    let printed = workdir.run(RUN, 1, message("acked-durable/gone"));
    assert!(printed.contains("ERROR forgot"), "{printed}");
    assert!(printed.contains("simctl shrink results/runs/t/") && printed.contains(" --broker ./"), "{printed}");

    workdir.run(
        "shrink results/runs/latest --broker broker.toml --budget 3s --jobs 1 -o small.toml",
        0,
        "it fails twice with the same trace",
    );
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
    let workdir = prepare(
        &SCENARIO.replace("kill =", "nth = 1, read_error =").replace("restart_after", "for"),
        "echo no such option; exit 3",
    );
    workdir.run(RUN, 2, "this `read_error` cannot apply to another broker");
    workdir.run(&format!("{RUN} --skip-faults"), 6, "no such option");
    workdir.run("run t.toml --seed 1..3 --skip-faults --broker missing.toml", 2, "failed to read");
    workdir.run("size t.toml --skip-faults --broker broker.toml", 2, "no capacity");
}

#[test]
fn a_power_loss_takes_what_was_not_synchronized() {
    let scenario = SCENARIO.replace("kill = \"leader(orders/0)\"", "power_off = 'b2', lose = 'unsynced'");
    // The first start synchronizes "a" in three ways, and then writes "b". The next one prints what it finds.
    let script = r#"
import mmap, os
os.chdir(os.environ["WAVETANK_DATA"])
is_first = not os.path.exists("synced")
if not is_first:
    print("found", *(f"{name}={open(name).read().strip(chr(0))}" for name in ["synced", "mapped", "new/renamed"]))
else:
    synced, mapped, moved = (os.open(name, os.O_CREAT | os.O_RDWR) for name in ["synced", "mapped", "moved"])
    os.ftruncate(mapped, 1 << 20)
    memory = mmap.mmap(mapped, 0)
    for fd in [synced, moved]:
        os.write(fd, b"a")
        os.fsync(fd)
    memory[:1] = b"a"
    memory.flush()
    os.fsync(os.open(".", os.O_RDONLY))
    os.mkdir("new")
    os.rename("moved", "new/renamed")
    os.fsync(os.open("new", os.O_RDONLY))
    os.write(synced, b"b")
    memory[1:2] = b"b"
"#;
    let [old, new] = ["synced=a mapped=a new/renamed=a", "synced=ab mapped=ab new/renamed=a"];
    for (fault, found) in [("unsynced", old), ("nothing", new), ("kill", new)] {
        let mut scenario = scenario.replace("expect.reach", "# ");
        if fault == "kill" {
            let slow = "}, { at = 'work', slow_disk = 'b1', fsync = '5ms', for = '5s' }]\n#";
            scenario = scenario.replace("power_off = 'b2', lose = 'unsynced'", "kill = 'b2'").replace("}]\n#", slow);
        }
        let scenario = scenario.replace("unsynced", fault);
        let workdir = prepare(&scenario, "python3 files.py");
        workdir.write("files.py", script);
        workdir.run(RUN, 0, "PASS");
        let log = workdir.read("results/runs/latest/nodes.log");
        assert!(log.contains(&format!("b2 found {found}")), "{log}");
    }
}

#[test]
fn a_directory_can_be_renamed_during_its_fsync() {
    let script = r#"
import os, tempfile, threading, time
old = tempfile.mkdtemp(dir=os.environ["WAVETANK_DATA"])
threading.Thread(target=os.fsync, args=[os.open(old, os.O_RDONLY)]).start()
time.sleep(0.001)
os.rename(old, old + ".new")
os.rmdir(old + ".new")
print("renamed")
"#;
    let slow = "}, { at = 'work', slow_disk = 'b2', fsync = '20ms', for = '7s' }]\n# ";
    let scenario = SCENARIO.replace("leader(orders/0)\", restart", "b2\", restart").replace("}]\nexpect.reach", slow);
    let workdir = prepare(&scenario, "python3 files.py");
    workdir.write("files.py", script);
    workdir.run(RUN, 0, "PASS");
    assert_eq!(workdir.read("results/runs/latest/nodes.log").matches("b2 renamed").count(), 2);
}

#[test]
fn a_power_loss_keeps_what_format_has_written() {
    let scenario = SCENARIO.replace("kill = \"leader(orders/0)\"", "power_off = 'b2', lose = 'unsynced'");
    let workdir = prepare(&scenario.replace("expect.reach", "# "), r#"cat "$WAVETANK_DATA/bootstrap""#);
    let format = r#"format = 'echo is formatted > "$WAVETANK_DATA/bootstrap"'"#;
    workdir.write("broker.toml", &format!("{format}\n{}", workdir.read("broker.toml")));
    workdir.run(RUN, 0, "PASS");
    assert_eq!(workdir.read("results/runs/latest/nodes.log").matches("b2 is formatted").count(), 2);
}

#[test]
fn a_roll_moves_the_nodes_to_the_next_broker() {
    let roll = SCENARIO.replace(r#"kill = "leader(orders/0)", restart_after = "3s""#, "roll = 'b2', to = 'next'");
    let workdir = prepare(&roll.replace("expect.reach", "# "), "echo first program");
    workdir.write("next.toml", &workdir.read("broker.toml").replace("first program", "next program"));
    workdir.run(RUN, 2, "the run has no --next-broker");
    workdir.run(&format!("{RUN} --next-broker next.toml"), 0, "PASS");

    let log = workdir.read("results/runs/latest/nodes.log");
    assert_eq!([log.matches("first program").count(), log.matches("b2 next program").count()], [3, 1], "{log}");
}

#[test]
fn a_broker_file_gets_the_thread_pools() {
    let workdir = Workdir::new();
    workdir.write("t.toml", &SCENARIO.replace("cluster = { ", "cluster = { config = { 'num.io.threads' = 9 }, "));
    workdir.run("check t.toml --broker broker.toml", 0, "a run cannot start here");

    workdir.write("broker.toml", r#"start = 'grep threads "$WAVETANK_PROPERTIES_FILE"'"#);
    workdir.run(RUN, 6, "num.io.threads=9");
}

#[test]
fn only_the_command_line_can_name_a_broker_file() {
    const REFUSAL: &str = "names a program, which only the command line may do";
    let workdir = prepare(SCENARIO, ":");
    workdir.run(RUN, 0, "PASS");
    let token = workdir.read("results/runs/latest/token.txt");

    let marker = workdir.path("started");
    workdir.write("broker.toml", &format!("start = 'touch {}'", marker.display()));
    workdir.write("own.toml", &SCENARIO.replace("cluster = { ", "cluster = { broker = 'broker.toml', "));
    workdir.write("next.toml", &SCENARIO.replace("cluster = { ", "cluster = { next_broker = 'broker.toml', "));
    for command in [
        "check own.toml",
        "run own.toml --seed 1",
        "run own.toml --on local",
        "sweep own.toml --seeds 2",
        "survive own.toml",
        "run next.toml --seed 1 --broker broker.toml",
        "replay results/runs/latest --force",
        &format!("replay {token} --force"),
        &format!("shrink {token}"),
    ] {
        workdir.run(command, 2, REFUSAL);
    }
    assert!(!marker.exists());

    workdir.run("run own.toml --seed 1 --broker broker.toml", 6, "");
    assert!(marker.exists());
}
