//! `docs/internals/checks.md`, the checkers and the bugs that can be injected.

use std::path::Path;

use check::{CHECKS, Check};
use probe::PLANTS;

use crate::manual::page::{assert_same, codes, first_column, section, sections};

const PAGE: &str = include_str!("../../../../../../docs/internals/checks.md");

#[test]
fn every_check_has_its_row() {
    let page = sections(PAGE);
    let rows = &section(&page, "The checks").tables[0].rows;
    let listed: Vec<String> = rows.iter().map(|row| format!("{} {}: {}", row[0], codes(&row[1])[0], row[3])).collect();
    let inputs = |check: &Check| check.inputs.iter().map(|input| input.word()).collect::<Vec<_>>().join(", ");
    let known: Vec<String> = CHECKS.iter().map(|it| format!("{} {}: {}", it.id, it.slug, inputs(it))).collect();
    assert_same("checks", listed.iter().map(String::as_str), known.iter().map(String::as_str));
}

#[test]
fn every_check_of_programs_has_its_row() {
    let page = sections(include_str!("../../../../../../docs/reference/program-checks.md"));
    let rows = &section(&page, "The checks").tables[0].rows;
    let listed: Vec<String> = rows.iter().map(|row| format!("{} {}", row[0], codes(&row[1])[0])).collect();
    let known: Vec<String> = scenario::PROGRAM_CHECKS.iter().map(|it| format!("{} {}", it.id, it.slug)).collect();
    assert_same("checks of programs", listed.iter().map(String::as_str), known.iter().map(String::as_str));
}

#[test]
fn the_page_of_histories_names_the_black_box_checks() {
    let page = sections(include_str!("../../../../../../docs/reference/history.md"));
    let findings = check::judge(&history::Run::default());
    let listed = first_column(&section(&page, "What is judged").tables[0]);
    assert_same("black-box checks", listed, findings.checks.iter().map(|check| check.slug));
}

#[test]
fn the_injected_bugs_of_the_page_and_their_scenarios_are_there() {
    let page = sections(PAGE);
    let mut bugs = first_column(&section(&page, "Injected non-determinism").tables[0]);
    for row in &section(&page, "Scenarios that aim at a bug").tables[0].rows {
        let scenario = codes(&row[0])[0];
        let file = Path::new(env!("CARGO_MANIFEST_DIR")).join(format!("../../../scenarios/{scenario}.toml"));
        assert!(file.exists(), "{scenario} is no scenario");
        bugs.extend(codes(&row[1]));
    }
    for bug in bugs {
        assert!(PLANTS.iter().any(|plant| plant.name == bug), "{bug} is no injected bug");
    }
}
