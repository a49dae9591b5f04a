//! Sends a new record with acks=all to every partition until each is acknowledged: the proof that a cluster serves
//! its clients again.

use std::sync::{Arc, Mutex};
use std::time::Duration;

use client::{Acks, Outcome, Producer, ProducerRecord};
use collections::SortedMap;
use history::{Send, SendOutcome, Setup};
use load::record::Recorder;
use load::value;
use protocol::run_time::Time;
use protocol::{Timestamp, TopicPartition};
use runtime::{Env, lock};
use scenario::Scenario;

use crate::brokers;

/// The size of a value.
const SIZE: usize = 64;

/// The key of all records if a topic is ever compacted, and then takes none without a key. No load uses it.
const KEY: u64 = 1 << 40;

/// How the last send to a partition ended.
#[derive(Clone, PartialEq, Eq, Debug)]
enum SendState {
    Waiting,
    Acknowledged,
    Failed(String),
}

type SendStates = Arc<Mutex<SortedMap<u64, SendState>>>;

pub struct FreshSends {
    env: Env,
    producer: Producer,
    recorder: Recorder,
    load: u16,
    key: Option<u64>,
    states: SendStates,
    /// The last send to each partition.
    sends: SortedMap<TopicPartition, u64>,
}

impl FreshSends {
    /// A producer that has sent nothing yet. `load` is the index in the history that its sends get. A send is given
    /// up after `timeout`.
    pub fn new(
        env: &Env,
        scenario: &Scenario,
        setup: &Setup,
        recorder: &Recorder,
        load: u16,
        timeout: Duration,
    ) -> Self {
        let mut config = load::config::config(scenario, "core", brokers::bootstrap(scenario));
        config.acks = Acks::All;
        config.linger = Duration::ZERO;
        // With one record for each partition there is no order to keep.
        config.enable_idempotence = false;
        config.delivery_timeout = timeout;
        let states = SendStates::default();
        let producer = Producer::with_sink(env, config, {
            let states = Arc::clone(&states);
            let recorder = recorder.clone();
            move |delivered| {
                let (outcome, state) = match &delivered.outcome {
                    Outcome::Ok { offset, topic_id, .. } => {
                        recorder.taken_by(delivered.tag, *topic_id);
                        (SendOutcome::Ok(*offset), SendState::Acknowledged)
                    }
                    Outcome::Failed { error } => {
                        (SendOutcome::Failed(load::records::code(error)), SendState::Failed(error.to_string()))
                    }
                    Outcome::Unknown { error } => {
                        (SendOutcome::Unknown(load::records::code(error)), SendState::Failed(error.to_string()))
                    }
                };
                recorder.done(delivered.tag, Time(delivered.done.0), outcome);
                let before = lock(&states).insert(delivered.tag, state);
                assert!(before == Some(SendState::Waiting), "a send waits until its one outcome");
            }
        });
        // A request that changes the policy may arrive after its fault has ended.
        let key = scenario.topics.iter().any(|topic| setup.compacted.contains_key(&topic.name.value)).then_some(KEY);
        if key.is_some() && !scenario.topics.iter().any(scenario::Topic::is_compacted) {
            instrument::sometimes!("recovery_record_keyed_for_fault");
        }
        Self { env: env.clone(), producer, recorder: recorder.clone(), load, key, states, sends: SortedMap::new() }
    }

    fn state(&self, partition: &TopicPartition) -> Option<SendState> {
        let id = self.sends.get(partition)?;
        lock(&self.states).get(id).cloned()
    }

    pub fn is_acknowledged(&self, partition: &TopicPartition) -> bool {
        self.state(partition) == Some(SendState::Acknowledged)
    }

    /// Why the last send to this partition failed, if it did.
    pub fn failure(&self, partition: &TopicPartition) -> Option<String> {
        match self.state(partition) {
            Some(SendState::Failed(why)) => Some(why),
            _ => None,
        }
    }

    /// Sends to a partition unless a send is pending or was acknowledged.
    pub fn send(&mut self, partition: &TopicPartition) {
        if matches!(self.state(partition), Some(SendState::Waiting | SendState::Acknowledged)) {
            return;
        }
        let now = self.env.mono().0;
        let id = self.recorder.intend(Send {
            id: 0,
            load: self.load,
            client: 0,
            partition: partition.clone(),
            key: self.key,
            is_tombstone: false,
            intended_ns: now,
            sent_ns: now,
            done_ns: Time::NEVER.0,
            acks: -1,
            connection: None,
            size: SIZE as u32,
            timestamp: Timestamp::NONE,
            outcome: SendOutcome::Unresolved,
        });
        self.sends.insert(partition.clone(), id);
        let record = ProducerRecord::new(partition.topic.clone(), value::make(id, SIZE)).to(partition.partition);
        let record = match self.key {
            Some(key) => record.keyed(load::records::key(key)),
            None => record,
        };
        lock(&self.states).insert(id, SendState::Waiting);
        if let Err(error) = self.producer.submit(record, id) {
            self.recorder.done(id, Time(now), SendOutcome::Failed(load::records::code(&error)));
            lock(&self.states).insert(id, SendState::Failed(error.to_string()));
        }
    }
}
