//! Shards, resumed sweeps, groups of failures and hunts.

use std::path::Path;

use serde_json::Value;

use crate::cli::support::{Desk, PLANT};

/// The names and contents of the files in a folder.
fn files(desk: &Desk, folder: &str) -> Vec<(String, String)> {
    let entries = std::fs::read_dir(desk.path(folder)).unwrap().map(|entry| entry.unwrap().path());
    let name = |path: &Path| format!("{}", path.file_name().unwrap().display());
    let mut names: Vec<String> = entries.filter(|path| path.is_file()).map(|path| name(&path)).collect();
    names.sort();
    names.into_iter().map(|name| (name.clone(), desk.read(&format!("{folder}/{name}")))).collect()
}

#[test]
fn merged_shards_and_a_resumed_sweep_equal_the_whole() {
    let desk = Desk::new();
    let sweep = format!("sweep canary --seeds 3 --plant {PLANT} --double-run 40% --no-cost --jobs 1");
    desk.run(&format!("{sweep} --out whole"), 1, "last fired in this sweep");
    desk.run(&format!("{sweep} --shard 1/2 --out one --budget 1ns"), 1, "out of time after 1 of 2");
    desk.run(&format!("{sweep} --shard 1/2 --out one --resume"), 1, "1 of 2 done before");
    desk.run("report merge one --out half", 1, "only 2 of 3 runs are there: no journal of shard 2/2");
    desk.run(&format!("{sweep} --shard 2/2 --out two"), 1, "\n1 runs");
    desk.run("report merge two one one --out merged", 1, "#1    3x");
    let whole = files(&desk, "whole/canary");
    assert!(whole.iter().any(|(name, _)| name == "report.html"));
    assert!(whole == files(&desk, "merged/canary"));
    assert!(desk.read("merged/canary/junit.xml").contains("first wrong step"));
    let report = desk.json("merged/canary/report.json");
    desk.run(
        &format!("explain merged/{}", report["groups"][0]["runs"][1]["folder"].as_str().unwrap()),
        0,
        "first wrong step",
    );
}

#[test]
fn a_sweep_that_lacks_runs_or_its_canary_does_not_pass() {
    let desk = Desk::new();
    let sweep = "sweep canary --seeds 4 --shard 1/2 --jobs 1 --out a";
    let lines = desk.run(&format!("{sweep} --budget 1ns --message-format json-lines"), 124, "INCOMPLETE");
    let kinds: Vec<Value> =
        lines.lines().map(|line| serde_json::from_str::<Value>(line).unwrap()["type"].take()).collect();
    assert_eq!(kinds, ["started", "run", "finished"]);
    assert!(desk.read("a/canary/junit.xml").contains("message=\"1 of 2 seeds of canary were not run, first 3\""));
    desk.run("report merge a --out b", 4, "shard 2/2");
    assert!(desk.read("b/canary/junit.xml").contains("tests=\"2\" skipped=\"0\" failures=\"0\" errors=\"1\""));
    desk.run("compare a a --gate", 4, "In A, 3 of 4 seeds of canary were not run, first 2.");

    let journal = desk.read("a/canary/sweep-1of2.jsonl");
    desk.write(
        "b/canary/sweep.jsonl",
        &desk.read("b/canary/sweep.jsonl").replace("{\"fired\":1}", "{\"silent\":null}"),
    );
    desk.run("report merge b --out c", 4, "SILENT");
    assert!(desk.read("c/canary/junit.xml").contains("the canary is SILENT"));
    desk.write("b/canary/sweep.jsonl", &journal.replace("\"commit\":\"", "\"commit\":\"other"));
    desk.run("report merge a b --out c", 2, "the build differs");
    desk.run("sweep canary --seeds 3..9 --shard 1/2 --out a --resume", 2, "--seeds must include");
    desk.write("canary.toml", &desk.run("list --show canary", 0, "").replace("5/s", "6/s"));
    desk.run(&format!("{sweep} --resume"), 2, "the scenario canary differs");
    assert_eq!(desk.read("a/canary/sweep-1of2.jsonl"), journal);
    desk.run("sweep canary --seeds 4 --shard 0/2", 2, "M from 1 to N");
}

#[test]
fn a_merge_that_lacks_a_scenario_does_not_pass() {
    let desk = Desk::new();
    desk.run("sweep canary echo --seeds 1 --out a", 0, "PASS");
    desk.run("report merge a/echo/sweep.jsonl a/canary --out whole", 0, "PASS");
    assert!(desk.read("whole/echo/junit.xml").contains("tests=\"1\" skipped=\"0\" failures=\"0\" errors=\"0\""));
    desk.run("report merge a/echo --out half", 4, "there is no journal of canary");
    desk.run("compare half half --gate", 4, "In A, there is no journal of canary.");
    desk.run("compare a/echo whole/echo --gate", 0, "EQUAL");
    let junit = desk.read("half/echo/junit.xml");
    assert!(junit.lines().any(|line| line.contains("<error ") && line.contains("type=\"incomplete\"")), "{junit}");
}

#[test]
fn a_hunt_counts_only_seeds_that_pass_without_the_bug() {
    let desk = Desk::new();
    let hunt = format!("hunt --scenario canary --finds 1 --jobs 1 --out . {PLANT}");
    desk.run(&format!("{hunt} zombie_commit --seeds 2"), 4, "found  1 of 2 bugs, 1 by black-box checks");
    assert!(desk.read("canary/hunt.csv").contains(",canary,2,0,0.00000,"));
    desk.run(&format!("{hunt} --seeds 1 --set expect.slo=['p99<=7ms']"), 1, "found  0 of 1 bugs");
    desk.run("hunt zombie_comit", 2, "did you mean `zombie_commit`?");
}
