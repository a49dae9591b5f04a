//! Each application meets its SLOs, and misses one in the variant that its head names.

use super::{simctl, text};

fn answers(name: &str) {
    let out = tempfile::tempdir().unwrap();
    let scenario = format!("applications/{name}");
    let file = text(&simctl(&["list", "--show", &scenario]).stdout);
    let variant = file.lines().find_map(|line| line.strip_prefix("# Fails with: --set ")).expect("a variant");
    for (more, code) in [(&[][..], 0), (&["--set", variant.trim_matches('"')], 3)] {
        let run = simctl(&[&["run", &scenario, "--seed", "42", "--out", out.path().to_str().unwrap()], more].concat());
        assert_eq!(run.status.code(), Some(code), "{}{}", text(&run.stdout), text(&run.stderr));
    }
}

#[test]
fn live_analytics() {
    answers("live-analytics");
}

#[test]
fn fraud_detection() {
    answers("fraud-detection");
}

#[test]
fn log_aggregation() {
    answers("log-aggregation");
}

#[test]
fn sensors() {
    answers("sensors");
}

#[test]
fn social_feed() {
    answers("social-feed");
}
