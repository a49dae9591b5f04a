//! Computes the metrics of a run from the load generator's counts, since the generator keeps no history of records.

mod sends;
mod share;

use cluster_checks::event::Stamped;
use collections::{SortedMap, SortedSet};
use history::counts::{BINS_IN_SECOND, Counts, Histogram, LoadCounts, PartitionGaps, SpanCounts, slot};
use protocol::TopicPartition;

use crate::measure::Measured;
use crate::measure::buckets;
use crate::measure::delivery::{Delivery, ReaderRow};
use crate::measure::fault_row::{Backlog, FaultContext, GapList};
use crate::measure::fault_span::FaultSpan;
use crate::measure::gaps::{Gap, UNSERVED_NS, unpaused};
use crate::measure::groups::{GroupRow, Stall, rebalances};
use crate::measure::input::BIN_NS;
use crate::measure::latency::Latency;
use crate::measure::phase_row::empty_row;
use crate::measure::ramp::{RampRow, busy_thread, generator_limit};
use crate::measure::rows::{FaultRow, Gauge, PhaseDelivery, PhaseRow, Window};
use crate::measure::series::{Bin, bins_from_counts, phase_at};
use crate::measure::totals::Totals;
use crate::text::format::{count, duration};
use sends::BinnedSends;
use share::share;

/// The measurements of a run of the load generator.
#[derive(Clone, PartialEq, Debug)]
pub struct Counted {
    pub measured: Measured,
    pub delivery: Delivery,
    /// For each partition, the periods without an acknowledgement, on the run's clock.
    pub gaps: SortedMap<TopicPartition, Vec<Gap>>,
    /// A sentence about the generator's own schedule lag and CPU time.
    pub sentence: String,
    /// Names a measured phase or a ramp that the generator limited, and whose metrics so do not describe the cluster.
    pub limited: Option<String>,
}

/// Measures a run without paused readers. The times of the windows, faults and gauges are on the run's clock.
pub fn measure(counts: &Counts, windows: &[Window], faults: &[FaultSpan], gauges: &[Gauge]) -> Counted {
    measure_with(counts, windows, faults, gauges, &|_, _| false)
}

/// Measures a run. `is_paused(reader, phase)` tells whether a reader pauses in a phase.
pub(crate) fn measure_with(
    counts: &Counts,
    windows: &[Window],
    faults: &[FaultSpan],
    gauges: &[Gauge],
    is_paused: &dyn Fn(&str, &str) -> bool,
) -> Counted {
    let gaps = counts.gaps.iter().map(|it| (it.name(), to_run_clock(counts, &it.gaps)));
    let gaps: SortedMap<_, _> = gaps.collect();
    let bins = bins(counts, windows, gauges);
    let phases =
        Phases { counts, windows, sums: windows.iter().map(|window| sum_spans(counts, window)).collect(), bins: &bins };
    let rows = phases.rows(None);
    let faults = fault_rows(counts, &gaps, windows, faults, is_paused);
    let readers = (0..counts.readers.len()).map(|reader| phases.reader(reader)).collect();
    let (ramps, of_ramp) = ramps(counts);
    let limited = of_ramp.or_else(|| phases.find_generator_limit());
    let overall = Latency::of(&Histogram::sum(phases.measured().flat_map(|(_, sums)| sums).map(|sum| &sum.latency)));

    let end_ns = counts.origin_ns + counts.end_ns;
    let is_unserved = |gap: &Gap| gap.from_ns + UNSERVED_NS <= end_ns && end_ns <= gap.to_ns;
    let unserved = gaps.iter().filter(|(_, gaps)| gaps.iter().any(is_unserved)).map(|(it, _)| it.to_string()).collect();
    let measured =
        Measured { phases: rows, faults, bins, overall, groups: Vec::new(), ramps, unserved, lost: counts.lost };
    let delivery = Delivery { readers, ..Delivery::default() };
    Counted { measured, delivery, gaps, sentence: describe_generator(counts), limited }
}

