//! Chains whose steps wait for a message or for each other, so that they meet windows of a few milliseconds.

use protocol::ApiKey;

use super::chain::{Chain, EVENT_WAIT};
use crate::fault::{Awaited, ClientAction, Trigger};
use crate::generate::drawn::{MS, S, drop_all, hold_until, lasting};
use crate::generate::events::random_trigger_delay;
use crate::generate::messages::{Direction, messages_between};
use crate::generate::targets::without_span;
use crate::syntax::reach::{EventTerm, ReachKind};
use crate::syntax::term::NodeTerm;

/// The events that may release a held message. A node that goes down and returns causes each of them.
const RELEASES: &[ReachKind] =
    &[ReachKind::LeaderChanged, ReachKind::Fenced, ReachKind::Started, ReachKind::IsrShrunk, ReachKind::IsrExpanded];

/// Any message is held, any node goes down at that moment, and an event releases the message. A request may instead be
/// held until its retry has succeeded, so that it arrives twice.
pub fn node_fails_while_message_is_held(chain: &mut Chain<'_>) -> Option<()> {
    let responses_one_in = 4;
    let exchange = chain.targets.pick_exchange(responses_one_in, chain.dice)?;
    let candidates = [exchange.pick_role(chain.dice), chain.leader(), chain.targets.pick_node(chain.dice)];
    let state = if !exchange.messages.answers && chain.dice.one_in(3) {
        Awaited::Retried
    } else {
        Awaited::Event(EventTerm { kind: chain.pick(RELEASES), topic: None, partition: None })
    };
    let nth = chain.pick(&[1, 1, 2, 3]);
    let fault = hold_until(exchange, state, Some(nth), EVENT_WAIT / 2, chain.dice);
    chain.add_step(None, fault);

    let delay = random_trigger_delay(chain.dice);
    let trigger = Trigger { wait: Some(EVENT_WAIT / 2), ..chain.after_message_fault(delay) };
    let node = chain.pick(&candidates);
    chain.take_down(node, Some(trigger.clone()));

    // A client that goes on would soon repair the harm, for example with its next transaction marker.
    if chain.dice.one_in(3) {
        let client = chain.targets.pick_client(chain.dice)?;
        let duration = chain.dice.log_uniform(2 * S, 20 * S);
        chain.add_step(Some(trigger), lasting(ClientAction::Rest(vec![without_span(client)]), duration));
    }
    Some(())
}

/// Two or three leaders in a row each take writes that no follower gets, and then fail. Their logs diverge in different
/// epochs.
pub fn failovers_in_a_row(chain: &mut Chain<'_>) -> Option<()> {
    chain.quiet_period += 2 * S;
    let mut leader = chain.leader();
    let mut elected: Option<Trigger> = None;
    for failover in 0..chain.pick(&[2, 2, 3]) {
        let lifetime = chain.dice.log_uniform(50 * MS, 600 * MS);
        if !chain.dice.one_in(4) {
            let followers = NodeTerm::Except(Box::new(leader.clone()));
            let responses = messages_between(&[ApiKey::Fetch], Direction::Responses, followers, leader.clone());
            chain.add_step(elected.clone(), lasting(drop_all(responses), lifetime + 500 * MS));
        }

        let downtime = chain.dice.log_uniform(200 * MS, 3 * S);
        if elected.is_none() {
            chain.wait_between(lifetime, lifetime);
        }
        chain.take_down_for(leader, elected.map(|trigger| Trigger { delay: lifetime, ..trigger }), downtime);

        leader = NodeTerm::There;
        elected = Some(Trigger { delay: 0, skip: failover, ..chain.after_event(&[ReachKind::LeaderChanged]) });
    }
    Some(())
}
