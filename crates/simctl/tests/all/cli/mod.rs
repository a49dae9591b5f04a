//! The program as its user sees it: its output, its files, its exit codes.

mod answers;
mod applications;
mod binary;
mod causes;
mod cluster;
mod control;
mod engines;
mod failure_timelines;
mod gates;
mod generated;
mod grids;
mod incidents;
mod init;
mod interrupts;
mod judge;
mod kafka_risks;
mod limits;
mod metrics;
mod nightly;
mod outputs;
mod plots;
#[path = "../../../../server/tests/all/common/ports.rs"]
mod ports;
mod programs;
mod real_faults;
mod reports;
mod scale;
mod scale_sources;
mod screens;
mod secrets;
mod size;
mod study;
mod support;
mod sweeps;
mod targets;
#[cfg(all(target_os = "linux", target_arch = "x86_64"))]
mod traced;
mod tutorial;
mod waits;
mod watch;
mod workloads;

use std::path::{Path, PathBuf};
use std::process::Output;

fn repository() -> PathBuf {
    Path::new(env!("CARGO_MANIFEST_DIR")).join("../..")
}

fn simctl(arguments: &[&str]) -> Output {
    let mut command = crate::program::with_full_output();
    command.current_dir(repository()).env("NO_COLOR", "1").args(arguments);
    command.output().expect("the program was built")
}

fn text(bytes: &[u8]) -> String {
    String::from_utf8_lossy(bytes).into_owned()
}

/// Every file of a run, except for those that differ from run to run.
#[expect(clippy::disallowed_methods, reason = "the test reads files that the program wrote")]
fn files(folder: &Path) -> Vec<(String, Vec<u8>)> {
    let mut list = Vec::new();
    for name in [
        "result.json",
        "summary.txt",
        "report.html",
        "scenario.resolved.toml",
        "timeseries.csv",
        "phases.csv",
        "faults.csv",
        "slo.csv",
        "plots/throughput.svg",
        "plots/latency.svg",
    ] {
        list.push((
            name.to_owned(),
            std::fs::read(folder.join(name)).unwrap_or_else(|error| panic!("{name}: {error}")),
        ));
    }
    list
}

#[test]
fn one_seed_gives_equal_traces_and_files() {
    let folders = [tempfile::tempdir().unwrap(), tempfile::tempdir().unwrap()];
    let run = |out: &Path, more: &[&str]| {
        let mut arguments = vec!["run", "scenarios/echo.toml", "--seed", "7", "--out", out.to_str().unwrap()];
        arguments.extend(more);
        simctl(&arguments)
    };
    let one = run(folders[0].path(), &[]);
    let two = run(folders[1].path(), &["--trace"]);
    assert_eq!(one.status.code(), Some(0), "{}", text(&one.stderr));
    let one = text(&one.stdout);
    let two = text(&two.stdout);
    assert_eq!(one.lines().last(), two.lines().last(), "the command that repeats the run names its hash");
    assert!(one.lines().last().unwrap().starts_with("again  simctl run scenarios/echo.toml --seed 7 --expect trace:"));
    assert_eq!(files(&folders[0].path().join("echo/7")), files(&folders[1].path().join("echo/7")));
    assert!(folders[1].path().join("echo/7/trace.jsonl").exists());
    for line in one.lines() {
        assert!(line.chars().count() <= 100, "{line}");
    }
}

#[test]
fn another_trace_than_expected_ends_with_5() {
    let out = tempfile::tempdir().unwrap();
    let out = out.path().to_str().unwrap();
    let run = simctl(&["run", "scenarios/echo.toml", "--seed", "7", "--expect", "trace:00000000", "-q", "--out", out]);
    assert_eq!(run.status.code(), Some(5), "{}", text(&run.stdout));
}

#[test]
fn several_seeds_are_several_processes_and_one_summary() {
    let out = tempfile::tempdir().unwrap();
    let run = simctl(&["run", "scenarios/echo.toml", "--seed", "1..4", "--out", out.path().to_str().unwrap()]);
    let printed = text(&run.stdout);
    assert_eq!(run.status.code(), Some(0), "{printed}{}", text(&run.stderr));
    assert!(printed.starts_with("3 runs: 3 passed, 0 failed"), "{printed}");
    assert!(printed.ends_with("again  simctl run scenarios/echo.toml --seed 1..4\n"), "{printed}");
}

