//! What a cluster of others shows of the settings of a run's topics, and of what its brokers can do.

use std::collections::BTreeMap;
use std::time::Duration;

use client::Admin;
use collections::{SortedMap, SortedSet};
use protocol::messages::DescribeConfigsRequest;
use protocol::messages::describe_configs_request::DescribeConfigsResource;
use protocol::{ApiKey, Str};
use scenario::{Effective, Scenario, Topic};

use super::site::Site;

pub(crate) const TIMESTAMP_TYPE: &str = "message.timestamp.type";
pub(crate) const RETENTION_BYTES: &str = "retention.bytes";
pub(crate) const MIN_ISR: &str = "min.insync.replicas";
pub(crate) const UNCLEAN: &str = "unclean.leader.election.enable";

/// The keys of a topic on which checks depend, each with the broker's property that is its default.
pub(crate) const TOPIC_KEYS: &[(&str, &str)] = &[
    (TIMESTAMP_TYPE, "log.message.timestamp.type"),
    (RETENTION_BYTES, "log.retention.bytes"),
    (MIN_ISR, MIN_ISR),
    (UNCLEAN, UNCLEAN),
    ("cleanup.policy", "log.cleanup.policy"),
    ("delete.retention.ms", "log.cleaner.delete.retention.ms"),
];

/// `ConfigResource.Type.TOPIC`.
const TOPIC: i8 = 2;

/// The first version of ListOffsets that can ask for the newest record (KIP-734).
pub(crate) const NEWEST_LOOKUP_FROM: i16 = 7;

/// How long all responses together may take.
const TIMEOUT: Duration = Duration::from_secs(10);

/// The default is that of our own brokers, which have the settings of the plan.
#[derive(Clone, Default)]
pub(crate) struct Settings {
    /// By the name of a topic in the scenario: the values of [`TOPIC_KEYS`] that it has shown.
    pub shown: BTreeMap<String, BTreeMap<String, String>>,
    /// The keys that neither a topic nor a broker has shown, and that the plan does not give to the topic.
    pub unknown: SortedMap<String, SortedSet<&'static str>>,
    /// Whether a broker has no lookup of the newest record.
    pub lacks_newest_lookup: bool,
}

impl Settings {
    /// Asks the cluster, whose topics have been created.
    pub async fn read(admin: &Admin, plan: &Scenario, site: &Site) -> Self {
        let mut settings = Self::default();
        let Some(broker_properties) = &site.shown_properties else { return settings };
        let env = admin.cluster().env();
        let deadline = env.mono() + TIMEOUT;
        for node in &site.nodes {
            if let Some(channel) = admin.cluster().channel(node.id)
                && let Ok(Ok(connection)) = env.timeout_at(deadline, channel.connection()).await
                && let Ok(version) = connection.version(ApiKey::ListOffsets)
            {
                settings.lacks_newest_lookup |= version < NEWEST_LOOKUP_FROM;
            }
        }
        let resources = plan.topics.iter().map(|topic| resource(&site.names.real(&topic.name.value))).collect();
        let request = DescribeConfigsRequest { resources, ..Default::default() };
        if let Ok(Ok(response)) = env.timeout(TIMEOUT, admin.cluster().ask_anybody(&request)).await {
            for result in response.results.iter().filter(|result| result.error_code == 0) {
                let values =
                    result.configs.iter().filter_map(|it| Some((it.name.to_string(), it.value.as_ref()?.to_string())));
                settings.show(site.names.shown(&result.resource_name), values.collect());
            }
        }
        settings.note_unknown(plan, broker_properties);
        settings
    }

    /// Takes the settings that the cluster has told for a topic of the scenario.
    pub fn show(&mut self, topic: &str, mut values: BTreeMap<String, String>) {
        values.retain(|name, _| TOPIC_KEYS.iter().any(|(key, _)| name == key));
        self.shown.insert(topic.to_owned(), values);
    }

    pub(crate) fn note_unknown(&mut self, plan: &Scenario, broker_properties: &BTreeMap<String, String>) {
        for topic in &plan.topics {
            for (key, property) in TOPIC_KEYS {
                let is_known = self.shown_value(topic, key).is_some()
                    || topic.config.contains_key(*key)
                    || broker_properties.contains_key(*property);
                if !is_known {
                    self.unknown.entry(topic.name.value.clone()).or_default().insert(key);
                }
            }
        }
    }

    fn shown_value(&self, topic: &Topic, key: &str) -> Option<&String> {
        self.shown.get(&topic.name.value)?.get(key)
    }

    pub fn is_unknown(&self, topic: &Topic, key: &str) -> bool {
        self.unknown.get(&topic.name.value).is_some_and(|keys| keys.contains(key))
    }

    /// Whether the cluster may elect a replica outside the ISR although the plan has not asked for that.
    pub fn may_elect_uncleanly(&self, plan: &Scenario, topic: &Topic) -> bool {
        let is_enabled = match self.shown_value(topic, UNCLEAN) {
            Some(value) => value.eq_ignore_ascii_case("true"),
            None => false,
        };
        self.is_unknown(topic, UNCLEAN) || is_enabled && !Effective::of(plan).values(topic, UNCLEAN).contains("true")
    }

    /// The plan whose topics have the values that they have shown.
    pub(crate) fn applied_to(&self, plan: &Scenario) -> Scenario {
        let mut applied = plan.clone();
        for topic in &mut applied.topics {
            topic.config.extend(self.shown.get(&topic.name.value).cloned().unwrap_or_default());
        }
        applied
    }

    /// For the report: the values that the plan did not expect, and the unknown keys. Empty if there are none.
    pub fn note(&self, plan: &Scenario) -> String {
        let effective = Effective::of(plan);
        let mut parts = SortedSet::new();
        for topic in &plan.topics {
            for (key, _) in TOPIC_KEYS {
                if let Some(value) = self.shown_value(topic, key)
                    && !effective.at_first(Some(topic), key).contains(value)
                {
                    parts.insert(format!("{key}={value}"));
                } else if self.is_unknown(topic, key) {
                    parts.insert(format!("the cluster does not report {key}"));
                }
            }
        }
        Vec::from_iter(parts).join("; ")
    }
}

fn resource(topic: &str) -> DescribeConfigsResource {
    DescribeConfigsResource {
        resource_type: TOPIC,
        resource_name: topic.into(),
        configuration_keys: Some(TOPIC_KEYS.iter().map(|(key, _)| Str::from(*key)).collect()),
        ..Default::default()
    }
}
