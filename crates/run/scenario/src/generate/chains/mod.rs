//! Generates chains: sequences of related faults on one partition, one group, the quorum or one node.
//!
//! Independent faults rarely coincide in the few milliseconds in which a state change is in progress. A typical chain
//! therefore has three parts:
//!
//! 1. Some messages are delayed, so that the nodes have different views of the cluster.
//! 2. A fault makes the cluster change a leader, an ISR or an assignment.
//! 3. One or two further faults wait for the events of that change.

mod anchored;
mod chain;
mod cluster;
mod directories;
mod disks;
mod follow_ups;
mod long_faults;
mod midway;
mod operations;
mod repeated;
mod requests;
mod roles;
mod stale_messages;

use crate::fault::{Action, NetworkAction};
use crate::generate::dice::Dice;
use crate::generate::targets::Targets;
use crate::model::Timers;
use crate::model::chaos::Chaos;
use anchored::{failovers_in_a_row, node_fails_while_message_is_held};
use chain::Chain;
pub(super) use chain::Step;
use cluster::{
    admin_operation_during_outage, disturbed_quorum_election, disturbed_rebalance, interrupted_startup_or_write,
    isr_rejoin, leader_failover,
};
use disks::{corrupt_files_before_use, failing_files};
pub(super) use follow_ups::follow_up;
use long_faults::{last_replica_fails, partial_network_partition, slow_background_work};
use midway::{
    disk_error_during_log_change, duplicate_broker_takes_over, full_disk, metadata_log_problems, missed_metadata,
    power_failure_during_log_change, replication_of_corrupt_log, slow_reads,
};
use operations::{failed_request, failed_transaction_request, lowered_size_limit, slow_shutdown};
use repeated::{
    coordinator_disk_full, flapping_isr, flapping_member, leader_returns_after_truncation, repeated_restarts,
    retried_transaction_requests,
};
use requests::{
    late_transaction_request, paused_transaction, request_after_timeout, unreplicated_transaction, unreplicated_write,
};
use roles::{controller_failover, coordinator_failover, wrong_clock};
use stale_messages::{response_after_two_role_changes, stale_broker_epoch, stale_message, stale_transaction_message};

