//! Rows that put a run's metrics into context: timeouts and hardware, outages and their causes, overload, and the
//! loss of records with acks=0 or acks=1.

use config::Numbers;
use scenario::hardware::world_config;
use scenario::{Scenario, Timers, timers};
use serde::{Deserialize, Serialize};

use crate::measure::usage::{ResourceRow, Usage};
use crate::text::format::{duration, rate};

/// The timeouts and the hardware of a run. The metrics of runs under different conditions cannot be compared.
#[derive(Clone, PartialEq, Eq, Debug, Default, Serialize, Deserialize)]
pub struct Conditions {
    /// `None` without a cluster.
    pub timers: Option<Timers>,
    /// How long a broker may be silent before it is fenced.
    pub session_ns: u64,
    /// Kafka's default for `broker.session.timeout.ms`.
    pub session_of_kafka_ns: u64,
    /// The one-way latency of a network link.
    pub link_latency_ns: u64,
    /// The maximum random delay that is added to the latency.
    pub link_jitter_ns: u64,
    /// The bandwidth; `None` means unlimited.
    pub link_mbit_s: Option<u64>,
    pub disk_read_ns: u64,
    pub disk_write_ns: u64,
    pub disk_fsync_ns: u64,
    /// The hosts whose hardware differs from these values.
    pub other_hosts: Vec<String>,
}

impl Conditions {
    /// The timeouts and the hardware of a run.
    pub fn of(scenario: &Scenario) -> Self {
        const SESSION: &str = "broker.session.timeout.ms";
        let world = world_config(scenario);
        let kafka_default = u64::try_from(Numbers::default().get(SESSION).unwrap_or(0)).unwrap_or(0) * 1_000_000;
        Self {
            timers: if scenario.needs_cluster() { Some(scenario.cluster.timers) } else { None },
            session_ns: timers::ms(scenario, SESSION),
            session_of_kafka_ns: kafka_default,
            link_latency_ns: timers::nanos(world.link.latency),
            link_jitter_ns: timers::nanos(world.link.jitter),
            link_mbit_s: scenario.hardware.link.mbit_s,
            disk_read_ns: timers::nanos(world.disk.read),
            disk_write_ns: timers::nanos(world.disk.write),
            disk_fsync_ns: timers::nanos(world.disk.sync),
            other_hosts: scenario.hardware.hosts.keys().cloned().collect(),
        }
    }

    /// The timeouts as a sentence.
    pub(crate) fn timeouts(&self) -> Option<String> {
        let session = duration(self.session_ns);
        let kafka_default = duration(self.session_of_kafka_ns);
        Some(match self.timers? {
            Timers::Fast => format!("fast: a dead broker is fenced after {session} (Kafka's default: {kafka_default})"),
            Timers::Kafka => format!("Kafka's: a dead broker is fenced after {session}"),
        })
    }

    /// The hardware as a sentence.
    pub(crate) fn hardware(&self, name: &str, usage: &Usage) -> String {
        let mut parts = vec![format!("a link takes {} one way", duration(self.link_latency_ns))];
        if self.link_jitter_ns > 0 {
            parts.push(format!("up to {} of jitter", duration(self.link_jitter_ns)));
        }
        parts.extend(self.link_mbit_s.map(|mbit_s| format!("carries {mbit_s} Mbit/s")));
        let disk = [("a read", self.disk_read_ns), ("a write", self.disk_write_ns), ("an fsync", self.disk_fsync_ns)];
        parts.extend(disk.map(|(what, nanos)| format!("{what} {}", duration(nanos))));
        let others = if self.other_hosts.is_empty() {
            String::new()
        } else {
            format!(" (different for {})", self.other_hosts.join(", "))
        };
        match &usage.machine {
            None => format!("{name}: {}, no CPU cost{others}", parts.join(", ")),
            Some(machine) => format!("{name}: {}, {machine}{others}; {}", parts.join(", "), usage.trust),
        }
    }
}

/// A time in which partitions acknowledged nothing although clients were waiting.
#[derive(Clone, PartialEq, Eq, Debug, Serialize, Deserialize)]
pub struct OutageRow {
    /// The last acknowledgement before the outage.
    pub from_ns: u64,
    pub to_ns: u64,
    /// The longest time that one partition acknowledged nothing.
    pub longest_ns: u64,
    /// The number of partitions in the outage.
    pub partitions: u64,
    /// The number of partitions that were written to.
    pub of: u64,
    /// What was wrong with the cluster during the outage; empty if nothing was.
    pub causes: Vec<String>,
}

/// A period before the first fault in which clients offered more records than the cluster acknowledged.
#[derive(Clone, PartialEq, Debug, Default, Serialize, Deserialize)]
pub struct OverloadRow {
    /// The start of the examined time.
    pub from_ns: u64,
    /// The end of the examined time: the first fault, or the end of the workloads.
    pub to_ns: u64,
    pub offered_per_s: f64,
    pub acked_per_s: f64,
    /// The busiest link, if links have a limited bandwidth: `b1 -> b2`.
    pub link: Option<String>,
    /// The share of the time in which that link was busy, in hundredths of a percent.
    pub link_busy_bp: u64,
    /// The bandwidth of the busiest link.
    pub link_mbit_s: Option<u64>,
    /// The busiest part of a machine, if the hardware has costs.
    pub resource: Option<ResourceRow>,
}

