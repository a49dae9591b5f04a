//! Draws the messages that a fault is aimed at: those that change what the cluster or a group has agreed on.

use protocol::ApiKey;

use crate::fault::{Awaited, Content, Details, MessageTerm, WITH_PARTITIONS};
use crate::generate::dice::Dice;
use crate::generate::targets::{DrawnPartition, Targets, placeless};
use crate::model::focus::Focus;
use crate::syntax::term::{self, LinkTerm, NodeTerm};

/// The requests of these APIs from some hosts to others, or their responses.
pub(crate) fn between(
    apis: &[ApiKey],
    answers: bool,
    requesters: Vec<NodeTerm>,
    responders: Vec<NodeTerm>,
) -> MessageTerm {
    let (from, to) = if answers { (responders, requesters) } else { (requesters, responders) };
    let link = placeless(LinkTerm { from, to, one_way: true });
    MessageTerm { controller: false, apis: apis.to_vec(), answers, link }
}

/// Who asks whom.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(crate) enum Pair {
    /// A follower asks the leader.
    Follower,
    /// The leader of a partition asks the active controller.
    Leader,
    /// A broker asks the active controller.
    Broker,
    /// A voter asks the active controller.
    Voter,
    /// A voter asks another one.
    Voters,
    /// A producer asks the leader.
    Producer,
    /// A member of a group asks its coordinator.
    Member,
    /// A transactional producer asks a broker.
    Transactor,
    /// A coordinator of transactions asks a leader.
    Coordinator,
    /// A leader asks a coordinator of transactions.
    Verifier,
    /// A member of a share group asks a broker.
    QueueMember,
    /// A leader asks a share coordinator.
    QueueLeader,
}

impl Pair {
    /// Whether the messages between these hosts concern a focus.
    const fn concerns(self, focus: &Focus) -> bool {
        match self {
            Self::Follower | Self::Leader => !matches!(focus, Focus::Metadata),
            Self::Broker => matches!(focus, Focus::Log { .. } | Focus::Metadata),
            Self::Voter | Self::Voters => matches!(focus, Focus::Metadata),
            Self::Producer => matches!(focus, Focus::Log { .. }),
            Self::Member => matches!(focus, Focus::Group { .. }),
            Self::Transactor | Self::Coordinator | Self::Verifier => matches!(focus, Focus::Transaction { .. }),
            Self::QueueMember | Self::QueueLeader => matches!(focus, Focus::SharePartition { .. }),
        }
    }
}

/// Some requests between a pair of hosts.
#[derive(Clone, Copy)]
struct Requests {
    /// Their frequency relative to the others.
    weight: u64,
    pair: Pair,
    apis: &'static [ApiKey],
}

const fn requests(weight: u64, pair: Pair, apis: &'static [ApiKey]) -> Requests {
    Requests { weight, pair, apis }
}

/// Requests that are worth a fault.
const OF_ALL_LOADS: &[Requests] = &[
    requests(8, Pair::Follower, &[ApiKey::Fetch]),
    requests(1, Pair::Follower, &[]),
    requests(9, Pair::Leader, &[ApiKey::AlterPartition]),
    requests(4, Pair::Broker, &[ApiKey::BrokerHeartbeat]),
    requests(2, Pair::Broker, &[ApiKey::BrokerRegistration]),
    requests(1, Pair::Broker, &[ApiKey::AllocateProducerIds]),
    requests(1, Pair::Broker, &[ApiKey::Fetch]),
    requests(1, Pair::Broker, &[]),
    requests(4, Pair::Voter, &[ApiKey::Fetch]),
    requests(1, Pair::Voter, &[ApiKey::FetchSnapshot]),
    requests(3, Pair::Voters, &[ApiKey::Vote]),
    requests(2, Pair::Voters, &[ApiKey::BeginQuorumEpoch]),
    requests(1, Pair::Voters, &[ApiKey::EndQuorumEpoch]),
    requests(5, Pair::Producer, &[ApiKey::Produce]),
    requests(1, Pair::Producer, &[ApiKey::InitProducerId]),
    requests(6, Pair::Member, &[ApiKey::Heartbeat, ApiKey::ConsumerGroupHeartbeat]),
    requests(6, Pair::Member, &[ApiKey::OffsetCommit]),
    requests(1, Pair::Member, &[ApiKey::OffsetFetch]),
    requests(2, Pair::Member, &[ApiKey::JoinGroup, ApiKey::ConsumerGroupHeartbeat]),
    requests(3, Pair::Member, &[ApiKey::SyncGroup, ApiKey::ConsumerGroupHeartbeat]),
    requests(1, Pair::Member, &[ApiKey::LeaveGroup]),
];