fn fault_rows(
    counts: &Counts,
    gaps: &SortedMap<TopicPartition, Vec<Gap>>,
    windows: &[Window],
    faults: &[FaultSpan],
    is_paused: &dyn Fn(&str, &str) -> bool,
) -> Vec<FaultRow> {
    let Some(first) = faults.first() else { return Vec::new() };
    let origin_ns = counts.origin_ns;
    let partitions = gaps.values().map(|gaps| GapList::new(gaps.into(), Backlog::NoReader, first.start_ns)).collect();
    let acked: Vec<Vec<u64>> = counts.readers.iter().map(|reader| acked_by_bin(counts, &reader.topic)).collect();
    let mut readers = Vec::new();
    for (reader, acked) in counts.readers.iter().zip(&acked) {
        let paused = windows.iter().filter(|window| is_paused(&reader.name, &window.name));
        let paused: Vec<_> = paused.map(|window| window.start_ns..window.end_ns).collect();
        let backlog = Backlog::Bins { origin_ns, acked, lag: &reader.lag_by_bin };
        for stalls in &reader.stalls {
            let stalls = unpaused(&during_loads(counts, stalls), &paused);
            readers.push(GapList::new(stalls.into(), backlog, first.start_ns));
        }
    }
    let sends = &BinnedSends::of(counts);
    FaultContext { faults, end_ns: origin_ns + counts.end_ns, sends, partitions, readers }.rows()
}

fn acked_by_bin(counts: &Counts, topic: &str) -> Vec<u64> {
    let mut acked = Vec::new();
    for load in counts.loads.iter().filter(|load| load.topic == topic) {
        for (index, bin) in load.bins.iter().enumerate() {
            *slot(&mut acked, index) += bin.acked;
        }
    }
    acked
}

/// The stalls of a reader up to the end of the loads, on the run's clock.
fn during_loads(counts: &Counts, stalls: &PartitionGaps) -> Vec<Gap> {
    let end_ns = counts.origin_ns + counts.end_ns;
    let begun = to_run_clock(counts, &stalls.gaps).into_iter().filter(|stall| stall.from_ns < end_ns);
    begun.map(|stall| Gap { to_ns: stall.to_ns.min(end_ns), ..stall }).collect()
}

/// One row for each group. `milestones` must include the coordinators' group state changes.
pub(crate) fn groups(counts: &Counts, milestones: &[Stamped]) -> Vec<GroupRow> {
    let of_groups = || counts.readers.iter().filter(|reader| reader.is_group);
    let longest = |stalls: &PartitionGaps| {
        let longest = during_loads(counts, stalls).into_iter().max_by_key(Gap::length_ns);
        let longest = longest.unwrap_or(Gap { from_ns: counts.origin_ns, to_ns: counts.origin_ns });
        Stall { partition: stalls.name().to_string(), start_ns: longest.from_ns, length_ns: longest.length_ns() }
    };
    let row = |name: &String| {
        let readers = || of_groups().filter(|reader| reader.name == *name);
        let lag = |bin: u64| readers().filter_map(|reader| reader.lag_by_bin.get(bin as usize)).sum();
        let stalls: SortedMap<_, _> = readers().flat_map(|it| &it.stalls).map(|it| (it.name(), longest(it))).collect();
        GroupRow {
            group: name.clone(),
            lag: (0..counts.end_ns.div_ceil(BIN_NS)).map(|bin| (counts.origin_ns + bin * BIN_NS, lag(bin))).collect(),
            rebalances: rebalances(milestones, name, counts.origin_ns + counts.end_ns),
            stalls: stalls.into_values().collect(),
        }
    };
    SortedSet::from_iter(of_groups().map(|reader| &reader.name)).into_iter().map(row).collect()
}

/// Converts gaps from the generator's clock, which starts with the workloads, to the run's clock.
fn to_run_clock(counts: &Counts, times: &[(u64, u64)]) -> Vec<Gap> {
    times.iter().map(|(from, to)| Gap { from_ns: counts.origin_ns + from, to_ns: counts.origin_ns + to }).collect()
}

/// For each load, the sum of its counts over all spans of a phase. A ramp has one span for each step.
fn sum_spans(counts: &Counts, window: &Window) -> Vec<SpanCounts> {
    let mut sums = vec![SpanCounts::default(); counts.loads.len()];
    for span in counts.spans.iter().filter(|span| span.phase == window.name) {
        for (sum, part) in sums.iter_mut().zip(&span.loads) {
            sum.add(part);
        }
    }
    sums
}

