//! Ctrl-C and `kill -9` during long simulated runs.

#![cfg(target_os = "linux")]
#![expect(clippy::disallowed_methods, reason = "the tests read /proc")]

use std::process::Stdio;

use crate::cli::support::{ENDLESS, Workdir, wait_until};
use crate::cli::targets::Process;

/// The ids of the live processes in this folder that run `endless.toml` or a variant of it for a parent.
fn child_runs(workdir: &Workdir) -> Vec<u32> {
    let home = workdir.path("").canonicalize().unwrap();
    let mut ids = Vec::new();
    for entry in std::fs::read_dir("/proc").unwrap().flatten() {
        if entry.path().join("cwd").read_link().is_ok_and(|cwd| cwd == home) {
            let command = std::fs::read_to_string(entry.path().join("cmdline")).unwrap_or_default();
            if command.contains("--one-of-many") && command.contains(".toml") {
                ids.push(entry.file_name().to_str().unwrap().parse().unwrap());
            }
        }
    }
    ids
}

fn start(command: &str) -> (Workdir, Process) {
    let workdir = Workdir::new();
    workdir.write("endless.toml", ENDLESS);
    let process = Process::printing_to(&workdir, command, Stdio::piped());
    (workdir, process)
}

/// Sends Ctrl-C, and returns what the command has printed.
fn interrupt(mut process: Process) -> String {
    process.signal("-INT");
    let printed = std::io::read_to_string(process.0.stdout.take().unwrap()).unwrap();
    assert_eq!(process.0.wait().unwrap().code(), Some(130), "{printed}");
    assert!(!printed.contains("PASS") && !printed.contains("FAIL"), "{printed}");
    printed
}

#[test]
fn an_interrupted_run_writes_an_inconclusive_report() {
    let (workdir, run) = start("run endless.toml --seed 1 --twice --expect 0123456789ab");
    wait_until(|| workdir.path("results/runs/endless").exists());

    let printed = interrupt(run);
    assert!(printed.contains("INCONCLUSIVE   interrupted after ") && printed.contains("(exit 130)"), "{printed}");
    assert_eq!(workdir.json("results/runs/endless/1/result.json")["verdict"], "inconclusive");
}

#[test]
fn a_killed_run_leaves_no_earlier_verdict() {
    let workdir = Workdir::new();
    workdir.write("endless.toml", &ENDLESS.replace("40h", "2s"));
    workdir.run("run endless.toml --seed 1", 0, "PASS");

    workdir.write("endless.toml", ENDLESS);
    let run = Process::printing_to(&workdir, "run endless.toml --seed 1", Stdio::null());
    wait_until(|| !workdir.path("results/runs/latest/result.json").exists());
    run.signal("-KILL");
    assert!(!workdir.path("results/runs/endless/1/summary.txt").exists());
}

#[test]
fn interrupted_child_runs_count_as_not_run() {
    for (command, words) in [
        ("sweep endless.toml --seeds 3", "interrupted after 0 of 3 runs"),
        ("sweep endless.toml --seeds 2 --set load.w.linger=1ms,2ms", "after 0 of 4 runs"),
        ("hunt last_replica_standing --scenario endless.toml", "table "),
    ] {
        let (workdir, parent) = start(&format!("{command} --jobs 1"));
        wait_until(|| !child_runs(&workdir).is_empty());

        let printed = interrupt(parent);
        assert!(printed.contains(words), "{printed}");
        assert!(child_runs(&workdir).is_empty());
    }
}

#[test]
fn child_runs_end_when_their_parent_is_killed() {
    let (workdir, sweep) = start("sweep endless.toml --seeds 2 --jobs 2");
    wait_until(|| child_runs(&workdir).len() == 2);

    sweep.signal("-KILL");
    wait_until(|| child_runs(&workdir).is_empty());
}
