//! The spread of each metric over the runs of one scenario. The terminal, `sweep.json` and the page all show this.

use collections::SortedMap;
use report::metrics::{self, Amount, Amounts, Kind, NotRecovered};
use scenario::metric::{Metric, View};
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

impl Summary {
    /// `requested` has the names of further metrics to show.
    pub fn of(records: &[Record], requested: &[String]) -> Self {
        let requested = Vec::from_iter(requested.iter().filter_map(|name| Kind::parse(name)));
        // A run has many more metrics than a sweep shows, and a sweep may have very many runs.
        let mut is_kept: SortedMap<String, bool> = SortedMap::new();
        let may_be_shown = |kind: Kind| {
            kind.is_shown(View::Sweep, &requested) || kind.metric.is_in(View::Harm) || kind.is(Metric::NotRecovered)
        };
        let mut runs = Vec::new();
        for record in records {
            let Some(line) = &record.line else { continue };
            let kept = amounts_of(line).into_iter().filter(|(key, _)| {
                *is_kept.entry(key.clone()).or_insert_with(|| Kind::parse(key).is_none_or(may_be_shown))
            });
            runs.push((record.seed, Amounts::from_iter(kept)));
        }

        let all: Vec<&Amounts> = runs.iter().map(|(_, amounts)| amounts).collect();
        let mut rows = Vec::new();
        for kind in metrics::distinct_or_requested(&all, &requested) {
            let mut amounts = all.iter().filter_map(|run| run.get(&kind.key));
            let has_harm = kind.metric.is_in(View::Harm) && amounts.any(|amount| amount.value > 0.0);
            if !has_harm && !kind.is_shown(View::Sweep, &requested) {
                continue;
            }

            let mut metric = MetricSamples::default();
            for (seed, amounts) in &runs {
                metric.add(amounts.get(&kind.key).copied(), *seed);
            }
            if let Some(spread) = metric.spread(kind.is_more_better()) {
                rows.push(SummaryRow { kind, spread });
            }
        }
        Self { rows, missing: metrics::explain_missing(&requested, &all), not_recovered: NotRecovered::count(all) }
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
