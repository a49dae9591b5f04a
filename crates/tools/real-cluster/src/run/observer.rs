//! Asks a cluster again and again for its leaders, its controller, its coordinators and the starts of its logs.

use std::sync::{Arc, Mutex};
use std::time::Duration;

use client::{Admin, ClientConfig, OffsetSpec};
use cluster_checks::topics::Topics;
use history::hosts::{is_broker, node_id};
use history::topics::name_of;
use protocol::messages::describe_quorum_request::{PartitionData, TopicData};
use protocol::messages::metadata_request::MetadataRequestTopic;
use protocol::messages::{DescribeQuorumRequest, MetadataRequest};
use protocol::run_time::Time;
use protocol::topics::{METADATA_TOPIC, OFFSETS_TOPIC, TRANSACTIONS_TOPIC};
use protocol::{LeaderEpoch, NodeId, Str, TopicPartition};
use report::gauges::PartitionState;
use runtime::{Env, lock};
use scenario_runner::observer::{RESPONSE_TIMEOUT, all_topics_request, ask};
use transport::client::{ClientOptions, Connection};

use super::budget::RealBudget;
use super::cluster_view::ClusterView;
use super::kills::StandingConnection;
use super::machines::Node;
use super::names::Names;
use super::other_topics::OtherTopics;

/// TCP, TLS, ApiVersions, SCRAM and a first request take so many round trips at most.
pub(super) const ROUND_TRIPS_TO_CONNECT: u32 = 10;

/// The time between two requests for all topics of the cluster.
const ALL_TOPICS_EVERY: Duration = Duration::from_millis(250);

pub(super) struct Observer {
    pub admin: Admin,
    /// A broker that joins later is added.
    pub nodes: Mutex<Vec<Node>>,
    pub names: Names,
    /// The names on the cluster.
    pub topics: Vec<Str>,
    /// The groups whose coordinators a fault may name.
    pub groups: Vec<Str>,
    /// The partitions whose log start may rise.
    pub shrinking: Vec<TopicPartition>,
    pub ids: Topics,
    /// The time between two requests of a kind.
    pub interval: Duration,
    /// Whether it keeps a connection to each broker, which shows whether a kill has ended its process.
    pub follows_processes: bool,
    /// Whether it also acts as the operator who gives up the logs of a wiped broker.
    pub accepts_losses: bool,
    pub view: Arc<Mutex<ClusterView>>,
}

/// The request for the leader and the voters of the quorum.
pub(super) fn quorum_request() -> DescribeQuorumRequest {
    let partitions = vec![PartitionData::default()];
    let topics = vec![TopicData { topic_name: METADATA_TOPIC.into(), partitions, ..Default::default() }];
    DescribeQuorumRequest { topics, ..Default::default() }
}

/// The settings of a client that gives up on a broker soon.
pub(super) fn with_short_timeouts(config: ClientConfig, round_trip: Duration) -> ClientConfig {
    let timeout = RESPONSE_TIMEOUT + 2 * round_trip;
    ClientConfig {
        request_timeout: timeout,
        connection_setup_timeout: timeout,
        default_api_timeout: 2 * timeout + ROUND_TRIPS_TO_CONNECT * round_trip,
        ..config
    }
}

impl Observer {
    /// Observes until the tasks of its process end. The kinds of requests do not wait for each other.
    pub fn start(self) {
        let this = Arc::new(self);
        let env = this.env().clone();
        if this.follows_processes {
            for node in lock(&this.nodes).iter() {
                env.spawn_detached("observing a process", Arc::clone(&this).follow_process(node.clone()));
            }
        }
        if this.accepts_losses {
            env.spawn_detached("accepting losses", Arc::clone(&this).accept_losses());
        }
        let partitions = Arc::clone(&this);
        let roles = Arc::clone(&this);
        let replicas = Arc::clone(&this);
        env.spawn_detached("observing replicas", async move { replicas.follow_replicas().await });
        env.spawn_detached("observing partitions", async move { partitions.follow_partitions().await });
        env.spawn_detached("observing roles", async move { roles.follow_roles().await });
        env.spawn_detached("observing log starts", async move { this.follow_starts().await });
    }