/// The same of transactions.
const OF_TRANSACTIONS: &[Requests] = &[
    requests(4, Pair::Transactor, &[ApiKey::EndTxn]),
    requests(3, Pair::Transactor, &[ApiKey::Produce]),
    requests(2, Pair::Transactor, &[ApiKey::TxnOffsetCommit]),
    requests(1, Pair::Transactor, &[ApiKey::InitProducerId]),
    requests(1, Pair::Transactor, &[ApiKey::AddPartitionsToTxn, ApiKey::AddOffsetsToTxn]),
    requests(2, Pair::Verifier, &[ApiKey::AddPartitionsToTxn]),
    requests(4, Pair::Coordinator, &[ApiKey::WriteTxnMarkers]),
];

/// The same of share groups.
const OF_QUEUES: &[Requests] = &[
    requests(4, Pair::QueueMember, &[ApiKey::ShareFetch, ApiKey::ShareAcknowledge]),
    requests(1, Pair::QueueMember, &[ApiKey::ShareGroupHeartbeat]),
    requests(6, Pair::QueueLeader, &[ApiKey::WriteShareGroupState]),
    requests(1, Pair::QueueLeader, &[ApiKey::ReadShareGroupState]),
];

/// Requests whose responses change what a node stores or believes.
const WITH_RESPONSES: &[Requests] = &[
    requests(10, Pair::Follower, &[ApiKey::Fetch]),
    requests(4, Pair::Leader, &[ApiKey::AlterPartition]),
    requests(3, Pair::Voter, &[ApiKey::Fetch]),
    requests(1, Pair::Voters, &[ApiKey::Vote]),
    requests(1, Pair::Broker, &[ApiKey::BrokerHeartbeat]),
];

/// Requests that name the epoch of their broker.
const WITH_EPOCH: &[Requests] = &[
    requests(3, Pair::Leader, &[ApiKey::AlterPartition]),
    requests(2, Pair::Follower, &[ApiKey::Fetch]),
    requests(1, Pair::Broker, &[ApiKey::BrokerHeartbeat]),
];

/// Requests or responses between hosts that have something to decide.
pub(crate) struct Exchange {
    pub pair: Pair,
    pub of: MessageTerm,
    /// By what the messages are chosen.
    pub details: Details,
    /// The partition that they may be about.
    pub partition: (String, i32),
    /// The roles in whose epochs they are valid.
    roles: Vec<NodeTerm>,
}

impl Exchange {
    /// The hosts that ask.
    pub fn requesters(&self) -> &[NodeTerm] {
        let link = &self.of.link.value;
        if self.of.answers { &link.to } else { &link.from }
    }

    /// Only this host is asked.
    pub fn ask_only(&mut self, responder: NodeTerm) {
        let link = &mut self.of.link.value;
        *(if self.of.answers { &mut link.from } else { &mut link.to }) = vec![responder];
    }

    /// One of the roles in whose epochs the messages are valid.
    pub fn role(&self, dice: &mut Dice) -> NodeTerm {
        dice.pick(&self.roles).clone()
    }

    /// The group that the messages are about.
    fn group(&self) -> Option<&str> {
        self.roles.iter().find_map(NodeTerm::group)
    }

    /// Draws a state in which the messages are out of date.
    pub fn awaited(&self, dice: &mut Dice) -> Awaited {
        let role = self.role(dice);
        let mut states = vec![(3, Awaited::NextEpoch(role.clone()))];
        states.extend(self.group().map(|group| (6, Awaited::NextGeneration(group.to_owned()))));
        if matches!(self.pair, Pair::Transactor | Pair::Coordinator | Pair::Verifier) {
            states.push((5, Awaited::NextProducerEpoch));
        }
        // By these states a requester has given up, and reads no response any more.
        if !self.of.answers {
            let is_client = |term: &NodeTerm| matches!(term, NodeTerm::Host(name) if !term::is_host(name));
            let is_broker =
                !self.requesters().iter().any(is_client) && !matches!(self.pair, Pair::Voter | Pair::Voters);
            states.extend([(3, Awaited::Returned(role)), (3, Awaited::Retried)]);
            states.extend((self.pair != Pair::Producer).then_some((2, Awaited::Restarted)));
            states.extend(is_broker.then_some((3, Awaited::Registered)));
        }
        let weights: Vec<u64> = states.iter().map(|(weight, _)| *weight).collect();
        states.swap_remove(dice.weighted(&weights).expect("no weight is 0")).1
    }

    /// Chooses every second time by a content that the messages may have, and every third time by the partition.
    fn narrow(&mut self, dice: &mut Dice) {
        let MessageTerm { apis, answers, controller, .. } = &self.of;
        let fits = |content: &Content| {
            let is_possible = *content != Content::SnapshotId || *controller;
            is_possible && content.apis(*answers).iter().any(|api| apis.contains(api))
        };
        let mut contents: Vec<Content> = Content::WORDS.iter().map(|(_, content)| *content).filter(fits).collect();
        // Errors are rare, and every response may have one.
        contents.retain(|content| *content != Content::Error || dice.one_in(3));
        if !contents.is_empty() && dice.one_in(2) {
            self.details.with = Some(*dice.pick(&contents));
        }
        if !controller && apis.iter().any(|api| WITH_PARTITIONS.contains(api)) && dice.one_in(3) {
            self.details.of = Some(placeless(self.partition.clone()));
        }
    }
}

