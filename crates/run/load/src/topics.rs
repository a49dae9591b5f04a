//! Creates the topics of a scenario.

use client::{Admin, AdminError, NewTopic};
use protocol::{Str, Uuid};
use runtime::{Address, Env};
use scenario::{Scenario, Topic};

use crate::config::config;

/// A topic that the cluster has not created.
#[derive(Debug, thiserror::Error)]
#[error("topic {topic} cannot be made: {error}")]
#[non_exhaustive]
pub struct CreateError {
    pub topic: Str,
    pub error: AdminError,
}

/// Creates the scenario's topics.
pub async fn create_topics(scenario: &Scenario, env: &Env, bootstrap: Vec<Address>) -> Result<(), CreateError> {
    let admin = Admin::new(env, config(scenario, "admin", bootstrap));
    let topics: Vec<NewTopic> = scenario.topics.iter().map(new_topic).collect();
    create(&admin, &topics, &mut |_, _| Ok(())).await
}

/// A topic of a scenario, whose replicas the cluster places.
pub fn new_topic(topic: &Topic) -> NewTopic {
    let replicas = i16::try_from(topic.replicas.value).unwrap_or(i16::MAX);
    let new = NewTopic::new(topic.name.value.as_str(), topic.partitions.cast_signed(), replicas);
    topic.config.iter().fold(new, |new, (name, value)| new.with_config(name, value))
}

/// Creates topics, and passes each with its id to `created`. The first error of either ends it.
pub async fn create<E: From<CreateError>>(
    admin: &Admin,
    topics: &[NewTopic],
    created: &mut dyn FnMut(&Str, Uuid) -> Result<(), E>,
) -> Result<(), E> {
    // A controller refuses a request that needs more than 10,000 records. Each topic needs a few, and each partition
    // one.
    let mut rest = topics;
    while !rest.is_empty() {
        let mut room = PARTITIONS_PER_REQUEST;
        let fitting = |topic: &&NewTopic| {
            room -= topic.partitions;
            room >= 0
        };
        let (some, others) = rest.split_at(rest.iter().take_while(fitting).count().max(1));
        for (name, result) in admin.create_topics(some).await {
            match result {
                Ok(id) => created(&name, id)?,
                Err(error) => return Err(CreateError { topic: name, error }.into()),
            }
        }
        rest = others;
    }
    Ok(())
}

/// The most partitions that one request creates.
const PARTITIONS_PER_REQUEST: i32 = 5_000;
