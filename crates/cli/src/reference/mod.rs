//! Generates the reference pages of the manual from the code, and fails if those in `docs/` are stale.

mod cases;
mod checks;
mod commands;
mod errors;
mod markdown;
mod metrics;
mod rules;
mod verdicts;

use std::path::Path;

/// With this variable the test writes the pages instead of comparing them.
const WRITE: &str = "WAVETANK_WRITE_DOCS";

fn command() -> String {
    format!("{WRITE}=1 cargo test -p wavetank-cli --lib reference")
}

#[expect(clippy::disallowed_methods, reason = "the test reads and writes the project's own files")]
fn assert_current(name: &str, body: &str) {
    let body = markdown::relocate_links(body);
    let page = format!("<!-- Generated from the code. To update it: {} -->\n\n{}\n", command(), body.trim_end());
    let path = Path::new(env!("CARGO_MANIFEST_DIR")).join("../../docs/reference/generated").join(name);
    if std::env::var_os(WRITE).is_some() {
        std::fs::write(&path, &page).expect("the page can be written");
    }
    let stored = std::fs::read_to_string(&path).unwrap_or_default();
    let same = stored.lines().zip(page.lines()).take_while(|(stored, new)| stored == new).count();
    assert!(stored.lines().eq(page.lines()), "{name} is stale from line {} on; run: {}", same + 1, command());
}

#[test]
fn the_page_of_commands_is_current() {
    assert_current("commands.md", &commands::page());
}

#[test]
fn the_page_of_verdicts_is_current() {
    assert_current("verdicts.md", &verdicts::page());
}

#[test]
fn the_pages_of_rules_and_reasons_are_current() {
    assert_current("rules.md", &rules::rules_page());
    assert_current("exemptions.md", &rules::reasons_page());
}

#[test]
fn the_page_of_metrics_is_current() {
    assert_current("metrics.md", &metrics::page());
}

#[test]
fn the_page_of_scenario_keys_is_current() {
    assert_current("keys.md", &scenario::key_reference());
}

#[test]
fn the_page_of_faults_is_current() {
    assert_current("faults.md", &scenario::fault_reference());
}

#[test]
fn the_page_of_checks_is_current() {
    assert_current("checks.md", &checks::page());
}

#[test]
fn the_page_of_cases_is_current() {
    assert_current("cases.md", &cases::page());
}

#[test]
fn the_page_of_errors_is_current() {
    assert_current("errors.md", &errors::page());
}
