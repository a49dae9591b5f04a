//! Draws the events that faults follow.
//!
//! A fault usually follows an event that concerns its own target: what strikes the leader of a partition follows a
//! change of that partition.

use crate::fault::{Action, ProcessAction, Target, Trigger, TriggerEvent};
use crate::generate::dice::Dice;
use crate::generate::drawn::{DrawnFault, MS, S, lasting, returning};
use crate::generate::targets::placeless;
use crate::syntax::reach::{EventTerm, ReachKind};
use crate::syntax::term::{self, NodeTerm};

/// What happens to a partition, with its frequency relative to the others.
const OF_PARTITIONS: &[(u64, ReachKind)] =
    &[(3, ReachKind::LeaderChanged), (2, ReachKind::IsrShrunk), (3, ReachKind::IsrExpanded), (2, ReachKind::Truncated)];

/// What happens to the cluster.
const OF_CLUSTER: &[&str] = &[
    "fenced",
    "controller_changed",
    "leader_changed",
    "isr_expanded",
    "isr_expansion_asked",
    "isr_shrink_asked",
    "isr_changed",
    "diverging_epoch_answered",
    "eligible_leader_elected",
    "broker_registered_again",
    "controlled_shutdown",
    "election_began",
    "voted",
    "started",
    "isr_joining",
    "compacted",
    "checkpoint_written",
    "quorum_leader",
    "quorum_truncated",
    "quorum_snapshot_written",
    "log_rolled",
    "log_segments_replaced",
];

/// What happens to groups.
const OF_GROUPS: &[&str] = &[
    "leader_changed",
    "consumer_group_assigned",
    "consumer_must_revoke",
    "consumer_must_revoke",
    "consumer_waits_for_partitions",
    "consumer_session_expired",
    "group_session_expired",
    "member_too_late_to_join",
    "group_coordinator_lost",
];

/// Draws an event for a fault, which waits at most so long for it. The fault may then strike the host of the event.
pub(super) fn follow(action: &mut Action, wait: u64, dice: &mut Dice) -> Trigger {
    let terms: Vec<&NodeTerm> = match action.target() {
        Target::Hosts(hosts) => hosts.iter().map(|host| &host.value).collect(),
        Target::Link(link) => link.value.terms().collect(),
        Target::Nobody => Vec::new(),
    };
    let of_group = |term: &&NodeTerm| match term {
        NodeTerm::Host(name) => !term::is_host(name),
        term => term.group().is_some(),
    };
    let word = |list: &[&str], dice: &mut Dice| {
        let name: &&str = dice.pick(list);
        let kind = ReachKind::of(name).expect("the lists have known events");
        EventTerm { kind, topic: None, partition: None }
    };
    let event = match terms.iter().find_map(|term| term.partition()) {
        _ if terms.iter().any(of_group) => word(OF_GROUPS, dice),
        Some((topic, partition)) if !dice.one_in(3) => {
            let weights: Vec<u64> = OF_PARTITIONS.iter().map(|(weight, _)| *weight).collect();
            let (_, kind) = OF_PARTITIONS[dice.weighted(&weights).expect("no weight is 0")];
            EventTerm { kind, topic: Some(topic.to_owned()), partition: Some(partition) }
        }
        _ => word(OF_CLUSTER, dice),
    };
    if event.kind.has_host()
        && dice.one_in(3)
        && let Action::Process(
            ProcessAction::Kill(hosts) | ProcessAction::Pause(hosts) | ProcessAction::PowerOff { hosts, .. },
        ) = action
    {
        *hosts = vec![placeless(NodeTerm::There)];
    }
    let skip = if dice.one_in(4) { u32::try_from(dice.log(1, 5)).unwrap_or(1) } else { 0 };
    let times = if dice.one_in(4) { u32::try_from(dice.even(2, 3)).unwrap_or(2) } else { 1 };
    // There `times` is the number of requests.
    let times = if matches!(action, Action::ForceError(_)) { 1 } else { times };
    let event = placeless(TriggerEvent::Reached(event));
    Trigger { event, delay: delay(dice), skip, times, wait: Some(wait) }
}

/// Every second message that is late, lost or refused is followed by the end, or a pause, of a host at one side of its
/// link.
pub(super) fn crash_after(hit: &DrawnFault, label: &str, wait: u64, dice: &mut Dice) -> Option<(DrawnFault, Trigger)> {
    let (Target::Link(link), false) = (hit.action.target(), hit.action.before_link().is_empty()) else { return None };
    let is_node = |term: &&NodeTerm| !matches!(term, NodeTerm::Host(name) if !term::is_host(name));
    let nodes: Vec<NodeTerm> = link.value.terms().filter(is_node).cloned().collect();
    if nodes.is_empty() || dice.one_in(2) {
        return None;
    }
    let hosts = vec![placeless(dice.pick(&nodes).clone())];
    let back = dice.log(100 * MS, 5 * S);
    let crash = if dice.one_in(3) {
        lasting(ProcessAction::Pause(hosts), back)
    } else {
        returning(ProcessAction::Kill(hosts), back)
    };
    let event = placeless(TriggerEvent::Struck(label.to_owned()));
    Some((crash, Trigger { event, delay: delay(dice), skip: 0, times: 1, wait: Some(wait) }))
}

/// The time between an event and a fault.
pub(super) fn delay(dice: &mut Dice) -> u64 {
    if dice.one_in(3) { 0 } else { dice.log(MS, 300 * MS) }
}
