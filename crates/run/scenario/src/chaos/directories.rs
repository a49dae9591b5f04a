//! The rules of `fail_disk` and `move_replicas`.

use crate::chaos::dice::Dice;
use crate::chaos::drawn::{DrawnFault, MS, S, at_once};
use crate::chaos::targets::{BrokerDirectories, placeless};
use crate::fault::{Action, DirectoryFault};
use crate::term::NodeTerm;

pub(super) fn failure(broker: &BrokerDirectories, dice: &mut Dice) -> DrawnFault {
    let mut fault = at_once(Action::Directory(DirectoryFault::Fail(placeless(NodeTerm::Host(broker.host.clone())))));
    fault.details.dir = Some(placeless(dice.pick(&broker.directories).clone()));
    fault.restart_after = Some(dice.log(500 * MS, 10 * S));
    fault
}

pub(super) fn moving(broker: &BrokerDirectories, dice: &mut Dice) -> DrawnFault {
    let mut fault = at_once(Action::Directory(DirectoryFault::Move(placeless(NodeTerm::Host(broker.host.clone())))));
    if dice.one_in(2) {
        fault.details.dir = Some(placeless(dice.pick(&broker.directories).clone()));
    }
    fault
}
