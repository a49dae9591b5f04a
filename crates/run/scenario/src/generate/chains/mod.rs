//! Draws chains: several faults around one partition, one group, the quorum or one node.
//!
//! Independent faults seldom meet in the milliseconds in which a change is under way. A chain has three parts:
//!
//! 1. Often some messages are late, so that the nodes know different things.
//! 2. A fault makes the cluster change something: a leader, an ISR, an assignment.
//! 3. One or two further faults follow the events of that change.

mod again;
mod chain;
mod cluster;
mod directories;
mod disks;
mod follow_ups;
mod held;
mod midway;
mod operations;
mod requests;
mod roles;
mod standing;

use crate::fault::{Action, NetworkAction};
use crate::generate::dice::Dice;
use crate::generate::targets::Targets;
use crate::model::Timers;
use crate::model::chaos::Chaos;
use again::{comeback, failing_coordinator, flapping_isr, flapping_member, repeated_transaction, short_lives};
use chain::Chain;
pub(super) use chain::{Step, messages};
use cluster::{absence, election, failover, rebalance, rejoin, restart};
use disks::{damaged_files, failing_files};
pub(super) use follow_ups::follow_up;
use held::{former_process, outdated, outdated_transaction, overtaken};
use midway::{
    failing_change, full_disk, interrupted_change, missed_metadata, rotten_reads, slow_reads, superseded,
    troubled_metadata,
};
use operations::{lowered_limit, refused, refused_transaction, slow_shutdown};
use requests::{late_transaction, paused_transaction, straggler, unreplicated, unreplicated_transaction};
use roles::{controller_failover, coordinator_failover, wrong_clock};
use standing::{last_replica, partial_cut, slow_background};

/// Adds the steps of one kind of chain. `None` if the scenario has nothing that it could strike.
type Kind = fn(&mut Chain<'_>) -> Option<()>;

struct WeightedKind {
    /// Its frequency relative to the others.
    weight: u64,
    draw: Kind,
    needs_transactions: bool,
}

const fn kind(weight: u64, draw: Kind) -> WeightedKind {
    WeightedKind { weight, draw, needs_transactions: false }
}

const fn of_transactions(weight: u64, draw: Kind) -> WeightedKind {
    WeightedKind { weight, draw, needs_transactions: true }
}

const KINDS: &[WeightedKind] = &[
    kind(4, failover),
    kind(4, rejoin),
    kind(3, absence),
    kind(5, rebalance),
    kind(3, election),
    kind(3, restart),
    kind(3, unreplicated),
    kind(2, straggler),
    kind(10, outdated),
    kind(3, coordinator_failover),
    kind(2, controller_failover),
    kind(2, wrong_clock),
    kind(2, partial_cut),
    kind(2, slow_background),
    kind(2, last_replica),
    kind(6, damaged_files),
    kind(6, failing_files),
    kind(3, flapping_isr),
    kind(3, short_lives),
    kind(2, comeback),
    kind(4, flapping_member),
    kind(1, failing_coordinator),
    kind(2, refused),
    kind(2, lowered_limit),
    kind(1, slow_shutdown),
    kind(2, overtaken),
    kind(1, former_process),
    kind(1, superseded),
    kind(1, slow_reads),
    kind(6, interrupted_change),
    of_transactions(6, repeated_transaction),
    of_transactions(5, refused_transaction),
    of_transactions(9, outdated_transaction),
    of_transactions(9, late_transaction),
    of_transactions(3, paused_transaction),
    of_transactions(7, unreplicated_transaction),
];

/// The kinds that a swarm puts between its other faults, so that they make none of these rarer.
const FILLERS: &[Kind] = &[
    failing_files,
    failing_files,
    failing_change,
    failing_change,
    slow_reads,
    full_disk,
    missed_metadata,
    superseded,
    troubled_metadata,
    troubled_metadata,
    rotten_reads,
    interrupted_change,
    interrupted_change,
    lowered_limit,
];

/// The share of a seed's draws that are chains, in parts per million, and the weight of each kind.
pub(super) fn mixture(chaos: &Chaos, targets: &Targets, dice: &mut Dice) -> (u32, Vec<u64>) {
    let weight = |kind: &WeightedKind| if kind.needs_transactions && !targets.transacts() { 0 } else { kind.weight };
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
    draw_kind(KINDS[kind].draw, targets, dice)
}

/// Draws a chain for a time without other faults.
pub(super) fn filler(targets: &Targets, dice: &mut Dice) -> Vec<Step> {
    draw_kind(*dice.pick(FILLERS), targets, dice).0
}

/// Draws a chain that has steps only if brokers have several log directories.
pub(super) fn of_directories(targets: &Targets, dice: &mut Dice) -> Vec<Step> {
    let kind = if dice.one_in(2) { directories::interrupted_move } else { directories::dead_disk };
    draw_kind(kind, targets, dice).0
}

/// Draws the outage of all brokers, after which one is started with a mistake.
pub(super) fn of_bad_start(targets: &Targets, dice: &mut Dice) -> Vec<Step> {
    draw_kind(directories::bad_start_after_outage, targets, dice).0
}

/// Draws corruption, followed by a restart or a truncation that reads the corrupt files.
pub(super) fn of_corruption(targets: &Targets, dice: &mut Dice) -> Vec<Step> {
    draw_kind(damaged_files, targets, dice).0
}

fn draw_kind(kind: Kind, targets: &Targets, dice: &mut Dice) -> (Vec<Step>, u64) {
    let chain = Chain::new(targets, dice).and_then(|mut chain| kind(&mut chain).map(|()| chain));
    let Some(Chain { mut steps, quiet, .. }) = chain else { return (Vec::new(), 0) };
    // Chains are made for fast timers. With Kafka's a broker's session is six times as long.
    let factor = if targets.timers == Timers::Kafka { 6 } else { 1 };
    for step in &mut steps {
        stretch(step, factor);
    }
    (steps, quiet * factor)
}

fn stretch(step: &mut Step, factor: u64) {
    let by = match &mut step.fault.action {
        Action::Network(NetworkAction::LateMessage { by, .. }) => Some(by),
        _ => None,
    };
    let wait = step.on.as_mut().and_then(|on| on.wait.as_mut());
    let times = [Some(&mut step.after), step.fault.lasts.as_mut(), step.fault.restart_after.as_mut(), wait, by];
    for time in times.into_iter().flatten() {
        *time *= factor;
    }
}
