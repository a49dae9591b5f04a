//! The spread of each metric over the runs of one scenario. The terminal, `sweep.json` and the page all show this.

use collections::SortedMap;
use report::metrics::{self, Amount, Amounts, Kind, NotRecovered};
use scenario::metric::View;
use serde_json::{Value, json};

use super::metrics::{MetricSamples, Spread};
use super::record::Record;
use crate::run_summary::RunSummary;

#[derive(Clone, Debug)]
pub struct SummaryRow {
    pub kind: Kind,
    pub spread: Spread,
}

#[derive(Clone, Debug, Default)]
pub struct Summary {
    pub rows: Vec<SummaryRow>,
    /// A sentence for each requested metric that no run has.
    pub missing: Vec<String>,
    pub not_recovered: NotRecovered,
}

/// The metrics of a line. One of the first release has only three, under other keys.
fn amounts_of(line: &RunSummary) -> Amounts {
    let mut amounts = line.amounts();
    for (key, value) in [
        ("throughput", line.throughput),
        ("p99", line.latency.map(|latency| latency.p99_us as f64)),
        ("outage", line.unavailable_ns.map(|ns| ns as f64 / 1e3)),
    ] {
        match value {
            Some(value) => {
                amounts.entry(key.to_owned()).or_insert(Amount::exact(value));
            }
            // A run without sends has no throughput.
            None => {
                amounts.remove(key);
            }
        }
    }
    amounts
}

/// The values of one metric in all runs.
struct Column {
    kind: Kind,
    /// Whether a sweep can show the metric. Otherwise its values are not kept.
    may_be_shown: bool,
    samples: MetricSamples,
    has_harm: bool,
    /// Whether it has differed from the same metric of all loads together. `None` before the first run.
    has_differed: Option<bool>,
}

impl Column {
    fn of(key: &str, requested: &[Kind]) -> Option<Self> {
        let kind = Kind::parse(key)?;
        let may_be_shown = kind.is_shown(View::Sweep, requested) || kind.metric.is_in(View::Harm);
        Some(Self { kind, may_be_shown, samples: MetricSamples::default(), has_harm: false, has_differed: None })
    }

    /// Returns whether this run is the first to have the metric, or the first in which it differs.
    fn add(&mut self, run: &Amounts, seed: u64) -> bool {
        let amount = run.get(&self.kind.key);
        if self.may_be_shown {
            self.samples.add(amount.copied(), seed);
            self.has_harm |= self.kind.metric.is_in(View::Harm) && amount.is_some_and(|it| it.value > 0.0);
        }

        let differs = self.kind.is_of_load() && run.get(&self.kind.family) != amount;
        let before = self.has_differed;
        self.has_differed = before.max(Some(differs));
        self.has_differed != before
    }
}

impl Summary {
    /// `requested` has the names of further metrics to show.
    pub fn of(records: &[Record], requested: &[String]) -> Self {
        let requested = Vec::from_iter(requested.iter().filter_map(|name| Kind::parse(name)));
        let mut columns: SortedMap<String, Option<Column>> = SortedMap::new();
        let mut not_recovered = NotRecovered::default();
        // A sweep may have very many runs. Those that are the first to show something suffice to choose the metrics.
        let mut examples = Vec::new();
        for (seed, line) in records.iter().filter_map(|record| Some((record.seed, record.line.as_ref()?))) {
            let amounts = amounts_of(line);
            not_recovered.add(&amounts);

            let mut is_example = false;
            for key in amounts.keys() {
                if let Some(column) = columns.entry(key.clone()).or_insert_with(|| Column::of(key, &requested)) {
                    is_example |= column.add(&amounts, seed);
                }
            }
            if is_example {
                examples.push(amounts);
            }
        }

        let examples = Vec::from_iter(&examples);
        let mut rows = Vec::new();
        for kind in metrics::distinct_or_requested(&examples, &requested) {
            if let Some(Some(column)) = columns.get(&kind.key)
                && (column.has_harm || kind.is_shown(View::Sweep, &requested))
                && let Some(spread) = column.samples.spread(kind.is_more_better())
            {
                rows.push(SummaryRow { kind, spread });
            }
        }
        Self { rows, missing: metrics::explain_missing(&requested, &examples), not_recovered }
    }

    pub fn spread(&self, key: &str) -> Option<&Spread> {
        self.rows.iter().find(|row| row.kind.key == key).map(|row| &row.spread)
    }

    /// `None` if all runs that can tell have recovered.
    pub fn not_recovered_sentence(&self) -> Option<String> {
        let NotRecovered { runs, of } = self.not_recovered;
        (runs > 0).then(|| format!("{runs} of {of} runs did not recover from their last fault before traffic ended"))
    }

    /// Adds the keys `figures` and `not_recovered` to an object. Only metrics of whole runs and of SLOs have
    /// their percentiles.
    pub fn add_to(&self, object: &mut Value) {
        let mut rows = Vec::new();
        for row @ SummaryRow { kind, spread } in &self.rows {
            let mut json = if kind.is_of_load() { spread.json() } else { spread.json_with_percentiles() };
            let show = |amount| kind.unit.show_amount(amount);
            json["key"] = kind.key.as_str().into();
            json["name"] = row.name().into();
            json["meaning"] = kind.meaning.as_str().into();
            json["is_harm"] = kind.is_harm().into();
            json["unit"] = kind.unit.word().into();
            json["shown"] =
                json!({ "median": show(spread.median), "p99": show(spread.p99), "worst": show(spread.worst) });
            rows.push(json);
        }
        object["figures"] = rows.into();
        object["not_recovered"] = json!(self.not_recovered);
    }
}

impl SummaryRow {
    /// Its key, in words that a column `p99` does not make ambiguous.
    pub fn name(&self) -> String {
        let key = &self.kind.key;
        if key.starts_with("p99") { format!("produce {key}") } else { key.replacen("e2e-p99", "e2e p99", 1) }
    }
}
