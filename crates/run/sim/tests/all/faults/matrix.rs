//! The nightly single-fault matrix, `scripts/check/fault-matrix`, covers every fault.

use scenario::{fault_is_here, fault_words};

const ROWS: &str = include_str!("../../../../../../scripts/check/fault-matrix.d/faults.toml");

#[test]
fn every_fault_has_a_row_in_the_matrix() {
    let rows: toml::Table = ROWS.parse().unwrap();
    let faults = fault_words().filter(|word| fault_is_here(word) && *word != "heal");
    let missing: Vec<&str> = faults.filter(|word| !rows.contains_key(*word)).collect();
    assert!(missing.is_empty(), "add rows for {missing:?} to scripts/check/fault-matrix.d/faults.toml");
}
