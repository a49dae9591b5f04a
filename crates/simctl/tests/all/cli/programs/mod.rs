//! `simctl test` with real processes: verdicts, journals, many runs and shrinking.

#![expect(clippy::disallowed_methods, reason = "tests read and write the program's files")]

mod bad_input;
#[cfg(all(target_os = "linux", target_arch = "x86_64"))]
mod clock;
#[cfg(all(target_os = "linux", target_arch = "x86_64"))]
mod services;

use crate::cli::screens::assert_in_order;
use crate::cli::support::{Workdir, folder, require};

const LOST: &str = r#"{ at = "0s", lost_message = "Produce answers b1 -> app-1" }"#;

/// A folder with `client.py`, and with `s.toml`: one broker, these keys of `[program.app]`, and these faults.
fn workdir(program: &str, faults: &str) -> Workdir {
    require("python3", "Python 3");
    let workdir = Workdir::new();
    workdir.write("client.py", include_str!("client.py"));
    let scenario = format!(
        r#"schema = 2
name = "s"
about = "A program beside one broker."
cluster = {{ brokers = 1, timers = "fast" }}
topics.orders = {{ partitions = 1, replicas = 1 }}
program.app = {{ {program} }}
timeline = {{ phases = [{{ name = "a", for = "3s" }}], faults = [{faults}] }}
expect.safety = "all"
"#
    );
    workdir.write("s.toml", &scenario);
    workdir
}

#[test]
fn a_journal_repeats_the_verdict_without_the_program_and_no_file_has_the_command() {
    let workdir = workdir("", LOST);
    let printed =
        workdir.run("test s.toml --verify :;s3cret=1 -- python3 client.py write s3cret", 1, "retry-duplicate");
    let run = folder(&printed);
    assert!(printed.contains("repro  simctl test s.toml --seed 1 --verify COMMAND -- COMMAND"), "{printed}");
    assert!(workdir.read(&format!("{run}/app-1.log")).contains("wrote 0\n"));
    assert!(workdir.read(&format!("{run}/junit.xml")).contains("<failure message=\"retry-duplicate"));
    for file in std::fs::read_dir(workdir.path(run)).unwrap() {
        let path = file.unwrap().path();
        assert!(!String::from_utf8_lossy(&std::fs::read(&path).unwrap_or_default()).contains("s3cret"), "{path:?}");
    }
    std::fs::remove_file(workdir.path("client.py")).unwrap();
    let trace = workdir.json(&format!("{run}/result.json"))["trace_hash"].as_str().unwrap()[..8].to_owned();
    let replayed = workdir.run(&format!("replay {run}"), 1, &format!("which did not run; the trace is {trace}"));
    assert!(replayed.contains("retry-duplicate"), "{replayed}");
    workdir.run(&format!("replay {run} --trace app-1,net"), 1, "Produce");
    workdir.run(&format!("explain {run}"), 0, "retry-duplicate");

    let path = workdir.path(&format!("{run}/journal.bin"));
    let whole = std::fs::read(&path).unwrap();
    let flipped = [&whole[..99], &[!whole[99]], &whole[100..]].concat();
    for (bytes, words) in
        [(&whole[..99], "the file ends early"), (&flipped, "the journal"), (&[b'x'; 99], "is not a journal")]
    {
        std::fs::write(&path, bytes).unwrap();
        workdir.run(&format!("replay {run}"), 2, words);
    }
    std::fs::write(&path, whole).unwrap();
    let token = workdir.read(&format!("{run}/token.txt"));
    workdir.run(&format!("replay {token}"), 2, "specify that folder");
    let build = token.split(':').nth(4).unwrap();
    workdir.write(&format!("{run}/token.txt"), &token.replace(build, "0000000"));
    workdir.run(&format!("replay {run}"), 2, "it was recorded for another run");
}

