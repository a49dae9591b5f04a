//! The figures by which runs are compared, each with its name, its unit and its meaning.

use std::collections::BTreeMap;

use report::measure::{Measured, PhaseRow, Totals};
use report::{Usage, duration, rate};
use serde::Deserialize;
use serde_json::{Value, json};

/// The figures of a run by their keys. They have few digits, so that they read back from JSON exactly.
pub type Figures = BTreeMap<String, f64>;

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Unit {
    Micros,
    PerSecond,
    Count,
}

impl Unit {
    pub fn show(self, value: f64) -> String {
        let digits =
            if value.fract() == 0.0 { 0 } else { (2.0 - value.abs().log10().floor()).clamp(0.0, 6.0) as usize };
        match self {
            Self::Micros if value > 0.0 && value < 100.0 => format!("{value:.digits$}us"),
            Self::Micros if (1e3..1e4).contains(&value) => format!("{:.2}ms", value / 1e3),
            Self::Micros => duration((value * 1e3) as u64),
            Self::PerSecond => rate(value),
            Self::Count => format!("{value:.digits$}"),
        }
    }

    /// The unit in JSON and CSV files.
    pub const fn word(self) -> &'static str {
        match self {
            Self::Micros => "us",
            Self::PerSecond => "per_s",
            Self::Count => "count",
        }
    }
}

/// One kind of figure. More of a rate is better, and more of anything else is worse.
#[derive(Debug, Clone)]
pub struct Kind {
    pub key: String,
    pub unit: Unit,
    pub meaning: String,
}

const KINDS: &[(&str, Unit, &str)] = &[
    ("offered", Unit::PerSecond, "Records a second that were to be sent"),
    ("throughput", Unit::PerSecond, "Records a second that were acknowledged"),
    ("capacity", Unit::PerSecond, "The last step of the ramp that was not saturated"),
    ("p50", Unit::Micros, "The median time from the intended send to the acknowledgement, of the worst load and phase"),
    ("p90", Unit::Micros, "90 % of the records took at most this long"),
    ("p99", Unit::Micros, "99 % of the records took at most this long"),
    ("p99.9", Unit::Micros, "99.9 % of the records took at most this long"),
    (
        "e2e-p99",
        Unit::Micros,
        "From the intended send to a consumer, for 99 % of the records of the worst load and phase",
    ),
    ("outage", Unit::Micros, "The longest time in which a partition acknowledged nothing after a fault"),
    ("no-progress", Unit::Micros, "The longest time in which records of a partition waited and a group read none"),
    ("rebalance-time", Unit::Micros, "The time of all rebalances of groups that began after the first fault"),
    ("roll-time", Unit::Micros, "How long a rolling restart took"),
    ("errors", Unit::Count, "Records that failed or got no response"),
    ("lost", Unit::Count, "Acknowledged records that are gone at the end"),
    ("expired", Unit::Count, "Acknowledged records that were deleted before a consumer had read them"),
    ("fencings", Unit::Count, "How often a broker was fenced"),
    ("leader-changes", Unit::Count, "How often a partition got another leader"),
    ("isr-shrinks", Unit::Count, "How often an ISR lost a member"),
    ("elections", Unit::Count, "How often the active controller changed"),
    ("syncs", Unit::Count, "Fsyncs for each acknowledged record"),
    ("requests", Unit::Count, "Requests of all hosts for each acknowledged record"),
    ("network-bytes", Unit::Count, "Bytes on the network for each acknowledged record"),
    ("disk-bytes", Unit::Count, "Bytes written to files for each acknowledged record"),
    ("events", Unit::Count, "Events of the simulated world for each acknowledged record"),
    ("cpu", Unit::Micros, "CPU time of all nodes for each acknowledged record"),
    ("client-cpu", Unit::Micros, "CPU time of all clients for each acknowledged record"),
    ("sync-time", Unit::Micros, "The mean time of an fsync, with its wait"),
];

/// All kinds, in the order of reports.
pub fn kinds() -> impl Iterator<Item = Kind> {
    let services = runtime::Work::WORDS.iter().map(|(word, _)| Kind {
        key: format!("service-{word}"),
        unit: Unit::Micros,
        meaning: format!("The mean CPU time of a node for the work `{word}`"),
    });
    KINDS
        .iter()
        .map(|(key, unit, meaning)| Kind { key: (*key).to_owned(), unit: *unit, meaning: (*meaning).to_owned() })
        .chain(services)
}

/// The key of a figure, given any of its names.
pub fn key_of(name: &str) -> &str {
    match name {
        "unavailable" => "outage",
        "e2e.p99" => "e2e-p99",
        "p999" => "p99.9",
        _ => name.strip_prefix("produce.").map_or(name, key_of),
    }
}

/// The kinds with these keys.
pub fn some(keys: &[&str]) -> Vec<Kind> {
    kinds().filter(|kind| keys.contains(&kind.key.as_str())).collect()
}

/// The figures of the measured phases of a run. A run against real brokers has no `usage`.
pub fn of(measured: &Measured, usage: Option<&Usage>) -> Figures {
    let Measured { phases, faults, ramps, lost, groups, .. } = measured;
    let groups = Vec::from_iter(groups.iter().map(|it| json!({ "stalls": it.stalls, "rebalances": it.rebalances })));
    let measured = json!({ "phases": phases, "faults": faults, "ramps": ramps, "lost": lost, "groups": groups });
    of_json(&json!({ "measured": measured, "usage": usage }))
}

