//! Chains around one request of a client: it arrives when the world has changed, or what it writes gets lost.

use protocol::ApiKey;

use super::chain::{Chain, messages};
use crate::fault::{MessageTerm, NetworkAction, ProcessAction};
use crate::generate::drawn::{MS, S, lasting};
use crate::generate::events::delay;
use crate::generate::targets::placeless;
use crate::syntax::reach::ReachKind;
use crate::syntax::term::{LinkTerm, NodeTerm};

/// What a member asks its coordinator to write.
const OF_MEMBERS: &[&[ApiKey]] = &[
    &[ApiKey::OffsetCommit],
    &[ApiKey::OffsetCommit],
    &[ApiKey::SyncGroup, ApiKey::ConsumerGroupHeartbeat],
    &[ApiKey::JoinGroup, ApiKey::LeaveGroup, ApiKey::ConsumerGroupHeartbeat],
];

/// What a transactional producer asks.
const OF_TRANSACTIONS: &[&[ApiKey]] = &[
    &[ApiKey::EndTxn],
    &[ApiKey::EndTxn],
    &[ApiKey::EndTxn],
    &[ApiKey::Produce],
    &[ApiKey::Produce],
    &[ApiKey::TxnOffsetCommit],
    &[ApiKey::InitProducerId, ApiKey::AddPartitionsToTxn, ApiKey::AddOffsetsToTxn],
];

/// A leader or a coordinator takes a request, and is gone before a follower has what it wrote.
pub fn unreplicated(chain: &mut Chain<'_>) -> Option<()> {
    let (of, writer) = request(chain)?;
    lose_write(chain, of, writer);
    Some(())
}

/// A request arrives after its client has given it up, and meanwhile a leader or a member is replaced.
pub fn straggler(chain: &mut Chain<'_>) -> Option<()> {
    let (of, writer) = request(chain)?;
    outlive_time_out(chain, of);
    let delay = chain.dice.log(10 * MS, S);
    let on = Some(chain.struck(delay));
    match chain.targets.group(chain.dice) {
        Some((_, members)) if matches!(writer, NodeTerm::Coordinator(_)) && !chain.dice.one_in(4) => {
            let member = NodeTerm::Host(chain.pick(members));
            chain.lose_member(member, on);
        }
        _ => chain.strike(writer, on),
    }
    Some(())
}

/// A request of a transaction arrives during a later one, of the same producer or of its successor.
pub fn late_transaction(chain: &mut Chain<'_>) -> Option<()> {
    let TransactionalRequests { of, producer, .. } = transactional_request(chain)?;
    outlive_time_out(chain, of);
    if chain.dice.one_in(6) {
        let delay = delay(chain.dice);
        chain.lose_member(producer, Some(chain.struck(delay)));
    }
    Some(())
}

/// A producer goes on with its transaction when its group, or its coordinator, has given it up.
pub fn paused_transaction(chain: &mut Chain<'_>) -> Option<()> {
    let TransactionalRequests { of, producer, .. } = transactional_request(chain)?;
    chain.delay_next(of, 20 * MS);
    let time = chain.dice.log(3_200 * MS, 6 * S);
    chain.push(Some(chain.struck(0)), lasting(ProcessAction::Pause(vec![placeless(producer)]), time));
    Some(())
}

/// A broker writes a part of a transaction, and is gone before a follower has it.
pub fn unreplicated_transaction(chain: &mut Chain<'_>) -> Option<()> {
    let TransactionalRequests { of, brokers, .. } = transactional_request(chain)?;
    let group = chain.targets.group(chain.dice).map(|(group, _)| NodeTerm::Coordinator(group.to_owned()));
    let writers: Vec<NodeTerm> = [chain.pick(&brokers), chain.leader()].into_iter().chain(group).collect();
    let writer = chain.pick(&writers);
    lose_write(chain, of, writer);
    Some(())
}

/// Some requests of a transactional producer to the brokers.
struct TransactionalRequests {
    of: MessageTerm,
    producer: NodeTerm,
    brokers: Vec<NodeTerm>,
}

fn transactional_request(chain: &mut Chain<'_>) -> Option<TransactionalRequests> {
    let (producer, brokers) = chain.targets.transactor(chain.dice)?;
    let link = placeless(LinkTerm { from: vec![producer.clone()], to: brokers.clone(), one_way: true });
    let of = MessageTerm { controller: false, apis: chain.pick(OF_TRANSACTIONS).to_vec(), answers: false, link };
    Some(TransactionalRequests { of, producer, brokers })
}

/// The requests of a producer or of a member, and the broker that takes them.
fn request(chain: &mut Chain<'_>) -> Option<(MessageTerm, NodeTerm)> {
    let (apis, client, writer) = match chain.targets.group(chain.dice) {
        Some((group, members)) if !chain.dice.one_in(3) => {
            (chain.pick(OF_MEMBERS), chain.pick(members), NodeTerm::Coordinator(group.to_owned()))
        }
        _ => (&[ApiKey::Produce][..], chain.targets.producer(&chain.topic, chain.dice)?, chain.leader()),
    };
    Some((messages(apis, false, NodeTerm::Host(client), writer.clone()), writer))
}

/// The next of these requests is later than the timeout of its client.
fn outlive_time_out(chain: &mut Chain<'_>, of: MessageTerm) {
    let by = chain.dice.log(1_100 * MS, 5 * S);
    chain.delay_next(of, by);
}

/// From the next of these requests on, nothing of `writer` reaches its followers, and then it is away.
fn lose_write(chain: &mut Chain<'_>, of: MessageTerm, writer: NodeTerm) {
    chain.delay_next(of, 20 * MS);
    let delay = chain.dice.log(100 * MS, 700 * MS);
    let time = chain.dice.log(1_500 * MS, 4 * S);
    let of = messages(&[ApiKey::Fetch], true, NodeTerm::Except(Box::new(writer.clone())), writer.clone());
    chain.push(Some(chain.struck(0)), lasting(NetworkAction::LostMessage { of, nth: None }, delay + 100 * MS));
    chain.take_away(writer, Some(chain.struck(delay)), time);
    if chain.dice.one_in(4) {
        chain.follow(&[ReachKind::LeaderChanged], &[NodeTerm::There]);
    }
}