fn readers_of<'a>(counts: &'a Counts, topic: &'a str) -> impl Iterator<Item = usize> + 'a {
    (0..counts.readers.len()).filter(move |reader| counts.readers[*reader].topic == topic)
}

/// The data from which the rows of phases and readers are computed.
struct Phases<'a> {
    counts: &'a Counts,
    windows: &'a [Window],
    /// The counts of each load in each phase, indexed by window and then by load.
    sums: Vec<Vec<SpanCounts>>,
    bins: &'a [Bin],
}

impl Phases<'_> {
    fn measured(&self) -> impl Iterator<Item = (&Window, &Vec<SpanCounts>)> {
        self.windows.iter().zip(&self.sums).filter(|(window, _)| window.measured)
    }

    /// The rows of all loads. If `only` names a reader, the rows that its topic would have without other readers.
    fn rows(&self, only: Option<usize>) -> Vec<PhaseRow> {
        let counts = self.counts;
        let mut rows = Vec::new();
        for (window, sums) in self.windows.iter().zip(&self.sums) {
            for (index, (load, sum)) in counts.loads.iter().zip(sums).enumerate() {
                if only.is_some_and(|reader| counts.readers[reader].topic != load.topic) {
                    continue;
                }
                let readers =
                    || readers_of(counts, &load.topic).filter(|reader| only.is_none_or(|only| only == *reader));
                let slowest = readers().filter_map(|reader| sum.e2e.get(reader)).max_by_key(|it| it.quantile_us(0.99));
                let expired = |reader: usize| {
                    let spans = counts.spans.iter().zip(&counts.readers[reader].expired);
                    spans.filter(|(span, _)| span.phase == window.name).map(|(_, expired)| expired).sum()
                };
                // The counts do not say which load wrote an expired record, so all count for the topic's first load.
                let is_first = counts.loads[..index].iter().all(|other| other.topic != load.topic);
                let delivery = PhaseDelivery {
                    expired: if is_first { readers().map(expired).max().unwrap_or(0) } else { 0 },
                    backlog: sum.backlog,
                    censored_us: sum.latency.censored_us(),
                    censored_e2e_us: slowest.and_then(Histogram::censored_us),
                    latency_buckets: buckets::of_counts(&sum.latency),
                    e2e_buckets: slowest.map(buckets::of_counts).unwrap_or_default(),
                    ..PhaseDelivery::default()
                };

                let bins = if only.is_some() { &[] } else { self.bins };
                rows.push(PhaseRow {
                    offered: sum.latency.samples(),
                    acked: sum.acked,
                    acked_within: sum.acked_within,
                    failed: sum.failed,
                    unknown: sum.unknown,
                    unresolved: sum.latency.censored(),
                    bytes_within: sum.bytes_within,
                    latency: Latency::of(&sum.latency),
                    service: Latency::of(&sum.service),
                    e2e: slowest.map(Latency::of).unwrap_or_default(),
                    schedule_lag: Latency::of(&sum.lateness),
                    delivery,
                    ..empty_row(window, &load.name, &load.topic, bins, counts.origin_ns + counts.end_ns)
                });
            }
        }
        rows
    }

    fn reader(&self, index: usize) -> ReaderRow {
        let reader = &self.counts.readers[index];
        let phases = self.rows(Some(index));
        let expired = reader.expired.iter().sum();
        let passed = reader.acked.saturating_sub(reader.lag + expired);
        let lost = passed.saturating_sub(reader.read).min(self.counts.lost);
        ReaderRow {
            reader: reader.name.clone(),
            topic: reader.topic.clone(),
            acked: reader.acked,
            read: passed - lost,
            lost,
            expired,
            lag: reader.lag,
            repeated: reader.repeated,
            lag_by_bin: reader.lag_by_bin.clone(),
            e2e: Totals::of(phases.iter().filter(|row| row.measured)).e2e,
            phases,
            ..ReaderRow::default()
        }
    }

    /// Describes the first measured phase, other than a ramp, in which the generator was the bottleneck.
    fn find_generator_limit(&self) -> Option<String> {
        let Counts { spans, busiest, origin_ns, .. } = self.counts;
        let is_ramp = |window: &Window| spans.iter().any(|span| span.phase == window.name && span.rate_per_s.is_some());
        self.measured().filter(|(window, _)| !is_ramp(window)).find_map(|(window, sums)| {
            let time = window.start_ns.saturating_sub(*origin_ns)..window.end_ns.saturating_sub(*origin_ns);
            let of = |sum: &SpanCounts| {
                generator_limit((&sum.latency, &sum.lateness), sum.acked_within, busiest, time.clone())
            };
            let is_closed = spans.iter().any(|span| span.phase == window.name && span.is_closed);
            let limit = if is_closed { busy_thread(busiest, time.clone()) } else { sums.iter().find_map(of) };
            Some(format!("phase {} was limited by {}", window.name, limit?))
        })
    }
}

