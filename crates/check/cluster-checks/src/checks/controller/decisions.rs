//! The active controller must elect a leader where one is available, and complete the reassignments that are ready.
//!
//! The checks see a decision only once it is committed. A work item is therefore overdue only when the controller has
//! committed a batch that it wrote after the deadline. A controller that is cut off commits nothing, so network faults
//! need no exemption.

use std::time::Duration;

use history::hosts::node_name;
use protocol::run_time::Time;
use protocol::{NodeId, Offset, TopicPartition};

use crate::checks::background::backlog::Worker;
use crate::checks::background::node::Node;
use crate::model::metadata::ExistingPartition;
use crate::model::metadata::replay::MetadataPartition;
use crate::model::metadata::settings::millis;

history_checks::rules! {
    /// A clean election is due immediately, or after `broker.session.timeout.ms` if the replica's log was opened after
    /// a crash or a disk fault, or if the metadata have no directory ids. An unclean one is due after the unclean
    /// election interval. The election of the last known leader is checked by `progress`.
    ELECTION = "work-done/election", "the controller did not elect a leader although an eligible replica was available";
    /// Deadline: `leader.imbalance.check.interval.seconds`.
    PREFERRED_LEADER = "work-done/preferred-leader",
        "the controller did not move leadership back to the preferred replica";
    /// Due as soon as all target replicas are in the ISR.
    REASSIGNMENT = "work-done/reassignment",
        "the controller did not complete a reassignment whose target replicas were in sync";
}

pub(crate) fn check_controller_decisions(node: &Node<'_>, partitions: &[(TopicPartition, ExistingPartition<'_>)]) {
    let Some(leading) = &node.process.quorum_leadership else { return };
    let Some(decided_until) = leading.decided_until else { return };
    let worker = node.worker.keyed_by_state(&[leading.epoch.0.into()]).known_until(decided_until);

    for (partition, ExistingPartition { state, changed_offset: changed, .. }) in partitions {
        let needs_no_decision =
            state.replicas.first() == Some(&state.leader) && state.adding.len() + state.removing.len() == 0;
        if needs_no_decision || !node.has_applied(*changed) {
            continue;
        }
        let worker = worker.on(partition).keyed_by_state(&[changed.0]);
        if state.leader == NodeId::NONE.0 {
            check_election(node, &worker, partition, state);
        } else {
            check_preferred_leader(node, &worker, partition, state);
            check_reassignment_completes(&worker, state);
        }
    }
}

fn check_election(node: &Node<'_>, worker: &Worker<'_>, partition: &TopicPartition, state: &MetadataPartition) {
    const UNCLEAN_ELECTION_KEY: &str = "unclean.leader.election.enable";
    let metadata = &node.model.metadata;
    let settings = node.settings.for_topic(&partition.topic);
    let changed = metadata.brokers_changed.max(settings.changed_offset());
    if !node.has_applied(Offset(changed)) {
        return;
    }

    let can_lead = |id: &i32| metadata.state.brokers.get(id).is_some_and(|broker| broker.can_lead(state));
    let first_available = |replicas: &[i32]| replicas.iter().copied().find(can_lead);
    let clean_candidate =
        if state.isr.is_empty() { first_available(&state.elr) } else { first_available(&state.isr_members()) };
    let allows_unclean_election = settings
        .topic_text(UNCLEAN_ELECTION_KEY, UNCLEAN_ELECTION_KEY)
        .is_some_and(|it| it.eq_ignore_ascii_case("true"));
    let may_be_incomplete = |id| {
        let replica = node.model.replica(NodeId(id), partition);
        replica.is_some_and(|it| it.stored.may_be_incomplete || !node.model.has_directory_ids(NodeId(id)))
    };
    let (candidate, period) = match (clean_candidate, first_available(&state.replicas)) {
        (Some(candidate), _) if may_be_incomplete(candidate) && state.replicas.len() > 1 => {
            (candidate, settings.duration("broker.session.timeout.ms", 9_000))
        }
        (Some(candidate), _) => (candidate, Duration::ZERO),
        (None, Some(candidate)) if allows_unclean_election => {
            (candidate, settings.duration("wavetank.world.unclean.election.ms", 300_000))
        }
        _ => return,
    };

    let detail = format_args!("the partition has no leader, and {} is eligible", node_name(NodeId(candidate)));
    worker.keyed_by_state(&[changed]).must_finish(period, ELECTION, detail);
}

fn check_preferred_leader(node: &Node<'_>, worker: &Worker<'_>, partition: &TopicPartition, state: &MetadataPartition) {
    let Some(preferred) = state.replicas.first().copied().filter(|first| *first != state.leader) else { return };
    let maintenance = node.model.replica(NodeId(preferred), partition).map(|replica| &replica.maintenance);
    let is_corrupt = maintenance.is_some_and(|it| it.is_corrupt);
    let may_lead = state.isr_members().contains(&preferred) && node.model.metadata.is_active(preferred) && !is_corrupt;
    if may_lead && node.settings.is_enabled("auto.leader.rebalance.enable", true) {
        let interval_seconds = node.settings.number("leader.imbalance.check.interval.seconds", 300);
        let [preferred, leader] = [preferred, state.leader].map(|id| node_name(NodeId(id)));
        let detail = format_args!("{leader} is the leader, and the preferred replica {preferred} is in sync");

        // The controller learns only from the broker's next heartbeat that a corrupt replica has been repaired.
        let heartbeat_interval = node.settings.duration("broker.heartbeat.interval.ms", 2_000);
        let repaired_at = maintenance.map(|it| it.repaired_at).filter(|at| *at > Time::ZERO);
        let worker = worker.not_before(repaired_at.map_or(Time::ZERO, |at| at + heartbeat_interval));
        worker.must_finish(millis(interval_seconds.saturating_mul(1_000)), PREFERRED_LEADER, detail);
    }
}

fn check_reassignment_completes(worker: &Worker<'_>, state: &MetadataPartition) {
    let members = state.isr_members();
    let is_complete = state.replicas.iter().all(|id| members.contains(id) || state.removing.contains(id));
    // An ISR of one replica may be the result of an election. Kafka checks for completion before it elects, so the
    // reassignment may still be open then.
    if is_complete && members.len() > 1 && state.adding.len() + state.removing.len() > 0 {
        worker.must_finish(Duration::ZERO, REASSIGNMENT, format_args!("all target replicas are in sync"));
    }
}
