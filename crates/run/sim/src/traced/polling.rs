//! Asks a cluster for its metadata, if its metadata log is not on the wire.

use std::sync::{Arc, Mutex};
use std::time::Duration;

use client::Admin;
use collections::SortedMap;
use history::hosts::node_id;
use protocol::messages::MetadataResponse;
use protocol::messages::metadata_response::MetadataResponseTopic;
use protocol::run_time::Time;
use protocol::{BrokerEpoch, LeaderEpoch, NodeId, Offset, Str, TopicPartition, Uuid};
use report::gauges::PartitionState;
use runtime::observation::QuorumRole;
use runtime::{Address, Env, Observation, lock};
use scenario::Scenario;
use scenario::node::PORT;
use scenario_runner::observer::{RESPONSE_TIMEOUT, SeenState, all_topics_request, ask};
use tokio::sync::Notify;

use super::partition_id::PartitionId;
use super::wire::{Source, Wire};

const INTERVAL: Duration = Duration::from_millis(100);
/// Metadata has no offsets and no epochs of partitions and brokers, so the changes are counted. The count begins above
/// everything that the metadata log can have shown before.
const FIRST_CHANGE: i32 = 1 << 30;

struct Poller {
    brokers: Vec<NodeId>,
    /// The controller, if it is the only one.
    only_voter: Option<NodeId>,
    partitions: SortedMap<PartitionId, PartitionState>,
    topics: SortedMap<Uuid, Str>,
    changes: i32,
}

pub(super) fn start(env: &Env, scenario: &Scenario, wire: &Arc<Mutex<Wire>>, has_events: &Arc<Notify>) {
    let bootstrap = scenario.bootstrap_brokers().into_iter().map(|host| Address::new(host, PORT)).collect();
    let mut config = load::config::config(scenario, "observer", bootstrap);
    config.request_timeout = RESPONSE_TIMEOUT;
    config.connection_setup_timeout = RESPONSE_TIMEOUT;
    config.default_api_timeout = RESPONSE_TIMEOUT;
    let voters = scenario.cluster.controller_hosts();
    let mut poller = Poller {
        brokers: scenario.cluster.broker_hosts().iter().map(|host| node_id(host)).collect(),
        only_voter: if let [voter] = &voters[..] { Some(node_id(voter)) } else { None },
        partitions: SortedMap::new(),
        topics: SortedMap::new(),
        changes: FIRST_CHANGE,
    };

    let admin = Admin::new(env, config);
    let wire = Arc::clone(wire);
    let has_events = Arc::clone(has_events);
    env.spawn_detached("polling", async move {
        let env = admin.cluster().env();
        loop {
            env.sleep(INTERVAL).await;
            if matches!(lock(&wire).source, Source::Log(_)) {
                continue;
            }
            let Some(response) = ask(&admin, &poller.brokers, &all_topics_request()).await else { continue };

            // A broker responds only after the quorum has replicated its log, so the log would have been seen by now.
            let mut wire = lock(&wire);
            if !matches!(wire.source, Source::Log(_)) {
                wire.source = Source::Polling;
                poller.report_changes(&response, &mut wire, Time(env.mono().0));
                has_events.notify_one();
            }
        }
    });
}

impl Poller {
    const fn next_change(&mut self) -> i32 {
        self.changes += 1;
        self.changes
    }

    fn report_changes(&mut self, response: &MetadataResponse, wire: &mut Wire, now: Time) {
        if let Some(voter) = self.only_voter {
            wire.set_role(voter, QuorumRole::Leader, LeaderEpoch(1), voter);
        }
        for broker in self.brokers.clone() {
            let fenced = response.brokers.iter().all(|listed| listed.node_id != broker.0);
            if fenced == wire.is_running(broker) {
                let change = i64::from(self.next_change());
                let what =
                    Observation::BrokerCommitted { broker, epoch: BrokerEpoch(change), fenced, offset: Offset(change) };
                wire.commit(broker, what, now);
            }
        }

        let is_deleted = |id: &Uuid| response.topics.iter().all(|topic| topic.topic_id != *id);
        for (topic_id, topic) in self.topics.clone().into_iter().filter(|(id, _)| is_deleted(id)) {
            self.topics.remove(&topic_id);
            self.partitions.retain(|(id, _), _| *id != topic_id);
            let what = Observation::TopicDeleted { topic, topic_id, offset: Offset(self.next_change().into()) };
            wire.commit(self.brokers[0], what, now);
        }
        for topic in response.topics.iter().filter(|topic| topic.error_code == 0) {
            self.report_topic(topic, wire, now);
        }
    }

    fn report_topic(&mut self, topic: &MetadataResponseTopic, wire: &mut Wire, now: Time) {
        let Some(name) = topic.name.as_ref().map(Str::detached) else { return };
        let topic_id = topic.topic_id;
        self.topics.insert(topic_id, name.clone());

        for listed in &topic.partitions {
            let nodes = |ids: &[i32]| Vec::from_iter(ids.iter().copied().map(NodeId));
            let mut state = PartitionState {
                leader: NodeId(listed.leader_id),
                leader_epoch: LeaderEpoch(listed.leader_epoch),
                partition_epoch: 0,
                isr: nodes(&listed.isr_nodes),
                replicas: nodes(&listed.replica_nodes),
            };
            let id = (topic_id, listed.partition_index);
            let known = self.partitions.get(&id);
            if known.is_some_and(|known| known.leader_epoch > state.leader_epoch) || !state.follows(known) {
                continue;
            }

            state.partition_epoch = self.next_change();
            let partition = TopicPartition::new(name.clone(), listed.partition_index);
            let what = state.committed(&partition, topic_id, Offset(state.partition_epoch.into()));
            wire.commit(self.brokers[0], what, now);
            self.partitions.insert(id, state);
        }
    }
}
