//! The loads of a calibration. Each has much of some kinds of work and little of others.
//!
//! Records come in bursts at a moderate rate. The number of batches and requests then follows from the load, and hardly
//! from the speed of the machine. Ramps show what work costs when the machine is full, and two steady loads show each
//! pause of a broker.

use std::time::Duration;

const READS: &str = "load.readers.consume = \"work\"";
const SYNCS: &str = "topics.work.config = { \"flush.messages\" = 1 }";
const PACKS: &str = "load.writers.compression = \"lz4\"";
/// A batch of this size has one record.
const SINGLE: &str = "1B";

/// A load that sends in bursts.
#[derive(Clone, Copy)]
struct Row {
    replicas: u32,
    partitions: u32,
    /// The records in a burst for this broker and for Kafka. Kafka on two cores takes about 5,000 small requests a
    /// second, and gets at most 1,500.
    burst: [u32; 2],
    every_ms: u32,
    /// The size of a record.
    record: &'static str,
    /// The size of a batch.
    batch: &'static str,
    /// Further lines of the scenario.
    more: &'static str,
}

const fn row(
    replicas: u32,
    partitions: u32,
    burst: [u32; 2],
    every_ms: u32,
    record: &'static str,
    batch: &'static str,
    more: &'static str,
) -> Row {
    Row { replicas, partitions, burst, every_ms, record, batch, more }
}

const LOADS: &[Row] = &[
    row(1, 1, [1, 1], 2, "64B", SINGLE, ""),
    row(1, 1, [200, 30], 20, "64B", SINGLE, ""),
    row(1, 32, [640, 160], 20, "64B", SINGLE, ""),
    row(1, 2, [3_000, 3_000], 20, "32B", "32KiB", ""),
    row(1, 2, [500, 150], 20, "12KiB", "256KiB", ""),
    row(1, 8, [1_400, 240], 20, "2KiB", "8KiB", ""),
    row(1, 2, [2_000, 2_000], 20, "32B", "32KiB", READS),
    row(1, 2, [400, 120], 20, "12KiB", "256KiB", READS),
    row(1, 2, [100, 16], 20, "300B", SINGLE, READS),
    row(1, 4, [4, 4], 5, "300B", SINGLE, SYNCS),
    row(1, 4, [400, 120], 20, "2KiB", "32KiB", SYNCS),
    row(1, 2, [1_400, 400], 20, "2KiB", "32KiB", PACKS),
    row(1, 4, [300, 60], 20, "700B", SINGLE, ""),
    row(3, 4, [200, 60], 20, "2KiB", "32KiB", SYNCS),
    row(3, 4, [800, 120], 20, "2KiB", "24KiB", ""),
    row(3, 1, [50, 5], 20, "64B", SINGLE, ""),
    row(3, 32, [256, 64], 20, "300B", SINGLE, ""),
    row(3, 2, [180, 40], 20, "12KiB", "256KiB", ""),
    row(3, 8, [1_000, 300], 20, "300B", "8KiB", READS),
];

/// A load whose rate rises. `scripts/twin` has none of these.
#[derive(Clone, Copy)]
struct RampRow {
    replicas: u32,
    partitions: u32,
    /// A rate that any machine takes.
    first_rate: u64,
    /// The bytes of a record.
    record: u64,
    /// The size of a batch.
    batch: &'static str,
    /// Further lines of the scenario.
    more: &'static str,
}

const fn ramp(
    replicas: u32,
    partitions: u32,
    first_rate: u64,
    record: u64,
    batch: &'static str,
    more: &'static str,
) -> RampRow {
    RampRow { replicas, partitions, first_rate, record, batch, more }
}

const RAMPS: &[RampRow] = &[
    ramp(1, 4, 12_000, 64, "32KiB", ""),
    ramp(1, 5, 4_000, 768, "16KiB", READS),
    ramp(1, 3, 1_000, 12_288, "256KiB", ""),
    ramp(1, 8, 500, 300, SINGLE, "load.writers.linger = \"0ms\""),
    ramp(1, 16, 3_000, 2_048, "64KiB", PACKS),
    ramp(3, 12, 4_000, 320, "8KiB", ""),
    ramp(1, 14, 2_000, 3_072, "24KiB", "load.writers.clients = 2"),
    ramp(1, 4, 500, 1_024, "32KiB", SYNCS),
    ramp(3, 4, 1_000, 3_072, "48KiB", READS),
    ramp(3, 5, 500, 700, "3KiB", "load.writers.linger = \"1ms\""),
    ramp(3, 8, 3_000, 400, "20KiB", PACKS),
    ramp(3, 8, 1_000, 6_144, "96KiB", ""),
];

/// The weight of a burst of requests that have one record each. They follow each other in a tight loop, which is far
/// cheaper than requests are otherwise.
pub const OF_TIGHT_LOOP: f64 = 0.05;
/// A steady load lasts so many times as long as the others,
const STEADY: u32 = 12;
/// but at most so long, in which it writes 800 MB.
const STEADY_MAX: Duration = Duration::from_secs(20);

/// A scenario without its hardware.
pub struct Load {
    pub text: String,
    /// Its weight in the fit.
    pub weight: f64,
}

/// A load whose rate rises until it saturates, without its phases and its hardware.
pub struct Ramp {
    pub text: String,
    pub first_rate: f64,
    /// What a record takes of this machine's memory, on all replicas and in the history.
    pub record_bytes: u64,
    /// Whether the disk limits it, and not the CPU.
    pub syncs: bool,
}

/// Which loads a calibration has.
#[derive(Clone, Copy)]
pub struct Loads {
    /// The number of brokers, if they are Kafka's.
    pub kafka: Option<u32>,
    /// For how long a load is measured.
    pub each: Duration,
}

impl Loads {
    /// Those whose CPU time is measured.
    pub fn bursts(self) -> Vec<Load> {
        let fitting = LOADS.iter().filter(|row| self.kafka.is_none_or(|brokers| row.replicas <= brokers));
        let loads =
            fitting.map(|&Row { replicas, partitions, burst: [of_own, of_kafka], every_ms, record, batch, more }| {
                let burst = if self.kafka.is_some() { of_kafka } else { of_own };
                let arrivals = format!("burst({burst}, {every_ms}ms)");
                let keys = [("arrivals", &*arrivals), ("record", record), ("batch", batch)];
                let is_tight = partitions == 1 && batch == SINGLE && burst > 1;
                let text = self.text(replicas, partitions, &keys, more, self.each);
                Load { text, weight: if is_tight { OF_TIGHT_LOOP } else { 1.0 } }
            });
        loads.collect()
    }

    /// One for the pauses of a process and one for the stalls of its disk. Each keeps one broker at work.
    pub fn steady(self) -> [String; 2] {
        [("10k/s", "4KiB", ""), ("2k/s", "2KiB", SYNCS)].map(|(rate, record, more)| {
            let keys = [("rate", rate), ("record", record), ("batch", "256KiB"), ("linger", "1ms")];
            self.text(1, 1, &keys, more, (STEADY * self.each).min(STEADY_MAX))
        })
    }

    /// A cluster with fewer brokers gets them with fewer replicas.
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
                let cluster = search::plan::valid(&text).unwrap_or_else(|| panic!("{text}")).cluster;
                assert!(cluster.brokers == brokers && cluster.conduct().is_kafka());
            }
        }
    }
}
