//! Writes the `initial_size` of topics before the first phase.
//!
//! The records go through the brokers and into the history like any others, so every check covers them.

use client::Producer;
use history::{LoadInfo, SendOutcome};
use protocol::run_time::Time;
use runtime::{Address, Env};
use scenario::{Effective, Keys, Load, LoadOptions, Pace, Produce, Scenario, Topic, Work, initial_load};

use crate::config::config;
use crate::record::Recorder;
use crate::records::{Records, code};

/// Followers and consumers fetch whole batches, so a batch should not represent more real bytes than this.
const MAX_REAL_BATCH: u64 = 16 << 20;
const MIN_BATCH: u64 = 8 << 10;
const MAX_BATCH: u64 = 256 << 10;
/// The writer waits for acknowledgements after this many bytes.
const MAX_UNACKNOWLEDGED: u64 = 4 << 20;

#[derive(Debug, thiserror::Error)]
#[error("the cluster did not accept the `initial_size` of the topic {topic}")]
pub struct NotWritten {
    pub topic: String,
}

fn filled_topics(scenario: &Scenario) -> impl Iterator<Item = &Topic> {
    scenario.topics.iter().filter(|topic| topic.initial_size > 0)
}

/// The writers, as the history needs them.
pub(crate) fn load_infos(scenario: &Scenario) -> impl Iterator<Item = LoadInfo> {
    filled_topics(scenario).map(|topic| LoadInfo {
        name: initial_load(&topic.name.value),
        topic: topic.name.value.clone(),
        produces: true,
        idempotent: false,
        in_flight: 5,
        group: None,
    })
}

/// Fills the topics. `entries` are the loads of the history.
pub async fn write(
    scenario: &Scenario,
    entries: &[LoadInfo],
    env: &Env,
    recorder: &Recorder,
    bootstrap: &[Address],
) -> Result<(), NotWritten> {
    let effective = Effective::of(scenario);
    let byte_factor = scenario.scale.applied().map_or(1, |factors| factors.bytes);
    let first_entry = entries.len() - filled_topics(scenario).count();
    for (index, topic) in (first_entry..).zip(filled_topics(scenario)) {
        let name = &entries[index].name;
        let (count, size) = scenario.initial_records(&topic.name.value);
        let load = writer(topic, size, &effective);
        let mut records = Records::new(index as u16, 0, &load, topic, &effective, None, env.rng(name));

        let batch_size = (MAX_REAL_BATCH / byte_factor).clamp(MIN_BATCH, MAX_BATCH);
        let mut config = config(scenario, name, bootstrap.to_vec());
        config.batch_size = batch_size.min(effective.max_batch_bytes(topic)) as usize;
        config.max_request_size = config.max_request_size.max(2 * size as usize);
        // A producer id would count in the brokers' usage.
        config.enable_idempotence = false;
        let producer = Producer::with_sink(env, config, records.sink(recorder));

        for number in 1..=count {
            records.set_partition((number % u64::from(topic.partitions)) as i32);
            let now = Time(env.mono().0);
            let (record, id) = records.next(env, recorder, now, |_, _, _| 0);
            if let Err(error) = producer.submit(record, id) {
                recorder.done(id, now, SendOutcome::Failed(code(&error)));
            }

            if number == count || number.is_multiple_of(MAX_UNACKNOWLEDGED.div_ceil(size)) {
                producer.flush().await;
                if producer.counters().failed > 0 || !is_acknowledged(recorder, id) {
                    return Err(NotWritten { topic: topic.name.value.clone() });
                }
            }
        }
    }
    Ok(())
}

fn writer(topic: &Topic, record: u64, effective: &Effective<'_>) -> Load {
    // With distinct keys, compaction leaves the size as it is.
    let keys = if effective.has_policy(topic, "compact") { Keys::Seq } else { Keys::None };
    let produce = Produce { pace: Pace { record, ..Pace::default() }, keys, acks: -1, ..Produce::default() };
    Load { name: topic.name.clone(), clients: 1, work: Work::Produce(produce), options: LoadOptions::default() }
}

fn is_acknowledged(recorder: &Recorder, id: u64) -> bool {
    let mut is_acknowledged = false;
    recorder.sends(|sends| is_acknowledged = matches!(sends.at(id as usize).outcome, SendOutcome::Ok(_)));
    is_acknowledged
}
