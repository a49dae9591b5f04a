//! The metrics of the OpenMessaging Benchmark: all topics together, over the measured phases and for each ten seconds.

use std::ops::Range;

use collections::SortedMap;
use history::counts::{BIN_NS, Counts, Histogram, slot};
use history::{History, SendOutcome};
use protocol::run_time::SECOND;
use scenario::{Load, Scenario, Work};

use crate::measure::consumption::{Consumption, Reader};
use crate::measure::latency::Times;
use crate::measure::rows::Window;

const SAMPLE_NS: u64 = 10 * SECOND;

#[derive(Clone, PartialEq, Eq, Debug)]
pub(crate) struct BenchmarkMetrics {
    pub layout: Layout,
    /// On the run's clock.
    pub time: Range<u64>,
    /// Invariant: there is at least one.
    pub samples: Vec<Sample>,
    /// From when a record was due to its outcome, and to its arrival at each subscription.
    pub publish: Histogram,
    pub end_to_end: Histogram,
    /// What was acknowledged before the first sample and not read by then.
    earlier_backlog: i64,
}

/// The size of a workload. All its topics are like the first one.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Default)]
pub(crate) struct Layout {
    pub topics: usize,
    pub partitions: u32,
    pub message_size: u64,
    pub producers: u32,
    /// The members of one subscription.
    pub consumers: u32,
}

#[derive(Clone, PartialEq, Eq, Debug, Default)]
pub(crate) struct Sample {
    pub length_ns: u64,
    /// What happened in the sample. A record is consumed once by each subscription.
    pub published: u64,
    pub errors: u64,
    pub consumed: u64,
    /// The published records, once for each subscription that has to read them.
    owed: u64,
    /// Of the records that were due in the sample.
    pub publish: Histogram<2>,
    pub end_to_end: Histogram<2>,
}

impl Layout {
    fn of(scenario: &Scenario) -> Self {
        let mut layout = Self { topics: scenario.topics.len(), ..Self::default() };
        layout.partitions = scenario.topics.first().map_or(0, |topic| topic.partitions);
        for Load { work, clients, .. } in scenario.loads.iter().rev() {
            match work {
                Work::Produce(produce) => {
                    layout.producers = *clients;
                    layout.message_size = produce.pace.record;
                }
                Work::Consume { .. } => layout.consumers = *clients,
                _ => {}
            }
        }
        layout
    }
}

/// From the first measured phase to the end of the last one.
fn measured_time(windows: &[Window]) -> Option<Range<u64>> {
    let first = windows.iter().find(|window| window.measured)?;
    let last = windows.iter().rfind(|window| window.measured)?;
    Some(first.start_ns..last.end_ns)
}

impl BenchmarkMetrics {
    /// The last sample takes the rest of the time. `None` if there is no time.
    fn empty(scenario: &Scenario, time: Range<u64>) -> Option<Self> {
        if time.is_empty() {
            return None;
        }
        let length_ns = time.end - time.start;
        let before_last = ((length_ns + SAMPLE_NS / 2) / SAMPLE_NS).saturating_sub(1);
        let mut samples = vec![Sample { length_ns: SAMPLE_NS, ..Sample::default() }; before_last as usize];
        samples.push(Sample { length_ns: length_ns - before_last * SAMPLE_NS, ..Sample::default() });
        Some(Self {
            layout: Layout::of(scenario),
            time,
            samples,
            publish: Histogram::default(),
            end_to_end: Histogram::default(),
            earlier_backlog: 0,
        })
    }

    /// `None` if no phase was measured. `windows` are on the run's clock.
    pub(crate) fn of_counts(scenario: &Scenario, counts: &Counts, windows: &[Window]) -> Option<Self> {
        let origin_ns = counts.origin_ns;
        let time = measured_time(windows)?;
        let nearest_bin = |at_ns: u64| origin_ns + (at_ns.saturating_sub(origin_ns) + BIN_NS / 2) / BIN_NS * BIN_NS;
        let mut metrics = Self::empty(scenario, nearest_bin(time.start)..nearest_bin(time.end))?;
        for load in &counts.loads {
            let subscriptions = counts.readers.iter().filter(|reader| reader.topic == load.topic).count() as u64;
            for (index, bin) in load.bins.iter().enumerate() {
                let at_ns = origin_ns + index as u64 * BIN_NS;
                metrics.add_published(at_ns, bin.acked, subscriptions);
                metrics.add_consumed(at_ns, bin.consumed);
                if let Some(sample) = metrics.sample_at(at_ns) {
                    sample.errors += bin.errors;
                }
            }
            let middle = |second: usize| origin_ns + second as u64 * SECOND + SECOND / 2;
            for (second, latencies) in load.latency.iter().enumerate() {
                if let Some(sample) = metrics.sample_at(middle(second)) {
                    sample.publish.add(latencies);
                }
            }
            for (second, latencies) in load.e2e.iter().enumerate() {
                if let Some(sample) = metrics.sample_at(middle(second)) {
                    sample.end_to_end.add(latencies);
                }
            }
        }
        let is_measured = |phase: &str| windows.iter().any(|window| window.measured && window.name == phase);
        for load in counts.spans.iter().filter(|span| is_measured(&span.phase)).flat_map(|span| &span.loads) {
            metrics.publish.add(&load.latency);
            for of_reader in &load.e2e {
                metrics.end_to_end.add(of_reader);
            }
        }
        Some(metrics)
    }