impl OverloadRow {
    /// A resource with at least this utilization, in basis points, explains an overload.
    pub const FULL_BP: u64 = 7_000;
    /// A resource with a lower utilization is not mentioned.
    const IDLE_BP: u64 = 1_000;
    /// Fewer offered records are a small sample.
    const MIN_OFFERED: u64 = 50;
    /// A small sample shows an overload only if at least this many records are unacknowledged.
    const MIN_MISSING: u64 = 5;

    /// Returns a row, still without a cause, if less than 95 % of the offered records were acknowledged. Less than a
    /// second or fewer than 50 records are too small a sample.
    pub fn of(from_ns: u64, to_ns: u64, offered: u64, acked: u64) -> Option<Self> {
        if offered < Self::MIN_OFFERED || Self::is_enough(offered, acked) {
            return None;
        }
        Self::rates_of(from_ns, to_ns, offered, acked)
    }

    /// Like [`Self::of`] for a small sample in which most records, and at least five, are unacknowledged: a few large
    /// records can fill a link. Such a row is an overload only if it turns out to be [certain](Self::is_certain).
    pub fn of_small_sample(from_ns: u64, to_ns: u64, offered: u64, acked: u64) -> Option<Self> {
        let missing = offered.saturating_sub(acked);
        if missing < Self::MIN_MISSING || missing <= acked {
            return None;
        }
        Self::rates_of(from_ns, to_ns, offered, acked)
    }

    fn rates_of(from_ns: u64, to_ns: u64, offered: u64, acked: u64) -> Option<Self> {
        let seconds = history::Seconds(to_ns.saturating_sub(from_ns)).as_f64();
        (seconds >= 1.0).then(|| Self {
            from_ns,
            to_ns,
            offered_per_s: offered as f64 / seconds,
            acked_per_s: acked as f64 / seconds,
            ..Self::default()
        })
    }

    /// Whether at least 95 % of the offered records were acknowledged.
    pub(crate) const fn is_enough(offered: u64, acked: u64) -> bool {
        acked * 100 >= offered * 95
    }

    /// Whether a resource was busy for most of the time, which proves the overload. Even a saturated link is not busy
    /// all the time, since clients and brokers wait for late responses.
    pub const fn is_certain(&self) -> bool {
        self.link_busy_bp >= Self::FULL_BP || matches!(&self.resource, Some(row) if row.busy_bp >= Self::FULL_BP)
    }

    /// The overload as a sentence with its metrics.
    pub fn sentence(&self) -> String {
        let mut text = format!("overloaded: {}, without any fault", self.rates());
        // Utilization is measured from the first phase on, which is earlier than the rates, so its period is named too.
        let since = format!("from the first phase to {:.1}", history::Seconds(self.to_ns));
        if let Some(link) = &self.link
            && self.link_busy_bp >= Self::FULL_BP
        {
            let bandwidth = self.link_mbit_s.map_or(String::new(), |mbit_s| format!(" of {mbit_s} Mbit/s"));
            let percent = self.link_busy_bp / 100;
            text.push_str(&format!("; the link {link}{bandwidth} was busy {percent}% of the time {since}"));
        }
        let busiest = self.resource.as_ref().filter(|row| row.busy_bp >= Self::IDLE_BP);
        text.extend(busiest.map(|row| format!("; busiest {since}: {row}")));
        text
    }

    /// Describes the offered and the acknowledged rate, and the period over which they are averaged.
    pub fn rates(&self) -> String {
        format!(
            "{} offered, {} acknowledged from {:.1} to {:.1}",
            rate(self.offered_per_s),
            rate(self.acked_per_s),
            history::Seconds(self.from_ns),
            history::Seconds(self.to_ns)
        )
    }
}

/// What became of the acknowledged records of one load, usually one with acks=0 or acks=1.
#[derive(Clone, PartialEq, Eq, Debug, Default, Serialize, Deserialize)]
pub struct AcksRow {
    pub load: String,
    pub acks: i16,
    /// Records that were acknowledged; with acks=0, records that were sent.
    pub acked: u64,
    /// Records that the final read-back found in the log.
    pub there: u64,
    /// Records that were not read, and may or may not be lost: their partition could not be read to its end, or they
    /// were sent to a compacted topic with acks=0.
    pub unread: u64,
    /// Records that were not read because retention, compaction or DeleteRecords had removed them.
    pub deleted: u64,
}

impl AcksRow {
    /// The number of lost records.
    pub const fn gone(&self) -> u64 {
        self.acked - self.there - self.unread - self.deleted
    }
}
