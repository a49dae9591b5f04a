//! The figures by which runs are compared, each with its name, its unit and its meaning.

use std::collections::BTreeMap;

use report::measure::Totals;
use report::{StoredMeasured, StoredUsage, duration, rate};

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

/// A [`Kind`] that does not depend on the kinds of work.
struct Fixed {
    key: &'static str,
    unit: Unit,
    meaning: &'static str,
}

const fn fixed(key: &'static str, unit: Unit, meaning: &'static str) -> Fixed {
    Fixed { key, unit, meaning }
}

const KINDS: &[Fixed] = &[
    fixed("offered", Unit::PerSecond, "Records a second that were to be sent"),
    fixed("throughput", Unit::PerSecond, "Records a second that were acknowledged"),
    fixed("capacity", Unit::PerSecond, "The last step of the ramp that was not saturated"),
    fixed(
        "p50",
        Unit::Micros,
        "The median time from the intended send to the acknowledgement, of the worst load and phase",
    ),
    fixed("p90", Unit::Micros, "90 % of the records took at most this long"),
    fixed("p99", Unit::Micros, "99 % of the records took at most this long"),
    fixed("p99.9", Unit::Micros, "99.9 % of the records took at most this long"),
    fixed(
        "e2e-p99",
        Unit::Micros,
        "From the intended send to a consumer, for 99 % of the records of the worst load and phase",
    ),
    fixed("outage", Unit::Micros, "The longest time in which a partition acknowledged nothing after a fault"),
    fixed("no-progress", Unit::Micros, "The longest time in which records of a partition waited and a group read none"),
    fixed("rebalance-time", Unit::Micros, "The time of all rebalances of groups that began after the first fault"),
    fixed("roll-time", Unit::Micros, "How long a rolling restart took"),
    fixed("errors", Unit::Count, "Records that failed or got no response"),
    fixed("lost", Unit::Count, "Acknowledged records that are gone at the end"),
    fixed("expired", Unit::Count, "Acknowledged records that were deleted before a consumer had read them"),
    fixed("fencings", Unit::Count, "How often a broker was fenced"),
    fixed("leader-changes", Unit::Count, "How often a partition got another leader"),
    fixed("isr-shrinks", Unit::Count, "How often an ISR lost a member"),
    fixed("elections", Unit::Count, "How often the active controller changed"),
    fixed("syncs", Unit::Count, "Fsyncs for each acknowledged record"),
    fixed("requests", Unit::Count, "Requests of all hosts for each acknowledged record"),
    fixed("network-bytes", Unit::Count, "Bytes on the network for each acknowledged record"),
    fixed("disk-bytes", Unit::Count, "Bytes written to files for each acknowledged record"),
    fixed("events", Unit::Count, "Events of the simulated world for each acknowledged record"),
    fixed("cpu", Unit::Micros, "CPU time of all nodes for each acknowledged record"),
    fixed("client-cpu", Unit::Micros, "CPU time of all clients for each acknowledged record"),
    fixed("sync-time", Unit::Micros, "The mean time of an fsync, with its wait"),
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
        .map(|kind| Kind { key: kind.key.to_owned(), unit: kind.unit, meaning: kind.meaning.to_owned() })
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

/// The figures of the measured phases of a run. One that the run does not have is absent: `bench` has no `usage` of
/// real brokers, and older releases stored less.
pub fn of(measured: &StoredMeasured, usage: Option<&StoredUsage>) -> Figures {
    let mut figures = Figures::new();
    let totals = Totals::of(measured.phases.iter().filter(|row| row.measured));
    add_loads(&mut figures, measured, &totals);
    add_faults(&mut figures, measured);
    if let Some(usage) = usage {
        add_events(&mut figures, measured, usage);
        add_costs(&mut figures, usage, totals.acked as f64);
    }
    figures
}

/// Adds `value` divided by `divisor`, unless that is 0.
fn add(figures: &mut Figures, key: &str, value: f64, divisor: f64) {
    if divisor > 0.0 {
        figures.insert(key.to_owned(), (value / divisor * 1e6).round() / 1e6);
    }
}

fn add_loads(figures: &mut Figures, measured: &StoredMeasured, totals: &Totals) {
    add(figures, "offered", totals.offered as f64, totals.seconds);
    add(figures, "throughput", totals.acked as f64, totals.seconds);
    add(figures, "errors", totals.errors as f64, 1.0);
    if let Some(ramp) = measured.ramps.iter().flatten().last() {
        add(figures, "capacity", ramp.capacity_per_s, 1.0);
    }
    let latency = &totals.latency;
    if latency.samples > 0 {
        add(figures, "p50", latency.p50_us as f64, 1.0);
        add(figures, "p90", latency.p90_us as f64, 1.0);
        add(figures, "p99", latency.p99_us as f64, 1.0);
        add(figures, "p99.9", latency.p999_us as f64, 1.0);
    }
    if totals.e2e.samples > 0 {
        add(figures, "e2e-p99", totals.e2e.p99_us as f64, 1.0);
    }
    if let Some(lost) = measured.lost {
        add(figures, "lost", lost as f64, 1.0);
    }
}

fn add_faults(figures: &mut Figures, measured: &StoredMeasured) {
    if let Some(longest) = measured.faults.iter().map(|row| row.unavailable_ns).max() {
        add(figures, "outage", longest as f64, 1e3);
    }
    let rolls = measured.faults.iter().filter(|row| row.span.kind == "roll");
    if let Some(longest) = rolls.map(|row| row.span.end_ns.saturating_sub(row.span.start_ns)).max() {
        add(figures, "roll-time", longest as f64, 1e3);
    }
    let groups = measured.groups.as_deref().unwrap_or_default();
    if let Some(longest) = groups.iter().flat_map(|group| &group.stalls).map(|stall| stall.length_ns).max() {
        add(figures, "no-progress", longest as f64, 1e3);
    }
    let rebalances = Vec::from_iter(groups.iter().flat_map(|group| &group.rebalances));
    // Each group has a first rebalance. Without it they were not observed.
    if !rebalances.is_empty()
        && let Some(first_fault) = measured.faults.iter().map(|row| row.span.start_ns).min()
    {
        let since = rebalances.iter().filter(|rebalance| rebalance.start_ns >= first_fault);
        let total: u64 = since.map(|rebalance| rebalance.end_ns.saturating_sub(rebalance.start_ns)).sum();
        add(figures, "rebalance-time", total as f64, 1e3);
    }
}

fn add_events(figures: &mut Figures, measured: &StoredMeasured, usage: &StoredUsage) {
    if let Some(delivery) = &usage.delivery {
        let phases = measured.phases.iter().zip(&delivery.phases).filter(|(row, _)| row.measured);
        if let Some(expired) = phases.map(|(_, delivered)| delivered.expired).reduce(u64::saturating_add) {
            add(figures, "expired", expired as f64, 1.0);
        }
    }
    for (key, event) in [
        ("fencings", "fenced"),
        ("leader-changes", "leader_changed"),
        ("isr-shrinks", "isr_shrunk"),
        ("elections", "controller_changed"),
    ] {
        add(figures, key, usage.times(event) as f64, 1.0);
    }
}

/// What was used for each acknowledged record, and what each kind of work took.
fn add_costs(figures: &mut Figures, usage: &StoredUsage, acked: f64) {
    // Only a simulated world counts these.
    if usage.real.is_none() {
        add(figures, "syncs", usage.syncs as f64, acked);
        add(figures, "requests", usage.requests as f64, acked);
        add(figures, "network-bytes", usage.network_bytes as f64, acked);
        add(figures, "disk-bytes", usage.disk_bytes as f64, acked);
        add(figures, "events", usage.events as f64, acked);
    }
    add(figures, "sync-time", usage.sync_ns as f64, usage.syncs as f64 * 1e3);
    for (key, of) in [("cpu", "nodes"), ("client-cpu", "clients")] {
        let work = usage.work.iter().filter(|row| row.of == of);
        if let Some(cpu_ns) = work.map(|row| row.cpu_ns).reduce(u64::saturating_add) {
            add(figures, key, cpu_ns as f64, acked * 1e3);
        }
    }
    for row in usage.work.iter().filter(|row| row.of == "nodes") {
        add(figures, &format!("service-{}", row.kind), row.cpu_ns as f64, row.times as f64 * 1e3);
    }
}

/// The least, the median and the largest value of a figure in these runs.
pub fn range<'a>(runs: impl IntoIterator<Item = &'a Figures>, key: &str) -> Option<[f64; 3]> {
    let mut values: Vec<f64> = runs.into_iter().filter_map(|run| run.get(key).copied()).collect();
    values.sort_by(f64::total_cmp);
    Some([*values.first()?, values[(values.len() - 1) / 2].midpoint(values[values.len() / 2]), *values.last()?])
}
