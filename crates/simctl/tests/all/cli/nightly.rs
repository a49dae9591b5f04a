//! Sweeps that tolerate known failures or suspects.

use crate::cli::support::{PLANT, Workdir, words};

/// Its SLO is missed in every run.
const SLOW: &str = "sweep canary --seeds 2 --jobs 1 --set expect.slo=['p99<=1us'] --known a.known.toml --out o";

#[test]
fn a_pasted_entry_makes_the_nightly_sweep_green_until_its_last_day() {
    let workdir = Workdir::new();
    workdir.write("a.known.toml", "");
    let nightly = |day: &str, code, words| {
        workdir.run(&format!("{SLOW} --max-fail 1 --nights nights.jsonl --today {day}"), code, words)
    };
    nightly("2030-01-01", 3, "the night is RED: 1 new");
    let report = workdir.json("o/canary/report.json");
    let entry = report["night"]["alarms"][0]["proposal"].as_str().unwrap();
    workdir.write("a.known.toml", entry);
    workdir.run("check a.known.toml --today 2030-01-01", 2, "`about` is empty");

    let plan = entry.lines().find_map(|line| line.strip_prefix("plan = ")).unwrap();
    workdir.write("plan.toml", &workdir.read("o/canary/1/scenario.resolved.toml"));
    workdir.write("a.known.toml", &entry.replace("about = \"\"", "about = \"slow\"").replace(plan, "\"plan.toml\""));
    workdir.run("run plan.toml --seed 1 --out p", 3, "");
    assert_eq!(workdir.json("p/latest/result.json")["fingerprint"], report["night"]["alarms"][0]["fingerprint"]);
    // The first run is known and does not stop the sweep. The second is too many.
    nightly("2030-01-02", 3, "1 above a ceiling");

    let one = format!("{} --nights nights.jsonl --today 2030-01-03", SLOW.replace("--seeds 2", "--seeds 1"));
    let printed = workdir.run(&one, 0, "PASS   the night is GREEN: 0 new, 1 known, 0 gone");
    assert!(words(&printed).contains("failed runs in recent sweeps: 1 2 1"), "{printed}");
    assert!(workdir.read("o/canary/junit.xml").contains("skipped=\"1\" failures=\"0\" errors=\"0\""));
    let screen = workdir.screen("report merge o --out m --known a.known.toml --today 2030-01-16", 3, 50);
    assert!(screen.contains("1 expired") && screen.contains("repro  simctl run "), "{screen}");
}

#[test]
fn a_lost_record_is_new_in_every_file_and_gets_no_entry() {
    let workdir = Workdir::new();
    workdir.write("a.known.toml", "");
    let sweep = format!("sweep canary a.known.toml --seeds 1 --plant {PLANT} --known a.known.toml --out o");
    let lines = workdir.run(&format!("{sweep} --message-format json-lines"), 1, "RED: 1 new");
    let result = workdir.json("o/canary/1/result.json");
    let fingerprint = result["fingerprint"].as_str().unwrap();
    workdir.run("list --rules", 0, result["rule"].as_str().unwrap());
    for text in [lines, workdir.read("o/canary/sweep.csv"), workdir.read("o/canary/sweep.json")] {
        assert!(text.contains(fingerprint) && !text.contains("[[known]]"), "{text}");
    }
    workdir.run("run a.known.toml", 2, "--known a.known.toml");
    workdir.write("b.known.TOML", "");
    workdir.run("check b.known.TOML", 0, "");
}

/// A scenario whose seeds take a few milliseconds each.
const SHORT: &str = r#"schema = 2
name = "short"
about = "One broker takes a few records."
expect.safety = "all"
cluster = { brokers = 1, controllers = 0, timers = "fast" }
topics.orders = { replicas = 1 }
load.writers = { produce = "orders", rate = "10/s" }
timeline.phases = [{ name = "steady", for = "300ms" }]
"#;

/// Rewrites the result of one seed in a journal, as if it had violated a rule that is not critical.
fn make_late(workdir: &Workdir, journal: &str, seed: u64) {
    let mut lines = Vec::new();
    for line in workdir.read(journal).lines() {
        let mut row: serde_json::Value = serde_json::from_str(line).unwrap();
        if row["seed"] == seed {
            row["verdict"] = "fail".into();
            row["line"]["fingerprint"] = "answered-in-time/waiting-fetch".into();
        }
        lines.push(format!("{row}\n"));
    }
    workdir.write(journal, &lines.concat());
}

#[test]
fn one_late_response_in_a_hundred_seeds_is_a_suspect_and_two_are_red() {
    let workdir = Workdir::new();
    workdir.write("short.toml", SHORT);
    workdir.run("sweep short.toml --seeds 100 --suspects --out o", 0, "GREEN: 0 suspects");
    let journal = "o/short/sweep.jsonl";

    make_late(&workdir, journal, 7);
    let screen = workdir.screen("report merge o --suspects --out m", 0, 30);
    assert!(screen.starts_with("SUSPECTS   the nightly sweep is GREEN: 1 suspect,"), "{screen}");
    workdir.run("report merge o --out m", 1, "FAIL");

    make_late(&workdir, journal, 8);
    workdir.run("report merge o --suspects --out m", 1, "red by repetition");
}

#[test]
fn a_harmless_violation_does_not_hide_a_missed_slo() {
    let workdir = Workdir::new();
    let sweep = "sweep fenced-fetcher --seeds 100 --plant fenced_joins_isr --suspects --max-fail 1 --jobs 1 --out o";
    workdir.run(&format!("{sweep} --set expect.slo=['p99<=1us']"), 1, "red at once: objective/missed");
}

#[test]
fn records_that_a_running_replica_has_but_nobody_can_read_violate_a_critical_rule() {
    let workdir = Workdir::new();
    workdir.run("sweep canary --seeds 3 --plant election_waits_for_timer --out o", 1, "");
    for seed in 1..=3 {
        assert!(workdir.read(&format!("o/canary/{seed}/result.json")).contains("progress/unreadable"), "seed {seed}");
    }
}
