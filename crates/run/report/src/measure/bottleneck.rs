//! The resource that limits the throughput of a phase, or that comes closest to doing so.

use std::fmt;

use serde::{Deserialize, Serialize};

/// At this utilization a resource is saturated, whatever the clients see. All thresholds are in basis points.
const SATURATED_BP: u64 = 9_800;
/// At this utilization a resource explains why the resources that wait for it are busy too.
const FULL_BP: u64 = 8_500;
/// At this utilization a resource explains why producers fall behind. A limiting resource can stay well below 100 %,
/// because its users take turns.
const LIMITING_BP: u64 = 6_000;
/// The summary screen does not mention a resource with a lower utilization.
const NOTABLE_BP: u64 = 5_000;
/// The level of a producer's own resources, which wait for all others.
const PRODUCER_LEVEL: u8 = 3;

/// Something that can limit throughput.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum Resource {
    Cpu,
    /// The bandwidth and IOPS of a drive, including the write-back that the page cache has deferred.
    Disk,
    Fsync,
    NicOut,
    NicIn,
    Link,
    /// A single task, which uses one core at a time.
    Task,
    NetworkThread,
    IoThreads,
    /// The appends to one partition, which are serial.
    Partition,
    ReplicaFetcher,
    SocketBuffer,
    /// A producer's connection, which waits for responses.
    InFlight,
    /// A producer's connection on which requests queue, because the broker handles one at a time.
    Connection,
    /// The `buffer.memory` of a producer.
    ProducerBuffer,
}

impl Resource {
    /// The resource's name in tables and files.
    pub const fn name(self) -> &'static str {
        self.words().0
    }

    pub(crate) const fn is_nic(self) -> bool {
        matches!(self, Self::NicIn | Self::NicOut)
    }

    /// The resource's name, and its description in a sentence.
    const fn words(self) -> (&'static str, &'static str) {
        match self {
            Self::Cpu => ("cpu", "the CPU"),
            Self::Disk => ("disk", "the disk"),
            Self::Fsync => ("fsync", "the disk's fsyncs"),
            Self::NicOut => ("nic-out", "the NIC (sending)"),
            Self::NicIn => ("nic-in", "the NIC (receiving)"),
            Self::Link => ("link", "a network link"),
            Self::Task => ("task", "a single thread"),
            Self::NetworkThread => ("network-thread", "a network thread"),
            Self::IoThreads => ("io-threads", "the I/O threads"),
            Self::Partition => ("partition", "appends to one partition"),
            Self::ReplicaFetcher => ("replica-fetcher", "a replica fetcher"),
            Self::SocketBuffer => ("socket-buffer", "a socket buffer"),
            Self::InFlight => ("in-flight", "requests in flight on a connection"),
            Self::Connection => ("connection", "an always occupied connection"),
            Self::ProducerBuffer => ("producer-buffer", "the buffer"),
        }
    }

    /// How far the resource is from the hardware. Its busy time can include waits for resources of lower levels.
    const fn level(self) -> u8 {
        match self {
            Self::Cpu | Self::Disk | Self::Fsync | Self::NicOut | Self::NicIn | Self::Link => 0,
            Self::Task | Self::NetworkThread | Self::IoThreads | Self::Partition => 1,
            Self::ReplicaFetcher | Self::SocketBuffer => 2,
            Self::InFlight | Self::Connection | Self::ProducerBuffer => PRODUCER_LEVEL,
        }
    }
}

/// The most limiting resource of a phase. For a saturated ramp, it is that of the step that saturated it.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Bottleneck {
    pub phase: String,
    pub resource: Resource,
    pub host: String,
    pub is_client: bool,
    /// In hundredths of a percent. A disk exceeds 100 % while its dirty bytes grow.
    pub utilization_bp: u64,
    /// Whether the resource limited the throughput or multiplied the latency. Otherwise it is merely the busiest one.
    pub is_saturated: bool,
    /// The settings or hardware keys that lift the limit when they are raised.
    pub setting: String,
}

impl Bottleneck {
    /// The most severe of the bottlenecks of several phases.
    pub fn worst(all: &[Self]) -> Option<&Self> {
        all.iter().max_by_key(|it| (it.is_saturated, it.utilization_bp))
    }

    /// A short form for tables, such as `b1 disk 100%`.
    pub fn label(&self) -> String {
        format!("{} {} {}%", self.host, self.resource.name(), self.utilization_bp / 100)
    }

