//! Shards, resumed sweeps, groups of failures and hunts.

use std::path::Path;

use serde_json::Value;

use crate::cli::support::{PLANT, Workdir};

/// The names and contents of the files in a folder.
fn files(workdir: &Workdir, folder: &str) -> Vec<(String, String)> {
    let entries = std::fs::read_dir(workdir.path(folder)).unwrap().map(|entry| entry.unwrap().path());
    let name = |path: &Path| format!("{}", path.file_name().unwrap().display());
    let mut names: Vec<String> = entries.filter(|path| path.is_file()).map(|path| name(&path)).collect();
    names.sort();
    names.into_iter().map(|name| (name.clone(), workdir.read(&format!("{folder}/{name}")))).collect()
}

#[test]
fn merged_shards_and_a_resumed_sweep_equal_the_whole() {
    let workdir = Workdir::new();
    let sweep = format!("sweep canary --seeds 3 --plant {PLANT} --double-run 40% --no-cost --jobs 1");
    workdir.run(&format!("{sweep} --out whole"), 1, "self-test passed");
    workdir.run(&format!("{sweep} --shard 1/2 --out one --budget 1ns"), 1, "out of time after 1 of 2");
    workdir.run(&format!("{sweep} --shard 1/2 --out one --resume"), 1, "1 of 2 already done");
    workdir.run("report merge one --out half", 1, "only 2 of 3 runs were found: no results from shard 2/2");
    workdir.run(&format!("{sweep} --shard 2/2 --out two"), 1, "\n1 runs");
    workdir.run("report merge two one one --out merged", 1, "#1    3x");
    let screen = workdir.screen("report merge one two --out brief", 1, 50);
    assert!(screen.starts_with("FAIL ") && screen.matches("repro  simctl run ").count() == 1, "{screen}");
    let whole = files(&workdir, "whole/canary");
    assert!(whole.iter().any(|(name, _)| name == "report.html"));
    assert!(whole == files(&workdir, "merged/canary"));
    assert!(workdir.read("merged/canary/junit.xml").contains("first violation"));
    let report = workdir.json("merged/canary/report.json");
    workdir.run(
        &format!("explain merged/{}", report["groups"][0]["runs"][1]["folder"].as_str().unwrap()),
        0,
        "first violation",
    );
}

#[test]
fn a_sweep_that_lacks_runs_or_its_canary_does_not_pass() {
    let workdir = Workdir::new();
    let sweep = "sweep canary --seeds 4 --shard 1/2 --jobs 1 --out a";
    let lines = workdir.run(&format!("{sweep} --budget 1ns --message-format json-lines"), 124, "INCOMPLETE");
    let kinds: Vec<Value> =
        lines.lines().map(|line| serde_json::from_str::<Value>(line).unwrap()["type"].take()).collect();
    assert_eq!(kinds, ["started", "run", "finished"]);
    assert!(
        workdir
            .read("a/canary/junit.xml")
            .contains("message=\"1 of 2 seeds of canary were not run, starting with seed 3\"")
    );
    workdir.run("report merge a --out b", 4, "shard 2/2");
    assert!(workdir.read("b/canary/junit.xml").contains("tests=\"2\" skipped=\"0\" failures=\"0\" errors=\"1\""));
    workdir.run("compare a a --gate", 4, "In A, 3 of 4 seeds of canary were not run, starting with seed 2.");

    let journal = workdir.read("a/canary/sweep-1of2.jsonl");
    workdir.write(
        "b/canary/sweep.jsonl",
        &workdir.read("b/canary/sweep.jsonl").replace("{\"fired\":1}", "{\"silent\":null}"),
    );
    workdir.run("report merge b --out c", 4, "SILENT");
    assert!(workdir.read("c/canary/junit.xml").contains("the canary is SILENT"));
    workdir.write("b/canary/sweep.jsonl", &journal.replace("\"commit\":\"", "\"commit\":\"other"));
    workdir.run("report merge a b --out c", 2, "the build differs");
    workdir.run("sweep canary --seeds 3..9 --shard 1/2 --out a --resume", 2, "--seeds must include");
    workdir.write("canary.toml", &workdir.run("list --show canary", 0, "").replace("5/s", "6/s"));
    workdir.run(&format!("{sweep} --resume"), 2, "the scenario canary differs");
    assert_eq!(workdir.read("a/canary/sweep-1of2.jsonl"), journal);
    workdir.run("sweep canary --seeds 4 --shard 0/2", 2, "M from 1 to N");
}

