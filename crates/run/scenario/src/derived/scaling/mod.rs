//! Makes the scenario that a world runs for one with `[scale]`: the scaled timeline.
//!
//! One simulated record represents N real records of its topic, and one simulated byte represents B real bytes.
//! Everything that is counted in records or bytes shrinks with them, so queues fill and drain in their real times.
//!
//! | file | job |
//! |---|---|
//! | `explicit` | B for an explicit `records = N` |
//! | `automatic` | all factors for `records = "auto"`, from the `demand` of each topic |
//! | `layout` | how many partitions and clients an automatic timeline needs |
//! | `resolution` | what the timeline can resolve |
//! | `loads`, `properties` | the scaling rule of each key and property |
//! | `stored` | the size of compressed records, and of records in small batches |
//! | `full_size` | what a full-size window changes |
//!
//! `derived::hardware` scales disks and CPU costs. NICs, links and socket buffers keep their real sizes. Instead, the
//! world counts each byte of record data B times, so that heartbeats and empty fetches stay as small as they are.
//!
//! docs/guides/scale.md lists the main effects on accuracy. The smaller effects are:
//!
//! - `poison` works only with `at`. Each attempt takes N times `process`, and a dead letter counts N times.
//! - An autoscaler sees the real lag, in steps of N records.
//! - `threads` divide `process` as if they were always busy. With `order = "partition"` they are too slow.
//! - Internal topics are not scaled, so their replication counts B times on the network.
//! - Counts of requests, fsyncs, samples and checked items are not converted to real units.
//! - `survive` uses its own light workload and ignores `records`.

mod automatic;
mod demand;
mod explicit;
mod full_size;
mod layout;
mod loads;
mod properties;
mod resolution;
mod sizes;
mod stored;
#[cfg(test)]
mod tests;

use crate::fault::{Action, DiskAction, NetworkAction};
use crate::model::Scenario;
use crate::model::scale::{Factors, Reduction, Resolution};
use demand::Demand;
use sizes::{RECORD_HEADER, divided};

impl Scenario {
    /// The factors of a simulated run. They depend only on the scenario.
    pub fn factors(&self) -> Factors {
        if let Some(factors) = self.scale.applied() {
            return factors.clone();
        }

        let plain = &self.as_stored();
        let mut factors = if self.scale.is_automatic() {
            automatic::choose(plain)
        } else {
            Factors::uniform(self.scale.records, explicit::byte_factor(plain), self.scale.brokers)
        };
        factors.transit = resolution::transit(plain, &factors);

        if !factors.is_full() && !self.scale.stored_ppm.is_empty() {
            for topic in Demand::of(self).topics {
                let Some(ppm) = self.scale.stored_ppm.get(topic.name()) else { continue };
                let real = topic.record_size().round() as u64 - RECORD_HEADER;
                let sizes = Reduction { real: real as u32, simulated: stored::plain_size(real, *ppm) as u32 };
                factors.plain_values.insert(topic.name().to_owned(), sizes);
            }
        }
        factors
    }

    /// The resolution of the scaled timeline for a topic, or for the whole run. `self` must have the real numbers.
    pub fn resolution(&self, topic: Option<&str>) -> Resolution {
        resolution::of(&self.as_stored(), &self.factors(), topic)
    }

    /// `initial_size` of a topic, in bytes.
    pub fn initial_size(&self, topic: &str) -> u64 {
        self.topic(topic).map_or(0, |topic| topic.initial_size)
    }

    /// The number and the value size of the simulated records that make up `initial_size`.
    pub fn initial_records(&self, topic: &str) -> (u64, u64) {
        let size = sizes::initial_value_size(self, topic);
        (divided(self.initial_size(topic), size + RECORD_HEADER), size)
    }

    /// What a world runs for this plan. It is only for that: its text would be scaled down once more.
    #[must_use]
    pub fn scaled_down(&self) -> Self {
        let factors = self.factors();
        if factors.is_full() || self.scale.applied.is_some() {
            return self.clone();
        }

        let plain = self.as_stored();
        let mut small = plain.as_ref().clone();
        loads::scale(&plain, &factors, &mut small);
        properties::scale(&plain, &factors, &mut small);
        scale_limits(&factors, &mut small);
        for topic in &mut small.topics {
            topic.initial_size = divided(topic.initial_size, factors.bytes);
            if let Some(own) = factors.topics.get(&topic.name.value) {
                topic.partitions = own.partitions.simulated;
            }
        }

        small.scale.applied = Some(factors.into());
        small
    }
}

/// Scales links, quotas and the free space of disks.
fn scale_limits(factors: &Factors, scenario: &mut Scenario) {
    let per_broker = |real: u64| divided(real.saturating_mul(factors.brokers), factors.bytes);

    let mut links = vec![&mut scenario.hardware.link.mbit_s];
    for (link, _) in scenario.hardware.hosts.values_mut() {
        links.push(&mut link.mbit_s);
    }
    let between_racks = &mut scenario.hardware.costs.between_racks;
    links.push(&mut between_racks.all.mbit_s);
    links.extend(between_racks.pairs.iter_mut().map(|pair| &mut pair.link.mbit_s));
    for fault in &mut scenario.faults {
        match &mut fault.action {
            Action::Network(NetworkAction::SlowLink { mbit_s, .. }) => links.push(mbit_s),
            Action::Disk(DiskAction::Full(_, free_bytes)) => *free_bytes = per_broker(*free_bytes),
            _ => {}
        }
    }
    for mbit_s in links.into_iter().flatten() {
        *mbit_s *= factors.brokers;
    }

    let Some(security) = &mut scenario.security else { return };
    for (_, quotas) in &mut security.quotas {
        for (kind, value) in quotas {
            if kind.is_byte_rate() {
                // Quotas are stored in thousandths, and Kafka accepts only whole bytes.
                *value = 1_000 * per_broker(*value / 1_000);
            }
        }
    }
}
