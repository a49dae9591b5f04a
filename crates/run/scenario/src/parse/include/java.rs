//! Gives the values of client properties the meaning that they have in Java, or warns of the difference.
//!
//! The reference is `ProducerConfig`, `KafkaProducer` and `ConsumerConfig` of Apache Kafka 4.3.1. What Java refuses is
//! only a warning, because other client libraries accept it.

use protocol::run_time::MILLISECOND;

use super::clients::Kind;
use crate::model::IDEMPOTENT_IN_FLIGHT;
use crate::model::shape::IGNORE_KEYS;
use crate::parse::key::kafka::Of;
use crate::parse::property::Setting;
use crate::parse::reader::producer::KAFKA_REQUEST_TIMEOUT;
use crate::syntax::diagnostic::{Problems, code};
use crate::syntax::document::{Entry, TomlValue};
use crate::syntax::tree::{self, entry};
use crate::syntax::units;

const KAFKA_LINGER: u64 = 5 * MILLISECOND;

/// The partitioners that never look at a key, each with the value of `partitioner` that it becomes.
const KEYLESS_PARTITIONERS: [(&str, &str); 2] =
    [("roundrobinpartitioner", "round-robin"), ("uniformstickypartitioner", "per-batch")];

/// The properties whose keys take 0 to mean their default.
const NEVER_ZERO: [(&str, &str); 3] = [
    ("fetch.max.wait.ms", "fetch_wait"),
    ("request.timeout.ms", "request_timeout"),
    ("transaction.timeout.ms", "transaction_timeout"),
];

/// Adjusts a load whose keys already have the values of `settings`. Returns the behaviour of Java that it lacks.
pub(crate) fn reconcile(
    kind: &Kind,
    settings: &[Setting],
    load: &mut Vec<Entry>,
    problems: &mut Problems,
) -> Vec<String> {
    let mut client = Client { kind, settings, load, problems, ignored: Vec::new() };
    client.raise_zero_times();
    if kind.is(Of::Writers) {
        client.apply_partitioner();
    }
    if kind.is(Of::Producers) {
        client.check_producer();
    }
    if kind.is(Of::Readers) {
        client.check_consumer();
    }
    client.ignored
}

struct Client<'a> {
    kind: &'a Kind,
    settings: &'a [Setting],
    load: &'a mut Vec<Entry>,
    problems: &'a mut Problems,
    ignored: Vec<String>,
}

impl<'a> Client<'a> {
    fn setting(&self, property: &str) -> Option<&'a Setting> {
        self.settings.iter().rfind(|(name, _)| name.value == property)
    }

    /// In lower case; empty if the property is not set.
    fn value(&self, property: &str) -> String {
        self.setting(property).map(|(_, value)| value.value.trim().to_ascii_lowercase()).unwrap_or_default()
    }

    fn key(&self, key: &str) -> String {
        tree::scalar(self.load, &[key]).unwrap_or_default()
    }

    fn time(&self, key: &str) -> Option<u64> {
        units::duration(&self.key(key)).ok()
    }

    /// Warns if the property is set. A load that has only the corresponding key makes no claim about Java.
    fn warn(&mut self, property: &str, title: &str, advice: &str) {
        if let Some((name, _)) = self.setting(property) {
            self.problems.warning(code::UNLIKE_JAVA, name.span.clone(), format!("`{property}` {title}")).label(advice);
        }
    }

    fn raise_zero_times(&mut self) {
        for (property, key) in NEVER_ZERO {
            if self.value(property) == "0" && self.time(key) == Some(0) {
                tree::merge(self.load, vec![entry(key, TomlValue::Text("1ms".to_owned()))]);
                self.warn(property, "is 0, but the load uses 1 ms", "this is the shortest supported time");
            }
        }
    }

    fn apply_partitioner(&mut self) {
        let class = self.value("partitioner.class");
        let word = self.key("partitioner");
        if !KEYLESS_PARTITIONERS.iter().any(|(name, own)| class.ends_with(name) && word == *own) {
            return;
        }

        if self.kind.is(Of::Producers) {
            let config = TomlValue::Table(vec![entry(IGNORE_KEYS, TomlValue::Boolean(true))]);
            tree::merge(self.load, vec![entry("config", config)]);
        } else {
            self.ignored.push("partitioner.class for records with keys".to_owned());
        }
        if word == "round-robin" {
            self.ignored.push("that RoundRobinPartitioner skips partitions without a leader".to_owned());
        }
    }

    fn check_producer(&mut self) {
        let linger = self.time("linger").unwrap_or(KAFKA_LINGER);
        let least = self.time("request_timeout").unwrap_or(KAFKA_REQUEST_TIMEOUT).saturating_add(linger);
        if self.time("timeout").is_some_and(|timeout| timeout < least) {
            self.warn(
                "delivery.timeout.ms",
                "is below `request.timeout.ms` plus `linger.ms`, which Java's producer refuses",
                &format!("raise it to {}, or lower `request.timeout.ms`", least.div_ceil(MILLISECOND)),
            );
        }

        let has_too_many = self.key("in_flight").parse().is_ok_and(|count: u32| count > IDEMPOTENT_IN_FLIGHT);
        if has_too_many && self.key("idempotent").is_empty() {
            self.warn(
                "max.in.flight.requests.per.connection",
                "is above 5, which Java's producer refuses unless `enable.idempotence` is false",
                "the load runs without idempotence",
            );
        }
    }

    fn check_consumer(&mut self) {
        let refused: &[&str] = if self.kind.is(Of::ModernMembers) {
            &["partition.assignment.strategy", "heartbeat.interval.ms", "session.timeout.ms", "share.acquire.mode"]
        } else if self.kind.is(Of::ClassicMembers) {
            &["group.remote.assignor", "share.acquire.mode"]
        } else {
            &[]
        };
        for property in refused {
            self.warn(property, "is refused by Java's consumer with this `group.protocol`", "remove it");
        }

        let has_eager_assignor =
            self.value("partition.assignment.strategy").split(',').skip(1).any(|it| !it.is_empty());
        if self.key("assignor") == "cooperative-sticky" && has_eager_assignor {
            self.warn(
                "partition.assignment.strategy",
                "also lists an eager assignor, so Java rebalances eagerly, unlike this load",
                "list only CooperativeStickyAssignor, or simulate `sticky`",
            );
        }

        let reset = self.value("auto.offset.reset");
        if reset.starts_with("by_duration") && self.key("reset") == "earliest" {
            self.ignored.push("the duration in auto.offset.reset".to_owned());
        } else if !reset.is_empty() && self.key("reset") == "none" {
            self.ignored.push("that auto.offset.reset=none stops a group without offsets".to_owned());
        }

        if self.time("request_timeout").is_none() && self.time("fetch_wait") > Some(KAFKA_REQUEST_TIMEOUT / 2) {
            self.warn(
                "fetch.max.wait.ms",
                "raises this load's request timeout to twice its value, unlike in Java",
                "set `request.timeout.ms`",
            );
        }
    }
}
