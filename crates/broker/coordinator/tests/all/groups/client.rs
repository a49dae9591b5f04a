//! A consumer that assigns nothing by itself (KIP-848), as the coordinator meets it.

use std::collections::BTreeSet;

use coordinator::{Request, Response, Token};
use protocol::messages::consumer_group_heartbeat_request::TopicPartitions;
use protocol::messages::{ConsumerGroupHeartbeatRequest, ConsumerGroupHeartbeatResponse};
use protocol::{ErrorCode, Str, TopicIdPartition, Uuid};

use crate::groups::host::{Host, caller, topic_id};

/// See the module's documentation.
#[derive(Clone, Debug)]
pub struct Client {
    pub id: Str,
    pub instance: Option<Str>,
    pub topics: Vec<Str>,
    pub regex: Option<Str>,
    pub assignor: Option<Str>,
    pub epoch: i32,
    /// What it reads from.
    pub owned: BTreeSet<TopicIdPartition>,
    /// What the coordinator last told it to own.
    pub wanted: BTreeSet<TopicIdPartition>,
    /// Whether its next heartbeat says everything: it joins, or the last response was an error or lost.
    pub is_unsure: bool,
    /// Whether the coordinator has not heard yet what it owns now.
    pub has_news: bool,
}

/// A partition of the topic `t{topic}`.
pub fn partition(topic: u64, partition: i32) -> TopicIdPartition {
    TopicIdPartition { topic_id: topic_id(topic), partition }
}

/// Partitions by topic, as requests have them.
pub fn listed(partitions: &BTreeSet<TopicIdPartition>) -> Vec<TopicPartitions> {
    let ids: BTreeSet<Uuid> = partitions.iter().map(|it| it.topic_id).collect();
    let of = |id: Uuid| partitions.iter().filter(|it| it.topic_id == id).map(|it| it.partition).collect();
    ids.iter().map(|id| TopicPartitions { topic_id: *id, partitions: of(*id), ..Default::default() }).collect()
}

impl Client {
    pub fn new(id: &str, topics: &[&str]) -> Self {
        Self {
            id: id.into(),
            instance: None,
            topics: topics.iter().map(|topic| Str::from(*topic)).collect(),
            regex: None,
            assignor: None,
            epoch: 0,
            owned: BTreeSet::new(),
            wanted: BTreeSet::new(),
            is_unsure: true,
            has_news: false,
        }
    }

    pub fn fixed(id: &str, instance: &str, topics: &[&str]) -> Self {
        Self { instance: Some(instance.into()), ..Self::new(id, topics) }
    }

    /// Its next heartbeat.
    pub fn request(&self) -> ConsumerGroupHeartbeatRequest {
        let is_full = self.epoch == 0 || self.is_unsure;
        ConsumerGroupHeartbeatRequest {
            group_id: "g".into(),
            member_id: self.id.clone(),
            member_epoch: self.epoch,
            instance_id: self.instance.clone(),
            rebalance_timeout_ms: if is_full { 60_000 } else { -1 },
            subscribed_topic_names: is_full.then(|| self.topics.clone()),
            subscribed_topic_regex: if is_full { self.regex.clone() } else { None },
            server_assignor: if is_full { self.assignor.clone() } else { None },
            topic_partitions: (is_full || self.has_news).then(|| listed(&self.owned)),
            ..Default::default()
        }
    }

    /// Takes note of a response.
    pub fn receive(&mut self, response: &ConsumerGroupHeartbeatResponse) {
        match ErrorCode::from_code(response.error_code) {
            ErrorCode::None => {
                self.epoch = response.member_epoch;
                self.is_unsure = false;
                self.has_news = false;
                if let Some(assignment) = &response.assignment {
                    let ids = assignment.topic_partitions.iter().flat_map(|topic| {
                        let id = |partition: &i32| TopicIdPartition { topic_id: topic.topic_id, partition: *partition };
                        topic.partitions.iter().map(id)
                    });
                    self.wanted = ids.collect();
                }
            }
            ErrorCode::FencedMemberEpoch | ErrorCode::UnknownMemberId => self.restart(),
            _ => self.is_unsure = true,
        }
    }

    /// It has lost everything and joins again.
    pub fn restart(&mut self) {
        self.epoch = 0;
        self.is_unsure = true;
        self.has_news = false;
        self.owned.clear();
        self.wanted.clear();
    }

    /// It gives up what it should not own and takes the rest.
    pub fn adopt(&mut self) {
        if self.owned != self.wanted {
            self.owned = self.wanted.clone();
            self.has_news = true;
        }
    }
}

impl Host {
    pub fn send_heartbeat(&mut self, request: ConsumerGroupHeartbeatRequest) -> Token {
        self.send(Request::ConsumerHeartbeat(caller(1), request))
    }

    pub fn heartbeat(&mut self, request: ConsumerGroupHeartbeatRequest) -> ConsumerGroupHeartbeatResponse {
        let token = self.send_heartbeat(request);
        match self.response(token) {
            Response::ConsumerHeartbeat(response) => response,
            other => panic!("no response to a heartbeat: {other:?}"),
        }
    }

    /// A client sends its heartbeat, gets the response and does what it says. Returns the error.
    pub fn round(&mut self, client: &mut Client) -> ErrorCode {
        let response = self.heartbeat(client.request());
        client.receive(&response);
        client.adopt();
        ErrorCode::from_code(response.error_code)
    }

    /// All clients send heartbeats until nothing changes any more. A second passes between two rounds.
    pub fn settle(&mut self, clients: &mut [&mut Client]) {
        for _ in 0..40 {
            let before: Vec<(i32, usize)> = clients.iter().map(|client| (client.epoch, client.owned.len())).collect();
            for client in clients.iter_mut() {
                self.round(client);
            }
            self.pass(std::time::Duration::from_secs(1));
            let is_quiet = clients.iter().zip(before).all(|(client, before)| {
                !client.has_news && client.owned == client.wanted && (client.epoch, client.owned.len()) == before
            });
            if is_quiet && self.group_state() == "Stable" {
                return;
            }
        }
        panic!("the group does not settle: {}, {clients:?}", self.group_state());
    }

    pub fn group_state(&mut self) -> String {
        match self.call(Request::DescribeConsumers("g".into())) {
            Response::DescribeConsumers(group) => group.group_state.to_string(),
            other => panic!("no description: {other:?}"),
        }
    }
}