impl Targets {
    /// Messages that are responses once in `answers_one_in` times. One time in three they are of transactions, if a
    /// load has any, and every second time of share groups. `None` if there are no hosts for them.
    pub fn exchange(&self, answers_one_in: u64, dice: &mut Dice) -> Option<Exchange> {
        if let Some(aim) = &self.aim {
            let mut table = [OF_ALL_LOADS, OF_TRANSACTIONS, OF_QUEUES].concat();
            table.retain(|requests| requests.pair.concerns(&aim.focus));
            return self.exchange_of(&table, answers_one_in, dice);
        }
        if self.has_queues() && dice.one_in(2) {
            return self.exchange_of(OF_QUEUES, answers_one_in, dice);
        }
        let table = if self.transacts() && dice.one_in(3) { OF_TRANSACTIONS } else { OF_ALL_LOADS };
        self.exchange_of(table, answers_one_in, dice)
    }

    /// The same of transactions only.
    pub fn transactional_exchange(&self, answers_one_in: u64, dice: &mut Dice) -> Option<Exchange> {
        self.exchange_of(OF_TRANSACTIONS, answers_one_in, dice)
    }

    /// Responses of one node to another.
    pub fn responses(&self, dice: &mut Dice) -> Option<Exchange> {
        self.exchange_of(WITH_RESPONSES, 1, dice)
    }

    /// Requests that name the epoch of their broker.
    pub fn requests_with_epoch(&self, dice: &mut Dice) -> Option<Exchange> {
        self.exchange_of(WITH_EPOCH, u64::MAX, dice)
    }

    fn exchange_of(&self, table: &[Requests], answers_one_in: u64, dice: &mut Dice) -> Option<Exchange> {
        let weights: Vec<u64> = table.iter().map(|requests| requests.weight).collect();
        let Requests { pair, apis, .. } = table[dice.weighted(&weights)?];
        let answers = dice.one_in(answers_one_in);
        // Replicas also talk about internal topics, but clients only about their own.
        let DrawnPartition { topic, index, has_followers } = match self.aim.as_ref().and_then(|aim| aim.data.clone()) {
            Some(data) if !matches!(pair, Pair::Follower | Pair::Leader) => data,
            _ => self.partition(dice)?,
        };
        let leader = NodeTerm::Leader(topic.clone(), index);
        let one = |hosts: &[NodeTerm], dice: &mut Dice| vec![dice.pick(hosts).clone()];
        let brokers = self.all_brokers();
        let voters = self.all_voters();
        let quorum = vec![NodeTerm::Controller];
        let (requesters, responders, roles) = match pair {
            Pair::Follower if !has_followers => return None,
            Pair::Follower => (vec![NodeTerm::Follower(topic.clone(), index)], vec![leader.clone()], vec![leader]),
            Pair::Leader => (vec![leader.clone()], voters, vec![leader.clone(), leader, NodeTerm::Controller]),
            Pair::Broker => (one(&brokers, dice), voters, quorum),
            Pair::Voter => (one(&voters, dice), quorum.clone(), quorum),
            Pair::Voters => (voters.clone(), voters, quorum),
            Pair::Producer => (vec![NodeTerm::Host(self.producer(&topic, dice)?)], vec![leader.clone()], vec![leader]),
            Pair::Member => {
                let (group, members) = self.group(dice)?;
                let coordinator = vec![NodeTerm::Coordinator(group.to_owned())];
                (vec![NodeTerm::Host(dice.pick(members).clone())], coordinator.clone(), coordinator)
            }
            Pair::QueueMember => (vec![NodeTerm::Host(self.queue_member(&topic, dice)?)], brokers, vec![leader]),
            Pair::QueueLeader => (vec![leader.clone()], brokers, vec![leader]),
            Pair::Transactor => {
                let role = match apis {
                    [ApiKey::Produce] => leader,
                    [ApiKey::TxnOffsetCommit] => self.coordinator(dice)?,
                    _ => self.transaction_coordinator(dice)?,
                };
                (vec![self.transactor(dice)?.0], brokers, vec![role])
            }
            Pair::Coordinator | Pair::Verifier => {
                let coordinator = self.transaction_coordinator(dice)?;
                let roles = vec![coordinator.clone(), coordinator.clone(), leader];
                if pair == Pair::Coordinator {
                    (vec![coordinator], brokers, roles)
                } else {
                    (brokers, vec![coordinator], roles)
                }
            }
        };
        let (from, to) = if answers { (responders, requesters) } else { (requesters, responders) };
        let controller = matches!((pair, apis), (Pair::Voter | Pair::Voters, _) | (Pair::Broker, [] | [ApiKey::Fetch]));
        let link = placeless(LinkTerm { from, to, one_way: true });
        let of = MessageTerm { controller, apis: apis.to_vec(), answers, link };
        let mut exchange = Exchange { pair, of, details: Details::default(), partition: (topic, index), roles };
        exchange.narrow(dice);
        Some(exchange)
    }
}