/// Returns the ramps, and a description of the first ramp in which the generator was the bottleneck.
fn ramps(counts: &Counts) -> (Vec<RampRow>, Option<String>) {
    let mut limited = None;
    let phases = counts.spans.chunk_by(|one, next| one.phase == next.phase);
    let ramps = phases.filter(|spans| spans.iter().any(|span| span.rate_per_s.is_some())).map(|spans| {
        let mut row = RampRow::of(spans[0].phase.clone());
        for span in spans.iter().filter(|span| span.rate_per_s.is_some()) {
            if let Some(limit) = row.add_counted(span, &counts.busiest, counts.origin_ns) {
                limited.get_or_insert(format!("the ramp of phase {} was limited by {limit}", span.phase));
            }
        }
        row
    });
    (ramps.collect(), limited)
}

/// The bins of all loads. A bin gets the latencies of its whole second, since the counts have no finer ones. The lag of
/// a topic is divided among its loads in proportion to their acknowledged records.
fn bins(counts: &Counts, windows: &[Window], gauges: &[Gauge]) -> Vec<Bin> {
    let mut bins = Vec::new();
    for (number, load) in counts.loads.iter().enumerate() {
        let weight = |other: &LoadCounts| {
            if other.topic == load.topic { other.bins.iter().map(|bin| bin.acked).sum() } else { 0 }
        };
        let weights: Vec<u64> = counts.loads.iter().map(weight).collect();
        let readers: Vec<_> = readers_of(counts, &load.topic).map(|reader| &counts.readers[reader]).collect();
        let [latency, e2e] =
            [&load.latency, &load.e2e].map(|seconds| seconds.iter().map(Latency::of).collect::<Vec<_>>());

        let indexes = 0..counts.end_ns.div_ceil(BIN_NS) as usize;
        let bin_counts = indexes.map(|index| load.bins.get(index).copied().unwrap_or_default());
        let counted = bins_from_counts(&load.name, &load.topic, counts.origin_ns, gauges, bin_counts);
        for (index, bin) in counted.into_iter().enumerate() {
            let of_second = |seconds: &[Latency]| seconds.get(index / BINS_IN_SECOND).copied().unwrap_or_default();
            let lag = readers.iter().filter_map(|reader| reader.lag_by_bin.get(index)).max().copied().unwrap_or(0);
            bins.push(Bin {
                // On a real cluster, a phase begins a moment after its first bin.
                phase: phase_at(windows, bin.at_ns + BIN_NS / 10).to_owned(),
                consumed: bin.consumed / readers.len().max(1) as u64,
                latency: of_second(&latency),
                e2e: of_second(&e2e),
                lag: share(lag, &weights, number),
                ..bin
            });
        }
    }
    bins
}

fn describe_generator(counts: &Counts) -> String {
    let lateness = Histogram::sum(counts.spans.iter().flat_map(|span| &span.loads).map(|load| &load.lateness));
    let late = format!("The load generator was {} late (p99)", duration(lateness.quantile_us(0.99) * 1_000));
    if counts.cpu_ns == 0 {
        return format!("{late}.");
    }
    let cores = counts.cpu_ns as f64 / counts.end_ns.max(1) as f64;
    let records = count((lateness.samples() as f64 * 1e9 / counts.cpu_ns as f64) as u64);
    format!("{late} and used {cores:.2} cores: {records} records per CPU second.")
}
