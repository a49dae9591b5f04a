//! The cleaner's properties, which may change while the broker runs.

use std::str::FromStr;
use std::time::Duration;

use metadata::Image;

use crate::config::Config;
use crate::config::values::BrokerValues;

#[derive(Clone, Copy, PartialEq, Debug, Default)]
pub struct Settings {
    /// `log.cleaner.threads`: how many logs are cleaned at a time.
    pub threads: u64,
    /// `log.cleaner.backoff.ms`.
    pub backoff: Duration,
    /// `log.cleaner.io.max.bytes.per.second`, for all threads together.
    pub bytes_a_second: f64,
    /// A thread's share of `log.cleaner.io.buffer.size` for reading. As in Kafka, the other half is for writing.
    pub slice_bytes: u64,
    /// A thread's share of `log.cleaner.dedupe.buffer.size`.
    pub memory_bytes: u64,
    /// `log.cleaner.io.buffer.load.factor`.
    pub load: f64,
}

impl Settings {
    pub fn new(image: &Image, config: &Config) -> Self {
        let (values, numbers) = (BrokerValues::new(image, config), &config.numbers);
        let whole = |name, of_node| changed(&values, name).unwrap_or(of_node);
        let real = |name| changed(&values, name).unwrap_or_else(|| config.number_of(name));
        let threads = whole("log.cleaner.threads", numbers.log_cleaner_threads).max(0);
        let share = |name, of_node| (whole(name, of_node) / threads.max(1)).max(0).cast_unsigned();
        let backoff = Config::ms(whole("log.cleaner.backoff.ms", numbers.log_cleaner_backoff_ms));
        Self {
            threads: threads.cast_unsigned(),
            backoff: backoff.max(Duration::from_millis(1)),
            bytes_a_second: real("log.cleaner.io.max.bytes.per.second"),
            slice_bytes: (share("log.cleaner.io.buffer.size", numbers.log_cleaner_io_buffer_size) / 2).max(1),
            memory_bytes: share("log.cleaner.dedupe.buffer.size", numbers.log_cleaner_dedupe_buffer_size),
            load: real("log.cleaner.io.buffer.load.factor"),
        }
    }
}

/// The value that was set for this broker or for the cluster at run time.
fn changed<T: FromStr>(values: &BrokerValues<'_>, name: &str) -> Option<T> {
    [values.own, values.cluster].into_iter().find_map(|configs| configs?.get(name))?.trim().parse().ok()
}
