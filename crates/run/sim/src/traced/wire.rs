//! Turns the messages of traced nodes into events. This is a pure state machine.

use collections::SortedMap;
use history::hosts::node_id;
use protocol::batch::Batches;
use protocol::messages::{
    FetchRequest, FetchResponse, ListOffsetsRequest, ListOffsetsResponse, ProduceRequest, ProduceResponse, VoteRequest,
    VoteResponse,
};
use protocol::run_time::Time;
use protocol::{ApiKey, BrokerEpoch, LeaderEpoch, NodeId, Offset, Str, Uuid};
use runtime::observation::QuorumRole;
use runtime::{Fact, Observation, WireMessage};
use scenario::node::CONTROLLER_PORT;
use scenario::{Scenario, setup};

use super::derived::MetadataProgress;
use super::metadata_log::{Gap, MetadataLog};
use super::partition_id::PartitionId;
use super::replicas::Replicas;

/// Where the states of partitions and brokers come from.
pub(super) enum Source {
    /// Nothing of the metadata log was seen yet.
    Unknown,
    Log(Box<MetadataLog>),
    /// The log cannot be followed: the nodes use another protocol, or records that are unknown here.
    Polling,
}

pub(super) struct Wire {
    pub source: Source,
    pub replicas: Replicas,
    /// The events that were not reported yet, each with its node.
    pub events: Vec<(NodeId, Observation)>,
    /// The last role of each node in the quorum, with its epoch.
    roles: SortedMap<NodeId, (LeaderEpoch, QuorumRole)>,
    /// The epoch of each unfenced broker.
    running: SortedMap<NodeId, BrokerEpoch>,
}

impl Wire {
    pub fn new(scenario: &Scenario) -> Self {
        let mut unclean_topics = setup::unclean_topics(scenario);
        if scenario.faults.iter().any(|line| line.details.unclean) {
            unclean_topics.extend(scenario.topics.iter().map(|topic| topic.name.value.clone()));
        }
        let replicas = Replicas {
            unclean_topics,
            may_lose_from_disks: scenario.expect.keep == history::Keep::Nothing,
            ..Replicas::default()
        };
        Self {
            source: Source::Unknown,
            replicas,
            events: Vec::new(),
            roles: SortedMap::new(),
            running: SortedMap::new(),
        }
    }

    pub fn observe_event(&mut self, host: &str, what: &Observation) {
        match what {
            Observation::DiskReplaced | Observation::DiskFault { .. } => self.replicas.damage_disk(node_id(host)),
            Observation::ProcessStarted => {
                self.roles.remove(&node_id(host));
                self.running.remove(&node_id(host));
            }
            _ => {}
        }
    }

    pub fn observe_fact(&mut self, fact: &world::FactEvent) -> Option<()> {
        let Fact::MessageWritten(message) = &fact.what else { return None };
        let is_of_quorum = message.route.port == CONTROLLER_PORT;
        match (message.frame.api, &message.request) {
            _ if fact.is_forced => None,
            (_, None) if message.frame.is_answer => None,
            (ApiKey::Fetch, Some(request)) if is_of_quorum => self.observe_quorum_fetch(request, message, fact.at),
            (ApiKey::Fetch, Some(request)) => self.observe_fetch(request, message, fact.at),
            (ApiKey::Fetch, None) if !is_of_quorum => self.observe_fetch_request(message),
            (ApiKey::Produce, Some(request)) => self.observe_produce(request, message, fact.at),
            (ApiKey::ListOffsets, Some(request)) => self.observe_latest_offsets(request, message, fact.at),
            (ApiKey::Vote, request) => self.observe_vote(request.as_deref(), message),
            _ => None,
        }
    }

