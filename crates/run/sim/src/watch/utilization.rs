//! How busy the CPU, the disk and the NIC of each machine were between two samples.

use std::time::Duration;

use collections::SortedMap;
use protocol::run_time::Time;
use report::measure::bottleneck::Resource;
use report::operations::BrokerSample;
use scenario::Metric;
use world::World;

/// A single request could fill a shorter interval, so it becomes a part of the next one.
const MIN_INTERVAL: Duration = Duration::from_millis(50);

/// The resources that each metric shows the busiest of.
const METRICS: [(Metric, &[Resource]); 3] = [
    (Metric::CpuUtilization, &[Resource::Cpu]),
    (Metric::DiskUtilization, &[Resource::Disk]),
    (Metric::NetworkUtilization, &[Resource::NicOut, Resource::NicIn]),
];

#[derive(Default)]
pub(super) struct UtilizationMeter {
    read_at: Option<Time>,
    /// The busy time so far, by machine and resource.
    busy_ns: SortedMap<(String, &'static str), u64>,
}

impl UtilizationMeter {
    /// The percentages of each machine since the last reading. The first reading has none.
    pub fn read(&mut self, world: &World) -> SortedMap<String, BrokerSample> {
        let now = world.now();
        let mut samples: SortedMap<String, BrokerSample> = SortedMap::new();
        if self.read_at.is_some_and(|read_at| now < read_at + MIN_INTERVAL) {
            return samples;
        }

        let read_at = self.read_at.replace(now);
        for (machine, resource, account) in world.accounts() {
            let before_ns = self.busy_ns.insert((machine.clone(), resource), account.busy_ns).unwrap_or(0);
            let found = METRICS.iter().find(|(_, resources)| resources.iter().any(|it| it.name() == resource));
            let (Some((metric, _)), Some(read_at)) = (found, read_at) else { continue };

            let capacity_ns = (now.0 - read_at.0) as f64 * account.servers as f64;
            let percent = (100.0 * account.busy_ns.saturating_sub(before_ns) as f64 / capacity_ns).min(100.0).round();
            let sample = samples.entry(machine).or_default();
            match sample.iter_mut().find(|(known, _)| known == metric) {
                Some((_, highest)) => *highest = (percent as u64).max(*highest),
                None => sample.push((*metric, percent as u64)),
            }
        }
        samples
    }
}
