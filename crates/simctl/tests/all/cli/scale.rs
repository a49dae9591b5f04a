//! Reduced runs: when a run is reduced, what its full-size windows add, and which SLOs it cannot decide.

use crate::cli::support::{Workdir, folder, words};

const SCENARIO: &str = r#"schema = 2
name = "mails"
about = "Four consumers are half busy."
cluster = { brokers = 3, conduct = "kafka", config = { "offsets.topic.num.partitions" = 1 } }
topics.mails = { partitions = 4, replicas = 3 }
load.w = { produce = "mails", rate = "50/s", keys = "seq" }
load.r = { consume = "mails", group = "r", clients = 4, process = "40ms" }
timeline.early_end = true
timeline.phases = [{ name = "warmup", for = "10s", measure = false }, { name = "steady", for = "20s" }]
"#;
const KILL: &str = r#"timeline.faults = [{ at = "steady+5s", kill = "b2" }]"#;

fn workdir_with(more: &str, slos: &str) -> Workdir {
    let workdir = Workdir::new();
    workdir.write("mails.toml", &format!("{SCENARIO}{more}\nexpect.slo = [{slos}]"));
    workdir
}

fn result_of(workdir: &Workdir, options: &str, code: i32) -> serde_json::Value {
    let printed = workdir.run(&format!("run mails.toml --seed 1 {options}"), code, "");
    workdir.json(&format!("{}/result.json", folder(&printed)))
}

#[test]
fn only_a_scenario_past_the_limits_is_reduced_without_being_asked() {
    let workdir = workdir_with("", "");
    let large =
        "check mails.toml --set load.w.rate=100k/s --set load.r.process=1us --set timeline.phases.steady.for=1h";
    workdir.run(large, 0, "too large for full size");
    workdir.run(&format!("{large} --set scale=auto"), 0, "real records are reduced to a scaled timeline");
    workdir.run(&format!("{large} --max-run-memory 9000GiB --max-run-cpu 900h"), 0, "`--set scale=auto` reduces");
    workdir.run(&format!("{large} --set scale.records=1"), 2, "this run is too large");
    let closed = "--set load.w.rate=phase --set timeline.phases.warmup.rate=max --set timeline.phases.steady.for=10min";
    workdir.run(&format!("check mails.toml {closed} --set load.r.process=1us"), 0, "reduced to a scaled timeline");
    assert!(!workdir.run("check mails.toml", 0, "ok").contains("scale"));
}

