//! Which crates may use which others.

use crate::sources::{crates, read, root};

/// The picture of ARCHITECTURE.md: for each crate the crates of this project that it may use.
const MAY_USE: &[(&str, &[&str])] = &[
    ("protocol", &[]),
    ("probe", &[]),
    ("problem", &[]),
    ("log", &["protocol", "probe"]),
    ("timeline", &["protocol", "probe"]),
    ("raft", &["protocol", "probe", "log", "timeline"]),
    ("metadata", &["protocol", "probe", "log", "timeline"]),
    ("replication", &["protocol", "probe", "log", "timeline"]),
    ("coordinator", &["protocol", "probe", "timeline", "metadata"]),
    ("runtime", &["protocol", "probe"]),
    ("transport", &["protocol", "probe", "runtime"]),
    ("storage", &["protocol", "probe", "runtime", "log"]),
    (
        "broker",
        &[
            "protocol",
            "probe",
            "log",
            "timeline",
            "raft",
            "metadata",
            "replication",
            "coordinator",
            "runtime",
            "transport",
            "storage",
        ],
    ),
    ("server", &["protocol", "problem", "metadata", "runtime", "storage", "transport", "broker"]),
    ("client", &["protocol", "probe", "runtime", "transport"]),
    ("world", &["protocol", "probe", "runtime"]),
    ("harness", &["protocol", "probe", "problem", "runtime", "world", "client", "broker"]),
    ("simctl", &["harness", "server", "probe", "protocol", "runtime"]),
    ("features", &["probe"]),
    ("tidy", &[]),
    ("releases", &[]),
];

/// Crates that decide. They do no IO, so they use no library that could.
const PURE: &[&str] =
    &["protocol", "probe", "problem", "log", "timeline", "raft", "metadata", "replication", "coordinator"];
/// Libraries that do IO.
const IO: &[&str] = &["tokio", "tempfile", "futures-util"];

fn dependencies(name: &str) -> Vec<String> {
    let manifest: toml::Table = read(&root().join("crates").join(name).join("Cargo.toml")).parse().expect("a manifest");
    let table = manifest.get("dependencies").and_then(|table| table.as_table());
    table.map_or(Vec::new(), |table| table.keys().cloned().collect())
}

#[test]
fn crates_use_only_what_the_picture_allows() {
    let ours: Vec<&str> = MAY_USE.iter().map(|(name, _)| *name).collect();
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