/// Adds the steps of one kind of chain. Returns `None` if the scenario lacks a target for that kind.
type ChainGenerator = fn(&mut Chain<'_>) -> Option<()>;

struct WeightedKind {
    /// How often this kind is picked, relative to the others.
    weight: u64,
    draw: ChainGenerator,
    needs_transactions: bool,
}

const fn kind(weight: u64, draw: ChainGenerator) -> WeightedKind {
    WeightedKind { weight, draw, needs_transactions: false }
}

const fn transactional_kind(weight: u64, draw: ChainGenerator) -> WeightedKind {
    WeightedKind { weight, draw, needs_transactions: true }
}

const KINDS: &[WeightedKind] = &[
    kind(4, leader_failover),
    kind(10, failovers_in_a_row),
    kind(14, node_fails_while_message_is_held),
    kind(4, isr_rejoin),
    kind(3, admin_operation_during_outage),
    kind(5, disturbed_rebalance),
    kind(3, disturbed_quorum_election),
    kind(3, interrupted_startup_or_write),
    kind(3, unreplicated_write),
    kind(2, request_after_timeout),
    kind(10, stale_message),
    kind(3, coordinator_failover),
    kind(2, controller_failover),
    kind(2, wrong_clock),
    kind(2, partial_network_partition),
    kind(2, slow_background_work),
    kind(2, last_replica_fails),
    kind(6, corrupt_files_before_use),
    kind(6, failing_files),
    kind(3, flapping_isr),
    kind(3, repeated_restarts),
    kind(2, leader_returns_after_truncation),
    kind(4, flapping_member),
    kind(1, coordinator_disk_full),
    kind(2, failed_request),
    kind(2, lowered_size_limit),
    kind(1, slow_shutdown),
    kind(2, response_after_two_role_changes),
    kind(1, stale_broker_epoch),
    kind(1, duplicate_broker_takes_over),
    kind(1, slow_reads),
    kind(6, power_failure_during_log_change),
    transactional_kind(6, retried_transaction_requests),
    transactional_kind(5, failed_transaction_request),
    transactional_kind(9, stale_transaction_message),
    transactional_kind(9, late_transaction_request),
    transactional_kind(3, paused_transaction),
    transactional_kind(7, unreplicated_transaction),
];

/// The minimum share of chains in a seed that uses only one kind of chain, in parts per million.
const SINGLE_KIND_SHARE: u32 = 800_000;

/// Chains are designed for `timers = "fast"`. With Kafka's default timers, a broker's session is this many times as
/// long.
const KAFKA_TIMERS_FACTOR: u64 = 6;

/// The kinds of chain that fill the idle periods between a seed's other faults. They are separate from [`KINDS`], so
/// that they do not make those kinds rarer.
const FILLERS: &[ChainGenerator] = &[
    failing_files,
    failing_files,
    disk_error_during_log_change,
    disk_error_during_log_change,
    slow_reads,
    full_disk,
    missed_metadata,
    duplicate_broker_takes_over,
    metadata_log_problems,
    metadata_log_problems,
    replication_of_corrupt_log,
    power_failure_during_log_change,
    power_failure_during_log_change,
    lowered_size_limit,
];

/// Chooses how a seed uses chains. Returns the probability that a chain is generated instead of a single fault, in
/// parts per million, and the weight of each entry of [`KINDS`].
pub(super) fn choose_chain_mix(chaos: &Chaos, targets: &Targets, dice: &mut Dice) -> (u32, Vec<u64>) {
    let weight =
        |kind: &WeightedKind| if kind.needs_transactions && !targets.has_transactions() { 0 } else { kind.weight };
    let weights: Vec<u64> = KINDS.iter().map(weight).collect();
    if !chaos.swarm || chaos.chains == 0 {
        return (chaos.chains, weights);
    }
    if dice.one_in(2) {
        return (chaos.chains, weights.iter().map(|weight| weight * dice.log_uniform(1, 30)).collect());
    }

    // The other half of the seeds uses a single kind of chain, and few single faults. Under faults of all kinds, a
    // cluster is rarely healthy enough for a chain to complete.
    let only_kind = dice.weighted_index(&weights);
    (chaos.chains.max(SINGLE_KIND_SHARE), (0..KINDS.len()).map(|kind| u64::from(Some(kind) == only_kind)).collect())
}

/// Generates a chain of the kind at this index of [`KINDS`]. Also returns the quiet period in which no other fault
/// should start.
pub(super) fn generate_chain(kind: usize, targets: &Targets, dice: &mut Dice) -> (Vec<Step>, u64) {
    generate_with(KINDS[kind].draw, targets, dice)
}

/// Generates a chain for an idle period.
pub(super) fn generate_filler_chain(targets: &Targets, dice: &mut Dice) -> Vec<Step> {
    generate_with(*dice.pick(FILLERS), targets, dice).0
}

/// Generates a chain of log directory faults. The chain is empty unless a broker has several log directories.
pub(super) fn generate_directory_chain(targets: &Targets, dice: &mut Dice) -> Vec<Step> {
    let kind = if dice.one_in(2) { directories::interrupted_move } else { directories::failed_disk };
    generate_with(kind, targets, dice).0
}

/// Generates an outage of all brokers, after which one broker is started with an operator's mistake.
pub(super) fn generate_bad_start_chain(targets: &Targets, dice: &mut Dice) -> Vec<Step> {
    generate_with(directories::bad_start_after_outage, targets, dice).0
}

/// Generates corruption, followed by a restart or a truncation that reads the corrupt files.
pub(super) fn generate_corruption_chain(targets: &Targets, dice: &mut Dice) -> Vec<Step> {
    generate_with(corrupt_files_before_use, targets, dice).0
}

fn generate_with(kind: ChainGenerator, targets: &Targets, dice: &mut Dice) -> (Vec<Step>, u64) {
    let chain = Chain::new(targets, dice).and_then(|mut chain| kind(&mut chain).map(|()| chain));
    let Some(Chain { mut steps, quiet_period, .. }) = chain else { return (Vec::new(), 0) };
    let factor = if targets.timers == Timers::Kafka { KAFKA_TIMERS_FACTOR } else { 1 };
    for step in &mut steps {
        scale_times(step, factor);
    }
    (steps, quiet_period * factor)
}

/// Multiplies a step's start time, durations, message delay and trigger timeout by `factor`.
fn scale_times(step: &mut Step, factor: u64) {
    let message_delay = match &mut step.fault.action {
        Action::Network(NetworkAction::LateMessage { by: message_delay, .. }) => Some(message_delay),
        _ => None,
    };
    let wait = step.trigger.as_mut().and_then(|trigger| trigger.wait.as_mut());
    let times =
        [Some(&mut step.after), step.fault.lasts.as_mut(), step.fault.restart_after.as_mut(), wait, message_delay];
    for time in times.into_iter().flatten() {
        *time *= factor;
    }
}