    /// Reports a committed change of the metadata.
    pub fn commit(&mut self, controller: NodeId, what: Observation, now: Time) {
        self.replicas.observe(&what, now);
        let mut began_to_serve = None;
        if let Observation::BrokerCommitted { broker, epoch, fenced, .. } = what {
            if fenced {
                self.running.remove(&broker);
            } else if self.running.insert(broker, epoch) != Some(epoch) {
                began_to_serve = Some((broker, Observation::BrokerRunning { epoch }));
            }
        }
        self.events.push((controller, what));
        self.events.extend(began_to_serve);
    }

    pub fn is_running(&self, broker: NodeId) -> bool {
        self.running.contains_key(&broker)
    }

    /// `other` is the leader, or the candidate that has the node's vote.
    pub fn set_role(&mut self, node: NodeId, role: QuorumRole, epoch: LeaderEpoch, other: NodeId) {
        let known = self.roles.get(&node);
        if known.is_some_and(|known| *known == (epoch, role) || known.0 > epoch) {
            return;
        }
        self.roles.insert(node, (epoch, role));

        let has_leader = matches!(role, QuorumRole::Leader | QuorumRole::Follower);
        let leader = if has_leader { other } else { NodeId::NONE };
        let voted = if has_leader { NodeId::NONE } else { other };
        self.events.push((node, Observation::QuorumState { role, epoch, leader, voted }));
    }

    fn observe_vote(&mut self, request: Option<&WireMessage>, message: &WireMessage) -> Option<()> {
        let asked = request.unwrap_or(message).decode::<VoteRequest>()?.topics.first()?.partitions.first()?;
        let epoch = LeaderEpoch(asked.replica_epoch);
        let writer = node_id(&message.route.from);
        if asked.pre_vote {
            return None;
        }

        if request.is_none() {
            self.set_role(writer, QuorumRole::Candidate, epoch, writer);
        } else if message.decode::<VoteResponse>()?.topics.first()?.partitions.first()?.vote_granted {
            self.set_role(writer, QuorumRole::Unattached, epoch, NodeId(asked.replica_id));
        }
        Some(())
    }

    fn observe_quorum_fetch(&mut self, request: &WireMessage, response: &WireMessage, now: Time) -> Option<()> {
        let asked = request.decode::<FetchRequest>()?.topics.first()?.partitions.first()?;
        let answer = response.decode::<FetchResponse>()?.responses.first()?.partitions.first()?;
        if answer.error_code != 0 {
            return None;
        }
        let leader = node_id(&response.route.from);
        let epoch = LeaderEpoch(asked.current_leader_epoch);
        self.set_role(leader, QuorumRole::Leader, epoch, leader);
        self.set_role(node_id(&response.route.to), QuorumRole::Follower, epoch, leader);

        if answer.diverging_epoch.end_offset < 0 && answer.snapshot_id.end_offset < 0 {
            let after = (Offset(asked.fetch_offset), LeaderEpoch(asked.last_fetched_epoch));
            let records = answer.records.clone().unwrap_or_default();
            let committed = Offset(answer.high_watermark);
            self.follow_metadata_log(MetadataProgress { leader, epoch, after, records, committed }, now);
        }
        Some(())
    }

    pub fn follow_metadata_log(&mut self, progress: MetadataProgress, now: Time) {
        let MetadataProgress { leader, epoch, after, records, committed } = progress;
        self.set_role(leader, QuorumRole::Leader, epoch, leader);
        if matches!(self.source, Source::Unknown) {
            self.source = Source::Log(Box::default());
        }

        let Source::Log(log) = &mut self.source else { return };
        match log.add(after, records, committed) {
            Ok(changes) => {
                for what in changes.iter().filter_map(broker::image::observation) {
                    self.commit(leader, what, now);
                }
            }
            Err(Gap) => self.source = Source::Polling,
        }
    }

    /// Old versions of messages have names, and new ones have ids.
    fn id_of(&self, name: &Str, id: Uuid, partition: i32) -> Option<PartitionId> {
        Some((if id.is_zero() { *self.replicas.ids.get(name)? } else { id }, partition))
    }

