//! Draws the messages that a fault is aimed at: those that change what the cluster or a group has agreed on.

use protocol::ApiKey;

use crate::chaos::dice::Dice;
use crate::chaos::targets::{Targets, placeless};
use crate::fault::MessageTerm;
use crate::term::{LinkTerm, NodeTerm};

/// Who asks whom.
#[derive(Clone, Copy)]
enum Pair {
    /// A follower asks the leader.
    Follower,
    /// The leader of a partition asks the active controller.
    Leader,
    /// Any broker asks the active controller.
    Broker,
    /// A voter asks the active controller.
    Voter,
    /// A voter asks another one.
    Voters,
    /// A producer asks the leader.
    Producer,
    /// A member of a group asks its coordinator.
    Member,
}

/// Requests that are worth a fault, with their frequency relative to the others.
const TALKS: &[(u64, Pair, &[ApiKey])] = &[
    (4, Pair::Follower, &[ApiKey::Fetch]),
    (1, Pair::Follower, &[]),
    (5, Pair::Leader, &[ApiKey::AlterPartition]),
    (2, Pair::Broker, &[ApiKey::BrokerHeartbeat]),
    (1, Pair::Broker, &[ApiKey::BrokerRegistration]),
    (1, Pair::Broker, &[]),
    (2, Pair::Voter, &[ApiKey::Fetch]),
    (1, Pair::Voters, &[ApiKey::Vote]),
    (1, Pair::Voters, &[ApiKey::BeginQuorumEpoch, ApiKey::EndQuorumEpoch]),
    (2, Pair::Producer, &[ApiKey::Produce]),
    (1, Pair::Producer, &[ApiKey::InitProducerId]),
    (3, Pair::Member, &[ApiKey::Heartbeat, ApiKey::ConsumerGroupHeartbeat]),
    (3, Pair::Member, &[ApiKey::OffsetCommit]),
    (1, Pair::Member, &[ApiKey::OffsetFetch]),
    (2, Pair::Member, &[ApiKey::JoinGroup, ApiKey::SyncGroup]),
    (1, Pair::Member, &[ApiKey::LeaveGroup]),
];

/// Requests of transactions, and whether a broker sends them. Else their producer does.
const OF_TRANSACTIONS: &[(ApiKey, bool)] = &[
    (ApiKey::EndTxn, false),
    (ApiKey::EndTxn, false),
    (ApiKey::Produce, false),
    (ApiKey::TxnOffsetCommit, false),
    (ApiKey::InitProducerId, false),
    (ApiKey::AddPartitionsToTxn, true),
    (ApiKey::WriteTxnMarkers, true),
    (ApiKey::WriteTxnMarkers, true),
];

impl Targets {
    /// One time in three messages of transactions, if a load has any.
    fn messages_of_transactions(&self, dice: &mut Dice) -> Option<MessageTerm> {
        let (producer, mut brokers) = self.transactor(dice).filter(|_| dice.one_in(3))?;
        let (api, of_broker) = *dice.pick(OF_TRANSACTIONS);
        let answers = dice.one_in(3);
        let requester = if of_broker { dice.pick(&brokers).clone() } else { producer };
        brokers.retain(|broker| *broker != requester);
        brokers.first()?;
        let (from, to) = if answers { (brokers, vec![requester]) } else { (vec![requester], brokers) };
        Some(MessageTerm {
            controller: false,
            apis: vec![api],
            answers,
            link: placeless(LinkTerm { from, to, one_way: true }),
        })
    }

    /// Requests or responses between two hosts that have something to decide. `None` if there are no such hosts.
    pub fn messages(&self, dice: &mut Dice) -> Option<MessageTerm> {
        if let Some(messages) = self.messages_of_transactions(dice) {
            return Some(messages);
        }
        let weights: Vec<u64> = TALKS.iter().map(|(weight, ..)| *weight).collect();
        let (_, pair, apis) = TALKS[dice.weighted(&weights)?];
        let answers = dice.one_in(2);
        let (requester, responder) = self.pair(pair, dice)?;
        let (from, to) = if answers { (responder, requester) } else { (requester, responder) };
        let controller =
            matches!(pair, Pair::Voter | Pair::Voters) || (matches!(pair, Pair::Broker) && apis.is_empty());
        let link = placeless(LinkTerm { from: vec![from], to: vec![to], one_way: true });
        Some(MessageTerm { controller, apis: apis.to_vec(), answers, link })
    }

    /// The host that asks, and the one that answers.
    fn pair(&self, pair: Pair, dice: &mut Dice) -> Option<(NodeTerm, NodeTerm)> {
        let (topic, partition, has_followers) = self.partition(dice)?;
        let leader = NodeTerm::Leader(topic.clone(), partition);
        let mut voters = dice.some(self.voters().to_vec(), 2).into_iter().map(NodeTerm::Host);
        Some(match pair {
            Pair::Follower if has_followers => (NodeTerm::Follower(topic, partition), leader),
            Pair::Follower => return None,
            Pair::Leader => (leader, NodeTerm::Controller),
            Pair::Broker => (NodeTerm::Any, NodeTerm::Controller),
            Pair::Voter => (voters.next()?, NodeTerm::Controller),
            Pair::Voters => (voters.next()?, voters.next()?),
            Pair::Producer => (NodeTerm::Host(self.producer(&topic, dice)?), leader),
            Pair::Member => {
                let (group, members) = self.group(dice)?;
                (NodeTerm::Host(dice.pick(members).clone()), NodeTerm::Coordinator(group.to_owned()))
            }
        })
    }
}
