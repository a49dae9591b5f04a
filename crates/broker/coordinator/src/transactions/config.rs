//! The configuration of a coordinator, with Kafka's property names in the comments and Kafka's defaults.

use std::time::Duration;

/// See the module's documentation.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct Config {
    /// `transaction.max.timeout.ms`: the longest timeout that a producer may ask for.
    pub timeout_max: Duration,
    /// `transaction.abort.timed.out.transaction.cleanup.interval.ms`: how often transactions are checked for their
    /// timeout.
    pub timeout_check: Duration,
    /// `transactional.id.expiration.ms`: how long an id without transactions is kept.
    pub id_expiration: Duration,
    /// `transaction.remove.expired.transaction.cleanup.interval.ms`: how often expired ids are removed.
    pub expiration_check: Duration,
    /// `request.timeout.ms`: how long a response waits for its commit.
    pub append_timeout: Duration,
    /// `add.partitions.to.txn.retry.backoff.max.ms`: how long a request waits while its transactional id changes. With
    /// 0, the default here, it gets CONCURRENT_TRANSACTIONS at once.
    pub hold: Duration,
    /// How long after a failure markers are sent again, and refused records appended again.
    pub retry_backoff: Duration,
    /// The largest batch that the log takes: `max.message.bytes` of the topic.
    pub batch_max: usize,
}

impl Default for Config {
    fn default() -> Self {
        Self {
            timeout_max: Duration::from_secs(900),
            timeout_check: Duration::from_secs(10),
            id_expiration: Duration::from_secs(7 * 86_400),
            expiration_check: Duration::from_secs(3600),
            append_timeout: Duration::from_secs(30),
            hold: Duration::ZERO,
            retry_backoff: Duration::from_millis(100),
            batch_max: 1_048_588,
        }
    }
}