/// The same from a `result.json`. That of an older release gives fewer.
pub fn of_json(result: &Value) -> Figures {
    fn rows(list: &Value) -> impl Iterator<Item = &Value> {
        list.as_array().into_iter().flatten()
    }
    let measured = &result["measured"];
    let usage = &result["usage"];
    let phases = Vec::<PhaseRow>::deserialize(&measured["phases"]).unwrap_or_default();
    let totals = Totals::of(phases.iter().filter(|row| row.measured));
    let latency = totals.latency;
    let acked = totals.acked as f64;

    let mut figures = Figures::new();
    let mut add = |key: &str, value: Option<f64>, by: f64| {
        figures.extend(value.filter(|_| by > 0.0).map(|value| (key.to_owned(), (value / by * 1e6).round() / 1e6)));
    };
    add("offered", Some(totals.offered as f64), totals.seconds);
    add("throughput", Some(acked), totals.seconds);
    add("capacity", rows(&measured["ramps"]).last().and_then(|ramp| ramp["capacity_per_s"].as_f64()), 1.0);
    for (key, us) in
        [("p50", latency.p50_us), ("p90", latency.p90_us), ("p99", latency.p99_us), ("p99.9", latency.p999_us)]
    {
        add(key, (latency.samples > 0).then_some(us as f64), 1.0);
    }
    add("e2e-p99", (totals.e2e.samples > 0).then_some(totals.e2e.p99_us as f64), 1.0);
    add("outage", rows(&measured["faults"]).filter_map(|row| row["unavailable_ns"].as_f64()).reduce(f64::max), 1e3);
    let rolls = rows(&measured["faults"]).filter(|row| row["kind"] == "roll");
    add(
        "roll-time",
        rolls.filter_map(|row| Some(row["end_ns"].as_f64()? - row["start_ns"].as_f64()?)).reduce(f64::max),
        1e3,
    );
    let of_groups = |list: &'static str| rows(&measured["groups"]).flat_map(move |group| rows(&group[list]));
    add("no-progress", of_groups("stalls").filter_map(|row| row["length_ns"].as_f64()).reduce(f64::max), 1e3);
    let first_fault = rows(&measured["faults"]).filter_map(|row| row["start_ns"].as_f64()).reduce(f64::min);
    let rebalances = Vec::from_iter(
        of_groups("rebalances").filter_map(|row| Some((row["start_ns"].as_f64()?, row["end_ns"].as_f64()?))),
    );
    let since = |fault| rebalances.iter().filter(|it| it.0 >= fault).fold(0.0, |sum, (start, end)| sum + end - start);
    // Each group has a first rebalance. Without it they were not observed.
    add("rebalance-time", first_fault.filter(|_| !rebalances.is_empty()).map(since), 1e3);
    add("lost", measured["lost"].as_f64(), 1.0);
    let expired = phases.iter().zip(rows(&usage["delivery"]["phases"])).filter(|(row, _)| row.measured);
    add("expired", expired.filter_map(|(_, more)| more["expired"].as_f64()).reduce(|sum, it| sum + it), 1.0);
    add("errors", Some(totals.errors as f64), 1.0);
    for (key, event) in [
        ("fencings", "fenced"),
        ("leader-changes", "leader_changed"),
        ("isr-shrinks", "isr_shrunk"),
        ("elections", "controller_changed"),
    ] {
        let times = rows(&usage["happened"]).find(|row| row[0] == event).and_then(|row| row[1].as_f64());
        add(key, usage.is_object().then_some(times.unwrap_or(0.0)), 1.0);
    }
    for key in ["syncs", "requests", "network-bytes", "disk-bytes", "events"] {
        // Only a simulated world counts these.
        add(key, usage[key.replace('-', "_")].as_f64().filter(|_| usage["real"].is_null()), acked);
    }
    add("sync-time", usage["sync_ns"].as_f64(), usage["syncs"].as_f64().unwrap_or(0.0) * 1e3);
    let work = |of: &'static str| rows(&usage["work"]).filter(move |row| row["of"] == of);
    for (key, of) in [("cpu", "nodes"), ("client-cpu", "clients")] {
        add(key, work(of).filter_map(|row| row["cpu_ns"].as_f64()).reduce(|sum, it| sum + it), acked * 1e3);
    }
    for row in work("nodes") {
        add(
            &format!("service-{}", row["kind"].as_str().unwrap_or_default()),
            row["cpu_ns"].as_f64(),
            row["times"].as_f64().unwrap_or(0.0) * 1e3,
        );
    }
    figures
}

/// The least, the median and the largest value of a figure in these runs.
pub fn range<'a>(runs: impl IntoIterator<Item = &'a Figures>, key: &str) -> Option<[f64; 3]> {
    let mut values: Vec<f64> = runs.into_iter().filter_map(|run| run.get(key).copied()).collect();
    values.sort_by(f64::total_cmp);
    Some([*values.first()?, values[(values.len() - 1) / 2].midpoint(values[values.len() / 2]), *values.last()?])
}
