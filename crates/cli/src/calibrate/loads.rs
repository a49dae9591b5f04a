//! The workloads of a calibration. Each stresses some kinds of CPU work and avoids others, so that the fit can tell
//! their prices apart.
//!
//! Most workloads send bursts of records at a moderate rate. The number of batches and requests then follows from the
//! workload, and hardly depends on the speed of the machine. Ramps show what work costs on a saturated machine, and two
//! steady workloads reveal each pause of a broker.

use std::time::Duration;

const READS: &str = "load.readers.consume = \"work\"";
const SYNCS: &str = "topics.work.config = { \"flush.messages\" = 1 }";
const LZ4: &str = "load.writers.compression = \"lz4\"";
const NO_LINGER: &str = "load.writers.linger = \"0ms\"";
const SHORT_LINGER: &str = "load.writers.linger = \"1ms\"";
const TWO_CLIENTS: &str = "load.writers.clients = 2";
/// With this batch size, each batch has a single record.
const SINGLE: &str = "1B";

/// A workload that sends its records in bursts.
#[derive(Clone, Copy)]
struct Row {
    replicas: u32,
    partitions: u32,
    /// The records in a burst, for Wavetank's broker and for Apache Kafka. Kafka on two cores handles about 5,000 small
    /// requests per second, so it gets at most 1,500.
    burst: [u32; 2],
    every_ms: u32,
    /// The size of a record.
    record: &'static str,
    /// The size of a batch.
    batch: &'static str,
    /// Further lines of the scenario.
    more: &'static str,
}

const LOADS: &[Row] = &[
    Row { replicas: 1, partitions: 1, burst: [1, 1], every_ms: 2, record: "64B", batch: SINGLE, more: "" },
    Row { replicas: 1, partitions: 1, burst: [200, 30], every_ms: 20, record: "64B", batch: SINGLE, more: "" },
    Row { replicas: 1, partitions: 32, burst: [640, 160], every_ms: 20, record: "64B", batch: SINGLE, more: "" },
    Row { replicas: 1, partitions: 2, burst: [3_000, 3_000], every_ms: 20, record: "32B", batch: "32KiB", more: "" },
    Row { replicas: 1, partitions: 2, burst: [500, 150], every_ms: 20, record: "12KiB", batch: "256KiB", more: "" },
    Row { replicas: 1, partitions: 8, burst: [1_400, 240], every_ms: 20, record: "2KiB", batch: "8KiB", more: "" },
    Row { replicas: 1, partitions: 2, burst: [2_000, 2_000], every_ms: 20, record: "32B", batch: "32KiB", more: READS },
    Row { replicas: 1, partitions: 2, burst: [400, 120], every_ms: 20, record: "12KiB", batch: "256KiB", more: READS },
    Row { replicas: 1, partitions: 2, burst: [100, 16], every_ms: 20, record: "300B", batch: SINGLE, more: READS },
    Row { replicas: 1, partitions: 4, burst: [4, 4], every_ms: 5, record: "300B", batch: SINGLE, more: SYNCS },
    Row { replicas: 1, partitions: 4, burst: [400, 120], every_ms: 20, record: "2KiB", batch: "32KiB", more: SYNCS },
    Row { replicas: 1, partitions: 2, burst: [1_400, 400], every_ms: 20, record: "2KiB", batch: "32KiB", more: LZ4 },
    Row { replicas: 1, partitions: 4, burst: [300, 60], every_ms: 20, record: "700B", batch: SINGLE, more: "" },
    Row { replicas: 3, partitions: 4, burst: [200, 60], every_ms: 20, record: "2KiB", batch: "32KiB", more: SYNCS },
    Row { replicas: 3, partitions: 4, burst: [800, 120], every_ms: 20, record: "2KiB", batch: "24KiB", more: "" },
    Row { replicas: 3, partitions: 1, burst: [50, 5], every_ms: 20, record: "64B", batch: SINGLE, more: "" },
    Row { replicas: 3, partitions: 32, burst: [256, 64], every_ms: 20, record: "300B", batch: SINGLE, more: "" },
    Row { replicas: 3, partitions: 2, burst: [180, 40], every_ms: 20, record: "12KiB", batch: "256KiB", more: "" },
    Row { replicas: 3, partitions: 8, burst: [1_000, 300], every_ms: 20, record: "300B", batch: "8KiB", more: READS },
];