#[test]
#[expect(clippy::disallowed_methods, reason = "the test reads files that the program wrote")]
fn a_sweep_sums_up_its_runs() {
    let out = tempfile::tempdir().unwrap();
    let folder = out.path().to_str().unwrap();
    let run = simctl(&[
        "sweep",
        "scenarios/echo.toml",
        "--seeds",
        "1..5",
        "--double-run",
        "50%",
        "--jobs",
        "2",
        "--out",
        folder,
    ]);
    let printed = text(&run.stdout);
    assert_eq!(run.status.code(), Some(0), "{printed}{}", text(&run.stderr));
    assert!(
        printed.starts_with("sweep echo  seeds 1 to 4  2 at a time  50% of the seeds twice\n4 runs: 4 passed"),
        "{printed}"
    );
    for words in ["(2 run twice)", "kill 4", "never began: ", "seeds per core-minute", "\nPASS\n"] {
        assert!(printed.contains(words), "no `{words}` in\n{printed}");
    }
    assert!(printed.ends_with("again  simctl sweep scenarios/echo.toml --seeds 1..5 --double-run 50%\n"), "{printed}");
    assert!(printed.lines().all(|line| line.chars().count() <= 100 || line.starts_with("table")), "{printed}");
    let read = |name: &str| std::fs::read_to_string(out.path().join("echo").join(name)).unwrap();
    let table = read("sweep.csv");
    let seeds: Vec<&str> = table.lines().skip(1).map(|row| row.split(',').next().unwrap()).collect();
    assert_eq!(seeds, ["1", "2", "3", "4"], "in order, whatever ended first");
    assert!(table.starts_with("seed,verdict,signature,trace_hash,"), "{table}");
    assert!(
        read("junit.xml").contains("<testsuite name=\"echo\" tests=\"4\" skipped=\"0\" errors=\"0\" failures=\"0\"")
    );
    let json: serde_json::Value = serde_json::from_str(&read("sweep.json")).unwrap();
    assert_eq!((&json["totals"]["pass"], &json["runs"][3]["seed"]), (&4.into(), &4.into()));
    assert!(!out.path().join("echo/1").exists(), "a run that passes leaves no folder");
}

#[test]
fn a_failed_seed_has_a_command_and_a_report() {
    let out = tempfile::tempdir().unwrap();
    let folder = out.path().to_str().unwrap();
    let run = simctl(&[
        "sweep",
        "scenarios/echo.toml",
        "--seeds",
        "1..9",
        "--max-fail",
        "1",
        "--jobs",
        "1",
        "--out",
        folder,
        "--set",
        "expect.slo=[\"echo.p99 in steady <= 1us\"]",
    ]);
    let printed = text(&run.stdout);
    assert_eq!(run.status.code(), Some(3), "{printed}{}", text(&run.stderr));
    assert!(printed.contains("\n    repro  simctl run scenarios/echo.toml --seed 1 --set "), "{printed}");
    // Runs that were active when the first one failed are finished.
    assert!(printed.contains("did not pass (--max-fail); "), "{printed}");
    assert!(!printed.contains("8 of 8 done"), "{printed}");
    assert!(out.path().join("echo/1/summary.txt").exists(), "{printed}");
    let other = tempfile::tempdir().unwrap();
    let mut sweep = vec!["sweep", "scenarios/echo.toml", "--seeds", "1..2", "--double-run", "100%"];
    sweep.extend(["--set", "expect.slo=[\"echo.p99 in steady <= 1us\"]", "--out", other.path().to_str().unwrap()]);
    let twice = simctl(&sweep);
    let printed = text(&twice.stdout);
    assert_eq!(twice.status.code(), Some(3), "{printed}{}", text(&twice.stderr));
    assert!(printed.contains("0 nondeterministic (1 run twice)"), "{printed}");
    assert!(other.path().join("echo/1/summary.txt").exists(), "one that ran twice has its report too: {printed}");
}

