//! Chains around a message that is held until it is out of date.
//!
//! A chain provokes the message if it is a rare one, holds it until a state, and brings that state about.

use protocol::ApiKey;

use super::chain::{Chain, WAIT};
use crate::fault::{Awaited, Content, ProcessAction, Trigger};
use crate::generate::drawn::{MS, S, held, lasting, returning};
use crate::generate::events::delay;
use crate::generate::messages::{Exchange, Pair};
use crate::generate::targets::placeless;
use crate::syntax::term::NodeTerm;

/// Any message is held.
pub fn outdated(chain: &mut Chain<'_>) -> Option<()> {
    let exchange = chain.targets.exchange(4, chain.dice)?;
    let state = exchange.awaited(chain.dice);
    outdate(chain, exchange, state)
}

/// A message of a transaction is held.
pub fn outdated_transaction(chain: &mut Chain<'_>) -> Option<()> {
    let exchange = chain.targets.transactional_exchange(5, chain.dice)?;
    let state = exchange.awaited(chain.dice);
    outdate(chain, exchange, state)
}

/// A request with a broker's epoch arrives when its next process has registered.
pub fn former_process(chain: &mut Chain<'_>) -> Option<()> {
    chain.quiet += S;
    let exchange = chain.targets.requests_with_epoch(chain.dice)?;
    outdate(chain, exchange, Awaited::Registered)
}

/// A response is held while its role moves twice.
pub fn overtaken(chain: &mut Chain<'_>) -> Option<()> {
    chain.quiet += 3 * S;
    let mut exchange = chain.targets.responses(chain.dice)?;
    (chain.topic, chain.partition) = exchange.partition.clone();
    let role = exchange.role(chain.dice);
    let requester = chain.pick(exchange.requesters());
    provoke(chain, &mut exchange, &requester)?;
    let returns = chain.dice.one_in(2);
    let state = if returns { Awaited::Returned(role.clone()) } else { Awaited::SecondEpoch(role.clone()) };
    let fault = held(exchange, state, Some(1), WAIT, chain.dice);
    chain.push(None, fault);
    let on = Some(Trigger { wait: Some(WAIT), ..chain.struck(0) });
    if !chain.targets.is_patient {
        // Otherwise it would give the request up.
        let pause = lasting(ProcessAction::Pause(vec![placeless(requester)]), chain.dice.log(2 * S, 4 * S));
        chain.push(on.clone(), pause);
    }
    if chain.dice.one_in(2) {
        chain.depose(&role, on);
    } else {
        chain.bounce(role.clone(), on);
    }
    chain.give_back(&role);
    Some(())
}

fn outdate(chain: &mut Chain<'_>, mut exchange: Exchange, state: Awaited) -> Option<()> {
    (chain.topic, chain.partition) = exchange.partition.clone();
    let requester = chain.pick(exchange.requesters());
    if let (Pair::Transactor, Awaited::NextEpoch(role) | Awaited::Returned(role)) = (exchange.pair, &state) {
        exchange.ask_only(role.clone());
    }
    let is_response = exchange.of.answers;
    let is_rare = provoke(chain, &mut exchange, &requester)?;
    let (wait, nth) = if is_rare { (WAIT, 1) } else { (WAIT / 2, chain.pick(&[1, 1, 2, 3])) };
    let fault = held(exchange, state.clone(), Some(nth), wait, chain.dice);
    chain.push(None, fault);
    let delay = delay(chain.dice);
    let on = Some(Trigger { wait: Some(wait), ..chain.struck(delay) });
    if is_response && chain.dice.one_in(2) {
        // Otherwise the requester may time out before the state comes.
        let pause = lasting(ProcessAction::Pause(vec![placeless(requester.clone())]), chain.dice.log(2 * S, 4 * S));
        chain.push(on.clone(), pause);
    }
    match state {
        Awaited::NextEpoch(role) if is_response && chain.dice.one_in(2) => chain.bounce(role, on),
        Awaited::NextEpoch(role) => chain.depose(&role, on),
        Awaited::Returned(role) => {
            chain.depose(&role, on);
            chain.give_back(&role);
        }
        Awaited::NextGeneration(_) => {
            let member = chain.targets.group(chain.dice).map(|(_, members)| chain.pick(members))?;
            chain.lose_member(NodeTerm::Host(member), on);
        }
        // A producer that goes on raises its epoch by itself, or when its transaction has timed out.
        Awaited::NextProducerEpoch if chain.dice.one_in(2) => {
            let (producer, _) = chain.targets.transactor(chain.dice)?;
            chain.lose_member(producer, on);
        }
        Awaited::Restarted | Awaited::Registered => chain.bounce(requester, on),
        // The requester times out by itself.
        _ => {}
    }
    Some(())
}

/// Makes hosts send messages that a calm cluster does not have. Returns whether that was necessary.
fn provoke(chain: &mut Chain<'_>, exchange: &mut Exchange, requester: &NodeTerm) -> Option<bool> {
    let stop = |chain: &mut Chain<'_>, host: NodeTerm| {
        let back = chain.dice.log(300 * MS, 2 * S);
        chain.push(None, returning(ProcessAction::Stop(vec![placeless(host)]), back));
    };
    let api = exchange.of.apis.first().copied();
    match (exchange.pair, api, exchange.details.with) {
        (_, _, Some(Content::Shutdown)) => stop(chain, requester.clone()),
        (_, _, Some(Content::SnapshotId)) | (_, Some(ApiKey::FetchSnapshot), _) => chain.remove(requester.clone()),
        (_, Some(ApiKey::EndQuorumEpoch), _) => stop(chain, NodeTerm::Controller),
        (Pair::Voters, ..) => chain.strike(NodeTerm::Controller, None),
        (Pair::Leader, ..) => chain.strike(chain.follower(), None),
        (Pair::Follower | Pair::Voter, _, Some(Content::DivergingEpoch | Content::Error)) => {
            // Another node will respond, to the present leader too.
            let is_of_quorum = exchange.pair == Pair::Voter;
            let hosts = if is_of_quorum { chain.targets.all_voters() } else { chain.targets.all_brokers() };
            let link = &mut exchange.of.link.value;
            link.from = hosts.clone();
            link.to = hosts;
            let role = if is_of_quorum { NodeTerm::Controller } else { chain.leader() };
            chain.depose(&role, None);
        }
        (Pair::Broker, Some(ApiKey::BrokerRegistration | ApiKey::AllocateProducerIds), _)
        | (Pair::Transactor, Some(ApiKey::InitProducerId), _) => chain.bounce(requester.clone(), None),
        (Pair::Member, Some(ApiKey::JoinGroup | ApiKey::SyncGroup | ApiKey::LeaveGroup | ApiKey::OffsetFetch), _)
        | (Pair::Member, _, Some(_)) => {
            let member = chain.targets.group(chain.dice).map(|(_, members)| chain.pick(members))?;
            chain.lose_member(NodeTerm::Host(member), None);
        }
        _ => return Some(false),
    }
    Some(true)
}
