//! What paired and unpaired comparisons share: the names of the sides, the limits, and the lines of scenarios.

use pages::sheet::Table;

use super::arguments::CompareArguments;

/// By how much a figure may get worse unless `--allow` says otherwise.
pub const ALLOWED: f64 = 0.01;
pub const SIDES: [&str; 2] = ["A", "B"];
/// The figures that are shown even if they are the same.
pub const MAIN: &[&str] = &["throughput", "p50", "p99", "e2e-p99", "outage"];

/// The share by which `--allow` lets a figure get worse.
pub fn allowed(arguments: &CompareArguments, key: &str) -> Option<f64> {
    let of = |key: Option<&str>| arguments.allow.iter().rfind(|(of, _)| of.as_deref() == key).map(|(_, share)| *share);
    of(Some(key)).or(of(None))
}

/// The first lines that only one of two scenarios has, each with its table.
pub fn changed_lines(plans: [&str; 2]) -> Option<Table> {
    let lines = plans.map(|plan| {
        let placed = plan.lines().scan("", |table, line| {
            *table = if line.starts_with('[') { line } else { *table };
            Some((*table, line.trim()))
        });
        placed.filter(|(table, line)| table != line && !line.is_empty()).collect::<std::collections::BTreeSet<_>>()
    });
    let only = |side: usize| {
        lines[side]
            .difference(&lines[1 - side])
            .take(20)
            .map(move |(table, line)| format!("{}  {table} {line}", SIDES[side]))
    };
    let below: Vec<String> = (0..2).flat_map(only).collect();
    (!below.is_empty()).then(|| Table { below, ..Table::new("", "What the scenarios differ in", 0, &[]) })
}
