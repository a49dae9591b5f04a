//! Chains around log directories.

use protocol::ApiKey;

use super::chain::{Chain, messages};
use crate::fault::{NetworkAction, ProcessAction, Target, Trigger};
use crate::generate::directories::{bad_start, failure, moving};
use crate::generate::drawn::{DrawnFault, MS, S, lasting, returning};
use crate::generate::targets::placeless;
use crate::syntax::reach::ReachKind;
use crate::syntax::term::NodeTerm;

/// A move is interrupted at one of its steps: by the end of the broker, by a dead disk, or by another move.
pub fn interrupted_move(chain: &mut Chain<'_>) -> Option<()> {
    let broker = chain.targets.with_directories(chain.dice)?;
    let first = moving(broker, chain.dice);
    chain.push(None, first);
    let steps = ["move_begun", "move_caught_up", "move_caught_up", "move_switching", "move_retired"];
    let on = Some(Trigger { delay: 0, ..chain.on(&steps.map(ReachKind::Probe)) });
    if chain.dice.one_in(2) {
        chain.strike(NodeTerm::Host(broker.host.clone()), on);
    } else {
        let second = if chain.dice.one_in(3) { moving(broker, chain.dice) } else { failure(broker, chain.dice) };
        chain.push(on, second);
    }
    Some(())
}

/// A disk is dead, and its broker starts again or cannot reach the controller.
pub fn dead_disk(chain: &mut Chain<'_>) -> Option<()> {
    let broker = chain.targets.with_directories(chain.dice)?;
    let host = NodeTerm::Host(broker.host.clone());
    let dead = DrawnFault { restart_after: Some(6 * S), ..failure(broker, chain.dice) };
    chain.push(None, dead);
    if chain.dice.one_in(2) {
        chain.pass(MS, 500 * MS);
        chain.bounce(host, None);
    } else {
        let of = messages(&[ApiKey::BrokerHeartbeat], false, host, NodeTerm::Controller);
        chain.push(None, lasting(NetworkAction::LostMessage { of, nth: None }, 4 * S));
    }
    Some(())
}

/// All brokers are killed, so that the one with the mistake may be the last leader of some partitions.
pub fn bad_start_after_outage(chain: &mut Chain<'_>) -> Option<()> {
    let mut mistake = bad_start(chain.targets, chain.dice);
    mistake.lasts = Some(chain.dice.log(4 * S, 8 * S));
    let Target::Hosts([victim]) = mistake.action.target() else { return None };
    let others =
        chain.targets.all_brokers().into_iter().filter(|host| *host != victim.value).map(placeless).collect::<Vec<_>>();

    if !others.is_empty() {
        let down = chain.dice.log(600 * MS, 2 * S);
        chain.push(None, returning(ProcessAction::Kill(others), down));
    }
    // The session of the victim mostly ends last.
    chain.pass(20 * MS, 600 * MS);
    chain.push(None, mistake);
    Some(())
}
