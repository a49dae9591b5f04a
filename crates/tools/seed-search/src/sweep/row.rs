//! A run as a row of the table of a sweep. `sweep.csv` and the `runs` of `sweep.json` are both made of these rows.

use report::metrics::{self, Amounts};
use report::{csv_line, seconds};
use scenario::metric::View;
use serde_json::{Map, Value};

use super::record::Record;

/// The faults that have a column: all that scenarios can use.
pub(super) fn fault_words() -> impl Iterator<Item = &'static str> {
    scenario::fault_words().filter(|word| scenario::fault_is_here(word) && *word != "heal")
}

/// The columns after `mutated` that every table has, each with the key of its metric.
const METRICS: [(&str, &str); 7] = [
    ("e2e_p99_us", "e2e-p99"),
    ("lag", "lag"),
    ("errors", "errors"),
    ("lost", "lost"),
    ("evicted", "evicted"),
    ("repeated", "repeated"),
    ("not_recovered", "not-recovered"),
];

/// The columns before `mutated` that may have a lower bound, each with the key of its metric.
const BOUNDED: [(&str, &str); 4] =
    [("p50_us", "p50"), ("p99_us", "p99"), ("p999_us", "p99.9"), ("unavailable_s", "outage")];

/// The columns of one table.
pub(super) struct Columns {
    /// In the order of the cells of [`Self::row`].
    names: Vec<String>,
    /// Among them: the keys of the metrics of loads and SLOs.
    parts: Vec<String>,
    /// The last columns: all other metrics that the runs have, under their own names.
    others: Vec<String>,
}

enum Cell {
    /// There is no value, for example for a fault that did not begin. A fault without effect has 0.
    Empty,
    Text(String),
    Count(u64),
    /// A number with the digits that both files have.
    Decimal(String),
}

impl Cell {
    fn text(text: &str) -> Self {
        if text.is_empty() { Self::Empty } else { Self::Text(text.to_owned()) }
    }

    fn count(count: Option<u64>) -> Self {
        count.map_or(Self::Empty, Self::Count)
    }

    fn decimal(digits: Option<String>) -> Self {
        digits.map_or(Self::Empty, Self::Decimal)
    }

    fn number(value: f64) -> Self {
        if value.fract() == 0.0 && value >= 0.0 { Self::Count(value as u64) } else { Self::Decimal(value.to_string()) }
    }

    fn csv(&self) -> String {
        match self {
            Self::Empty => String::new(),
            Self::Text(text) | Self::Decimal(text) => text.clone(),
            Self::Count(count) => count.to_string(),
        }
    }

    fn json(&self) -> Value {
        match self {
            Self::Empty => Value::Null,
            Self::Text(text) => text.as_str().into(),
            Self::Count(count) => (*count).into(),
            Self::Decimal(digits) => digits.parse::<f64>().expect("a number that was formatted here").into(),
        }
    }
}

pub(super) struct Row(Vec<Cell>);

impl Row {
    /// A line of `sweep.csv`.
    pub(super) fn csv(&self) -> String {
        csv_line(&self.0.iter().map(Cell::csv).collect::<Vec<_>>())
    }
}

impl Columns {
    /// The columns for these runs.
    pub(super) fn of(records: &[Record]) -> Self {
        let mut seen = Amounts::new();
        for line in records.iter().filter_map(|record| record.line.as_ref()) {
            seen.extend(line.amounts());
        }
        let mut parts = Vec::new();
        let mut others = Vec::new();
        for kind in metrics::all_in(&[&seen]) {
            if !kind.is_of_run() && kind.is_shown(View::Compare, &[]) {
                parts.push(kind.key);
            } else if !BOUNDED.iter().chain(&METRICS).any(|(_, key)| *key == kind.key) {
                others.push(kind.key);
            }
        }

        let first = "seed verdict signature trace_hash virtual_s wall_ms cpu_ms peak_bytes events acked thr_per_s \
                     p50_us p99_us p999_us unavailable_s recover_s stuck";
        let mut names: Vec<String> = first.split(' ').map(str::to_owned).collect();
        names.extend(fault_words().map(|word| format!("faults_{word}")));
        names.extend(["reached", "group", "mutated"].map(str::to_owned));
        names.extend(METRICS.map(|(name, _)| name.to_owned()));
        names.extend(["recover_after_s", "lower_bounds"].map(str::to_owned));
        names.extend(parts.iter().cloned());
        names.extend(["rule", "fingerprint"].map(str::to_owned));
        // The column `events` is the total of the run.
        names.extend(others.iter().map(|key| if key == "events" { "events-per-record" } else { key }.to_owned()));
        Self { names, parts, others }
    }

    /// The first line of `sweep.csv`.
    pub(super) fn csv_head(&self) -> String {
        csv_line(&self.names)
    }

