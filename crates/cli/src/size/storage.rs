//! Computes how much the topics retain once their retention has set in. A run is too short to show that.

use collections::StableSort;
use report::bytes;
use report::layout::first_names;
use scenario::{Effective, Index, Scenario, Topic, Work};
use sim::StoredSize;

use super::demand::{per_second, sustained_rate};
use crate::shared::error::CommandError;
use crate::shared::load::simulation_options;

const SECONDS_PER_DAY: f64 = 86_400.0;
/// Pipelines may form a cycle, so their records are followed through at most this many topics.
const MAX_PIPELINE_STEPS: u32 = 8;
const MAX_NAMED_TOPICS: usize = 3;

/// All sizes are in bytes, and include all replicas.
#[derive(Default, Debug)]
pub struct Storage {
    /// The records within the retention limits.
    retained: f64,
    /// A segment is deleted only once its newest record has expired, so each replica may keep one more.
    expiring: f64,
    /// For each topic of those two sums: the size of one replica of a partition, and the number of such replicas.
    replicas: Vec<(f64, u64)>,
    /// The topics without any limit, and what they receive in a second.
    unlimited: Vec<String>,
    unlimited_per_s: f64,
    /// The topics whose size depends on their keys.
    compacted: Vec<String>,
}

impl Storage {
    /// Simulates a moment of the traffic, to measure the effect of compression and of batch headers.
    pub fn measure(scenario: &Scenario) -> Result<Self, CommandError> {
        let sizes = sim::measure_stored_sizes(scenario, &simulation_options("", &[], 1));
        Ok(Self::of(scenario, &sizes.map_err(std::io::Error::other)?))
    }

    fn of(scenario: &Scenario, sizes: &[StoredSize]) -> Self {
        let index = Index::of(scenario);
        let effective = Effective::of(scenario);
        let mut storage = Self::default();
        for topic in &scenario.topics {
            let (records_per_s, value_bytes_per_s) = rates_of(scenario, &index, &topic.name.value, MAX_PIPELINE_STEPS);
            let bytes_per_s = match sizes.iter().find(|size| size.topic == topic.name.value) {
                Some(size) => records_per_s * size.log_bytes as f64 / size.records as f64,
                None => value_bytes_per_s,
            };
            storage.add(topic, &effective, bytes_per_s);
        }
        storage
    }

    fn add(&mut self, topic: &Topic, effective: &Effective<'_>, bytes_per_s: f64) {
        let limit = |key: &str| effective.limits(topic, key).max().map(|limit| limit as f64);
        let of_time = |key: &str| limit(key).map(|millis| bytes_per_s * millis / 1e3);
        let of_size = |key: &str| limit(key).map(|bytes| bytes * f64::from(topic.partitions));
        let first_reached =
            |time_key, size_key| of_time(time_key).into_iter().chain(of_size(size_key)).reduce(f64::min);
        let replicas = f64::from(topic.replicas.value);

        let is_compacted = effective.has_policy(topic, "compact") && !effective.has_policy(topic, "delete");
        let (retained, expiring) = match first_reached("retention.ms", "retention.bytes") {
            _ if bytes_per_s == 0.0 => (topic.initial_size as f64, 0.0),
            _ if is_compacted => {
                self.compacted.push(topic.name.value.clone());
                (topic.initial_size as f64, 0.0)
            }
            Some(retained) => (retained, first_reached("segment.ms", "segment.bytes").unwrap_or(0.0)),
            None => {
                self.unlimited.push(topic.name.value.clone());
                self.unlimited_per_s += replicas * bytes_per_s;
                (topic.initial_size as f64, 0.0)
            }
        };

        self.retained += replicas * retained;
        self.expiring += replicas * expiring;
        let count = u64::from(topic.partitions) * u64::from(topic.replicas.value);
        self.replicas.push(((retained + expiring) / f64::from(topic.partitions), count));
    }

    /// The size of the fullest broker, if whole replicas are spread as evenly as they can be.
    fn of_fullest(&self, brokers: u64) -> f64 {
        let mut topics = self.replicas.clone();
        topics.stable_sort_by(|one, other| other.0.total_cmp(&one.0));

        let mut sizes = vec![0.0; brokers as usize];
        for (size, count) in topics {
            // The emptiest brokers get the replicas that remain after each has got an equal number.
            sizes.stable_sort_by(f64::total_cmp);
            for (sum, place) in sizes.iter_mut().zip(0..) {
                *sum += size * (count / brokers + u64::from(place < count % brokers)) as f64;
            }
        }
        sizes.into_iter().fold(0.0, f64::max)
    }

