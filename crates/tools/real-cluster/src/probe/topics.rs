//! What a cluster would make of the topics of a run. It only validates them.

use std::collections::BTreeMap;

use client::{Admin, AdminError, NewTopic};
use load::topics::{first_part, new_topic};
use protocol::Str;
use protocol::messages::create_topics_response::CreatableTopicResult;
use scenario::{Scenario, Topic};

use crate::run::Survey;

/// The settings of a topic by their names; empty if the cluster does not tell them.
pub(super) type Values = BTreeMap<String, String>;

/// The broker's properties for the default retention, with their units in ms. The first one that is set counts.
const RETENTIONS: [(&str, i64); 3] =
    [("log.retention.ms", 1), ("log.retention.minutes", 60_000), ("log.retention.hours", 3_600_000)];

/// What a topic gets that says nothing of its own. A value is `None` if the cluster does not tell it.
#[derive(Clone, Copy, Debug, Default)]
pub(crate) struct TopicDefaults {
    pub partitions: Option<u32>,
    pub replicas: Option<u32>,
    /// Also `None` if records are kept for ever.
    pub retention_ms: Option<u64>,
}

impl TopicDefaults {
    /// `name` is that of a topic which the user may create.
    pub async fn ask(admin: &Admin, survey: &Survey, name: &str) -> Self {
        let result = admin.validate_topic(&NewTopic::new(name, -1, -1)).await.unwrap_or_default();
        let property = |name: &str| survey.properties.as_ref()?.get(name)?.parse::<i64>().ok();
        let count = |told: i64, name: &str| u32::try_from(if told > 0 { told } else { property(name)? }).ok();
        let of_broker = || RETENTIONS.iter().find_map(|(name, unit)| property(name)?.checked_mul(*unit));
        let retention_ms = values(&result).get("retention.ms").and_then(|ms| ms.parse().ok()).or_else(of_broker);
        Self {
            partitions: count(result.num_partitions.into(), "num.partitions"),
            replicas: count(result.replication_factor.into(), "default.replication.factor"),
            retention_ms: retention_ms.and_then(|ms| u64::try_from(ms).ok()),
        }
    }
}

fn values(result: &CreatableTopicResult) -> Values {
    let mut values = Values::new();
    for config in result.configs.iter().flatten() {
        if let Some(value) = &config.value {
            values.insert(config.name.to_string(), value.to_string());
        }
    }
    values
}

/// The result for each topic. Of topics that differ only in their names, the first one is asked for.
pub(super) async fn validate(admin: &Admin, real: &Scenario) -> Vec<(Str, Result<Values, AdminError>)> {
    let is_alike = |one: &Topic, other: &Topic| {
        one.partitions == other.partitions && one.replicas.value == other.replicas.value && one.config == other.config
    };
    let mut results: Vec<(Str, Result<Values, AdminError>)> = Vec::new();
    for (index, topic) in real.topics.iter().enumerate() {
        let result = match real.topics[..index].iter().position(|earlier| is_alike(earlier, topic)) {
            Some(earlier) => results[earlier].1.clone(),
            None => admin.validate_topic(&first_part(&new_topic(topic))).await.map(|result| values(&result)),
        };
        results.push((topic.name.value.as_str().into(), result));
    }
    results
}
