//! Planted non-determinism in a broker is found by a second run, and the first event that differs is named.

use std::path::Path;
use std::process::Output;

fn simctl(arguments: &[&str]) -> Output {
    let mut command = crate::program::with_full_output();
    command.env("NO_COLOR", "1").args(arguments).output().expect("the program was built")
}

fn text(bytes: &[u8]) -> String {
    String::from_utf8_lossy(bytes).into_owned()
}

/// Three brokers with one shard each, and twelve partitions. The links are slow enough that a Fetch returns several
/// partitions at once.
#[expect(clippy::disallowed_methods, reason = "the test writes files for the program")]
fn scenario(folder: &Path) -> String {
    let file = folder.join("small.toml");
    let lines = [
        "schema = 1",
        "name = 'small'",
        "about = 'A small cluster under a small load.'",
        "cluster = { brokers = 3, timers = 'fast', config = { 'min.insync.replicas' = 2, 'wavetank.shards' = 1 } }",
        "hardware = { profile = 'ideal', link = { latency = '2ms' } }",
        "topics.orders = { partitions = 12, replicas = 3 }",
        "load.writers = { produce = 'orders', clients = 8, rate = '2k/s', record = '100B', acks = 'all' }",
        "timeline = { phases = [{ name = 'steady', for = '2s' }] }",
        "expect = { safety = 'all' }",
    ];
    std::fs::write(&file, lines.join("\n")).unwrap();
    file.to_str().unwrap().to_owned()
}

/// Runs one seed twice with an injected bug, and returns the output.
fn twice(plant: &str) -> String {
    let folder = tempfile::tempdir().unwrap();
    let file = scenario(folder.path());
    let out = folder.path().to_str().unwrap();
    let run = simctl(&["run", &file, "--seed", "7", "--twice", "-q", "--plant", plant, "--out", out]);
    let printed = text(&run.stdout);
    assert_eq!(run.status.code(), Some(5), "{printed}{}", text(&run.stderr));
    printed
}

/// Asserts that the first line names the event, and that the output shows common events and those of both runs.
fn assert_names_the_event(printed: &str) {
    let first = printed.lines().next().unwrap_or_default();
    assert!(first.starts_with("FAIL   small  seed 7  two runs differ "), "{printed}");
    assert!(first.contains("event "), "{printed}");
    for label in ["  both    ", "  first   ", "  second  "] {
        assert!(printed.lines().any(|line| line.starts_with(label)), "no {label}\n{printed}");
    }
    // The common events have rising numbers.
    let numbers: Vec<u64> = printed
        .lines()
        .skip_while(|line| !line.starts_with("  both"))
        .take_while(|line| !line.starts_with("  first"))
        .filter_map(|line| line[9..].trim_start().split("  ").next()?.replace(' ', "").parse().ok())
        .collect();
    assert!(!numbers.is_empty() && numbers.is_sorted(), "{numbers:?}\n{printed}");
}

#[test]
fn an_order_by_address_is_found() {
    assert_names_the_event(&twice("order_by_address"));
}

#[test]
fn a_hasher_without_a_seed_is_found() {
    assert_names_the_event(&twice("default_hasher"));
}

#[test]
fn entropy_from_the_kernel_is_found() {
    assert_names_the_event(&twice("stray_entropy"));
}

#[test]
fn a_sweep_with_repeated_seeds_finds_nondeterminism() {
    let folder = tempfile::tempdir().unwrap();
    let file = scenario(folder.path());
    let out = folder.path().to_str().unwrap();
    let sweep = |more: &[&str]| {
        let mut arguments = vec!["sweep", &file, "--seeds", "1..5", "--double-run", "50%", "--out", out];
        arguments.extend(more);
        simctl(&arguments)
    };
    let clean = sweep(&[]);
    assert_eq!(clean.status.code(), Some(0), "{}", text(&clean.stdout));
    assert!(text(&clean.stdout).contains("0 nondeterministic (2 run twice)"), "{}", text(&clean.stdout));
    let planted = sweep(&["--plant", "stray_entropy"]);
    let printed = text(&planted.stdout);
    assert_eq!(planted.status.code(), Some(5), "{printed}");
    assert!(printed.contains("2 nondeterministic (2 run twice)"), "{printed}");
    assert!(printed.contains("two runs differ "), "{printed}");
    assert!(printed.contains("--seed 2 --plant stray_entropy --twice\n"), "{printed}");
}
