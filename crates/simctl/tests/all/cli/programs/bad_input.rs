//! Commands that cannot run, and programs that misbehave.

use std::process::Stdio;

use super::workdir;
use crate::cli::support::{Workdir, folder, require, send_signal, wait_until};

/// A folder whose scenario does not end while a test waits.
fn endless(program: &str) -> Workdir {
    let workdir = workdir(program, "");
    workdir.write("s.toml", &workdir.read("s.toml").replace("3s", "10m"));
    workdir
}

#[test]
fn a_command_that_cannot_start_is_refused_with_a_suggestion() {
    let workdir = workdir("", "");
    for (rest, words) in [
        ("-- pyhton3 client.py", "did you mean `python3`?"),
        ("-- ./client.py", "chmod +x ./client.py"),
        ("-- ./clent.py", "did you mean `./client.py`?"),
        ("-- /", "is a folder"),
        ("-- PASSWORD=s3cret sh", "write `-- env NAME=VALUE COMMAND`"),
        ("--verify no-such-command -- sh", "the program `verify`: command not found"),
        ("--program s3cret -- sh", "expected NAME=COMMAND"),
        ("--program app=sh --program app=sh", "has two commands"),
        ("--program app=sh -- sh", "is unused: no program"),
        ("--program other=sh", "the program `app` has no command"),
        ("", "there is no program to test"),
    ] {
        workdir.run(&format!("test s.toml {rest}"), 2, words);
    }
    assert!(!workdir.path("results").exists());
}

#[test]
fn other_commands_refuse_a_scenario_with_a_program() {
    let workdir = workdir("", "");
    for command in ["run s.toml", "sweep s.toml --seeds 2", "size s.toml", "bench s.toml"] {
        workdir.run(command, 2, "simctl test s.toml -- COMMAND");
    }
    workdir.run("replay s.toml --seed 1", 2, "specify that folder");
    workdir.run("check s.toml programs/writer programs/reader programs/pipeline programs/random", 0, "ok  s.toml");
}

#[test]
fn a_program_that_never_connects_and_prints_without_end_leaves_a_bounded_log() {
    let workdir = workdir(r#"startup = "1s""#, "");
    workdir.write(
        "noisy.sh",
        "trap '' TERM; yes 'a line of some length' | head -c 20000000; head -c 20000000 /dev/zero; echo; echo last",
    );
    let printed = workdir.run("test s.toml -- sh noisy.sh", 4, "app-1 sent no request within");
    let log = workdir.read(&format!("{}/app-1.log", folder(&printed)));
    assert!(log.len() < 6 << 20 && log.contains("bytes are left out") && log.contains("\nlast\n"), "{}", log.len());
}

#[test]
fn endless_claims_end_at_the_limit_of_memory() {
    let workdir = endless(r"says.accepted = 'accepted (\S+)'");
    let command = format!("test s.toml --memory 100MiB -- yes accepted {}", "x".repeat(1_000));
    let printed = workdir.run(&command, 4, "more than 100MiB");
    assert!(workdir.path(&format!("{}/journal.bin", folder(&printed))).metadata().unwrap().len() < 101 << 20);
}

#[test]
fn a_flood_of_requests_is_slowed_down_and_memory_is_limited() {
    let workdir = workdir("", "");
    workdir.run("test s.toml --memory 1MiB -- python3 client.py requests", 4, "more than 1MiB");
    let flood = "test s.toml --verify true --memory 300MiB -- python3 client.py requests";
    let printed = workdir.run(flood, 4, "app neither wrote nor read a record");
    assert!(!printed.contains("more than 300MiB"), "{printed}");
}

#[test]
fn too_many_connections_end_the_run() {
    let workdir = endless("");
    workdir.run("test s.toml -- python3 client.py connections", 4, "beyond the limit of 900");
}

#[test]
fn a_port_that_is_in_use_is_named() {
    endless("").run("test s.toml -- python3 client.py port", 4, "app-1 needs a port that is in use");
}

#[test]
fn what_no_api_allows_is_named() {
    for (mode, words) in [("http", "HTTP"), ("unknown", "Metadata v99, which Kafka 4 does not have")] {
        workdir("once = true", "").run(&format!("test s.toml -- python3 client.py {mode} 1"), 0, words);
    }
}

#[test]
#[cfg(target_os = "linux")]
fn no_process_outlives_simctl() {
    const FAMILY: &str = "setsid sh -c 'sleep 600 & echo $! >>pids; echo $$ >>pids; wait' &
        (sleep 600 & echo $! >>pids)
        echo $$ >>pids; exec python3 client.py write";
    require("setsid", "util-linux");
    // Without `--jobs` a busy machine starts no second run.
    let two_runs = &["--seeds=2", "--jobs=2", "--clock=wall"][..];
    let [wall, default] = [&["--clock=wall"][..], &[]];
    for (signal, options, count) in
        [("-KILL", wall, 4), ("-KILL", two_runs, 8), ("-INT", wall, 4), ("-KILL", default, 4), ("-INT", default, 4)]
    {
        let workdir = endless("");
        // Ten minutes of simulated time could end before the signal.
        workdir.write("s.toml", &workdir.read("s.toml").replace("10m", "2h"));
        workdir.write("pids", "");
        let mut simctl = crate::program::with_full_output();
        simctl.current_dir(workdir.path("")).args(["test", "s.toml"]).args(options).args(["--", "sh", "-c", FAMILY]);
        let mut simctl = simctl.stdout(Stdio::null()).stderr(Stdio::null()).spawn().unwrap();
        wait_until(|| workdir.read("pids").lines().count() == count);
        send_signal(&simctl, signal);
        let code = simctl.wait().unwrap().code();
        wait_until(|| workdir.read("pids").lines().all(|pid| !std::path::Path::new("/proc").join(pid).exists()));
        if signal == "-INT" {
            assert_eq!(code, Some(130));
            assert!(workdir.read("results/runs/latest/summary.txt").contains("interrupted"));
        }
    }
}
