//! Creates the topics of a scenario.

use client::{Admin, AdminError, NewTopic};
use protocol::{NodeId, Str, Uuid};
use runtime::{Address, Env};
use scenario::{Assignment, Scenario, Topic};

use crate::config::config;

/// A topic that the cluster has not created.
#[derive(Debug, thiserror::Error)]
#[error("cannot create the topic {topic}: {error}")]
pub struct CreateError {
    pub topic: Str,
    pub error: AdminError,
}

/// Creates the scenario's topics.
pub async fn create_topics(scenario: &Scenario, env: &Env, bootstrap: Vec<Address>) -> Result<(), CreateError> {
    let admin = Admin::new(env, config(scenario, "admin", bootstrap));
    let topics: Vec<NewTopic> = scenario.topics.iter().map(|topic| placed_topic(scenario, topic)).collect();
    create(&admin, &topics, &mut |_, _| Ok(())).await
}

/// A topic of a scenario, whose replicas the cluster places.
pub fn new_topic(topic: &Topic) -> NewTopic {
    let replicas = i16::try_from(topic.replicas.value).unwrap_or(i16::MAX);
    let new = NewTopic::new(topic.name.value.as_str(), topic.partitions.cast_signed(), replicas);
    topic.config.iter().fold(new, |new, (name, value)| new.with_config(name, value))
}

/// A topic of a simulated cluster, with the scenario's assignment if there is one.
pub fn placed_topic(scenario: &Scenario, topic: &Topic) -> NewTopic {
    match scenario.assignment(&topic.name.value) {
        Some(assignment) => assign(new_topic(topic), &assignment),
        None => new_topic(topic),
    }
}

/// Replaces a topic's numbers of partitions and replicas by an assignment. Broker `bN` is taken to have node id N.
pub fn assign(mut topic: NewTopic, assignment: &Assignment) -> NewTopic {
    for partition in 0..topic.partitions {
        let brokers = assignment.replicas_of(partition.unsigned_abs());
        topic.assignments.insert(partition, brokers.iter().map(|number| NodeId(number.cast_signed())).collect());
    }
    NewTopic { partitions: -1, replication_factor: -1, ..topic }
}

/// Creates topics, and passes each with its id to `created`. The first error of either ends it.
pub async fn create<E: From<CreateError>>(
    admin: &Admin,
    topics: &[NewTopic],
    created: &mut dyn FnMut(&Str, Uuid) -> Result<(), E>,
) -> Result<(), E> {
    let first_parts: Vec<NewTopic> = topics.iter().map(first_part).collect();
    let mut rest = &first_parts[..];
    while !rest.is_empty() {
        let mut room = PARTITIONS_PER_REQUEST;
        let mut records = 0;
        let fitting = |topic: &&NewTopic| {
            room -= topic.partitions;
            records += records_of(topic);
            room >= 0 && records <= RECORDS_PER_REQUEST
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
    for (topic, first) in topics.iter().zip(&first_parts) {
        if first.partitions < topic.partitions
            && let Err(error) = admin.grow_topic(&topic.name, topic.partitions).await
        {
            return Err(CreateError { topic: topic.name.clone(), error }.into());
        }
    }
    Ok(())
}

/// The topic as it is created. One that is too large for a request gets the rest of its partitions by a second one.
pub fn first_part(topic: &NewTopic) -> NewTopic {
    let mut first = topic.clone();
    if records_of(topic) > RECORDS_PER_REQUEST {
        first.partitions = topic.partitions.min(PARTITIONS_PER_REQUEST);
    }
    first
}

/// The records that a controller writes: one for the topic, and one for each partition and each property.
fn records_of(topic: &NewTopic) -> usize {
    1 + usize::try_from(topic.partitions).unwrap_or(topic.assignments.len()) + topic.configs.len()
}

/// A controller refuses a request that needs more records.
const RECORDS_PER_REQUEST: usize = 10_000;

/// The most partitions that one request creates.
const PARTITIONS_PER_REQUEST: i32 = 5_000;

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_a_topic_that_no_request_can_create_begins_smaller() {
        let first = |partitions| first_part(&NewTopic::new("t", partitions, 1).with_config("flush.ms", "0")).partitions;
        assert_eq!([9_998, 9_999, 10_000].map(first), [9_998, 5_000, 5_000]);
    }
}