/// Three brokers, two producers with records of 1 KiB, and links with a third of the bandwidth that these need.
const TOO_MUCH: &str = r#"schema = 1
name  = "too-much"
about = "More than a link carries."

[cluster]
brokers = 3
config  = { "min.insync.replicas" = 2 }

[hardware]
link = { mbit_s = 3 }

[topics.orders]
partitions = 12
replicas   = 3

[load.writers]
produce = "orders"
clients = 2
rate    = "1k/s"

[timeline]
phases = [{ name = "steady", for = "7s" }]

[expect]
safety = "all"
"#;

#[test]
#[expect(clippy::disallowed_methods, reason = "the test writes files for the program")]
fn overload_is_not_reported_as_a_bug() {
    let folder = tempfile::tempdir().unwrap();
    let file = folder.path().join("too-much.toml");
    std::fs::write(&file, TOO_MUCH).unwrap();
    let run = simctl(&["run", file.to_str().unwrap(), "--seed", "1", "--out", folder.path().to_str().unwrap()]);
    // Line breaks do not matter here.
    let printed = text(&run.stdout).split_whitespace().collect::<Vec<_>>().join(" ");
    assert_eq!(run.status.code(), Some(4), "{printed}");
    assert!(printed.contains("INCONCLUSIVE overloaded: 1.0k/s offered, "), "{printed}");
    assert!(printed.contains("of 3 Mbit/s was busy") && !printed.contains("— bug"), "{printed}");
}

#[test]
fn a_number_of_seeds_says_how_many() {
    let out = tempfile::tempdir().unwrap();
    let folder = out.path().to_str().unwrap();
    let run = simctl(&["sweep", "scenarios/echo.toml", "--seeds", "3", "--out", folder]);
    let printed = text(&run.stdout);
    assert!(printed.contains("seeds 1..4") && printed.contains("\n3 runs: 3 passed"), "{printed}{}", text(&run.stderr));
    let nonsense = simctl(&["sweep", "scenarios/echo.toml", "--seeds", "many", "--out", folder]);
    assert_eq!(nonsense.status.code(), Some(2));
    assert!(text(&nonsense.stderr).contains("a single number is the number of seeds"), "{}", text(&nonsense.stderr));
}

#[test]
#[expect(clippy::disallowed_methods, reason = "the test reads files that the program wrote")]
fn runs_with_other_options_have_other_folders() {
    let out = tempfile::tempdir().unwrap();
    let folder = out.path().to_str().unwrap();
    let run = |more: &[&str]| {
        let run = simctl(&[&["run", "scenarios/echo.toml", "--seed", "7", "--out", folder], more].concat());
        let printed = text(&run.stdout);
        let report = printed.lines().find_map(|line| line.strip_prefix("report ")).expect("it says where").to_owned();
        std::fs::read_to_string(report).unwrap()
    };
    let small = ["--set", "load.east.record=64B"];
    let changed = run(&small);
    assert!(changed.contains(small[1]), "{changed}");
    let read = |name: &str| std::fs::read_to_string(out.path().join("echo").join(name).join("summary.txt")).unwrap();
    assert_eq!(read("7"), changed, "as long as there is no other");
    let plain = run(&[]);
    assert_eq!(read("7"), plain);
    assert_eq!(run(&small), changed);
    assert_eq!(read("7"), plain, "the run by its default options keeps its folder");
}

#[test]
#[cfg(target_os = "linux")]
fn results_are_printed_even_if_standard_output_fails() {
    let out = tempfile::tempdir().unwrap();
    let run = |stdout: std::process::Stdio| {
        let mut command = crate::program::with_full_output();
        command.current_dir(repository()).env("NO_COLOR", "1").args(["run", "scenarios/echo.toml", "--seed", "7"]);
        command.args(["--set", "expect.slo=[\"echo.p99 in steady <= 1us\"]", "--out"]).arg(out.path());
        let child = command.stdout(stdout).stderr(std::process::Stdio::piped()).spawn().unwrap();
        let output = child.wait_with_output().unwrap();
        assert_eq!(output.status.code(), Some(3), "{}", text(&output.stderr));
        assert!(text(&output.stderr).contains("FAIL   1 SLO missed"), "{}", text(&output.stderr));
        assert!(out.path().join("echo/7/summary.txt").exists());
    };
    run(std::fs::OpenOptions::new().write(true).open("/dev/full").unwrap().into());
    // A pipe without a reader.
    let (reader, writer) = std::io::pipe().unwrap();
    drop(reader);
    run(writer.into());
}

