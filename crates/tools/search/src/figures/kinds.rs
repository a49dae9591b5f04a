//! The figures by which runs are compared, each with its name, its unit and its meaning.

use report::{duration, percent, rate};

use crate::amount::Amount;

/// The family of the objectives whose metric is no figure of whole runs.
pub const OBJECTIVES: &str = "objectives";
/// What the key of an objective begins with.
const OBJECTIVE: &str = "slo: ";

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Unit {
    Micros,
    PerSecond,
    Count,
    Percent,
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
            Self::Percent => percent(value / 100.0),
        }
    }

    pub fn show_amount(self, amount: Amount) -> String {
        amount.show(|value| self.show(value))
    }

    /// The unit in JSON and CSV files.
    pub const fn word(self) -> &'static str {
        match self {
            Self::Micros => "us",
            Self::PerSecond => "per_s",
            Self::Count => "count",
            Self::Percent => "percent",
        }
    }
}

/// One kind of figure: of a whole run (`p99`), of a load (`p99(shop)`), or of an objective (`slo: p99 in sale`).
#[derive(Debug, Clone)]
pub struct Kind {
    pub key: String,
    pub unit: Unit,
    pub meaning: String,
    /// The key of the figure of whole runs that measures the same, or else [`OBJECTIVES`].
    pub family: String,
}

impl Kind {
    /// The kind of a load's or an objective's figure.
    pub(super) fn of_part(key: &str) -> Option<Self> {
        let Some(figure) = key.strip_prefix(OBJECTIVE) else {
            let (family, load) = key.strip_suffix(')')?.split_once('(')?;
            let whole = KINDS.iter().find(|kind| kind.key == family)?;
            let meaning = format!("As {family}, of {load} alone");
            return Some(Self { key: key.to_owned(), unit: whole.unit, meaning, family: family.to_owned() });
        };
        let metric = key_of(figure.split([' ', '(']).next()?);
        let whole = KINDS.iter().find(|kind| kind.key == metric);
        let unit = match (whole, metric) {
            (Some(whole), _) => whole.unit,
            (None, "availability") => Unit::Percent,
            (None, _) if is_count(figure) => Unit::Count,
            (None, _) => Unit::Micros,
        };
        let family = whole.map_or(OBJECTIVES, |whole| whole.key).to_owned();
        Some(Self { key: key.to_owned(), unit, meaning: "The figure that an SLO judges".to_owned(), family })
    }

    pub fn is_of_run(&self) -> bool {
        self.key == self.family
    }

    pub fn is_of_objective(&self) -> bool {
        self.key.starts_with(OBJECTIVE)
    }

    pub fn is_of_load(&self) -> bool {
        !self.is_of_run() && !self.is_of_objective()
    }

    /// More of a rate or of availability is better, and more of anything else is worse.
    pub const fn is_more_better(&self) -> bool {
        matches!(self.unit, Unit::PerSecond | Unit::Percent)
    }
}

/// Whether the left side of an objective is a number of records or events.
fn is_count(figure: &str) -> bool {
    scenario::slo::read(&format!("{figure} <= 1")).is_ok_and(|slo| slo.metric.is_count())
}

/// The key of a figure of one load or group.
pub(super) fn load_key(family: &str, load: &str) -> String {
    format!("{family}({load})")
}

/// The key of an objective's figure. It lacks the limit, so runs with different limits can be compared.
pub(super) fn objective_key(objective: &str) -> String {
    let figure = objective.find(['<', '>', '=']).map_or(objective, |end| &objective[..end]);
    format!("{OBJECTIVE}{}", figure.split_whitespace().collect::<Vec<_>>().join(" "))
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
    fixed("lag", Unit::Count, "The most records of a topic that its slowest reader had still to read"),
    fixed("outage", Unit::Micros, "The longest time in which a partition acknowledged nothing after a fault"),
    fixed("recovered", Unit::Micros, "The longest time from a fault until clients were served as before"),
    fixed("not-recovered", Unit::Count, "1 for a run in which no recovery from the last fault was seen, and else 0"),
    fixed("no-progress", Unit::Micros, "The longest time in which records of a partition waited and a group read none"),
    fixed("rebalance-time", Unit::Micros, "The time of all rebalances of groups that began after the first fault"),
    fixed("roll-time", Unit::Micros, "How long a rolling restart took"),
    fixed("errors", Unit::Count, "Records that failed or got no response"),
    fixed("lost", Unit::Count, "Acknowledged records that are gone at the end"),
    fixed("expired", Unit::Count, "Acknowledged records that were deleted before a consumer had read them"),
    fixed("evicted", Unit::Count, "How often a member left its group because a poll took too long"),
    fixed("repeated", Unit::Count, "How often a member got a record that its group had read before"),
    fixed("redelivered", Unit::Count, "How often a share group got a record with a delivery count above 1"),
    fixed("archived", Unit::Count, "Records that a share group gave up although no member had finished them"),
    fixed("crashes", Unit::Count, "How often a member crashed at a record, or at a position that is out of range"),
    fixed("fencings", Unit::Count, "How often a broker was fenced"),
    fixed("leader-changes", Unit::Count, "How often a partition got another leader"),
    fixed("isr-shrinks", Unit::Count, "How often an ISR lost a member"),
    fixed("elections", Unit::Count, "How often the active controller changed"),
    fixed("syncs", Unit::Count, "Fsyncs for each acknowledged record"),
    fixed("requests", Unit::Count, "Requests of all hosts for each acknowledged record"),
    fixed("network-bytes", Unit::Count, "Bytes on the network for each acknowledged record"),
    fixed("cross-rack-gb", Unit::Count, "GB between racks in a month, at the rate of the measured phases"),
    fixed("cross-rack-cost", Unit::Count, "What the bytes between racks cost in a month, at the price of the scenario"),
    fixed("disk-bytes", Unit::Count, "Bytes written to files for each acknowledged record"),
    fixed("events", Unit::Count, "Events of the simulated world for each acknowledged record"),
    fixed("cpu", Unit::Micros, "CPU time of all nodes for each acknowledged record"),
    fixed("client-cpu", Unit::Micros, "CPU time of all clients for each acknowledged record"),
    fixed("sync-time", Unit::Micros, "The mean time of an fsync, with its wait"),
];

/// The kinds of whole runs, in the order of reports.
pub fn kinds() -> impl Iterator<Item = Kind> {
    let services = runtime::Work::WORDS.iter().map(|(word, _)| Kind {
        key: format!("service-{word}"),
        unit: Unit::Micros,
        meaning: format!("The mean CPU time of a node for the work `{word}`"),
        family: format!("service-{word}"),
    });
    KINDS
        .iter()
        .map(|kind| Kind {
            key: kind.key.to_owned(),
            unit: kind.unit,
            meaning: kind.meaning.to_owned(),
            family: kind.key.to_owned(),
        })
        .chain(services)
}

/// The key of a figure, given any of its names.
pub fn key_of(name: &str) -> &str {
    match name {
        "unavailable" => "outage",
        "e2e.p99" => "e2e-p99",
        "recover" => "recovered",
        "p999" => "p99.9",
        _ => name.strip_prefix("produce.").or(name.strip_prefix("echo.")).map_or(name, key_of),
    }
}

/// The kinds with these keys.
pub fn some(keys: &[&str]) -> Vec<Kind> {
    kinds().filter(|kind| keys.contains(&kind.key.as_str())).collect()
}
