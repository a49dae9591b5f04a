//! An administrator repeats, cancels or reverses an operation while it is in progress, or overlaps it with another.

use super::chain::{Chain, Step};
use crate::fault::{
    Action, DirectoryFault, DiskAction, FaultKind, FaultLine, Slower, TopicAction, TopicOrder, Trigger, VoterFault,
    VoterOrder,
};
use crate::generate::dice::Dice;
use crate::generate::drawn::{MS, S, at_once, lasting};
use crate::generate::targets::{Targets, placeless};

/// The operations that may overlap with any other.
const OVERLAPPING: &[FaultKind] = &[
    FaultKind::Reassign,
    FaultKind::Reassign,
    FaultKind::MoveReplicas,
    FaultKind::RecreateTopic,
    FaultKind::AddPartitions,
    FaultKind::AlterConfig,
    FaultKind::DeleteRecords,
    FaultKind::ElectLeaders,
    FaultKind::Upgrade,
];

/// Changes the keys of an admin operation, and returns further faults. Their times count from that of the operation.
pub fn follow_up(line: &mut FaultLine, targets: &Targets, dice: &mut Dice) -> Vec<Step> {
    let Some(mut chain) = Chain::new(targets, dice) else { return Vec::new() };
    if let Action::Topic(action) = &line.action
        && !matches!(action.order, TopicOrder::Create { .. })
    {
        chain.topic.clone_from(&action.topic.value);
        chain.partition = 0;
    }

    if chain.dice.one_in(2) {
        prolong(line, &mut chain);
    }
    if !chain.dice.one_in(3) {
        line.details.repeat_after = Some(chain.dice.log(MS / 10, 300 * MS));
    }
    if chain.dice.one_in(2) {
        chain.pass(MS, 300 * MS);
        overlap(line, &mut chain);
    }
    if chain.dice.one_in(3) {
        chain.pass(MS, 300 * MS);
        reverse(line, &mut chain);
    }

    // An operation that waits for an event takes its follow-ups along.
    if let Some(on) = &line.on {
        for step in &mut chain.steps {
            step.on = Some(Trigger { delay: on.delay + step.after, ..on.clone() });
            step.after = 0;
        }
    }
    chain.steps
}

/// Keeps the operation in progress. In a healthy cluster with small logs it takes only milliseconds.
fn prolong(line: &FaultLine, chain: &mut Chain<'_>) {
    match &line.action {
        Action::Directory(DirectoryFault::Move(host)) => {
            let read = Some(Slower::Takes(chain.dice.log(10 * MS, 100 * MS)));
            chain.push(None, lasting(DiskAction::Slow { host: host.clone(), read, write: None, fsync: read }, S));
        }
        Action::Voters(_) => {
            let voter = chain.pick(&chain.targets.all_voters());
            chain.hold_metadata(voter);
        }
        _ => chain.hold_metadata(chain.leader()),
    }
}

/// Adds another operation, on the same topic if both have one.
fn overlap(line: &FaultLine, chain: &mut Chain<'_>) {
    let word = match line.action {
        Action::Voters(_) => chain.pick(&[FaultKind::AddVoter, FaultKind::RemoveVoter]),
        _ => chain.pick(OVERLAPPING),
    };
    chain.administer(word);
}

/// Cancels or undoes the operation, if that is possible.
fn reverse(line: &mut FaultLine, chain: &mut Chain<'_>) {
    let soon = chain.dice.log(MS, 300 * MS);
    match &mut line.action {
        // The end of the fault undoes it.
        _ if line.lasts.is_some() => line.lasts = Some(soon),
        Action::Topic(TopicAction { topic, order }) => {
            let replicas = match order {
                TopicOrder::Reassign => None,
                TopicOrder::ReassignWith { replicas, .. } => *replicas,
                _ => return,
            };
            if chain.dice.one_in(3) {
                *order = TopicOrder::reassign(replicas, Some(soon));
            } else {
                let mut back = at_once(TopicAction { topic: topic.clone(), order: TopicOrder::Reassign });
                back.details.back = true;
                chain.push(None, back);
            }
        }
        // This cancels the moves out of one directory, and redirects the others.
        Action::Directory(DirectoryFault::Move(host)) => {
            let Some(directories) = chain.targets.directories_of(&host.value.to_string()) else { return };
            let mut back = at_once(Action::Directory(DirectoryFault::Move(host.clone())));
            back.details.dir = Some(placeless(chain.pick(directories)));
            chain.push(None, back);
        }
        Action::Voters(VoterFault { order: VoterOrder::Add, hosts }) => {
            let removal = VoterFault { order: VoterOrder::Remove, hosts: hosts.clone() };
            chain.push(None, lasting(Action::Voters(removal), soon));
        }
        _ => {}
    }
}
