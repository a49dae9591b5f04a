//! `simctl init --from`, and the scaled scenarios that it writes. A broker of `simctl serve` stands for the cluster.

use std::collections::BTreeSet;

use super::support::{Workdir, wait_until, words};
use super::targets::{GROUP, Process, foreign, foreign_with, scenario};

/// The folders of the broker's partitions.
fn logs(workdir: &Workdir) -> BTreeSet<String> {
    let entries = std::fs::read_dir(workdir.path("data")).unwrap().map(Result::unwrap);
    entries.filter(|entry| entry.path().is_dir()).map(|entry| entry.file_name().into_string().unwrap()).collect()
}

#[test]
fn the_scenario_of_a_running_cluster_has_its_topics_and_groups_and_runs() {
    let workdir = Workdir::new();
    let (_broker, on) = foreign(&workdir);
    let from = on.replace("--on", "--from");

    // Not even the topic of groups is created, which a search for a coordinator, a join or a commit would do.
    let before = logs(&workdir);
    workdir.run(&format!("init empty.toml {from} --watch 1s --sample-records"), 0, "no topics are visible");
    workdir.run(&format!("init {from} --topic orders"), 2, "`--topic orders` matches no topic");
    workdir.run(&format!("init {from} --group billing"), 2, "`--group billing` matches no group");
    workdir.run(&format!("init empty.toml {from}"), 2, "was not overwritten");
    assert_eq!(logs(&workdir), before);

    let long = r#"timeline.phases = [{ name = "work", for = "10min" }]"#;
    workdir.write("app.toml", &scenario(1, &format!("{GROUP}\n{long}")));
    let application = Process::start(&workdir, &format!("run app.toml {on} --run app"));
    wait_until(|| {
        drop(std::fs::remove_file(workdir.path("cluster.toml")));
        workdir.run(&format!("init {from} --watch 1s --sample-records"), 0, "simctl run cluster.toml");
        let text = words(&workdir.read("cluster.toml"));
        text.contains(r#"group = "wavetank-app-billing" clients = 2"#) && text.contains(r#"record = "100B""#)
    });
    drop(application);
    let text = words(&workdir.read("cluster.toml"));
    assert!(text.contains("[topics.wavetank-app-orders] partitions = 4 replicas = 1"), "{text}");
    assert!(text.contains(r#"config."group.initial.rebalance.delay.ms" = 0"#), "{text}");
    let short = r#"timeline.phases=[{name="steady",for="5s"}]"#;
    workdir.run(&format!("run cluster.toml --seed 1 --set {short}"), 0, "PASS");
}

#[test]
fn a_scaled_run_has_the_throughput_the_bytes_and_the_lag_of_its_file() {
    let workdir = Workdir::new();
    let text = r#"schema = 2
name = "large"
about = "Two members take 80,000 of 100,000 records a second."
scale.records = 1000
cluster.brokers = 3
topics.t = { partitions = 2, replicas = 3 }
load.w = { produce = "t", rate = "100k/s", record = "500B" }
load.r = { consume = "t", group = "g", clients = 2, process = "25us" }
timeline.phases = [{ name = "idle", for = "8s", measure = false, pause = ["w"] }, { name = "work", for = "10s", resume = ["w"] }]
expect.slo = ["throughput >= 99k/s", "throughput <= 101k/s", "lag >= 190000", "lag <= 215000"]
"#;
    workdir.write("large.toml", text);
    let printed = words(&workdir.run("run large.toml --seed 1", 0, "a simulated record stands for 1 000 records"));
    assert!(printed.contains("100.0k/s offered") && printed.contains("50.0 MB/s"), "{printed}");
    assert_eq!(workdir.json("results/runs/large/1/result.json")["usage"]["scale"]["records"], 1_000);
    assert!(workdir.read("results/runs/large/1/scenario.resolved.toml").contains(r#"rate = "100k/s""#));
}

#[test]
fn a_share_group_is_imported_and_the_summary_fits_one_screen() {
    let workdir = Workdir::new();
    let state_topic =
        ["replication.factor", "min.isr", "num.partitions"].map(|key| format!("share.coordinator.state.topic.{key}=1"));
    let (_broker, on) = foreign_with(&workdir, &state_topic.join("\n"));
    let from = on.replace("--on", "--from");
    let queue = r#"load.r = { consume = "orders", group = "workers", clients = 2, protocol = "share" }
timeline.phases = [{ name = "work", for = "10min" }]"#;
    workdir.write("app.toml", &scenario(1, queue));

    let application = Process::start(&workdir, &format!("run app.toml {on} --run app"));
    wait_until(|| {
        drop(std::fs::remove_file(workdir.path("cluster.toml")));
        assert!(workdir.screen(&format!("init {from} --watch 1s"), 0, 29).starts_with("written  cluster.toml"));
        words(&workdir.read("cluster.toml")).contains(r#"workers" clients = 2 protocol = "share""#)
    });
    assert!(workdir.screen("clean --dry-run", 0, 30).starts_with("would clean up 0 of 1 run"));

    drop(application);
    assert!(workdir.screen("clean --dry-run", 0, 30).starts_with("would clean up 1 of 1 run"));
}

#[test]
fn check_prints_its_answer_first_and_fits_one_screen() {
    let workdir = Workdir::new();
    workdir.screen("init first.toml", 0, 30);
    assert!(workdir.screen("check first.toml", 0, 30).starts_with("ok  first.toml"));
    assert!(workdir.screen(&format!("check {}", "first.toml ".repeat(20)), 0, 30).starts_with("ok  20 scenarios"));

    let mut text = workdir.read("first.toml");
    for number in 0..20 {
        text.push_str(&format!("unknown{number} = 1\n"));
    }
    workdir.write("bad.toml", &text);
    let output = crate::program::with_default_output().arg("check").arg(workdir.path("bad.toml")).output().unwrap();
    let errors = String::from_utf8_lossy(&output.stderr);
    assert!(errors.starts_with("20 problems") && errors.contains("more; add -v"), "{errors}");
    assert!(errors.lines().count() <= 50, "{errors}");
}
