//! What the charts of a benchmark need from a run besides its metrics. Journals leave it out, to stay small.

use collections::{SortedMap, SortedSet};
use report::measure::bottleneck::Bottleneck;
use report::metrics::{self, Amount, Amounts};
use report::{KafkaRisk, StoredResult};
use serde::{Deserialize, Serialize};

const MAX_RAMP_STEPS: usize = 500;

#[derive(Clone, Debug, Default, Serialize, Deserialize)]
#[serde(default)]
pub struct RunDetails {
    /// The largest number of latency samples of a workload in a measured phase.
    pub samples: Option<u64>,
    /// `p99.99` and `e2e-p99.99`, which the metric table does not have.
    pub tail: Amounts,
    /// `throughput`, `mb`, `p50` and `p99` in each step of the last ramp.
    pub steps: Vec<Amounts>,
    pub bottleneck: Option<Bottleneck>,
    /// Consumed records for each acknowledged one in the measured phases, for the producer workload whose consumers are
    /// furthest behind. `None` without consumers.
    pub consumed_share: Option<f64>,
    /// The part of a reduced run that gave each metric, and the same in a sentence.
    pub sources: SortedMap<String, String>,
    pub sources_caption: Option<String>,
    /// What the metrics of a run on real brokers depend on, by subject.
    pub notes: Vec<(String, String)>,
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub kafka_risks: Vec<KafkaRisk>,
}

impl RunDetails {
    pub fn of(result: &StoredResult) -> Self {
        let mut details = Self {
            steps: ramp_steps(result),
            bottleneck: result.usage.as_ref().and_then(|usage| Bottleneck::worst(&usage.bottlenecks)).cloned(),
            consumed_share: consumed_share(result),
            sources_caption: result.sources_caption(),
            notes: result.real().map(|real| real.notes.clone()).unwrap_or_default(),
            kafka_risks: result.kafka_risks.clone(),
            ..Self::default()
        };
        for key in metrics::of_result(result).into_keys() {
            details.sources.extend(result.source_of(&key).map(|source| (key, source.to_string())));
        }

        for row in result.measured.phases.iter().filter(|row| row.measured) {
            details.samples = details.samples.max(Some(row.latency.samples));
            for (key, latency) in [("p99.99", row.latency), ("e2e-p99.99", row.e2e)] {
                if latency.samples > 0 {
                    let amount = Amount { value: latency.p9999_us as f64, is_lower_bound: latency.censored > 0 };
                    let worst = details.tail.entry(key.to_owned()).or_insert(amount);
                    *worst = worst.max(amount);
                }
            }
        }
        details
    }
}

/// Both counts come from the same bins, because a phase need not begin or end with a bin.
fn consumed_share(result: &StoredResult) -> Option<f64> {
    let rows = result.measured.phases.iter().filter(|row| row.measured && row.e2e.samples > 0);
    let measured = SortedSet::from_iter(rows.map(|row| (&row.load, &row.phase)));
    let mut counts: SortedMap<&str, (u64, u64)> = SortedMap::new();
    for bin in result.measured.bins.iter().filter(|bin| measured.contains(&(&bin.load, &bin.phase))) {
        let (consumed, acked) = counts.entry(&bin.load).or_default();
        *consumed += bin.consumed;
        *acked += bin.acked;
    }
    let with_records = counts.values().filter(|(_, acked)| *acked > 0);
    with_records.map(|&(consumed, acked)| consumed as f64 / acked as f64).reduce(f64::min)
}

fn ramp_steps(result: &StoredResult) -> Vec<Amounts> {
    let Some(ramp) = result.measured.ramps.iter().flatten().last() else { return Vec::new() };
    let mut steps = Vec::new();
    for step in ramp.steps.iter().take(MAX_RAMP_STEPS) {
        let Some(throughput) = step.acked_per_s else { continue };
        let mut amounts = Amounts::from([("throughput".to_owned(), Amount::exact(throughput))]);
        amounts.extend(ramp.record_bytes.map(|bytes| ("mb".to_owned(), Amount::exact(throughput * bytes / 1e6))));
        for (key, micros) in [("p50", step.latency.p50_us), ("p99", step.latency.p99_us)] {
            amounts.insert(key.to_owned(), Amount { value: micros as f64, is_lower_bound: step.latency.censored > 0 });
        }
        steps.push(amounts);
    }
    steps
}