    fn observe_fetch_request(&mut self, request: &WireMessage) -> Option<()> {
        let follower = node_id(&request.route.from);
        if follower.is_none() {
            return None;
        }
        for topic in &request.decode::<FetchRequest>()?.topics {
            for asked in &topic.partitions {
                let Some(id) = self.id_of(&topic.topic, topic.topic_id, asked.partition) else { continue };
                let truncation = self.replicas.fetch(id, follower, Offset(asked.fetch_offset));
                self.events.extend(truncation.map(|what| (follower, what)));
            }
        }
        Some(())
    }

    fn observe_fetch(&mut self, request: &WireMessage, response: &WireMessage, now: Time) -> Option<()> {
        let server = node_id(&response.route.from);
        let follower = node_id(&response.route.to);
        let answers = response.decode::<FetchResponse>()?;
        let mut refused = Vec::new();
        for topic in &answers.responses {
            for answer in &topic.partitions {
                let Some(id) = self.id_of(&topic.topic, topic.topic_id, answer.partition_index) else { continue };
                if answer.error_code != 0 || answer.diverging_epoch.end_offset >= 0 {
                    refused.push(id);
                } else {
                    self.replicas.commit(id, server, Offset(answer.high_watermark), now);
                    self.replicas.note_start(id, server, Offset(answer.log_start_offset), now);
                }
            }
        }
        if answers.error_code != 0 || follower.is_none() {
            return None;
        }

        // In a fetch session, the response leaves out the partitions without news.
        for topic in &request.decode::<FetchRequest>()?.topics {
            for asked in &topic.partitions {
                if let Some(id) = self.id_of(&topic.topic, topic.topic_id, asked.partition)
                    && !refused.contains(&id)
                {
                    self.replicas.confirm(id, follower, Offset(asked.fetch_offset), now);
                }
            }
        }
        Some(())
    }

    /// Nothing else shows the high watermark if the followers are down and the producers use acks=1.
    fn observe_latest_offsets(&mut self, request: &WireMessage, response: &WireMessage, now: Time) -> Option<()> {
        const LATEST: i64 = -1;

        let asked = request.decode::<ListOffsetsRequest>().filter(|it| NodeId(it.replica_id) == NodeId::NONE)?;
        for topic in &response.decode::<ListOffsetsResponse>()?.topics {
            let asked = &asked.topics.iter().find(|it| it.name == topic.name)?.partitions;
            for answer in topic.partitions.iter().filter(|answer| answer.error_code == 0) {
                if asked.iter().any(|it| it.partition_index == answer.partition_index && it.timestamp == LATEST) {
                    let id = self.id_of(&topic.name, Uuid::ZERO, answer.partition_index)?;
                    self.replicas.commit(id, node_id(&response.route.from), Offset(answer.offset), now);
                }
            }
        }
        Some(())
    }

    fn observe_produce(&mut self, request: &WireMessage, response: &WireMessage, now: Time) -> Option<()> {
        let leader = node_id(&response.route.from);
        let sent = request.decode::<ProduceRequest>()?;
        for topic in &response.decode::<ProduceResponse>()?.responses {
            let sent_topic =
                sent.topic_data.iter().find(|it| it.name == topic.name && it.topic_id == topic.topic_id)?;
            for answer in topic.partition_responses.iter().filter(|answer| answer.error_code == 0) {
                let id = self.id_of(&topic.name, topic.topic_id, answer.index)?;
                self.replicas.note_start(id, leader, Offset(answer.log_start_offset), now);

                if sent.acks == history::ACKS_ALL {
                    let records =
                        sent_topic.partition_data.iter().find(|it| it.index == answer.index)?.records.clone()?;
                    let batch = Batches::new(records).next()?.ok()?;
                    self.replicas.commit(id, leader, Offset(answer.base_offset + i64::from(batch.header.count)), now);
                }
            }
        }
        Some(())
    }
}