    /// The first of these numbers of brokers that holds everything, if each has this much space. One of them stands for
    /// `real_each` real brokers.
    pub fn count_brokers(&self, bytes_each: u64, counts: &[u32], real_each: u64) -> Result<u32, CommandError> {
        if !self.unlimited.is_empty() {
            let names = first_names(&self.unlimited, MAX_NAMED_TOPICS);
            return Err(CommandError::Usage(format!(
                "no --storage is enough without a retention limit; set one for {names}"
            )));
        }

        let needed = |count: &u32| self.of_fullest(u64::from(*count) * real_each) as u64;
        if let Some(count) = counts.iter().find(|count| needed(count) <= bytes_each) {
            return Ok(*count);
        }

        let most = counts.last().expect("a range has a number");
        let largest = self.replicas.iter().map(|(size, _)| *size as u64).max().unwrap_or(0);
        Err(CommandError::Usage(if largest > bytes_each {
            format!("--storage is too small for one replica of {}; add partitions, or retain less", bytes(largest))
        } else {
            format!(
                "--storage is too small: with {most} brokers, the most that are tried, one needs {}",
                bytes(needed(most))
            )
        }))
    }

    /// What each of this many real brokers needs, and what that leaves out.
    pub fn describe(&self, brokers: u64) -> Vec<String> {
        let [each, retained, expiring] =
            [self.of_fullest(brokers), self.retained, self.expiring].map(|it| bytes(it as u64));
        let mut sentences = vec![format!(
            "Each broker needs {each} for logs, if they are spread evenly and with no reserve: all replicas retain \
             {retained}, and up to {expiring} in segments that have partly expired."
        )];
        if !self.unlimited.is_empty() {
            let names = first_names(&self.unlimited, MAX_NAMED_TOPICS);
            let daily = bytes((self.unlimited_per_s * SECONDS_PER_DAY / brokers as f64) as u64);
            sentences.push(format!("Topics without a retention limit add {daily} a day to each broker: {names}."));
        }
        if !self.compacted.is_empty() {
            let names = first_names(&self.compacted, MAX_NAMED_TOPICS);
            sentences.push(format!(
                "Compacted topics count only with `initial_size`, because keys decide their size: {names}."
            ));
        }
        sentences
    }
}

/// The records and the bytes of values that a topic receives in a second, from producers and from pipelines.
fn rates_of(scenario: &Scenario, index: &Index<'_>, topic: &str, steps: u32) -> (f64, f64) {
    let mut rates = Vec::new();
    for load in index.writers_of(topic) {
        if let Work::Produce(produce) = &load.work {
            let step = sustained_rate(scenario, load);
            rates.push((per_second(step), per_second(step) * step.record.unwrap_or(produce.pace.record) as f64));
        } else if steps > 0 {
            rates.extend(load.consumed_topics().map(|input| rates_of(scenario, index, &input.value, steps - 1)));
        }
    }
    (rates.iter().map(|(records, _)| records).sum(), rates.iter().map(|(_, bytes)| bytes).sum())
}

#[cfg(test)]
mod tests {
    use super::super::demand::tests::example;
    use super::*;

    /// 30 records a second that take 100 B each in the log, with three replicas of four partitions.
    fn storage(sets: &[&str]) -> Storage {
        let size = StoredSize { topic: "jobs".to_owned(), records: 10, value_bytes: 10_000, log_bytes: 1_000 };
        Storage::of(&example(sets), &[size])
    }

    #[test]
    fn the_first_limit_that_is_reached_decides_what_is_retained() {
        let by_time = storage(&["log.retention.hours=1", "log.segment.bytes=2000000"]);
        assert_eq!((by_time.retained, by_time.expiring), (3.0 * 3_000.0 * 3_600.0, 3.0 * 4.0 * 2e6));
        // Twelve replicas of 4.7 MB: five brokers have room for the sum, but not for three replicas each.
        assert_eq!(by_time.count_brokers(12_000_000, &[4, 5, 6, 7], 1).ok(), Some(6));
        assert!([0, 4_000_000].iter().all(|bytes| by_time.count_brokers(*bytes, &[99], 1).is_err()));

        assert_eq!(storage(&["log.retention.bytes=1000000"]).retained, 3.0 * 4.0 * 1e6);
    }

    #[test]
    fn topics_without_a_known_size_are_named() {
        let endless = storage(&["log.retention.ms=-1"]);
        assert!(endless.count_brokers(u64::MAX, &[3], 1).is_err());
        assert_eq!(endless.describe(3)[1], "Topics without a retention limit add 259 MB a day to each broker: jobs.");

        assert_eq!(storage(&["log.cleanup.policy=compact", "load.writer.keys=seq"]).compacted, ["jobs"]);
    }
}