#[test]
fn a_hanging_run_is_killed_and_reported() {
    let out = tempfile::tempdir().unwrap();
    let folder = out.path().to_str().unwrap();
    let run = simctl(&["sweep", "scenarios/echo.toml", "--seeds", "1..2", "--timeout", "1ns", "--out", folder]);
    let printed = text(&run.stdout);
    // A run may end before its time is checked, and then it did not hang. So the result does not depend on the
    // machine's speed.
    assert!(matches!(run.status.code(), Some(0 | 70)), "{printed}{}", text(&run.stderr));
    if run.status.code() == Some(70) {
        assert!(
            printed.contains("HUNG") && printed.contains("killed") && printed.contains("repro  simctl run"),
            "{printed}"
        );
    }
}

#[test]
fn twice_confirms_equal_runs() {
    let out = tempfile::tempdir().unwrap();
    let folder = out.path().to_str().unwrap();
    let run = simctl(&["run", "scenarios/echo.toml", "--seed", "7", "--twice", "-q", "--out", folder]);
    let printed = text(&run.stdout);
    assert_eq!(run.status.code(), Some(0), "{printed}{}", text(&run.stderr));
    assert!(printed.contains("twice  the second run, in another process, has the same trace"), "{printed}");
}

#[test]
#[expect(clippy::disallowed_methods, reason = "the test writes files for the program")]
fn invalid_scenarios_and_arguments_exit_with_2() {
    let folder = tempfile::tempdir().unwrap();
    let binary = folder.path().join("core.toml");
    std::fs::write(&binary, b"\x7fELF\x02\x01\x01\x00").unwrap();
    let misspelt = folder.path().join("misspelt.toml");
    std::fs::write(&misspelt, "schema = 1\nname = \"x\"\nabuot = \"y\"\n").unwrap();
    let files = ["nosuch.toml", "scenarios", binary.to_str().unwrap(), misspelt.to_str().unwrap()];
    let words = ["there is no such file", "this is a folder", "this is not a text file", "did you mean `about`?"];
    for (file, words) in files.iter().zip(words) {
        let run = simctl(&["run", file]);
        let printed = text(&run.stderr);
        assert_eq!(run.status.code(), Some(2), "{printed}");
        assert!(printed.contains(words), "{printed}");
        assert!(printed.contains("nothing was run"), "{printed}");
    }
    for arguments in [&["run"][..], &["run", "x", "--seed", "y"], &["run", "x", "--plant", "y"], &["walk"]] {
        assert_eq!(simctl(arguments).status.code(), Some(2), "{arguments:?}");
    }
}

#[test]
fn every_scenario_in_the_repository_is_good() {
    let list = simctl(&["list"]);
    let printed = text(&list.stdout);
    assert!(list.stderr.is_empty(), "{}", text(&list.stderr));
    for line in printed.lines().filter(|line| line.starts_with("scenarios/")) {
        let file = line.split_whitespace().next().unwrap();
        let check = simctl(&["check", file]);
        assert_eq!(check.status.code(), Some(0), "{}", text(&check.stderr));
        // These need a topic of which no broker may fail.
        let without_reserve = [
            "/canary.toml",
            "/leaderless-marker.toml",
            "/leaderless-min-isr.toml",
            "/overlapping-reassignment.toml",
            "/read-before-truncation.toml",
        ];
        let printed = text(&check.stderr);
        let is_as_meant = if without_reserve.iter().any(|name| file.ends_with(name)) {
            printed.matches("warning[").count() == 1 && printed.contains("S109")
        } else if file.ends_with("/flush-due-while-closing.toml") {
            // Its segments are smaller than a full batch, so that logs roll all the time.
            printed.matches("warning[").count() == 1 && printed.contains("`log.segment.bytes` is 4000")
        } else {
            printed.is_empty()
        };
        assert!(is_as_meant, "{file}:\n{printed}");
    }
}

