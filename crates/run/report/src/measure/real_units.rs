//! Gives the metrics of a scaled run the units of the real cluster.
//!
//! Checks, failure timelines and the numbers of samples, requests and fsyncs stay those of the simulation.

use scenario::Slo;

use crate::measure::circumstances::OverloadRow;
use crate::measure::scale::Scale;
use crate::measure::usage::Usage;
use crate::measure::{Delivery, Measured, PhaseDelivery, PhaseRow};
use crate::result::{RunResult, SloRow};

impl Scale {
    /// The rows of SLOs with their simulated values.
    pub(crate) fn simulated(&self, slos: &[Slo], rows: &[SloRow]) -> Vec<SloRow> {
        let mut rows = rows.to_vec();
        for (row, slo) in rows.iter_mut().zip(slos) {
            row.value_raw = row.value_raw.map(|value| value / self.of_metric(slo.metric));
        }
        rows
    }

    /// Turns the simulated metrics of a result into real ones. Its SLOs were evaluated in real units already.
    pub(crate) fn apply(&self, result: &mut RunResult) {
        if self.is_full() {
            return;
        }
        self.measured(&mut result.measured);
        self.delivery(&mut result.delivery);
        self.usage(&mut result.usage);
        for row in &mut result.acks {
            self.multiply([&mut row.acked, &mut row.there, &mut row.unread, &mut row.deleted]);
        }
    }

    pub(crate) fn apply_to_overload(&self, row: &mut OverloadRow) {
        row.offered_per_s *= self.records as f64;
        row.acked_per_s *= self.records as f64;
        row.link_mbit_s = row.link_mbit_s.map(|mbit_s| mbit_s * self.bytes / self.brokers);
    }

    fn multiply<const N: usize>(&self, numbers_of_records: [&mut u64; N]) {
        for records in numbers_of_records {
            *records *= self.records;
        }
    }

    fn measured(&self, measured: &mut Measured) {
        let records = self.records as f64;
        measured.lost *= self.records;
        for row in &mut measured.phases {
            self.phase(row);
        }
        for row in &mut measured.faults {
            self.multiply([&mut row.delayed, &mut row.errors]);
        }
        for bin in &mut measured.bins {
            self.multiply([&mut bin.offered, &mut bin.acked, &mut bin.consumed]);
            self.multiply([&mut bin.errors, &mut bin.lag, &mut bin.in_flight]);
            bin.bytes *= self.bytes;
        }
        for group in &mut measured.groups {
            for (_, lag) in &mut group.lag {
                *lag *= self.records;
            }
        }
        for ramp in &mut measured.ramps {
            ramp.capacity_per_s *= records;
            ramp.saturated_per_s = ramp.saturated_per_s.map(|rate| rate * records);
            ramp.record_bytes *= self.bytes as f64 / records;
            for step in &mut ramp.steps {
                step.offered_per_s *= records;
                step.acked_per_s *= records;
                self.multiply([&mut step.due, &mut step.acked]);
                step.acked_bytes *= self.bytes;
            }
        }
    }

    fn phase(&self, row: &mut PhaseRow) {
        self.multiply([&mut row.offered, &mut row.acked, &mut row.acked_within, &mut row.lag_max]);
        self.multiply([&mut row.failed, &mut row.unknown, &mut row.unresolved]);
        row.bytes_within *= self.bytes;
    }

    fn phase_delivery(&self, row: &mut PhaseDelivery) {
        self.multiply([&mut row.expired, &mut row.backlog, &mut row.aborted]);
        if let Some(spill) = &mut row.spill {
            self.multiply([&mut spill.records, &mut spill.errors]);
        }
    }

    fn delivery(&self, delivery: &mut Delivery) {
        for row in &mut delivery.phases {
            self.phase_delivery(row);
        }
        for row in &mut delivery.readers {
            self.multiply([&mut row.acked, &mut row.read, &mut row.lag, &mut row.repeated, &mut row.reset]);
            self.multiply([&mut row.expired, &mut row.deleted, &mut row.compacted, &mut row.lost, &mut row.skipped]);
            if let Some(commits) = &mut row.commits {
                commits.uncommitted *= self.records;
            }
            for trend in &mut row.lag_trends {
                self.multiply([&mut trend.written, &mut trend.growth]);
            }
            for lag in &mut row.lag_by_bin {
                *lag *= self.records;
            }
            for (phase, more) in &mut row.phases {
                self.phase(phase);
                self.phase_delivery(more);
            }
        }
        for row in &mut delivery.duplicates {
            row.records *= self.records;
        }
        for row in &mut delivery.partitions {
            self.multiply([&mut row.records, &mut row.topic_records]);
            row.bytes *= self.bytes;
        }
    }

    fn usage(&self, usage: &mut Usage) {
        usage.network_bytes *= self.bytes;
        usage.disk_bytes *= self.bytes;
        if let Some(traffic) = &mut usage.racks {
            traffic.multiply_records_by(self.bytes);
        }
        for row in &mut usage.work {
            row.records *= self.records;
            row.bytes *= self.bytes;
            if row.of == "nodes" {
                row.cpu_ns *= self.brokers;
            }
        }
        for row in &mut usage.resources {
            row.bytes *= self.bytes;
        }
    }
}
