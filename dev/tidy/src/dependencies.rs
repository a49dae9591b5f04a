//! Which crates may use which others.

use crate::sources::{crates, read};

/// Crates without dependencies of ours, which every crate may use.
const FOUNDATION: &[&str] = &["collections", "instrument"];

/// The picture of ARCHITECTURE.md: for each crate the other crates of this project that it may use.
const MAY_USE: &[(&str, &[&str])] = &[
    ("protocol", &[]),
    ("collections", &[]),
    ("instrument", &[]),
    ("probe", &[]),
    ("problem", &[]),
    ("security", &["protocol"]),
    ("tls", &["protocol", "problem", "security", "runtime", "transport"]),
    ("log", &["protocol"]),
    ("timeline", &["protocol"]),
    ("raft", &["protocol", "log", "timeline"]),
    ("metadata", &["protocol", "security", "log", "timeline"]),
    ("replication", &["protocol", "log", "timeline"]),
    ("coordinator", &["protocol", "security", "timeline", "metadata"]),
    ("runtime", &["protocol"]),
    ("transport", &["protocol", "security", "runtime"]),
    ("storage", &["protocol", "runtime", "log"]),
    (
        "broker",
        &[
            "protocol",
            "log",
            "timeline",
            "raft",
            "metadata",
            "replication",
            "coordinator",
            "runtime",
            "transport",
            "storage",
            "security",
            "config",
        ],
    ),
    ("server", &["protocol", "problem", "metadata", "runtime", "storage", "transport", "broker", "security", "tls"]),
    ("client", &["protocol", "runtime", "transport"]),
    ("world", &["protocol", "runtime"]),
    ("program_host", &["protocol", "runtime", "transport", "world"]),
    ("config", &["protocol", "security", "metadata", "coordinator", "runtime", "transport"]),
    ("history", &["protocol", "problem"]),
    ("check", &["protocol", "history"]),
    ("audit", &["protocol", "runtime", "history", "check"]),
    ("transcript", &["protocol", "runtime", "history"]),
    (
        "scenario",
        &["protocol", "security", "probe", "problem", "runtime", "world", "client", "config", "history", "check"],
    ),
    ("load", &["protocol", "security", "runtime", "transport", "client", "history", "check", "scenario"]),
    ("report", &["protocol", "probe", "runtime", "world", "config", "history", "check", "audit", "scenario"]),
    ("program_checks", &["protocol", "runtime", "history", "check", "scenario", "report", "program_host"]),
    ("program_cases", &["protocol", "scenario", "report", "program_checks"]),
    ("fuzzer", &["protocol", "security", "runtime", "transport", "client", "history", "check", "scenario", "load"]),
    ("player", &["protocol", "history", "scenario", "load", "report", "audit", "runtime", "world"]),
    (
        "sim",
        &[
            "fuzzer",
            "security",
            "config",
            "transport",
            "protocol",
            "probe",
            "runtime",
            "world",
            "client",
            "config",
            "broker",
            "history",
            "check",
            "audit",
            "scenario",
            "load",
            "report",
            "player",
            "transcript",
            "program_host",
            "program_checks",
            "program_cases",
        ],
    ),
    (
        "harness",
        &[
            "protocol",
            "runtime",
            "world",
            "client",
            "history",
            "check",
            "audit",
            "scenario",
            "report",
            "real_cluster",
            "sim",
        ],
    ),
    (
        "wavetank",
        &[
            "protocol",
            "runtime",
            "world",
            "client",
            "broker",
            "server",
            "probe",
            "history",
            "check",
            "scenario",
            "report",
            "sim",
            "program_host",
            "tls",
            "explain",
            "shrink",
        ],
    ),
    ("computer", &["report", "runtime", "server"]),
    (
        "explain",
        &[
            "audit",
            "client",
            "history",
            "load",
            "program_host",
            "protocol",
            "report",
            "runtime",
            "scenario",
            "sim",
            "transcript",
            "world",
        ],
    ),
    ("shrink", &["protocol", "report", "scenario"]),
    (
        "search",
        &[
            "computer", "explain", "history", "probe", "problem", "protocol", "report", "runtime", "scenario",
            "server", "shrink", "sim",
        ],
    ),
    ("pages", &["audit", "computer", "explain", "history", "protocol", "report", "runtime", "search"]),
    (
        "gateway",
        &["computer", "pages", "program_host", "protocol", "runtime", "scenario", "server", "sim", "tls", "transport"],
    ),
    (
        "real_cluster",
        &[
            "fuzzer",
            "audit",
            "check",
            "client",
            "computer",
            "history",
            "load",
            "player",
            "problem",
            "protocol",
            "report",
            "runtime",
            "scenario",
            "server",
            "transport",
            "world",
        ],
    ),
    (
        "cli",
        &[
            "audit",
            "check",
            "computer",
            "explain",
            "gateway",
            "history",
            "pages",
            "probe",
            "program_cases",
            "protocol",
            "real_cluster",
            "report",
            "runtime",
            "scenario",
            "search",
            "server",
            "sim",
            "transcript",
            "wavetank",
        ],
    ),
    ("simctl", &["cli", "cargo_features"]),
    ("all_tests", &["simctl"]),
    ("smoke", &[]),
    ("cargo_features", &[]),
    ("tidy", &[]),
    ("releases", &[]),
];

/// Crates that decide. They do no IO, so they use no library that could.
const PURE: &[&str] = &[
    "protocol",
    "collections",
    "instrument",
    "probe",
    "problem",
    "log",
    "timeline",
    "raft",
    "metadata",
    "replication",
    "coordinator",
    "history",
    "check",
    "program_checks",
    "program_cases",
];
/// Libraries that do IO.
const IO: &[&str] = &["tokio", "tempfile", "futures-util"];

fn dependencies(name: &str) -> Vec<String> {
    let manifest: toml::Table = read(&crates()[name].join("Cargo.toml")).parse().expect("a manifest");
    let table = manifest.get("dependencies").and_then(|table| table.as_table());
    table.map_or(Vec::new(), |table| table.keys().cloned().collect())
}

#[test]
fn crates_use_only_what_the_picture_allows() {
    let ours: Vec<&str> = MAY_USE.iter().map(|(name, _)| *name).filter(|name| !FOUNDATION.contains(name)).collect();
    let mut wrong = Vec::new();
    for (name, allowed) in MAY_USE {
        for dependency in dependencies(name) {
            if ours.contains(&dependency.as_str()) && !allowed.contains(&dependency.as_str()) {
                wrong.push(format!("{name} -> {dependency}"));
            }
            if PURE.contains(name) && IO.contains(&dependency.as_str()) {
                wrong.push(format!("{name} decides, and {dependency} does IO"));
            }
        }
    }
    assert!(wrong.is_empty(), "not in the picture of ARCHITECTURE.md: {wrong:#?}");
}

#[test]
fn every_crate_is_in_the_picture() {
    let mut known: Vec<&str> = MAY_USE.iter().map(|(name, _)| *name).collect();
    known.sort_unstable();
    assert_eq!(crates().into_keys().collect::<Vec<_>>(), known);
}