    fn env(&self) -> &Env {
        self.admin.cluster().env()
    }

    fn now(&self) -> Time {
        Time(self.env().mono().0)
    }

    /// The id that a node has in the scenario.
    fn shown(&self, id: i32) -> NodeId {
        lock(&self.nodes).iter().find(|node| node.id.0 == id).map_or(NodeId::NONE, |node| node_id(&node.host))
    }

    /// Gives the next names to the brokers that have joined, as when a provider replaces its machines.
    fn add_new_brokers(&self, metadata: &client::Metadata) {
        let nodes = &mut *lock(&self.nodes);
        for (id, address) in &metadata.brokers {
            if nodes.iter().all(|node| node.id != *id) {
                let host = format!("b{}", nodes.iter().filter(|node| is_broker(&node.host)).count() + 1);
                nodes.push(Node::new(host, *id, Some(address.clone())));
            }
        }
    }

    /// The brokers, those without a fault first.
    fn brokers(&self) -> Vec<NodeId> {
        let mut nodes = lock(&self.nodes).clone();
        nodes.sort_by_cached_key(|node| lock(&self.view).faulty_hosts.contains(&node.host));
        nodes.iter().map(|node| node.id).collect()
    }

    async fn follow_partitions(&self) {
        let topic = |name: &Str| MetadataRequestTopic { name: Some(name.clone()), ..Default::default() };
        let mut topics: Vec<_> = self.topics.iter().map(topic).collect();
        if lock(&self.view).budget.is_some() {
            topics.extend([OFFSETS_TOPIC, TRANSACTIONS_TOPIC].map(|name| topic(&name.into())));
        }
        let request = MetadataRequest { topics: Some(topics), allow_auto_topic_creation: false, ..Default::default() };
        let nodes = |ids: &[NodeId]| ids.iter().map(|id| self.shown(id.0)).collect();
        let mut known = client::Metadata::default();
        loop {
            let asked_at = self.now();
            if let Some(response) = ask(&self.admin, &self.brokers(), &request).await {
                known = known.updated(&response);
                self.add_new_brokers(&known);
                let now = self.now();
                let view = &mut *lock(&self.view);
                view.asked_at = asked_at;
                view.set_brokers(now, known.brokers.keys().map(|id| self.shown(id.0)).collect());
                for (name, topic) in &known.topics {
                    for (number, it) in &topic.partitions {
                        let state = PartitionState {
                            leader: self.shown(it.leader.0),
                            leader_epoch: it.leader_epoch,
                            partition_epoch: 0,
                            isr: nodes(&it.isr),
                            replicas: nodes(&it.replicas),
                        };
                        let partition = self.names.shown_partition(&TopicPartition::new(name.clone(), *number));
                        if let Some(budget) = &mut view.budget {
                            budget.set_partition(now, &partition, state.clone());
                        }
                        if self.topics.contains(name) {
                            view.set_partition(now, partition, topic.id, state);
                        }
                    }
                }
            }
            self.env().sleep(self.interval).await;
        }
    }

    /// Requests an unclean election for each partition with an offline replica and no leader, once its brokers are up.
    async fn accept_losses(self: Arc<Self>) {
        let request = all_topics_request();
        loop {
            self.env().sleep(ALL_TOPICS_EVERY).await;
            let Some(response) = ask(&self.admin, &self.brokers(), &request).await else { continue };
            let is_up = |id: &i32| response.brokers.iter().any(|broker| broker.node_id == *id);

            for topic in &response.topics {
                let mut lost = Vec::new();
                for partition in &topic.partitions {
                    if partition.leader_id < 0
                        && !partition.offline_replicas.is_empty()
                        && partition.replica_nodes.iter().all(is_up)
                    {
                        lost.push(partition.partition_index);
                    }
                }
                if let Some(name) = &topic.name
                    && !lost.is_empty()
                {
                    // The next round repeats a request that fails.
                    drop(self.admin.elect_unclean_leaders(name, lost).await);
                }
            }
        }
    }