#[test]
fn a_window_decides_the_slos_that_an_explicit_scale_cannot() {
    let workdir = workdir_with("scale.records = 100", r#""lag <= 50", "e2e.p99 <= 1s", "e2e.p50 >= 40ms""#);
    let result = result_of(&workdir, "", 0);
    for (metric, source) in [("e2e-p99", "window"), ("lag", "window"), ("errors", "timeline")] {
        assert_eq!(result["reduction"]["sources"][metric], source, "{metric}");
    }

    let result = result_of(&workdir_with("scale.records = 100", r#""errors == 0""#), "", 0);
    assert_eq!(result["reduction"]["windows"], serde_json::json!([]), "nothing needs a window");
}

#[test]
fn a_window_does_not_hide_an_outage() {
    let workdir = workdir_with(KILL, r#""p50 <= 50ms", "p99 <= 1s""#);
    let result = result_of(&workdir, "--set scale.records=5 --set timeline.phases.steady.for=50s", 3);
    assert_eq!([&result["slo"][0]["verdict"], &result["slo"][1]["verdict"]], ["met", "missed"]);
    assert_eq!(result["reduction"]["sources"]["p99"], "both");
    assert!(result["reduction"]["windows"][1]["state"].to_string().contains("b2 down"));
}

#[test]
fn an_slo_that_is_finer_than_the_timeline_is_inconclusive() {
    let workdir = workdir_with(KILL, r#""outage <= 8s""#);
    let screen = words(&workdir.screen("run mails.toml --seed 1 --set scale.records=100", 4, 50));
    assert!(screen.contains("the scale is too coarse") && screen.contains("[scaled timeline]"), "{screen}");
    assert!(screen.contains("a simulated record stands for 100 records"), "{screen}");
}

#[test]
fn an_overload_that_only_a_window_has_does_not_pass() {
    // One small request at a time is too slow for the real rate, but not for a tenth of it.
    let workdir = workdir_with("scale.records = 10\nhardware.link.latency = \"20ms\"", r#""p99 <= 1s""#);
    let options = "--set load.w.in_flight=1 --set load.w.batch=1B --set load.w.rate=70/s";
    let result = result_of(&workdir, options, 3);
    assert!(result["why"].to_string().contains("overloaded at full size"), "{}", result["why"]);
}

#[test]
fn a_violation_in_a_window_fails_the_run_and_can_be_replayed() {
    // Only the window shuts the broker down cleanly.
    let workdir = workdir_with(KILL, r#""p50 <= 1s", "busiest <= 90%""#);
    let run = "run mails.toml --seed 1 --set scale.records=5 --plant leads_on_in_shutdown";
    let printed = workdir.run(run, 1, "the full-size window that failed");
    workdir.run(&format!("replay {}", folder(&printed)), 1, "stale-refused");
}

#[test]
fn the_throughput_of_a_closed_loop_comes_from_a_window() {
    let writer = r#"rate = "phase", record = "10kB", config = { "buffer.memory" = 500000 }"#;
    let scenario = SCENARIO.replace(r#"rate = "50/s", keys = "seq""#, writer).replace(r#", process = "40ms""#, "");
    let workdir = Workdir::new();
    workdir.write("mails.toml", &format!("{scenario}hardware.nic.mbit_s = 50\nscale.budget = \"1s\"\nexpect = {{}}"));
    for rate in ["max", "sustainable"] {
        let rates = format!("--set timeline.phases.warmup.rate=10/s --set timeline.phases.steady.rate={rate}");
        let result = result_of(&workdir, &rates, 0);
        assert_ne!(result["reduction"]["sources"]["throughput"], "timeline", "{rate}");
        assert!(result["metrics"]["p99"]["value"].as_f64().unwrap() < 500e3, "{rate}");
    }
}

#[test]
fn a_quota_limits_a_scaled_consumer() {
    let workdir = workdir_with("scale.records = 70\nsecurity.quotas.r.consumer_byte_rate = \"100003B/s\"", "");
    let result = result_of(&workdir, "--set load.w.rate=1k/s --set load.r.process=1us", 0);
    assert!(result["metrics"]["lag"]["value"].as_f64().unwrap() > 10e3, "{}", result["metrics"]["lag"]);
}

#[test]
fn a_throttle_holds_although_one_fetch_round_exceeds_its_window() {
    let scenario = r#"schema = 2
name = "mails"
about = "A new broker gets 10 GB at 10 MB per second."
scale.budget = "40ms"
cluster = { brokers = 6, controllers = 1, conduct = "kafka" }
topics.mails = { partitions = 30, replicas = 1, initial_size = "60GB" }
load.w = { produce = "mails", rate = "1/s" }
timeline.early_end = true
timeline.phases = [{ name = "move", for = "30min", until = "reassigned" }]
timeline.faults = [{ at = "move", add_broker = "b6", throttle = "10MB/s" }]
expect.slo = ["reassignment-time >= 850s", "reassignment-time <= 1100s"]
"#;
    let workdir = Workdir::new();
    workdir.write("mails.toml", scenario);
    workdir.run("run mails.toml --seed 1", 0, "2 SLOs met");
}

#[test]
fn windows_give_the_same_result_side_by_side_and_their_cpu_utilization_to_the_timeline() {
    let workdir = workdir_with(KILL, r#""p50 <= 50ms""#);
    let options = "--set scale.records=5 --set timeline.phases.steady.for=50s --set hardware.profile=kafka \
                   --set hardware.cpu.cores=1";
    let parallel = result_of(&workdir, options, 0);
    assert!(parallel["reduction"]["windows"].as_array().unwrap().len() > 1);
    // The runs of a sweep have only one thread.
    workdir.run(&format!("run mails.toml --seed 1 --one-of-many --keep --out serial {options}"), 0, "");
    assert_eq!(parallel, workdir.json("serial/mails/1/result.json"));

    let cpu = |broker: &str| {
        let samples =
            parallel["operations"]["brokers"]["values"][broker]["cpu_utilization_percent"].as_array().unwrap();
        samples.last().unwrap().as_u64().unwrap()
    };
    assert!(cpu("b1") > 0 && cpu("b2") == 0, "{} {}", cpu("b1"), cpu("b2"));
}