/// A workload whose rate rises. `scripts/twin` validates the profile with workloads other than these.
#[derive(Clone, Copy)]
struct RampRow {
    replicas: u32,
    partitions: u32,
    /// A rate in records per second that any machine can sustain.
    first_rate: u64,
    /// The bytes of a record.
    record: u64,
    /// The size of a batch.
    batch: &'static str,
    /// Further lines of the scenario.
    more: &'static str,
}

const RAMPS: &[RampRow] = &[
    RampRow { replicas: 1, partitions: 4, first_rate: 12_000, record: 64, batch: "32KiB", more: "" },
    RampRow { replicas: 1, partitions: 5, first_rate: 4_000, record: 768, batch: "16KiB", more: READS },
    RampRow { replicas: 1, partitions: 3, first_rate: 1_000, record: 12_288, batch: "256KiB", more: "" },
    RampRow { replicas: 1, partitions: 8, first_rate: 500, record: 300, batch: SINGLE, more: NO_LINGER },
    RampRow { replicas: 1, partitions: 16, first_rate: 3_000, record: 2_048, batch: "64KiB", more: LZ4 },
    RampRow { replicas: 3, partitions: 12, first_rate: 4_000, record: 320, batch: "8KiB", more: "" },
    RampRow { replicas: 1, partitions: 14, first_rate: 2_000, record: 3_072, batch: "24KiB", more: TWO_CLIENTS },
    RampRow { replicas: 1, partitions: 4, first_rate: 500, record: 1_024, batch: "32KiB", more: SYNCS },
    RampRow { replicas: 3, partitions: 4, first_rate: 1_000, record: 3_072, batch: "48KiB", more: READS },
    RampRow { replicas: 3, partitions: 5, first_rate: 500, record: 700, batch: "3KiB", more: SHORT_LINGER },
    RampRow { replicas: 3, partitions: 8, first_rate: 3_000, record: 400, batch: "20KiB", more: LZ4 },
    RampRow { replicas: 3, partitions: 8, first_rate: 1_000, record: 6_144, batch: "96KiB", more: "" },
];

/// The weight in the fit of a workload that sends bursts of single-record requests to one partition. Such requests are
/// handled in a tight loop, which makes them far cheaper than usual requests.
pub(crate) const TIGHT_LOOP_WEIGHT: f64 = 0.05;
/// A steady workload lasts this many times as long as the other workloads.
const STEADY_LENGTH_FACTOR: u32 = 12;
/// The maximum length of a steady workload, which writes 800 MB in this time.
const STEADY_MAX: Duration = Duration::from_secs(20);

/// A calibration scenario without its hardware table.
pub struct Load {
    pub text: String,
    /// The weight of the workload's samples in the fit.
    pub weight: f64,
}

/// A workload whose rate rises until the brokers saturate. Its scenario text still lacks the phases and the hardware.
pub struct Ramp {
    pub text: String,
    pub first_rate: f64,
    /// The memory that one record takes on this machine, on all replicas and in the clients' history.
    pub record_bytes: u64,
    /// Whether each batch is fsynced, so that the disk limits the rate instead of the CPU.
    pub syncs: bool,
}

/// Generates the workloads of one calibration.
#[derive(Clone, Copy)]
pub struct Loads {
    /// The number of brokers if the target is an Apache Kafka cluster. `None` for local Wavetank brokers.
    pub kafka: Option<u32>,
    /// How long each workload is measured.
    pub each: Duration,
}