#[test]
fn repeated_runs_are_counted_and_each_has_its_case() {
    let workdir = workdir("", LOST);
    workdir.run("test s.toml --seeds 2 --repeat 2 -- python3 client.py write", 1, "failed 4 of 4");
    assert!(workdir.read("results/runs/s/junit.xml").contains(r#"name="seed 2 run 2""#));
    assert_eq!(workdir.read("results/runs/s/sweep.csv").matches(",fail,retry-duplicate,").count(), 4);
    workdir.run("replay results/runs/s/2.1", 1, "retry-duplicate");
}

#[test]
fn shrinking_keeps_the_fault_that_matters() {
    let idle =
        r#"{ at = "1s", slow_disk = "b1", fsync = "1ms", for = "1s" }, { at = "1s", pause = "app-1", for = "100ms" }"#;
    let workdir = workdir("", &format!("{LOST}, {idle}"));
    workdir.run("shrink s.toml --seed 1", 2, "the program `app` has no command");
    workdir.run(
        "shrink s.toml --seed 1 -o small.toml --jobs 5 --clock wall -- python3 client.py write",
        0,
        "of 10 times in the same way",
    );
    let small = workdir.read("small.toml");
    assert!(small.contains("lost_message") && small.matches("{ at = ").count() == 1, "{small}");
}

#[test]
fn without_a_scenario_the_cases_fit_and_can_be_run_again() {
    let workdir = workdir("", "");
    workdir.run("test --case lost-responze -- python3 client.py write", 2, "did you mean `lost-response`?");
    let line = "test --jobs 2 --case lost-response,Produce-late,killed-coordinator -- python3 client.py write";
    let printed = workdir.run(line, 1, "2 cases in 2 runs: 1 passed, 1 failed");
    assert!(printed.contains("app writes orders") && !printed.contains("coordinator"), "{printed}");
    assert_eq!(workdir.json("results/runs/cases.json")["cases"][0]["check"], "retry-duplicate");
    assert!(workdir.read("results/runs/junit.xml").contains(r#"name="Produce-late""#));
    workdir.run("replay results/runs/lost-response/1", 1, "retry-duplicate");
    // In a run with two cases, the second one is the suspect and is repeated alone.
    let line = "test results/runs/app.toml -v --jobs 1 --case restarted,Produce-lost -- python3 client.py write";
    let printed = workdir.run(line, 1, "1 passed, 1 failed");
    assert!(printed.contains("fail?      Produce-lost") && printed.contains("cases  Produce-lost\n"), "{printed}");
}

#[test]
fn each_run_is_prepared_in_a_folder_of_its_own() {
    let workdir = workdir(r#"folder = "own""#, "");
    workdir.write("prepare.sh", r#"mkdir table "$WAVETANK_RUN_DIR/state""#);
    let line = "test s.toml --repeat 2 --keep --prepare sh<prepare.sh -- python3 client.py write";
    workdir.run(line, 0, "failed 0 of 2");
    let exists = ["results/runs/s/1.2/work/table", "results/runs/s/1.2/files/state", "table"]
        .map(|it| workdir.path(it).exists());
    assert_eq!(exists, [true, true, false]);
    workdir.run("test s.toml --prepare false -- python3 client.py write", 4, "did not prepare the run");
    workdir.write("prepare.sh", "echo no database; exit 3");
    workdir.run("test --prepare sh<prepare.sh -- python3 client.py write", 4, "began\n  no database");
}

#[test]
fn a_scenario_without_a_program_gets_one_and_a_check_at_the_end_counts() {
    let workdir = workdir("", "");
    workdir.write("s.toml", &workdir.read("s.toml").replace("program.app = {  }", ""));
    workdir.run("test s.toml --show-output --verify false -- python3 client.py write", 1, "app-1 | wrote 0");
    assert_eq!(workdir.json("results/runs/latest/result.json")["usage"]["programs"][1]["broken"][0], "exit-code");
}

#[test]
fn a_program_needs_a_client_certificate_unless_the_scenario_waives_it() {
    let workdir = workdir("", "");
    let test = "test s.toml --clock simulated --set security.protocol=SSL";
    workdir.run(&format!("{test} -- python3 client.py secure"), 4, "app");
    workdir.run(&format!("{test} --set security.mutual_tls=false -- python3 client.py secure"), 0, "PASS");
}

#[test]
fn a_program_meets_real_tls_and_its_own_password_reaches_no_file() {
    let workdir = workdir("", r#"{ at = "1s", expire_certificate = "b1", for = "1s" }"#);
    let printed =
        workdir.run("test s.toml --set security.protocol=SASL_SSL -- python3 client.py secure", 0, "1 login failed");
    let run = folder(&printed);
    let log = workdir.read(&format!("{run}/app-1.log"));
    assert!(
        log.contains("login 58\n") && log.contains("wrote 0\n") && log.contains("certificate has expired"),
        "{log}"
    );
    let journal =
        String::from_utf8_lossy(&std::fs::read(workdir.path(&format!("{run}/journal.bin"))).unwrap()).into_owned();
    assert!(journal.contains("\0app\0*******") && !journal.contains("hunter2"));
    workdir.run(&format!("replay {run}"), 0, "which did not run");
}

#[test]
fn a_failing_program_fits_on_one_screen() {
    let workdir = workdir("", LOST);
    for options in ["s.toml", "--budget 1s --jobs 1"] {
        let screen = workdir.screen(&format!("test {options} -- python3 client.py write"), 1, 50);
        assert_in_order(&screen, "FAIL", &["retry-duplicate", "timeline", "\nrepro  simctl test"]);
    }
    assert!(workdir.read("results/runs/cases.txt").contains("lost-response"));

    // The budget had room for one case of the core.
    assert!(workdir.read("results/runs/cases.txt").ends_with("core cases left out\n"));
    assert!(workdir.read("results/runs/junit.xml").contains(r#"<skipped message="this core case was not tried""#));
}

#[test]
fn a_program_at_a_fixed_address_runs_under_a_debugger() {
    let workdir = workdir(r#"env = { KAFKA_BOOTSTRAP_SERVERS = "{broker}" }"#, LOST);
    #[expect(clippy::disallowed_types, reason = "the test needs a real port")]
    let taken = std::net::TcpListener::bind("127.0.0.1:0").unwrap();
    let address = taken.local_addr().unwrap();
    let command = format!("test s.toml --debug --listen={address} -- python3 -m pdb client.py write");
    workdir.run(&command, 2, "b1 cannot listen at");
    drop(taken);

    workdir.write("input", "break main\ncontinue\np BROKERS\ncontinue\n");
    let input = std::fs::OpenOptions::new().read(true).open(workdir.path("input")).unwrap();
    let mut simctl = crate::program::with_full_output();
    let output = simctl.current_dir(workdir.path("")).args(command.split(' ')).stdin(input).output().unwrap();

    let printed = String::from_utf8([output.stderr, output.stdout].concat()).unwrap();
    assert!(printed.contains(&format!("(Pdb) [('127.0.0.1', {})]", address.port())), "{printed}");
    assert!(printed.contains("retry-duplicate") && printed.contains(&format!("--listen={address} --")), "{printed}");
}

#[test]
fn listed_rows_are_checked_and_replayed() {
    let workdir = workdir(r#"inputs = { topic = "orders", match = "number:2", rows = "rows" }, patience = "2s""#, "");
    // Standard error has no rows, and the last row needs no newline.
    workdir.write("rows.sh", r"echo 0; echo notice >&2; printf '1\nmissing'");
    let claim = "lost 1 of 3 rows, the first is `missing`";
    let printed = workdir.run("test s.toml --program rows=sh<rows.sh -- python3 client.py write", 1, claim);
    let run = folder(&printed);
    assert!(workdir.read(&format!("{run}/inputs.txt")).starts_with("app input-lost: `missing`"));
    workdir.run(&format!("replay {run}"), 1, claim);
}