    /// `group` is the id of the run's group of failures, or empty.
    pub(super) fn row(&self, record: &Record, group: &str) -> Row {
        let line = record.line.as_ref();
        let cost = if record.has_cost() { line } else { None };
        let latency = line.and_then(|line| line.latency);
        let is_bound = |key: &str| line.is_some_and(|line| line.lower_bounds.iter().any(|it| it == key));
        let mut recover = line.and_then(|line| line.recover_ns).map(seconds);
        let recover_after = if is_bound("recovered") { recover.take() } else { None };
        let mut cells = vec![
            Cell::Count(record.seed),
            Cell::text(record.verdict.name()),
            Cell::text(record.signature()),
            line.map_or(Cell::Empty, |line| Cell::text(&line.trace)),
            Cell::decimal(line.map(|line| seconds(line.virtual_ns))),
            Cell::count(record.wall_ms),
            Cell::count(cost.map(|line| (line.cpu_s * 1e3).round_ties_even() as u64)),
            Cell::count(cost.map(|line| line.peak_bytes)),
            Cell::count(line.map(|line| line.events)),
            Cell::count(line.map(|line| line.acked)),
            Cell::decimal(line.and_then(|line| line.throughput).map(|rate| format!("{rate:.3}"))),
            Cell::count(latency.map(|latency| latency.p50_us)),
            Cell::count(latency.map(|latency| latency.p99_us)),
            Cell::count(latency.map(|latency| latency.p999_us)),
            Cell::decimal(line.and_then(|line| line.unavailable_ns).map(seconds)),
            Cell::decimal(recover),
            line.and_then(|line| line.stuck.as_deref()).map_or(Cell::Empty, Cell::text),
        ];
        for word in fault_words() {
            cells.push(Cell::count(line.and_then(|line| line.faults.get(word).copied())));
        }
        cells.push(Cell::count(line.map(|line| line.reached.len() as u64)));
        cells.push(Cell::text(group));
        cells.push(Cell::Count(u64::from(record.mutated)));
        let figures = line.map(|line| line.figures.unpack()).unwrap_or_default();
        let metric = |key: &str| figures.get(key).map_or(Cell::Empty, |it| Cell::number(*it));
        cells.extend(METRICS.map(|(_, key)| metric(key)));
        cells.push(Cell::decimal(recover_after));
        let mut bounds = Vec::new();
        let named_by_key = self.parts.iter().chain(&self.others).map(|key| (&**key, &**key));
        for (name, key) in BOUNDED.into_iter().chain(METRICS).chain(named_by_key) {
            if is_bound(key) {
                bounds.push(name);
            }
        }
        cells.push(Cell::text(&bounds.join("; ")));
        cells.extend(self.parts.iter().map(|key| metric(key)));
        match record.fingerprint() {
            Some(fingerprint) => cells.extend([Cell::text(&fingerprint.rule), Cell::Text(fingerprint.to_string())]),
            None => cells.extend([Cell::Empty, Cell::Empty]),
        }
        cells.extend(self.others.iter().map(|key| metric(key)));
        Row(cells)
    }

    /// An object with a key for each column.
    pub(super) fn json(&self, row: &Row) -> Value {
        self.names.iter().cloned().zip(row.0.iter().map(Cell::json)).collect::<Map<_, _>>().into()
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::run_summary::{Percentiles, RunSummary};
    use crate::sweep::part::tests::part;

    fn row(line: Option<RunSummary>) -> Row {
        Columns::of(&[]).row(&part(vec![line]).records[0], "")
    }

    #[test]
    fn each_row_has_every_column() {
        let columns = Columns::of(&[]);
        for line in [None, Some(RunSummary::default())] {
            assert_eq!(row(line).0.len(), columns.names.len());
        }
        assert!(columns.csv_head().starts_with("seed,verdict,signature,trace_hash,"));
        let last = "e2e_p99_us,lag,errors,lost,evicted,repeated,not_recovered,recover_after_s,lower_bounds";
        assert!(columns.csv_head().ends_with(&format!(",reached,group,mutated,{last},rule,fingerprint\r\n")));
    }

    #[test]
    fn a_recovery_that_was_not_seen_is_not_in_the_column_of_recoveries() {
        let mut line = RunSummary { recover_ns: Some(25_000_000_000), ..RunSummary::default() };
        let cells = |line: &RunSummary| {
            let json = Columns::of(&[]).json(&row(Some(line.clone())));
            ["recover_s", "recover_after_s"].map(|column| json[column].as_f64())
        };
        assert_eq!(cells(&line), [Some(25.0), None]);
        line.lower_bounds.push("recovered".to_owned());
        assert_eq!(cells(&line), [None, Some(25.0)]);
    }

    #[test]
    fn both_files_have_the_same_values_and_hashes_are_text() {
        let row = row(Some(RunSummary {
            signature: "a, \"b\"".into(),
            trace: "12345678".into(),
            virtual_ns: 63_500_000_000,
            latency: Some(Percentiles { p50_us: 1, p99_us: 2, p999_us: 3 }),
            faults: [("kill".to_owned(), 0)].into(),
            ..RunSummary::default()
        }));
        assert!(row.csv().starts_with("1,fail,\"a, \"\"b\"\"\",12345678,63.500000000,,,,0,0,,1,2,3,"), "{}", row.csv());
        let json = Columns::of(&[]).json(&row);
        assert_eq!(json["signature"], "a, \"b\"");
        assert_eq!(json["trace_hash"], "12345678");
        assert_eq!(json["virtual_s"], 63.5);
        assert_eq!(json["p99_us"], 2);
        assert_eq!(json["faults_kill"], 0);
        for absent in ["wall_ms", "cpu_ms", "thr_per_s", "group"] {
            assert_eq!(json.get(absent), Some(&Value::Null), "{absent}");
        }
    }
}
