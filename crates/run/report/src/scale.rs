//! What the records of a scaled run stand for, and its figures in the units of the real cluster.
//!
//! Checks, stories and the numbers of samples, requests and fsyncs stay those of the simulation.

use history::counted;
use scenario::{Metric, Scenario, Slo};
use serde::{Deserialize, Serialize};

use crate::circumstances::OverloadRow;
use crate::measure::{Delivery, Measured, PhaseDelivery, PhaseRow};
use crate::result::{RunResult, SloRow};
use crate::usage::Usage;

/// How many real records, bytes and brokers one of a run stands for. All are 1 without `[scale]`, and on real brokers.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Serialize, Deserialize)]
#[non_exhaustive]
pub struct Scale {
    pub records: u64,
    pub bytes: u64,
    pub brokers: u64,
}

impl Default for Scale {
    fn default() -> Self {
        Self { records: 1, bytes: 1, brokers: 1 }
    }
}

impl Scale {
    /// That of a simulated run of this scenario.
    pub fn of(scenario: &Scenario) -> Self {
        let factors = scenario.factors();
        Self { records: factors.records, bytes: factors.bytes, brokers: factors.brokers }
    }

    /// Whether the run has every record and every broker.
    pub fn is_full(&self) -> bool {
        *self == Self::default()
    }

    /// For the conditions of a report. `None` at full scale.
    pub fn sentence(&self) -> Option<String> {
        let mut parts = Vec::new();
        if self.records > 1 {
            parts.push(format!(
                "a simulated record stands for {}; rates, bytes and lag are the real cluster's, latencies are too high",
                counted(self.records, "record")
            ));
        }
        if self.brokers > 1 {
            parts.push(format!("a simulated broker stands for {}", counted(self.brokers, "broker")));
        }
        if parts.is_empty() { None } else { Some(parts.join("; ")) }
    }

    /// What the simulated value of a metric is multiplied by.
    pub(crate) fn of_metric(&self, metric: Metric) -> f64 {
        use Metric::{Capacity, Errors, Lag, Lost, Repeated, Throughput};
        if matches!(metric, Throughput | Capacity | Errors | Lag | Lost | Repeated) { self.records as f64 } else { 1.0 }
    }

    /// The rows of SLOs with their simulated values.
    pub(crate) fn simulated(&self, slos: &[Slo], rows: &[SloRow]) -> Vec<SloRow> {
        let mut rows = rows.to_vec();
        for (row, slo) in rows.iter_mut().zip(slos) {
            row.value_raw = row.value_raw.map(|value| value / self.of_metric(slo.metric));
        }
        rows
    }

    /// Turns the simulated figures of a result into real ones. Its SLOs were judged in real units already.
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
            self.multiply([&mut row.acked, &mut row.read, &mut row.lag, &mut row.repeated]);
            self.multiply([&mut row.expired, &mut row.deleted, &mut row.compacted, &mut row.lost, &mut row.skipped]);
            for lag in &mut row.lag_by_bin {
                *lag *= self.records;
            }
            for (phase, more) in &mut row.phases {
                self.phase(phase);
                self.phase_delivery(more);
            }
        }
        for row in &mut delivery.partitions {
            self.multiply([&mut row.records, &mut row.topic_records]);
            row.bytes *= self.bytes;
        }
    }

    fn usage(&self, usage: &mut Usage) {
        usage.network_bytes *= self.bytes;
        usage.disk_bytes *= self.bytes;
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