#[test]
fn a_merge_that_lacks_a_scenario_does_not_pass() {
    let workdir = Workdir::new();
    workdir.run("sweep canary echo --seeds 1 --out a", 0, "PASS");
    workdir.run("report merge a/echo/sweep.jsonl a/canary --out whole", 0, "PASS");
    assert!(workdir.read("whole/echo/junit.xml").contains("tests=\"1\" skipped=\"0\" failures=\"0\" errors=\"0\""));
    workdir.run("report merge a/echo --out half", 4, "there are no results for canary");
    workdir.run("compare half half --gate", 4, "In A, there are no results for canary.");
    workdir.run("compare a/echo whole/echo --gate", 0, "EQUAL");
    let junit = workdir.read("half/echo/junit.xml");
    assert!(junit.lines().any(|line| line.contains("<error ") && line.contains("type=\"incomplete\"")), "{junit}");
}

#[test]
fn a_passing_sweep_of_random_clusters_keeps_its_metrics_off_the_screen() {
    let workdir = Workdir::new();
    let screen = workdir.screen("sweep swarm --seeds 1 --out a", 0, 6);
    assert!(screen.starts_with("PASS   swarm, seed 1\n1 run: 1 passed\n") && !screen.contains("median"), "{screen}");
    assert!(workdir.read("a/swarm/summary.txt").contains("median"));
}

#[test]
fn shards_add_up_their_situations_and_keep_their_traces() {
    let workdir = Workdir::new();
    let sweep = "sweep canary --seeds 2 --jobs 1";
    workdir.run(&format!("{sweep} --out plain"), 0, "PASS");
    workdir.run(&format!("{sweep} --situations --shard 1/2 --out shards"), 0, "situations occurred");
    workdir.run(&format!("{sweep} --situations --shard 2/2 --out shards"), 0, "situations occurred");

    // Two traces for one seed would fail the merge.
    workdir.run("report merge plain shards --out both", 0, "PASS");

    workdir.run("report merge shards --out merged", 0, "situations occurred");
    let runs = &workdir.json("merged/canary/report.json")["coverage"]["situations"];
    assert_eq!(runs["replica: append (leader)"], 2);
    assert_eq!(runs["request: Produce"], 2);
    assert_eq!(runs["group: JoinGroup (Stable)"], 0);
    assert_eq!(workdir.json("plain/canary/report.json")["coverage"]["situations"], serde_json::json!({}));

    workdir.run("sweep canary --seeds 3 --situations --resume --out plain", 0, "Only 1 of 3 runs");
    workdir.run("sweep canary --seeds 4 --resume --out plain", 0, "Only 1 of 4 runs");
}

#[test]
fn a_hunt_says_whether_a_missed_bug_has_acted() {
    let workdir = Workdir::new();
    let hunt = "hunt --scenario canary --seeds 2 --jobs 1 --out . zombie_commit isr_join_at_hw no_fsync_epoch_file";
    let screen = workdir.screen(hunt, 4, 30);
    let table = workdir.read("canary/hunt.csv");
    for (bug, text, cells) in [
        ("zombie_commit", "never acted (code not reached)", ",never-acted,"),
        ("isr_join_at_hw", "never acted (same traces)", ",never-acted,"),
        ("no_fsync_epoch_file", "acted unnoticed in 2 seeds", ",unnoticed,1 2"),
    ] {
        assert!(screen.lines().any(|line| line.contains(bug) && line.contains(text)), "{screen}");
        assert!(table.lines().any(|line| line.starts_with(bug) && line.ends_with(cells)), "{table}");
    }

    let screen = workdir.screen(&format!("{hunt} --no-control"), 4, 30);
    assert!(screen.contains("code not reached") && screen.matches("not compared").count() == 2, "{screen}");
}

#[test]
fn a_hunt_counts_only_seeds_that_pass_without_the_bug() {
    let workdir = Workdir::new();
    let hunt = format!("hunt --scenario canary --finds 1 --jobs 1 --out . {PLANT}");
    let screen = workdir.screen(&format!("{hunt} zombie_commit --seeds 2"), 4, 30);
    assert!(
        screen.starts_with("found  1 of 2 bugs, 1 by black-box checks") && screen.contains("NOT FOUND"),
        "{screen}"
    );
    assert!(workdir.read("canary/hunt.csv").contains(",canary,2,0,0.00000,"));
    workdir.run(&format!("{hunt} --seeds 1 --set expect.slo=['p99<=7ms']"), 1, "found  0 of 1 bugs");
    workdir.run("hunt zombie_commit --scenario canary --jobs 1 --out . --cpu 1ms", 4, " 0/1 ");
    workdir.run("hunt zombie_comit", 2, "did you mean `zombie_commit`?");
}