#[test]
#[expect(clippy::disallowed_methods, reason = "the test reads files that the program wrote")]
fn an_explained_plan_gives_the_same_run() {
    let out = tempfile::tempdir().unwrap();
    let plan = out.path().join("plan.toml");
    let out = out.path().to_str().unwrap();
    let plan = plan.to_str().unwrap();
    // A random plan for the echo scenario, in which hosts are killed and links are cut, without brokers.
    let mut sets = vec!["--set", "chaos.window=\"storm\"", "--set", "chaos.every=\"exp(1s)\""];
    sets.extend(["--set", "chaos.menu={ cut = 1, kill = 1, pause = 1 }", "--set", "chaos.swarm=false"]);
    sets.extend(["--set", "swarm.hardware.link.latency=\"log(100us..5ms)\""]);
    let with = |arguments: &[&'static str], more: &[&str]| {
        let mut all: Vec<String> = arguments.iter().map(|text| (*text).to_owned()).collect();
        all.extend(sets.iter().map(|text| (*text).to_owned()));
        all.extend(more.iter().map(|text| (*text).to_owned()));
        let all: Vec<&str> = all.iter().map(String::as_str).collect();
        simctl(&all)
    };
    let shown = with(&["explain", "scenarios/echo.toml", "--seed", "7"], &[]);
    assert_eq!(shown.status.code(), Some(0), "{}", text(&shown.stderr));
    let shown = text(&shown.stdout);
    assert!(shown.starts_with("# The plan of seed 7: what `simctl run scenarios/echo.toml --seed 7 --set"), "{shown}");
    assert!(shown.contains("within_budget = true, label = \"chaos-01-"), "{shown}");
    let written = with(&["explain", "scenarios/echo.toml", "--seed", "7"], &["-o", plan]);
    assert!(text(&written.stdout).ends_with(&format!("simctl run {plan} --seed 7\n")), "{}", text(&written.stdout));
    let resolved = |text: &str| text.lines().filter(|line| !line.starts_with('#')).collect::<Vec<_>>().join("\n");
    assert_eq!(resolved(&std::fs::read_to_string(plan).unwrap()), resolved(&shown));

    let hash = |run: &Output| text(&run.stdout).split_once("--expect trace:").expect("a hash").1.trim().to_owned();
    let drawn = with(&["run", "scenarios/echo.toml", "--seed", "7"], &["--out", out]);
    let planned = simctl(&["run", plan, "--seed", "7", "--out", out]);
    assert_eq!(hash(&drawn)[..8], hash(&planned)[..8], "{}{}", text(&drawn.stdout), text(&planned.stdout));
    let over = simctl(&["explain", plan, "-o", plan]);
    assert_eq!(over.status.code(), Some(2));
    assert!(text(&over.stderr).contains("would overwrite the scenario itself"), "{}", text(&over.stderr));
}

#[test]
fn help_teaches_by_examples() {
    for command in [
        "run",
        "sweep",
        "test",
        "check",
        "explain",
        "list",
        "hunt",
        "shrink",
        "replay",
        "why",
        "report merge",
        "compare",
        "plot",
        "whatif",
        "survive",
        "size",
        "schema",
        "completions",
        "bench",
        "calibrate",
        "clean",
        "ctl",
        "",
    ] {
        let arguments: Vec<&str> = command.split_whitespace().chain(["--help"]).collect();
        let printed = text(&simctl(&arguments).stdout);
        assert!(printed.contains("Examples:\n  simctl "), "{printed}");
        for line in printed.lines() {
            assert!(line.chars().count() <= 100, "{} columns: {line}", line.chars().count());
        }
    }
}

