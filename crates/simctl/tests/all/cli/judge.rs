//! `judge`, `run --history`, and the checks of real brokers in `bench`.

use crate::cli::support::{PLANT, Workdir};
use crate::messages::{headline, message};

/// The example of the manual.
fn example() -> &'static str {
    let page = include_str!("../../../../../docs/reference/history.md");
    page.split("```json\n").nth(1).and_then(|rest| rest.split("```").next()).unwrap()
}

#[test]
fn the_verdict_on_a_file_is_the_exit_code() {
    let workdir = Workdir::new();
    let judge = |text: &str, code, words| {
        workdir.write("history.jsonl", text);
        workdir.run("judge history.jsonl", code, words)
    };
    let without = |word: &str| example().lines().filter(|line| !line.contains(word)).collect::<Vec<_>>().join("\n");
    let lost = headline("acked-durable/gone");
    judge(example(), 1, &lost);
    let held = judge(&without(r#""value": "b""#), 0, "PASS");
    assert!(
        held.lines().any(|it| it.split_whitespace().eq(["acked-durable", "acknowledged", "records", "1"])),
        "{held}"
    );
    judge(&without(r#""type": "re"#), 4, "orders/0: no complete `read_back`");
    judge(&without(r#""type": "end""#), 2, "history.jsonl:9:1: the file may be cut off");
    workdir.run("judge nothing.jsonl", 2, "cannot read nothing.jsonl");
}

#[test]
fn the_history_of_a_run_gets_the_judgement_of_the_run() {
    // In these checks the events add nothing to what is counted.
    let slugs = [
        "acked-durable",
        "one-value-per-offset",
        "no-gap-no-step-back",
        "no-phantom",
        "producer-order",
        "timestamps",
        "no-duplicate",
        "one-owner",
        "all-owned",
        "commit-durable",
        "zombie-commit-rejected",
        "at-least-once",
        "txn-atomic",
        "read-committed",
        "producer-fenced",
        "no-cycle",
        "exactly-once",
    ];
    let workdir = Workdir::new();
    let mut held = std::collections::BTreeSet::new();
    for seed in 1..=6 {
        workdir.run(&format!("run swarm --seed {seed} --history history.jsonl --out runs -q"), 0, "PASS");
        let of_file: serde_json::Value =
            serde_json::from_str(&workdir.run("judge history.jsonl --json", 0, "")).unwrap();
        for check in workdir.json(&format!("runs/swarm/{seed}/result.json"))["checks"].as_array().unwrap() {
            if let Some(slug) = slugs.iter().find(|slug| check["slug"] == **slug && check["outcome"] == "held") {
                assert!(of_file["checks"].as_array().unwrap().contains(check), "seed {seed}: {check}\n{of_file:#}");
                held.insert(slug);
            }
        }
    }
    assert_eq!(held.len(), slugs.len(), "these seeds must give every check something to judge: {held:?}");
}

#[test]
fn an_injected_bug_is_found_in_the_history_alone() {
    let workdir = Workdir::new();
    workdir.run(&format!("run canary --seed 1 --plant {PLANT} --history history.jsonl"), 1, "acked-durable");
    workdir.run("judge history.jsonl", 1, message("acked-durable/gone"));
    workdir.run("run canary --seed 1..3 --history history.jsonl", 2, "needs exactly one file and one seed");
}

#[test]
fn real_brokers_are_checked_after_a_kill() {
    let workdir = Workdir::new();
    let text = r#"schema = 2
name = "killed"
about = "A real leader is killed under a light load."
cluster = { brokers = 3, timers = "fast" }
topics.orders = { partitions = 3, replicas = 3, config = { "min.insync.replicas" = 2 } }
load.writers = { produce = "orders", rate = "100/s" }
timeline.phases = [{ name = "steady", for = "3s" }]
timeline.faults = [{ at = "1s", kill = "leader(orders/0)" }]
expect.safety = "all"
"#;
    workdir.write("killed.toml", text);
    let printed = workdir.run("bench killed.toml --target local --repeat 1", 0, "PASS   real brokers, run 1");
    let held = printed.split("\n  idle").next().expect("a first part");
    assert!(held.contains("\n  acked-durable ") && held.contains("\n  no-duplicate "), "{printed}");
}