    async fn follow_process(self: Arc<Self>, node: Node) {
        let Some(address) = node.address else { return };
        let options = ClientOptions::new(self.admin.cluster().config().client_id.clone());
        let request = MetadataRequest { topics: Some(Vec::new()), ..Default::default() };
        loop {
            if let Ok(connection) = Connection::open(self.env(), address.clone(), &options).await {
                let opened = self.now();
                let mut answered = opened;
                while connection.send(&request).await.is_ok() {
                    lock(&self.view).connections.insert(node.host.clone(), StandingConnection { opened, answered });
                    self.env().sleep(self.interval).await;
                    answered = self.now();
                }
                lock(&self.view).connections.remove(&node.host);
            }
            self.env().sleep(self.interval).await;
        }
    }

    async fn follow_roles(&self) {
        loop {
            if let Some(quorum) = ask(&self.admin, &self.brokers(), &quorum_request()).await {
                for partition in quorum.topics.iter().flat_map(|topic| &topic.partitions) {
                    let leader = self.shown(partition.leader_id);
                    if partition.error_code == 0 && !leader.is_none() {
                        lock(&self.view).set_controller(self.now(), leader, LeaderEpoch(partition.leader_epoch));
                    }
                }
            }
            for group in &self.groups {
                let cluster = self.admin.cluster();
                let channels = Vec::from_iter(self.brokers().into_iter().filter_map(|id| cluster.channel(id)));
                if let Ok(node) = cluster.group_coordinator(channels, group).await {
                    lock(&self.view).coordinators.insert(self.names.shown(group).to_owned(), self.shown(node.0));
                }
            }
            self.env().sleep(self.interval).await;
        }
    }

    /// Follows the replicas of all topics, also of other people's, while a roll waits for a broker or random faults
    /// could destroy them.
    async fn follow_replicas(&self) {
        let request = all_topics_request();
        let guards_other_topics = lock(&self.view).budget.as_ref().is_some_and(|it| it.other_topics.is_some());
        loop {
            let asked_at = self.now();
            let awaited = lock(&self.view).catching_up.clone();
            if (guards_other_topics || !awaited.is_empty())
                && let Some(response) = ask(&self.admin, &self.brokers(), &request).await
            {
                let seen = OtherTopics::of(&response, asked_at, &self.topics, &|id| self.shown(id));
                if let Some(RealBudget { other_topics: Some(known), .. }) = &mut lock(&self.view).budget {
                    *known = seen;
                }

                let mut partitions = response.topics.iter().flat_map(|topic| &topic.partitions);
                let is_waiting = lock(&self.view).awaits_all_replicas
                    && partitions.any(|it| it.isr_nodes.len() < it.replica_nodes.len());
                for node in awaited {
                    let is_among = |ids: &[i32]| ids.iter().any(|id| self.shown(*id) == node);
                    let mut partitions = response.topics.iter().flat_map(|topic| &topic.partitions);
                    if !is_waiting && partitions.all(|it| !is_among(&it.replica_nodes) || is_among(&it.isr_nodes)) {
                        lock(&self.view).catching_up.remove(&node);
                    }
                }
            }
            self.env().sleep(ALL_TOPICS_EVERY).await;
        }
    }

    async fn follow_starts(&self) {
        let asked: Vec<_> = self.shrinking.iter().map(|it| (it.clone(), OffsetSpec::Earliest)).collect();
        let mut asked_before = Time::ZERO;
        while !asked.is_empty() {
            let asked_at = self.now();
            if let Ok(starts) = self.admin.list_offsets(&asked).await {
                let metadata = self.admin.cluster().metadata();
                for (mut partition, start) in starts {
                    let id = metadata.topics.get(name_of(&partition.topic)).map(|topic| topic.id).unwrap_or_default();
                    partition.topic = self.ids.checker_name(&partition.topic, id);
                    let mut view = lock(&self.view);
                    let known = view.logs.starts.entry(self.names.shown_partition(&partition)).or_default();
                    if known.last().is_none_or(|(_, last)| *last < start.offset) {
                        known.push((asked_before.0, start.offset));
                    }
                }
                asked_before = asked_at;
            }
            self.env().sleep(self.interval).await;
        }
    }
}
