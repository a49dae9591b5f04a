//! Programs in simulated time, and the runs that need the wall clock.

use serde_json::{Value, json};

use super::{LOST, workdir};
use crate::cli::support::Workdir;

fn latest(workdir: &Workdir) -> Value {
    workdir.json("results/runs/latest/result.json")
}

#[test]
fn a_seed_repeats_a_run_with_a_kill_a_pause_and_a_silent_broker() {
    let faults = r#"{ at = "1s", kill = "app-1", restart_after = "1s" }, { at = "5s", pause = "app-1", for = "2s" },
        { at = "8s", cut = "app-1 | b1", for = "20s" }"#;
    let workdir = workdir("", &faults.replace('\n', ""));
    workdir.write("s.toml", &workdir.read("s.toml").replace(r#"for = "3s""#, r#"for = "40s""#));
    let trace = |seed: u64| {
        // The cut only drops SYNs, which do not count as its effect.
        let allow = r#"--set expect.allow=[{what="retry-duplicate",why="test"},{what="effect(cut)",why="test"}]"#;
        workdir.run(&format!("test s.toml --seed {seed} {allow} -- python3 client.py write"), 0, "and repeatable");
        assert_eq!(latest(&workdir)["usage"]["clock"], json!({ "simulated": true, "repeatable": true }));
        latest(&workdir)["trace_hash"].clone()
    };
    let first = trace(1);
    assert_eq!(first, trace(1));
    assert_ne!(first, trace(2));
}

#[test]
fn a_failure_of_a_run_that_is_not_repeatable_needs_the_wall_clock() {
    let workdir = workdir("", LOST);
    let printed = workdir.run("test s.toml --clock simulated -- python3 client.py write with-leak", 1, "wall clock");
    assert!(printed.contains("--clock=simulated -- COMMAND"), "{printed}");
    let clock = &latest(&workdir)["usage"]["clock"];
    let reason = clock["reasons"][0].as_str().unwrap();
    assert!(clock["simulated"] == false && reason.contains("retry-duplicate failed") && reason.contains("UDP"));
}

#[test]
fn a_program_with_a_database_gets_the_wall_clock_unless_it_asks() {
    #[expect(clippy::disallowed_types, reason = "the test needs a real port")]
    let database = std::net::TcpListener::bind("127.0.0.1:0").unwrap();
    let address = database.local_addr().unwrap();
    let workdir = workdir("", "");
    for (option, is_simulated) in [("auto", false), ("simulated", true)] {
        let command = format!("test s.toml --clock {option} -- python3 client.py database {}", address.port());
        workdir.run(&command, 0, &address.to_string());
        let clock = &latest(&workdir)["usage"]["clock"];
        assert_eq!((&clock["simulated"], &clock["repeatable"]), (&json!(is_simulated), &json!(false)));
    }
}

#[test]
fn a_silent_program_is_reported_in_simulated_time_too() {
    let workdir = workdir(r#"startup = "20s""#, "");
    workdir.write("silent.sh", "echo refused; sleep 600");
    workdir.run("test s.toml --clock simulated -- sh silent.sh", 4, "--listen localhost:9092\n  | refused");
}

#[test]
fn simulated_time_is_refused_where_it_cannot_work() {
    let workdir = workdir("", "");
    workdir.run("test s.toml --clock simulated --debug -- python3 client.py write", 2, "use --clock wall");
}

#[test]
fn a_repeatable_failure_shrinks_to_a_file_with_the_same_trace() {
    let workdir = workdir("", &format!(r#"{LOST}, {{ at = "1s", pause = "app-1", for = "100ms" }}"#));
    workdir.run("shrink s.toml --seed 1 -o small.toml -- python3 client.py write", 0, "twice with the same trace");
    assert_eq!(workdir.read("small.toml").matches("{ at = ").count(), 1);
}

#[test]
fn the_date_is_tomorrow_unless_the_repro_command_names_it() {
    let workdir = workdir("", LOST);
    // The file is as old as a certificate that was issued just now.
    let checks =
        "date -u +%F; age=$(($(date +%s) - $(date -r dated.sh +%s))); echo is new: $((0 < age && age < 87000))";
    workdir.write("dated.sh", &format!("{checks}; exec python3 client.py write"));
    let log = || workdir.read("results/runs/latest/app-1.log");

    let printed = workdir.run("test s.toml -- sh dated.sh", 1, "retry-duplicate");
    assert!(log().contains("is new: 1"), "{}", log());
    assert!(printed.contains(&format!(" --date={} -- COMMAND", log().lines().nth(1).unwrap())), "{printed}");

    workdir.run("test s.toml --date=2020-02-29 -- sh dated.sh", 1, "--date=2020-02-29 -- COMMAND");
    assert!(log().contains("2020-02-29\n"), "{}", log());
    workdir.run("test s.toml --date=1970-01-01 -- sh dated.sh", 2, "from 2000 to 2200");
}
