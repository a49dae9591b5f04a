//! Chains for brokers with several log directories.

use protocol::ApiKey;

use super::chain::{Chain, messages};
use crate::chaos::directories::{failure, moving};
use crate::chaos::drawn::{DrawnFault, MS, S, lasting};
use crate::fault::{NetworkAction, Trigger};
use crate::reach::ReachKind;
use crate::term::NodeTerm;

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
