//! Converts the metrics of a scaled run to the units of the real cluster.
//!
//! A row that belongs to a topic uses that topic's factors. The few counts that cover all topics use the mean factor.
//! Checks, failure timelines and the numbers of samples, requests and fsyncs stay those of the simulation.

use collections::SortedMap;
use history::topics::name_of;
use scenario::{RateSource, Scenario, initial_load};

use crate::measure::circumstances::{AcksRow, OutageRow, OverloadRow};
use crate::measure::scale::Scale;
use crate::measure::usage::{HostKind, Usage};
use crate::measure::{Bin, Delivery, Measured, PhaseRow};
use crate::result::measurements::Measurements;

/// The factors of one scaled run. A record factor is the number of real records for which a simulated record stands.
pub(crate) struct RealUnits<'a> {
    scale: Scale,
    /// The record factor of each producing load.
    writers: SortedMap<String, u64>,
    /// The record factor and the client factor of each group, or load without a group.
    readers: SortedMap<&'a str, (u64, f64)>,
    /// A topic of a load whose rate the phases set. All such topics have the same record factor.
    paced_topic: &'a str,
    mean_records: f64,
}

fn multiply<'n>(numbers: impl IntoIterator<Item = &'n mut u64>, factor: u64) {
    for number in numbers {
        *number = number.saturating_mul(factor);
    }
}

fn scaled(number: u64, factor: f64) -> u64 {
    (number as f64 * factor).round() as u64
}

/// The mean record factor of these bins, weighted by the counter that `count` selects.
fn mean_factor<'b>(scale: &Scale, bins: impl Iterator<Item = &'b Bin>, count: fn(&Bin) -> u64) -> Option<f64> {
    let mut simulated = 0;
    let mut real = 0;
    for bin in bins.filter(|bin| count(bin) > 0) {
        simulated += count(bin);
        real += count(bin) * scale.records_of(&bin.topic);
    }
    (simulated > 0).then(|| real as f64 / simulated as f64)
}

impl<'a> RealUnits<'a> {
    /// `measured` must be in simulated units.
    pub fn of(scenario: &'a Scenario, scale: &Scale, measured: &Measured) -> Self {
        let scale = scale.clone();
        let mut writers = SortedMap::new();
        for row in &measured.phases {
            writers.insert(row.load.clone(), scale.records_of(&row.topic));
        }
        for (topic, own) in &scale.topics {
            writers.insert(initial_load(topic), own.initial_records);
        }

        let mut readers = SortedMap::new();
        let mut paced_topic = "";
        for load in &scenario.loads {
            if let Some(topic) = load.consumed() {
                readers.insert(load.reader(), (scale.records_of(&topic.value), scale.clients_of(&load.name.value)));
            } else if let (Some(topic), RateSource::Phases) = (load.written(), &load.options.shape.rate) {
                paced_topic = &topic.value;
            }
        }

        let mean_records = mean_factor(&scale, measured.bins.iter(), |bin| bin.offered).unwrap_or(1.0);
        Self { scale, writers, readers, paced_topic, mean_records }
    }

    pub fn convert(&self, mut measurements: Measurements) -> Measurements {
        let Measurements { measured, delivery, outages, usage, acks, shortfall, .. } = &mut measurements;

        // Preloaded data (`initial_size`) is no workload, so it is removed from the throughput curves. Its lag remains.
        for bins in measured.bins.chunk_by_mut(|one, next| one.load == next.load) {
            if bins[0].load == initial_load(&bins[0].topic) {
                for bin in bins {
                    bin.offered = 0;
                    bin.acked = 0;
                    bin.bytes = 0;
                    bin.in_flight = 0;
                }
            }
        }
        if self.scale.is_full() {
            return measurements;
        }

        self.convert_faults(measured, outages);
        self.convert_series(measured);
        for row in &mut measured.phases {
            self.convert_phase(row);
        }
        self.convert_delivery(delivery);
        self.convert_usage(usage);
        if let Some(shortfall) = shortfall {
            self.convert_overload(&mut shortfall.rates);
        }

        for row in acks.iter_mut().chain(&mut delivery.losses) {
            let factor = self.writer_factor(&row.load);
            multiply([&mut row.acked, &mut row.there, &mut row.unread, &mut row.deleted], factor);
        }
        measured.lost = delivery.losses.iter().map(AcksRow::gone).sum();
        measurements
    }

    fn convert_overload(&self, row: &mut OverloadRow) {
        row.offered_per_s *= self.mean_records;
        row.acked_per_s *= self.mean_records;
        row.link_mbit_s = row.link_mbit_s.map(|mbit_s| mbit_s / self.scale.brokers);
    }

    fn writer_factor(&self, load: &str) -> u64 {
        self.writers.get(load).copied().unwrap_or(self.scale.records)
    }

    fn reader_factors(&self, reader: &str) -> (u64, f64) {
        self.readers.get(reader).copied().unwrap_or((self.scale.records, 1.0))
    }

    /// Real bytes per simulated byte of a topic's values. The byte factor also covers their headers.
    fn value_bytes_factor(&self, topic: &str) -> f64 {
        let own = self.scale.topics.get(name_of(topic));
        let of_plain = own.map_or(self.scale.bytes as f64, |own| own.records as f64 * own.value_size.factor());
        of_plain * self.scale.plain_values.get(name_of(topic)).map_or(1.0, |sizes| sizes.factor())
    }