impl Loads {
    /// The workloads whose CPU time is measured.
    pub fn bursts(self) -> Vec<Load> {
        let fitting = LOADS.iter().filter(|row| self.kafka.is_none_or(|brokers| row.replicas <= brokers));
        let loads =
            fitting.map(|&Row { replicas, partitions, burst: [of_own, of_kafka], every_ms, record, batch, more }| {
                let burst = if self.kafka.is_some() { of_kafka } else { of_own };
                let arrivals = format!("burst({burst}, {every_ms}ms)");
                let keys = [("arrivals", &*arrivals), ("record", record), ("batch", batch)];
                let is_tight = partitions == 1 && batch == SINGLE && burst > 1;
                let text = self.text(replicas, partitions, &keys, more, self.each);
                Load { text, weight: if is_tight { TIGHT_LOOP_WEIGHT } else { 1.0 } }
            });
        loads.collect()
    }

    /// Two workloads that keep one broker constantly busy. The first reveals pauses of the process, and the second
    /// reveals stalls of its disk.
    pub fn steady(self) -> [String; 2] {
        [("10k/s", "4KiB", ""), ("2k/s", "2KiB", SYNCS)].map(|(rate, record, more)| {
            let keys = [("rate", rate), ("record", record), ("batch", "256KiB"), ("linger", "1ms")];
            self.text(1, 1, &keys, more, (STEADY_LENGTH_FACTOR * self.each).min(STEADY_MAX))
        })
    }

    /// The ramp workloads. Their replication factor is lowered if the cluster has too few brokers.
    pub fn ramps(self) -> impl Iterator<Item = Ramp> {
        RAMPS.iter().map(move |&RampRow { replicas, partitions, first_rate, record, batch, more }| {
            let replicas = replicas.min(self.kafka.unwrap_or(replicas));
            let keys =
                [("rate", "phase"), ("arrivals", "poisson"), ("record", &format!("{record}B")), ("batch", batch)];
            Ramp {
                text: self.without_phases(replicas, partitions, &keys, more),
                first_rate: first_rate as f64,
                record_bytes: u64::from(replicas) * record + 200,
                syncs: more == SYNCS,
            }
        })
    }

    fn text(self, replicas: u32, partitions: u32, keys: &[(&str, &str)], more: &str, length: Duration) -> String {
        let warmup_ns = (self.each * 2 / 3).as_nanos();
        let length_ns = length.as_nanos();
        format!(
            r#"{}
load.writers.partitioner = "round-robin"
timeline.phases = [{{ name = "warmup", for = "{warmup_ns}ns", measure = false }}, {{ name = "work", for = "{length_ns}ns" }}]"#,
            self.without_phases(replicas, partitions, keys, more)
        )
    }

    fn without_phases(self, replicas: u32, partitions: u32, keys: &[(&str, &str)], more: &str) -> String {
        let cluster = match self.kafka {
            Some(brokers) => format!(r#"brokers = {brokers}, conduct = "kafka", timers = "kafka""#),
            None => format!(r#"brokers = {replicas}, timers = "fast""#),
        };
        let writers: String = keys.iter().map(|(key, value)| format!("load.writers.{key} = \"{value}\"\n")).collect();
        format!(
            r#"schema = 2
name = "calibration"
about = "A load of a calibration."
cluster = {{ {cluster} }}
topics.work.partitions = {partitions}
topics.work.replicas = {replicas}
load.writers.produce = "work"
{writers}{more}
expect = {{}}"#
        )
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn kafka_gets_valid_loads_that_fit_its_brokers() {
        for (brokers, count) in [(1, 13), (2, 13), (5, 19)] {
            let loads = Loads { kafka: Some(brokers), each: Duration::from_millis(600) };
            assert_eq!(loads.bursts().len(), count);
            for text in loads.bursts().into_iter().map(|load| load.text).chain(loads.steady()) {
                let cluster = seed_search::plan::valid(&text).unwrap_or_else(|| panic!("{text}")).cluster;
                assert!(cluster.brokers == brokers && cluster.conduct().is_kafka());
            }
        }
    }
}
