//! Each entry of `scenarios/swarm.known.toml` has a plan that reproduces its failure. No test here depends on the date.

use std::path::{Path, PathBuf};
use std::process::Command;

use serde_json::Value;

fn file() -> PathBuf {
    Path::new(env!("CARGO_MANIFEST_DIR")).join("../../scenarios/swarm.known.toml")
}

fn entries() -> Vec<toml::Value> {
    let table: toml::Table = std::fs::read_to_string(file()).expect("a text").parse().expect("TOML");
    table.get("known").and_then(toml::Value::as_array).cloned().unwrap_or_default()
}

#[test]
fn the_known_failures_are_well_formed_on_the_last_of_their_days() {
    let day = |entry: &toml::Value| Some(entry.get("until")?.to_string().trim_matches('"').to_owned());
    let last = entries().iter().filter_map(day).max().unwrap_or_else(|| "2000-01-01".to_owned());
    let mut command = Command::new(env!("CARGO_BIN_EXE_simctl"));
    command.env("WAVETANK_VERBOSE", "1");
    let output = command.arg("check").arg(file()).args(["--today", &last]).output().expect("the program was built");
    assert!(output.status.success(), "{}", String::from_utf8_lossy(&output.stderr));
}

#[test]
fn the_plan_of_each_known_failure_raises_it() {
    for entry in entries() {
        let text = |key: &str| entry.get(key).and_then(toml::Value::as_str);
        let plan = file().with_file_name(text("plan").expect("a plan"));
        let out = tempfile::tempdir().expect("a folder");
        let mut command = Command::new(env!("CARGO_BIN_EXE_simctl"));
        command.env("WAVETANK_VERBOSE", "1");
        command.arg("run").arg(&plan).args(["--seed", &entry["seed"].to_string(), "--out"]).arg(out.path());
        let output = command.output().expect("the program was built");
        let report = String::from_utf8_lossy(&output.stdout) + String::from_utf8_lossy(&output.stderr);
        let result = std::fs::read_to_string(out.path().join("latest/result.json")).expect(&report);
        let result: Value = serde_json::from_str(&result).expect("JSON");
        let raised = result["fingerprint"].as_str().unwrap_or("nothing");
        let is_raised = match text("check") {
            Some(check) => raised.starts_with(&format!("{check}/")),
            None => text("fingerprint") == Some(raised),
        };
        assert!(
            is_raised,
            "{} raises {raised}: if its cause is mended, remove its entry and move it to the kept plans; else find \
             another seed for it\n{report}",
            plan.display()
        );
    }
}
