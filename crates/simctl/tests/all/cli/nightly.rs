//! Sweeps that are checked against known failures.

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
