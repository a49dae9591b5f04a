//! Result files with simultaneous commands, and on a full disk.

use std::path::{Path, PathBuf};
use std::process::Command;

use crate::cli::support::{ENDLESS, Workdir, wait_until};
use crate::cli::targets::Process;
use crate::cli::text;

/// Has `endless.toml`, and `short.toml` with the same scenario name.
fn workdir() -> Workdir {
    let workdir = Workdir::new();
    workdir.write("endless.toml", ENDLESS);
    workdir.write("short.toml", &ENDLESS.replace("40h", "2s"));
    workdir
}

/// Probes, locks and unfinished files.
fn leftovers(folder: &Path) -> Vec<PathBuf> {
    let mut found = Vec::new();
    for entry in std::fs::read_dir(folder).unwrap().map(Result::unwrap) {
        let name = entry.file_name().into_string().unwrap();
        if name.starts_with('.') || name.contains(".new-") {
            found.push(entry.path());
        } else if entry.file_type().unwrap().is_dir() {
            found.extend(leftovers(&entry.path()));
        }
    }
    found
}

#[test]
fn a_sweep_reserves_its_own_files_until_it_is_killed() {
    let workdir = workdir();
    let first = Process::start(&workdir, "sweep endless.toml --seeds 2 --shard 1/2");
    wait_until(|| workdir.path("results/runs/endless/sweep-1of2.jsonl").exists());

    workdir.run("sweep short.toml --seeds 2 --shard 1/2", 2, "another simctl is writing");
    workdir.run("sweep short.toml --seeds 2 --shard 2/2", 0, "PASS");

    drop(first);
    workdir.run("sweep short.toml --seeds 2 --shard 1/2", 0, "PASS");
    assert_eq!(leftovers(&workdir.path("")), [] as [PathBuf; 0]);
}

#[test]
#[expect(clippy::disallowed_types, reason = "the test holds the lock of another command")]
fn no_command_writes_what_another_has_reserved() {
    let workdir = workdir();
    workdir.run("sweep short.toml --seeds 1 --keep --out o", 0, "PASS");

    let busy = "another simctl is writing";
    for (lock, command, code, words) in [
        ("o/endless/.sweep.jsonl", "report merge o --out o", 2, busy),
        ("o/.report.html", "sweep short.toml echo --seeds 1 --out o", 2, busy),
        ("o/endless/.hunt.csv", "hunt last_replica_standing --scenario short.toml --out o", 2, busy),
        (".small.toml", "shrink o/latest -o small.toml", 2, busy),
        ("o/.cases.json", "test --out o -- true", 2, busy),
        (".plot.svg", "plot o/latest", 2, busy),
        (".history", "run short.toml --history history", 2, busy),
        ("o/.compare", "compare o/latest o/latest --out o", 0, "o/compare_2/report.html"),
    ] {
        let file = std::fs::File::create(workdir.path(&format!("{lock}.lock"))).unwrap();
        file.lock().unwrap();
        workdir.run(command, code, words);
        file.unlock().unwrap();
    }
}

#[test]
fn simultaneous_runs_share_a_folder_only_if_they_are_equal() {
    let workdir = workdir();
    // The history file is created after the run has noted the state of its folder.
    let mut long = Process::start(&workdir, "run endless.toml --seed 1 --history begun");
    wait_until(|| workdir.path("begun").exists());
    long.signal("-STOP");

    for mut run in [(); 4].map(|()| Process::start(&workdir, "run short.toml --seed 1")) {
        assert_eq!(run.0.wait().unwrap().code(), Some(0));
    }
    long.signal("-INT");
    long.signal("-CONT");
    long.0.wait().unwrap();

    assert_eq!(workdir.json("results/runs/endless/1/result.json")["verdict"], "pass");
    assert_eq!(workdir.json("results/runs/endless/1_2/result.json")["verdict"], "inconclusive");
    assert_eq!(std::fs::read_dir(workdir.path("results/runs/endless")).unwrap().count(), 2);
}

#[test]
fn a_full_disk_gives_exit_code_70_and_leaves_no_temporary_files() {
    let workdir = workdir();
    workdir.run("run short.toml --seed 1 --out o", 0, "PASS");

    // A limit on the size of files makes writes fail as a full disk does, and needs no privileges.
    for (blocks, command, words) in [
        (0, "run short.toml", "cannot write"),
        (0, "sweep short.toml --seeds 2", "cannot write"),
        (0, "hunt last_replica_standing --scenario short.toml", "cannot write"),
        (0, "shrink o/latest", "cannot write"),
        (0, "compare o/latest o/latest", "cannot write"),
        (0, "test -- true", "cannot write"),
        (0, "plot o/latest", "failed to write"),
        (0, "explain short.toml -o plan.toml", "cannot write"),
        (0, "init new.toml", "new.toml"),
        (1, "run short.toml --seed 1", "failed to write"),
        (1, "sweep short.toml --seeds 2", "failed to write"),
        (64, "sweep short.toml --seeds 1000 --jobs 1", "because results could not be written"),
    ] {
        let script = format!("trap '' XFSZ; ulimit -f {blocks}; exec \"$0\" {command}");
        let mut shell = Command::new("sh");
        shell.args(["-c", &script, env!("CARGO_BIN_EXE_simctl")]).current_dir(workdir.path(""));
        let output = shell.output().unwrap();

        let printed = text(&output.stdout) + &text(&output.stderr);
        assert!(output.status.code() == Some(70) && printed.contains(words), "{command}\n{printed}");
        assert_eq!(leftovers(&workdir.path("")), [] as [PathBuf; 0], "{command}");
    }
    workdir.run("report merge results/runs --out merged", 124, "a sweep ended early");
}

#[test]
fn simultaneous_sweeps_each_add_their_nightly_sweep() {
    let workdir = workdir();
    workdir.write("none.known.toml", "");
    let options = "--seeds 1 --known none.known.toml --nights nights.jsonl";
    let mut first = Process::start(&workdir, &format!("sweep endless.toml {options} --out first"));
    wait_until(|| workdir.path("first/endless/sweep.jsonl").exists());

    workdir.run(&format!("sweep short.toml {options}"), 0, "PASS");
    first.signal("-INT");
    first.0.wait().unwrap();
    assert_eq!(workdir.read("nights.jsonl").lines().count(), 2);
}
