//! The rules of `fail_disk`, `move_replicas` and `bad_start`.

use std::time::Duration;

use crate::fault::{Action, DirectoryFault, InterruptedBy, Interruption, Mistake};
use crate::generate::dice::Dice;
use crate::generate::drawn::{DrawnFault, MS, S, at_once, lasting};
use crate::generate::targets::{BrokerDirectories, Targets, placeless};
use crate::syntax::term::NodeTerm;

pub(crate) fn failure(broker: &BrokerDirectories, dice: &mut Dice) -> DrawnFault {
    let mut fault = at_once(Action::Directory(DirectoryFault::Fail(placeless(NodeTerm::Host(broker.host.clone())))));
    fault.details.dir = Some(placeless(dice.pick(&broker.directories).clone()));
    fault.restart_after = Some(dice.log(500 * MS, 10 * S));
    fault
}

pub(crate) fn moving(broker: &BrokerDirectories, dice: &mut Dice) -> DrawnFault {
    let mut fault = at_once(Action::Directory(DirectoryFault::Move(placeless(NodeTerm::Host(broker.host.clone())))));
    if dice.one_in(2) {
        fault.details.dir = Some(placeless(dice.pick(&broker.directories).clone()));
    }
    fault
}

pub(crate) fn bad_start(targets: &Targets, dice: &mut Dice) -> DrawnFault {
    // A broker runs on without a disk or a log, which leads to more states than a refused start.
    let mut mistake = match dice.below(6) {
        0 | 1 => Mistake::Unmounted,
        2 => Mistake::Removed,
        3 => Mistake::Emptied,
        _ => dice.pick(Mistake::WORDS).1,
    };
    let mut host = targets.broker(dice);
    let mut dir = None;

    // A voter whose metadata log goes back in time may vote twice.
    let spares_metadata = mistake == Mistake::Dropped || mistake.changes_metadata_log() && targets.brokers_vote();
    if let Some(broker) = targets.with_directories(dice) {
        host = NodeTerm::Host(broker.host.clone());
        let mut directories = broker.directories.clone();
        directories.retain(|dir| !spares_metadata || *dir != broker.for_metadata);
        if spares_metadata || !dice.one_in(3) {
            dir = Some(placeless(dice.pick(&directories).clone()));
        }
        // Only the directory of the metadata log notes that it was found empty. In any other one, nothing would be left
        // of a replica whose directory the broker has not reported yet.
        if mistake == Mistake::Emptied {
            if directories.contains(&broker.for_metadata) {
                dir = Some(placeless(broker.for_metadata.clone()));
            } else {
                mistake = Mistake::Removed;
            }
        }
    } else if spares_metadata {
        mistake = Mistake::Removed;
    }

    let mut fault = lasting(Action::Directory(DirectoryFault::BadStart(placeless(host), mistake)), dice.log(S, 8 * S));
    fault.details.dir = dir;
    if !dice.one_in(3) {
        // The steps of a start take from milliseconds on the disk to seconds while the former session expires.
        let after = Duration::from_nanos(dice.log(MS, 3 * S));
        fault.details.interrupt = Some(Interruption { after, by: dice.pick(InterruptedBy::WORDS).1 });
    }
    fault
}