#[test]
#[cfg(unix)]
fn an_interrupted_sweep_exits_with_130() {
    for signal in ["-INT", "-TERM"] {
        let out = tempfile::tempdir().unwrap();
        let mut command = crate::program::with_full_output();
        command.current_dir(repository()).args(["run", "scenarios/echo.toml", "--seed", "1..100000", "--out"]);
        command.arg(out.path()).stdout(std::process::Stdio::piped()).stderr(std::process::Stdio::piped());
        let child = command.spawn().expect("the program was built");
        support::wait_until(|| out.path().join("echo").exists());
        support::send_signal(&child, signal);
        let output = child.wait_with_output().unwrap();
        assert_eq!(output.status.code(), Some(130), "{signal}");
        let stdout = text(&output.stdout);
        assert!(stdout.contains("interrupted after ") && stdout.contains(" of 99999 runs"), "{stdout}");
    }
}

#[test]
fn unwritable_folders_are_reported_before_the_run() {
    let run = simctl(&["run", "scenarios/echo.toml", "--seed", "1", "--out", "Cargo.toml/runs"]);
    assert_eq!(run.status.code(), Some(2), "{}", text(&run.stderr));
    assert!(text(&run.stderr).contains("cannot write reports to"), "{}", text(&run.stderr));
    assert_eq!(simctl(&["list", "--tag", "nosuch"]).status.code(), Some(4));
}

/// Runs `simctl` in an empty folder, as after `cargo install`.
fn elsewhere(folder: &Path, arguments: &[&str]) -> Output {
    let mut command = crate::program::with_full_output();
    command.current_dir(folder).env("NO_COLOR", "1").args(arguments);
    command.output().expect("the program was built")
}

#[test]
fn scenarios_are_in_the_program_and_files_win() {
    let folder = tempfile::tempdir().unwrap();
    let list = text(&elsewhere(folder.path(), &["list"]).stdout);
    assert!(list.contains("leader-failover  [failover, nightly]\n    Kill the leader"), "{list}");
    assert!(list.contains("\nregressions/twin-before-image"), "{list}");
    for name in ["echo", "echo.toml", "scenarios/echo.toml"] {
        let run = elsewhere(folder.path(), &["run", name, "--seed", "7"]);
        let printed = text(&run.stdout);
        assert_eq!(run.status.code(), Some(0), "{printed}{}", text(&run.stderr));
        let again =
            printed.lines().last().unwrap().strip_prefix("again  simctl ").expect("the command that repeats it");
        let again: Vec<&str> = again.split(' ').collect();
        assert_eq!(elsewhere(folder.path(), &again).status.code(), Some(0), "{again:?}");
    }
    assert!(folder.path().join("results/runs/echo/7/summary.txt").exists());
    assert_eq!(elsewhere(folder.path(), &["run", "echo", "--seed", "1..3"]).status.code(), Some(0));

    let shown = elsewhere(folder.path(), &["list", "--show", "echo"]);
    #[expect(clippy::disallowed_methods, reason = "the test writes files for the program")]
    std::fs::write(folder.path().join("echo.toml"), text(&shown.stdout).replace("name", "nmae")).unwrap();
    let own = elsewhere(folder.path(), &["check", "echo"]);
    assert_eq!(own.status.code(), Some(2), "{}", text(&own.stdout));
    let unknown = text(&elsewhere(folder.path(), &["run", "leader-failovr"]).stderr);
    assert!(unknown.contains("did you mean `leader-failover`?"), "{unknown}");
}

#[test]
fn a_first_scenario_runs_and_is_not_replaced() {
    let folder = tempfile::tempdir().unwrap();
    let init = || elsewhere(folder.path(), &["init", "My first.toml"]);
    assert_eq!(init().status.code(), Some(0));
    let check = elsewhere(folder.path(), &["check", "My first.toml"]);
    assert_eq!((check.status.code(), text(&check.stderr).as_str()), (Some(0), ""));
    let run = elsewhere(folder.path(), &["run", "My first.toml", "--seed", "42"]);
    assert_eq!(run.status.code(), Some(0), "{}{}", text(&run.stdout), text(&run.stderr));
    assert!(folder.path().join("results/runs/my-first/42/summary.txt").exists());
    let again = init();
    assert!(again.status.code() == Some(2) && text(&again.stderr).contains("not overwritten"));
}