    /// The resource, its host and its utilization, as part of a sentence.
    pub fn describe(&self) -> String {
        let whose = if self.is_client { "the client " } else { "" };
        let percent = self.utilization_bp / 100;
        format!("{} of {whose}{}, at {percent} % utilization", self.resource.words().1, self.host)
    }

    pub(crate) const fn is_notable(&self) -> bool {
        self.utilization_bp >= NOTABLE_BP
    }

    /// Chooses the bottleneck among all resources. `is_limited` says that the producers fell behind their schedule.
    pub(super) fn choose(candidates: &[Self], is_limited: bool) -> Option<Self> {
        let busiest = |is_wanted: &dyn Fn(Resource) -> bool, least_bp: u64| {
            let wanted = candidates.iter().filter(|it| is_wanted(it.resource) && it.utilization_bp >= least_bp);
            wanted.rev().max_by_key(|it| it.utilization_bp)
        };

        let only = |resource: Resource, least_bp: u64| busiest(&|it| it == resource, least_bp);

        let full = busiest(&|it| it.level() == 0, FULL_BP).or_else(|| busiest(&|it| it.level() == 1, FULL_BP));
        // A producer that keeps up may still be held back all the time. It pays with latency.
        if !is_limited
            && full.is_none()
            && let Some(it) = only(Resource::ProducerBuffer, FULL_BP).or_else(|| only(Resource::Connection, FULL_BP))
        {
            return Some(Self { is_saturated: true, ..it.clone() });
        }

        let mut limit = full.or_else(|| busiest(&|it| it.level() < PRODUCER_LEVEL, LIMITING_BP));
        // A healthy connection may also have a request in flight all the time, so this is the last explanation.
        if limit.is_none() && is_limited {
            limit = only(Resource::ProducerBuffer, LIMITING_BP).or_else(|| only(Resource::InFlight, LIMITING_BP));
        }

        match limit {
            Some(it) => Some(Self { is_saturated: is_limited || it.utilization_bp >= SATURATED_BP, ..it.clone() }),
            None => busiest(&|it| it.level() < PRODUCER_LEVEL, 1).cloned(),
        }
    }
}

impl fmt::Display for Bottleneck {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let what = self.describe();
        if self.resource == Resource::Connection {
            write!(f, "{what}, multiplies the latency; raise {}", self.setting)
        } else if self.is_saturated {
            write!(f, "{what}; raise {}", self.setting)
        } else if self.utilization_bp >= FULL_BP {
            write!(f, "{what}, is nearly saturated; raise {}", self.setting)
        } else {
            write!(f, "no resource is saturated; the busiest is {what}")
        }
    }
}

#[cfg(test)]
mod tests {
    use super::Resource::{Connection, Cpu, Disk, InFlight, ProducerBuffer, ReplicaFetcher};
    use super::*;

    fn choose(percents: [(Resource, u64); 2], is_limited: bool) -> (Resource, bool) {
        let candidates = percents.map(|(resource, percent)| Bottleneck {
            phase: String::new(),
            resource,
            host: String::new(),
            is_client: false,
            utilization_bp: percent * 100,
            is_saturated: false,
            setting: String::new(),
        });
        let chosen = Bottleneck::choose(&candidates, is_limited).unwrap();
        (chosen.resource, chosen.is_saturated)
    }

    #[test]
    fn a_full_resource_is_chosen_before_a_busier_one_that_waits_for_it() {
        // Each case has two utilizations in percent, and whether the producers fell behind.
        assert_eq!(choose([(Disk, 92), (ReplicaFetcher, 99)], true), (Disk, true));
        assert_eq!(choose([(Disk, 65), (ReplicaFetcher, 99)], true), (ReplicaFetcher, true));
        assert_eq!(choose([(Cpu, 20), (InFlight, 100)], true), (InFlight, true));
        assert_eq!(choose([(Cpu, 20), (InFlight, 100)], false), (Cpu, false));
        assert_eq!(choose([(Cpu, 20), (Disk, 130)], false), (Disk, true));
    }

    #[test]
    fn a_producer_is_named_if_it_is_always_held_back_and_no_hardware_is_full() {
        assert_eq!(choose([(Cpu, 18), (Connection, 97)], false), (Connection, true));
        assert_eq!(choose([(Cpu, 18), (Connection, 70)], false), (Cpu, false));
        assert_eq!(choose([(Disk, 90), (Connection, 97)], false), (Disk, false));
        assert_eq!(choose([(ProducerBuffer, 90), (InFlight, 100)], true), (ProducerBuffer, true));
        assert_eq!(choose([(ProducerBuffer, 100), (Disk, 70)], true), (Disk, true));
    }
}
