//! The cleaner's properties, which may change while the broker runs.

use std::time::Duration;

use config::Config;
use config::values::BrokerValues;
use instrument::Scale;
use metadata::Image;

#[derive(Clone, Copy, PartialEq, Debug, Default)]
pub struct Settings {
    /// `log.cleaner.threads`: how many logs are cleaned at a time.
    pub threads: u64,
    /// `log.cleaner.backoff.ms`.
    pub backoff: Duration,
    /// `log.cleaner.io.max.bytes.per.second`, for all threads together.
    pub bytes_per_second: f64,
    /// A thread's share of `log.cleaner.io.buffer.size` for reading. As in Kafka, the other half is for writing.
    pub slice_bytes: u64,
    /// A thread's share of `log.cleaner.dedupe.buffer.size`.
    pub memory_bytes: u64,
    /// `log.cleaner.io.buffer.load.factor`.
    pub load: f64,
}

impl Settings {
    pub fn new(image: &Image, config: &Config) -> Self {
        let values = BrokerValues::new(image, config);
        let real = |name| {
            let value = values.value(name).and_then(|value| value.trim().parse().ok());
            value.unwrap_or_else(|| config.number_of(name))
        };
        let threads = values.number("log.cleaner.threads").max(0);
        let share = |name| (values.number(name) / threads.max(1)).max(0).cast_unsigned();
        let backoff = Config::ms(values.number("log.cleaner.backoff.ms"));
        Self {
            threads: threads.cast_unsigned(),
            backoff: backoff.max(Duration::from_millis(1)),
            bytes_per_second: real("log.cleaner.io.max.bytes.per.second"),
            slice_bytes: (share("log.cleaner.io.buffer.size") / 2).max(1),
            memory_bytes: Scale::PieceBytes.limit(share("log.cleaner.dedupe.buffer.size")),
            load: real("log.cleaner.io.buffer.load.factor"),
        }
    }
}
