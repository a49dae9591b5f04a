//! `docs/checks.md`, the checkers and the bugs that can be planted.

use std::path::Path;

use check::NAMES;
use probe::PLANTS;

use crate::manual::page::{assert_same, codes, first_column, section, sections};

const PAGE: &str = include_str!("../../../../../docs/checks.md");

#[test]
fn every_check_has_its_row() {
    let page = sections(PAGE);
    let rows = &section(&page, "The checks").tables[0].rows;
    let told: Vec<String> = rows.iter().map(|row| format!("{} {}", row[0], codes(&row[1])[0])).collect();
    let known: Vec<String> = NAMES.iter().map(|(id, slug)| format!("{id} {slug}")).collect();
    assert_same("checks", told.iter().map(String::as_str), known.iter().map(String::as_str));
}

#[test]
fn every_planted_bug_has_its_row_and_its_scenario() {
    let page = sections(PAGE);
    let bugs = &section(&page, "Planted bugs").tables[0];
    let disorder = &section(&page, "Planted non-determinism").tables[0];
    let told = first_column(bugs).into_iter().chain(first_column(disorder));
    assert_same("planted bugs", told, PLANTS.iter().map(|plant| plant.name));
    let scenario = bugs.head.iter().position(|title| title == "scenario").expect("a column");
    for row in &bugs.rows {
        let file = Path::new(env!("CARGO_MANIFEST_DIR")).join(format!("../../scenarios/{}.toml", row[scenario]));
        assert!(file.exists(), "{} is no scenario", row[scenario]);
    }
}
