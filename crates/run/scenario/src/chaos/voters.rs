//! Draws changes of the voters.

use crate::chaos::dice::Dice;
use crate::chaos::drawn::{DrawnFault, MS, S, at_once};
use crate::chaos::targets::{Targets, placeless};
use crate::fault::{Action, VoterFault, VoterOrder};
use crate::term::NodeTerm;

/// `None` if the voters of the seed's cluster cannot change.
pub(super) fn draw(order: VoterOrder, targets: &Targets, dice: &mut Dice) -> Option<DrawnFault> {
    if !targets.voters_change || targets.voters().len() < 2 {
        return None;
    }
    let hosts = match order {
        VoterOrder::Remove if dice.one_in(3) => vec![NodeTerm::Controller],
        VoterOrder::Add | VoterOrder::Remove if dice.one_in(2) => dice.some(targets.all_voters(), 2),
        _ => dice.some(targets.all_voters(), 1),
    };
    let mut fault = at_once(Action::Voters(VoterFault { order, hosts: hosts.into_iter().map(placeless).collect() }));
    match order {
        VoterOrder::Add => {}
        VoterOrder::Remove => fault.lasts = Some(dice.log(100 * MS, 10 * S)),
        VoterOrder::Replace => fault.restart_after = Some(dice.log(100 * MS, 5 * S)),
    }
    Some(fault)
}
