//! Draws chains: several faults around one partition, one group, the quorum or one node.
//!
//! Independent faults seldom meet in the milliseconds in which a change is under way. A chain has three parts:
//!
//! 1. Often some messages are late, so that the nodes know different things.
//! 2. A fault makes the cluster change something: a leader, an ISR, an assignment.
//! 3. One or two further faults follow the events of that change.

mod chain;
mod cluster;
mod disks;
mod held;
mod midway;
mod requests;
mod roles;
mod standing;

use crate::chaos::dice::Dice;
use crate::chaos::targets::Targets;
use crate::fault::{Action, NetworkAction};
use crate::model::Timers;
use crate::model::chaos::Chaos;
use chain::Chain;
pub(super) use chain::{Step, between, messages};
use cluster::{absence, election, failover, rebalance, rejoin, restart};
use disks::{damaged_files, failing_files};
use held::{outdated, outdated_transaction};
use midway::{failing_change, full_disk, missed_metadata, slow_reads, superseded};
use requests::{late_transaction, paused_transaction, straggler, unreplicated, unreplicated_transaction};
use roles::{controller_failover, coordinator_failover, wrong_clock};
use standing::{last_replica, partial_cut, slow_background};

/// Adds the steps of one kind of chain. `None` if the scenario has nothing that it could strike.
type Kind = fn(&mut Chain<'_>) -> Option<()>;

/// The kinds of chains, with their frequency relative to the others, and whether they need a load with transactions.
const KINDS: &[(u64, Kind, bool)] = &[
    (4, failover, false),
    (4, rejoin, false),
    (3, absence, false),
    (5, rebalance, false),
    (3, election, false),
    (3, restart, false),
    (3, unreplicated, false),
    (2, straggler, false),
    (10, outdated, false),
    (3, coordinator_failover, false),
    (2, controller_failover, false),
    (2, wrong_clock, false),
    (2, partial_cut, false),
    (2, slow_background, false),
    (2, last_replica, false),
    (6, damaged_files, false),
    (6, failing_files, false),
    (9, outdated_transaction, true),
    (9, late_transaction, true),
    (3, paused_transaction, true),
    (7, unreplicated_transaction, true),
];

/// The kinds that a swarm puts between its other faults, so that they make none of these rarer.
const FILLERS: &[Kind] =
    &[failing_files, failing_files, failing_change, failing_change, slow_reads, full_disk, missed_metadata, superseded];

/// The share of a seed's draws that are chains, in parts per million, and the weight of each kind.
pub(super) fn mixture(chaos: &Chaos, targets: &Targets, dice: &mut Dice) -> (u32, Vec<u64>) {
    let weight =
        |(weight, _, transacts): &(u64, Kind, bool)| if *transacts && !targets.transacts() { 0 } else { *weight };
    let weights: Vec<u64> = KINDS.iter().map(weight).collect();
    if !chaos.swarm || chaos.chains == 0 {
        return (chaos.chains, weights);
    }
    if dice.one_in(2) {
        return (chaos.chains, weights.iter().map(|weight| weight * dice.log(1, 30)).collect());
    }
    // Under faults of all kinds a cluster is seldom well enough to get to the end of a chain.
    let only = dice.weighted(&weights);
    (chaos.chains.max(800_000), (0..KINDS.len()).map(|kind| u64::from(Some(kind) == only)).collect())
}

/// Draws a chain of the kind with this index. Also returns for how many ns nothing else is to be drawn.
pub(super) fn draw(kind: usize, targets: &Targets, dice: &mut Dice) -> (Vec<Step>, u64) {
    draw_kind(KINDS[kind].1, targets, dice)
}

/// Draws a chain for a time without other faults.
pub(super) fn filler(targets: &Targets, dice: &mut Dice) -> Vec<Step> {
    draw_kind(*dice.pick(FILLERS), targets, dice).0
}

fn draw_kind(kind: Kind, targets: &Targets, dice: &mut Dice) -> (Vec<Step>, u64) {
    let chain = Chain::new(targets, dice).and_then(|mut chain| kind(&mut chain).map(|()| chain));
    let Some(Chain { mut steps, quiet, .. }) = chain else { return (Vec::new(), 0) };
    // Chains are made for fast timers. With Kafka's a broker's session is six times as long.
    let factor = if targets.timers == Timers::Kafka { 6 } else { 1 };
    steps.iter_mut().for_each(|step| stretch(step, factor));
    (steps, quiet * factor)
}

fn stretch(step: &mut Step, factor: u64) {
    let by = match &mut step.fault.action {
        Action::Network(NetworkAction::LateMessage { by, .. }) => Some(by),
        _ => None,
    };
    let wait = step.on.as_mut().and_then(|on| on.wait.as_mut());
    let times = [Some(&mut step.after), step.fault.lasts.as_mut(), step.fault.restart_after.as_mut(), wait, by];
    times.into_iter().flatten().for_each(|time| *time *= factor);
}
