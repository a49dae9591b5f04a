//! The active controller elects the leaders that can be elected, and ends the reassignments that are complete.
//!
//! Only what it has committed can be seen. So a work item is over its time when the controller has committed a batch
//! which it wrote after that time, and no fault of the network needs an exemption.

use std::time::Duration;

use history::hosts::node_name;
use protocol::run_time::Time;
use protocol::{NodeId, Offset, TopicPartition};

use crate::checks::background::backlog::Worker;
use crate::checks::background::node::Node;
use crate::model::metadata::Registered;
use crate::model::metadata::replay::MetadataPartition;
use crate::model::metadata::settings::millis;

check::rules! {
    /// Due immediately, or after the unclean election interval. `progress` checks the election of the last known
    /// leader.
    ELECTION = "work-done/election", "the controller did not elect a leader although an eligible replica was available";
    /// Deadline: `leader.imbalance.check.interval.seconds`.
    PREFERRED_LEADER = "work-done/preferred-leader",
        "the controller did not move leadership back to the preferred replica";
    /// Due immediately.
    REASSIGNMENT = "work-done/reassignment",
        "the controller did not complete a reassignment whose target replicas were in sync";
}

pub fn decide(node: &Node<'_>, partitions: &[(TopicPartition, Registered<'_>)]) {
    let Some(leading) = &node.process.leading else { return };
    let Some(decided_until) = leading.decided_until else { return };
    let worker = node.worker.in_state(&[leading.epoch.0.into()]).known_until(decided_until);
    for (partition, Registered { state, changed, .. }) in partitions {
        let is_settled =
            state.replicas.first() == Some(&state.leader) && state.adding.len() + state.removing.len() == 0;
        if is_settled || !node.has_read(*changed) {
            continue;
        }
        let worker = worker.on(partition).in_state(&[changed.0]);
        if state.leader == NodeId::NONE.0 {
            elect(node, &worker, partition, state);
        } else {
            balance(node, &worker, partition, state);
            end_reassignment(&worker, state);
        }
    }
}

fn elect(node: &Node<'_>, worker: &Worker<'_>, partition: &TopicPartition, state: &MetadataPartition) {
    const UNCLEAN: &str = "unclean.leader.election.enable";
    let metadata = &node.model.metadata;
    let settings = node.settings.of_topic(&partition.topic);
    let changed = metadata.brokers_changed.max(settings.changed());
    if !node.has_read(Offset(changed)) {
        return;
    }
    let can_lead = |id: &i32| metadata.state.brokers.get(id).is_some_and(|broker| broker.can_lead(state));
    let active = |replicas: &[i32]| replicas.iter().copied().find(can_lead);
    let clean = if state.isr.is_empty() { active(&state.elr) } else { active(&state.members()) };
    let may_be_unclean = settings.inherited_text(UNCLEAN, UNCLEAN).is_some_and(|it| it.eq_ignore_ascii_case("true"));
    let (candidate, period) = match (clean, active(&state.replicas)) {
        (Some(candidate), _) => (candidate, Duration::ZERO),
        (None, Some(candidate)) if may_be_unclean => {
            (candidate, settings.time("wavetank.world.unclean.election.ms", 300_000))
        }
        _ => return,
    };
    let detail = format_args!("the partition has no leader, and {} is eligible", node_name(NodeId(candidate)));
    worker.in_state(&[changed]).must_finish(period, ELECTION, detail);
}

fn balance(node: &Node<'_>, worker: &Worker<'_>, partition: &TopicPartition, state: &MetadataPartition) {
    let Some(preferred) = state.replicas.first().copied().filter(|first| *first != state.leader) else { return };
    let maintenance = node.model.replica(NodeId(preferred), partition).map(|replica| &replica.maintenance);
    let is_corrupt = maintenance.is_some_and(|it| it.is_corrupt);
    let may_lead = state.members().contains(&preferred) && node.model.metadata.is_active(preferred) && !is_corrupt;
    if may_lead && node.settings.is_on("auto.leader.rebalance.enable", true) {
        let seconds = node.settings.number("leader.imbalance.check.interval.seconds", 300);
        let [preferred, leader] = [preferred, state.leader].map(|id| node_name(NodeId(id)));
        let detail = format_args!("{leader} is the leader, and the preferred replica {preferred} is in sync");
        // The controller learns of a repair from the next heartbeat.
        let heartbeat = node.settings.time("broker.heartbeat.interval.ms", 2_000);
        let repaired_at = maintenance.map(|it| it.repaired_at).filter(|at| *at > Time::ZERO);
        let worker = worker.not_before(repaired_at.map_or(Time::ZERO, |at| at + heartbeat));
        worker.must_finish(millis(seconds.saturating_mul(1_000)), PREFERRED_LEADER, detail);
    }
}

fn end_reassignment(worker: &Worker<'_>, state: &MetadataPartition) {
    let members = state.members();
    let is_complete = state.replicas.iter().all(|id| members.contains(id) || state.removing.contains(id));
    // An election makes an ISR of one replica, and Kafka looks at the reassignment before it elects.
    if is_complete && members.len() > 1 && state.adding.len() + state.removing.len() > 0 {
        worker.must_finish(Duration::ZERO, REASSIGNMENT, format_args!("all target replicas are in sync"));
    }
}
