//! The configuration that is in force for a topic: its own values, and those that it inherits from the brokers.
//!
//! Brokers may differ, and a fault may change a value. So a key may have several values in one run.

use collections::SortedSet;
use config::inheritance::TopicDefaults;

use crate::derived::node;
use crate::fault::{Action, TopicAction, TopicOrder};
use crate::model::{Scenario, Topic};
use crate::parse::property::SMALL_SEGMENTS;

/// The values of topics' keys in a run of a scenario.
#[derive(Debug)]
pub struct Effective<'a> {
    scenario: &'a Scenario,
    /// What the nodes give to topics. Never empty.
    defaults: SortedSet<TopicDefaults>,
}

impl<'a> Effective<'a> {
    pub fn of(scenario: &'a Scenario) -> Self {
        let hosts = node::distinct_hosts(scenario).into_iter();
        Self { scenario, defaults: hosts.map(|host| TopicDefaults::of(&node::properties(scenario, &host))).collect() }
    }

    /// For a caller that has the defaults of all [`node::distinct_hosts`] at hand.
    pub(crate) fn with_defaults(scenario: &'a Scenario, defaults: SortedSet<TopicDefaults>) -> Self {
        Self { scenario, defaults }
    }

    /// The values of a key on all nodes when the run begins. A topic that is not given has no values of its own.
    pub fn at_first(&self, topic: Option<&Topic>, key: &str) -> SortedSet<String> {
        let own = topic.and_then(|topic| topic.config.get(key));
        self.defaults.iter().filter_map(|defaults| defaults.value(key, own.map(String::as_str))).collect()
    }

    /// All values that a key has on any node at any time.
    pub fn values(&self, topic: &Topic, key: &str) -> SortedSet<String> {
        let altered = self.scenario.faults.iter().filter_map(|fault| match &fault.action {
            Action::Topic(TopicAction { topic: of, order: TopicOrder::AlterConfig(config) })
                if of.value == topic.name.value =>
            {
                config.get(key)
            }
            _ => None,
        });
        let mut values =
            if topic.config.contains_key(key) { self.at_first(Some(topic), key) } else { self.inherited(key) };
        values.extend(altered.map(|value| value.trim().to_owned()));
        values
    }

    /// The same for a topic that has no values of its own.
    pub(crate) fn inherited(&self, key: &str) -> SortedSet<String> {
        let mut values = self.at_first(None, key);
        for fault in &self.scenario.faults {
            if let Action::BrokerConfig(change) = &fault.action
                && let Some(value) = change.inherited(key)
            {
                values.insert(value.trim().to_owned());
            }
        }
        values
    }

    /// Those of [`Self::values`] that are limits. A negative number stands for none.
    pub fn limits(&self, topic: &Topic, key: &str) -> impl Iterator<Item = u64> + use<> {
        self.values(topic, key).into_iter().filter_map(|value| value.parse().ok())
    }

    /// The largest batch that the topic accepts at all times: a log refuses one larger than a message or a segment.
    pub fn max_batch_bytes(&self, topic: &Topic) -> u64 {
        let keys = ["max.message.bytes", "segment.bytes", SMALL_SEGMENTS];
        keys.into_iter().flat_map(|key| self.limits(topic, key)).min().unwrap_or(u64::MAX)
    }

    /// `min.insync.replicas` when the run begins; the highest one if the nodes differ.
    pub fn min_isr(&self, topic: &Topic) -> u32 {
        let values = self.at_first(Some(topic), "min.insync.replicas");
        values.iter().filter_map(|value| value.parse().ok()).max().unwrap_or(1)
    }

    /// Whether `cleanup.policy` ever has this word.
    pub fn has_policy(&self, topic: &Topic, word: &str) -> bool {
        self.values(topic, "cleanup.policy").iter().any(|policy| policy.contains(word))
    }
}