    fn convert_faults(&self, measured: &mut Measured, outages: &mut [OutageRow]) {
        let partitions = || self.scale.topics.values().map(|own| own.partitions);
        let real: u32 = partitions().map(|count| count.real).sum();
        let simulated: u32 = partitions().map(|count| count.simulated).sum();
        let partition_factor = f64::from(real.max(1)) / f64::from(simulated.max(1));
        let error_factor = mean_factor(&self.scale, measured.bins.iter(), |bin| bin.errors);

        for row in outages {
            row.partitions = scaled(row.partitions, partition_factor);
            row.of = scaled(row.of, partition_factor);
        }
        for row in &mut measured.faults {
            row.errors = scaled(row.errors, error_factor.unwrap_or(self.mean_records));
            row.delayed = scaled(row.delayed, self.mean_records);
            row.partitions_affected = scaled(row.partitions_affected, partition_factor);
            row.span.partitions = scaled(row.span.partitions, partition_factor);
        }
    }

    fn convert_series(&self, measured: &mut Measured) {
        for bin in &mut measured.bins {
            let factor = self.writer_factor(&bin.load);
            multiply([&mut bin.offered, &mut bin.acked, &mut bin.consumed], factor);
            multiply([&mut bin.errors, &mut bin.lag, &mut bin.in_flight], factor);
            bin.bytes = scaled(bin.bytes, self.value_bytes_factor(&bin.topic));
        }

        for group in &mut measured.groups {
            let (records, clients) = self.reader_factors(&group.group);
            multiply(group.lag.iter_mut().map(|(_, lag)| lag), records);
            for rebalance in &mut group.rebalances {
                rebalance.members = scaled(rebalance.members.into(), clients) as u32;
            }
        }

        let factor = self.scale.records_of(self.paced_topic);
        let records = factor as f64;
        let bytes = self.value_bytes_factor(self.paced_topic);
        for ramp in &mut measured.ramps {
            ramp.capacity_per_s *= records;
            ramp.saturated_per_s = ramp.saturated_per_s.map(|rate| rate * records);
            ramp.record_bytes *= bytes / records;
            for step in &mut ramp.steps {
                step.offered_per_s *= records;
                step.acked_per_s *= records;
                multiply([&mut step.due, &mut step.acked], factor);
                step.acked_bytes = scaled(step.acked_bytes, bytes);
            }
        }
    }

    fn convert_phase(&self, row: &mut PhaseRow) {
        let factor = self.writer_factor(&row.load);
        multiply([&mut row.offered, &mut row.acked, &mut row.acked_within], factor);
        multiply([&mut row.failed, &mut row.unknown, &mut row.unresolved], factor);
        row.lag_max *= self.scale.records_of(&row.topic);
        row.bytes_within = scaled(row.bytes_within, self.value_bytes_factor(&row.topic));

        multiply([&mut row.delivery.expired, &mut row.delivery.backlog, &mut row.delivery.aborted], factor);
        if let Some(spill) = &mut row.delivery.spill {
            multiply([&mut spill.records, &mut spill.errors], factor);
        }
    }

    fn convert_delivery(&self, delivery: &mut Delivery) {
        for row in &mut delivery.readers {
            let (factor, clients) = self.reader_factors(&row.reader);
            multiply([&mut row.acked, &mut row.read, &mut row.lag, &mut row.repeated, &mut row.reset], factor);
            multiply([&mut row.expired, &mut row.deleted, &mut row.compacted, &mut row.lost, &mut row.skipped], factor);
            row.evictions = scaled(row.evictions, clients);
            multiply(row.commits.as_mut().map(|commits| &mut commits.uncommitted), factor);
            for trend in &mut row.lag_trends {
                multiply([&mut trend.written, &mut trend.growth], factor);
            }
            multiply(row.repeated_by_bin.iter_mut().map(|(_, repeated)| repeated), factor);
            multiply(&mut row.lag_by_bin, factor);
            for phase in &mut row.phases {
                self.convert_phase(phase);
            }
        }

        for size in &mut delivery.group_sizes {
            let (_, clients) = self.reader_factors(&size.group);
            size.members = scaled(size.members.into(), clients) as u32;
        }
        for row in &mut delivery.duplicates {
            row.records *= self.writer_factor(&row.load);
        }
        for row in &mut delivery.partitions {
            let topic = &row.topic().to_owned();
            let partitions = self.scale.partitions_of(topic);
            row.records = scaled(row.records, self.scale.records_of(topic) as f64 / partitions);
            row.bytes = scaled(row.bytes, self.value_bytes_factor(topic) / partitions);
            row.topic_records *= self.scale.records_of(topic);
            row.topic_partitions = scaled(row.topic_partitions, partitions);
        }
    }

    fn convert_usage(&self, usage: &mut Usage) {
        let Scale { bytes, brokers, .. } = self.scale;
        // The simulation already counts network traffic in real bytes.
        usage.disk_bytes *= bytes;
        for row in &mut usage.work {
            row.records = scaled(row.records, self.mean_records);
            row.bytes *= bytes;
            if row.of == HostKind::Nodes {
                row.cpu_ns *= brokers;
            }
        }
        let resources = usage.resources.iter_mut().filter(|row| !row.is_nic());
        multiply(resources.map(|row| &mut row.bytes), bytes);
    }
}