    /// The same from single records. The loads ended at `end_ns`.
    pub(crate) fn of_history(
        scenario: &Scenario,
        history: &History,
        consumption: &Consumption,
        windows: &[Window],
        end_ns: u64,
    ) -> Option<Self> {
        let mut metrics = Self::empty(scenario, measured_time(windows)?)?;
        // The first subscriptions of all topics are looked up together, then the second ones, and so on.
        let mut rounds: Vec<Vec<&Reader>> = Vec::new();
        let mut by_topic: SortedMap<&str, usize> = SortedMap::new();
        for reader in &consumption.readers {
            let earlier = by_topic.entry(&reader.topic).or_default();
            slot(&mut rounds, *earlier).push(reader);
            *earlier += 1;
        }
        let of_topic = |topic: &str| by_topic.get(topic).copied().unwrap_or(0);
        let subscriptions: Vec<usize> = history.loads.iter().map(|load| of_topic(&load.topic)).collect();
        for send in history.sends.iter() {
            match send.outcome {
                SendOutcome::Ok(_) => {
                    metrics.add_published(send.done_ns, 1, subscriptions[usize::from(send.load)] as u64);
                }
                SendOutcome::Failed(_) | SendOutcome::Unknown(_) => {
                    if let Some(sample) = metrics.sample_at(send.done_ns) {
                        sample.errors += 1;
                    }
                }
                SendOutcome::Unresolved => {}
            }
            let (nanos, is_censored) = Times::of(send, None, end_ns).latency;
            if let Some(sample) = metrics.sample_at(send.intended_ns) {
                sample.publish.record(nanos, 1, is_censored);
                metrics.publish.record(nanos, 1, is_censored);
            }
        }
        for (round, readers) in rounds.into_iter().enumerate() {
            for (send, arrived_ns) in history.sends.iter().zip(consumption.arrivals(readers, history)) {
                if round >= subscriptions[usize::from(send.load)] {
                    continue;
                }
                metrics.add_consumed(arrived_ns, 1);
                if let Some((nanos, is_censored)) = Times::of(send, Some(arrived_ns), end_ns).e2e
                    && let Some(sample) = metrics.sample_at(send.intended_ns)
                {
                    sample.end_to_end.record(nanos, 1, is_censored);
                    metrics.end_to_end.record(nanos, 1, is_censored);
                }
            }
        }
        Some(metrics)
    }

    fn sample_at(&mut self, at_ns: u64) -> Option<&mut Sample> {
        if !self.time.contains(&at_ns) {
            return None;
        }
        let index = ((at_ns - self.time.start) / SAMPLE_NS) as usize;
        let last = self.samples.len() - 1;
        Some(&mut self.samples[index.min(last)])
    }

    fn add_published(&mut self, at_ns: u64, records: u64, subscriptions: u64) {
        if at_ns < self.time.start {
            self.earlier_backlog += (records * subscriptions).cast_signed();
        } else if let Some(sample) = self.sample_at(at_ns) {
            sample.published += records;
            sample.owed += records * subscriptions;
        }
    }

    fn add_consumed(&mut self, at_ns: u64, records: u64) {
        if at_ns < self.time.start {
            self.earlier_backlog -= records.cast_signed();
        } else if let Some(sample) = self.sample_at(at_ns) {
            sample.consumed += records;
        }
    }

    /// At the end of each sample: the published records that subscriptions have still to read, once for each of them.
    pub(crate) fn backlogs(&self) -> Vec<u64> {
        let mut backlog = self.earlier_backlog;
        let mut backlogs = Vec::new();
        for sample in &self.samples {
            backlog += sample.owed.cast_signed() - sample.consumed.cast_signed();
            backlogs.push(backlog.max(0).cast_unsigned());
        }
        backlogs
    }

    /// The mean rate of one of the counts of the samples.
    pub(crate) fn per_s(&self, count: impl Fn(&Sample) -> u64) -> f64 {
        self.samples.iter().map(count).sum::<u64>() as f64 * 1e9 / (self.time.end - self.time.start) as f64
    }
}

impl Sample {
    pub(crate) fn per_s(&self, count: u64) -> f64 {
        count as f64 * 1e9 / self.length_ns as f64
    }
}

/// The names of the benchmark's metrics of a latency, in the order of [`statistics_ms`].
pub(crate) const STATISTICS: [&str; 8] = ["Avg", "50pct", "75pct", "95pct", "99pct", "999pct", "9999pct", "Max"];

pub(crate) fn statistics_ms<const DIGITS: u8>(latencies: &Histogram<DIGITS>) -> [f64; 8] {
    let at = |quantile| latencies.quantile_us(quantile);
    let micros =
        [latencies.mean_us(), at(0.5), at(0.75), at(0.95), at(0.99), at(0.999), at(0.9999), latencies.max_us()];
    micros.map(|micros| micros as f64 / 1e3)
}
