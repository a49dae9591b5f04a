//! What a CI job relies on: the guide's gate, verdicts that rest on observations, and reports that travel.

use crate::cli::support::{Workdir, words};

const SCENARIO: &str = r#"schema = 2
name = "orders"
about = "Three brokers under a light load."
cluster = { brokers = 3, timers = "fast" }
topics.orders = { replicas = 3 }
load.writers = { produce = "orders", rate = "20/s" }
timeline.phases = [{ name = "small", for = "3s" }, { name = "large", for = "3s" }]
expect = {}
"#;

fn workdir() -> Workdir {
    let workdir = Workdir::new();
    workdir.write("orders.toml", SCENARIO);
    workdir
}

#[test]
fn the_gate_of_the_ci_guide_stops_a_lower_minimum_isr() {
    let workdir = Workdir::new();
    let properties = |minimum| format!("default.replication.factor=3\nmin.insync.replicas={minimum}\n");
    workdir.write("main.properties", &properties(2));
    let changed = workdir.path("server.properties");
    let gate = format!("whatif --config main.properties --set cluster.properties={} --gate", changed.display());

    workdir.write("server.properties", &format!("# Only a comment is new.\n{}", properties(2)));
    workdir.run(&gate, 0, "EQUAL");

    workdir.write("server.properties", &properties(1));
    let printed = workdir.run(&format!("{gate} --seeds 2"), 3, "");
    assert!(words(&printed).contains("records are lost in \"last in-sync replica loses power\""), "{printed}");
}

#[test]
fn refused_records_do_not_meet_a_latency_slo() {
    let workdir = workdir();
    let growing = SCENARIO
        .replace("20/s", "steps(0s: 20/s of 100B, 3s: 20/s of 2kB)")
        .replace("replicas = 3", "replicas = 3, config = { \"max.message.bytes\" = 1000 }");

    for (phase, code) in [("small", 0), ("large", 4)] {
        let slo = format!("expect.slo = [\"p99 in {phase} <= 500ms\"]");
        workdir.write("orders.toml", &growing.replace("expect = {}", &slo));
        workdir.run("run orders.toml --seed 1", code, "");
    }
}

#[test]
fn junit_files_tell_settings_apart_and_name_no_folder_of_the_runner() {
    let workdir = workdir();
    workdir.write("orders.toml", &SCENARIO.replace("expect = {}", "expect.slo = [\"p99 <= 1us\"]"));
    workdir.write("server.properties", "num.replica.fetchers=2\n");
    workdir.run(
        "sweep orders.toml --config server.properties --set load.writers.linger=7ms --seeds 1 --out out",
        3,
        "",
    );

    let junit = workdir.read("out/orders/junit.xml");
    let class = junit.lines().find(|line| line.contains("classname=")).unwrap();
    assert!(class.contains("linger=7ms") && junit.contains("simctl "), "{junit}");
    assert!(!junit.contains(workdir.path("").to_str().unwrap()), "{junit}");
}
