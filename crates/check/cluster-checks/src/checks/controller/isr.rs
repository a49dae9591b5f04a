//! C-ISR: the controller commits only valid ISRs, and brokers apply only committed partition states.
//!
//! After every committed batch of the metadata log, the following must hold:
//!
//! - The ISR is a subset of the replicas, and contains the leader.
//! - No ISR member is fenced or in controlled shutdown, or has registered again since it joined.
//! - No broker joins the ISR through a request that was made before the broker's current process started.
//!
//! The other rules depend on whether the log has enabled eligible leader replicas (ELR, KIP-966):
//!
//! - Without ELR, the ISR is never empty. The last member of a partition without a leader may be fenced.
//! - With ELR, the ISR is empty exactly when there is no leader, and the ELR is empty while the ISR has
//!   `min.insync.replicas` members. A restarted broker stays in the ELR only if its clean-shutdown marker has the epoch
//!   of its previous registration.
//!
//! The rules for brokers are that each leader epoch has one leader, that epochs never decrease within a process, that a
//! leader's maximal ISR contains the controller's ISR of the same epoch, and that every applied state was committed.

use collections::{SortedMap, SortedSet};
use history::Seconds;
use history::hosts::{HostOf, node_name};
use history_checks::Tag;
use history_checks::{Judgement, Tally, Violation};
use protocol::run_time::Time;
use protocol::{BrokerEpoch, LeaderEpoch, NodeId, Offset, PartitionEpoch, TopicPartition};
use runtime::Observation;
use runtime::observation::ReplicaRole;

use crate::checks::controller::committed::{CommittedBatches, METADATA_LOG_INCOMPLETE};
use crate::checks::controller::{moves, unclean};
use crate::defaults;
use crate::disk::metadata_records::Batch;
use crate::display::{hosts, hosts_of};
use crate::event::Stamped;
use crate::host_disk::HostDisk;
use crate::model::metadata::replay::{self, MetadataState};
use crate::model::{EventEffect, Model};
use crate::run_end::RunEnd;
use crate::topics::Topics;

history_checks::rules! {
    OLDER_STATE = "isr-sound/older-state", "a broker reverted to an older leader epoch or partition epoch";
    TWO_LEADERS = "isr-sound/two-leaders", "two brokers led the same partition in the same leader epoch";
    MEMBER_NOT_COUNTED = "isr-sound/member-not-counted",
        "a leader's maximal ISR omits a replica that is in the controller's ISR";
    COMMITTED_ISR = "isr-sound/committed-isr", "the controller committed an invalid ISR";
    REMOVED_REPLICA = "isr-sound/removed-replica", "the controller keeps a removed replica eligible to lead";
    FORMER_PROCESS = "isr-sound/former-process",
        "a restarted broker was added to the ISR by a request sent before its restart";
    UNCOMMITTED_STATE = "isr-sound/uncommitted-state",
        "a broker applied a partition state that the controller never committed";
}

/// All committed states of each partition, in order.
type StateHistory = SortedMap<TopicPartition, Vec<replay::MetadataPartition>>;

/// The partition state that a broker's current process has last reported for one replica.
#[derive(Debug)]
struct ReportedState {
    leader_epoch: LeaderEpoch,
    partition_epoch: PartitionEpoch,
    /// The maximal ISR from the last [`Observation::Isr`] in this leader epoch.
    maximal: Vec<NodeId>,
    /// The replicas that the leader has asked to add to the ISR, each with the time of the first request.
    joining: Vec<(NodeId, Time)>,
}

/// A leader's request to add a replica to the ISR.
#[derive(Debug)]
struct JoinRequest {
    leader_epoch: LeaderEpoch,
    /// The partition epoch on which the request is based.
    partition_epoch: PartitionEpoch,
    node: NodeId,
    since: Time,
}

/// A partition state that a broker has applied.
#[derive(Debug)]
struct AppliedState {
    leader_epoch: LeaderEpoch,
    /// The partition epoch and the ISR, which only leaders report.
    isr: Option<(PartitionEpoch, Vec<NodeId>)>,
    leads: bool,
    event: Stamped,
}

/// The state of C-ISR.
#[derive(Default, Debug)]
pub struct IsrChecker {
    leaders: SortedMap<(TopicPartition, LeaderEpoch), NodeId>,
    reported: SortedMap<NodeId, SortedMap<TopicPartition, ReportedState>>,
    /// The event that reported each committed partition state, with the offset of its metadata record.
    commit_events: Vec<(protocol::Offset, Stamped)>,
    joins: SortedMap<TopicPartition, Vec<JoinRequest>>,
    applied: SortedMap<TopicPartition, Vec<AppliedState>>,
    /// For each broker registration, when the registered process started.
    process_started_at: SortedMap<(NodeId, BrokerEpoch), Time>,
    /// The broker epoch in the clean-shutdown marker that each node's current process found on its disk, if any.
    shutdown_marker_by_node: SortedMap<NodeId, Option<i64>>,
    /// The same for each registration, keyed by broker id and broker epoch.
    shutdown_marker_by_registration: SortedMap<(i32, i64), Option<i64>>,
    /// The partitions that lost their leader before ELR was enabled, and so still have their last ISR member.
    leaderless_since_before_elr: Vec<(protocol::Uuid, i32)>,
    /// See [`Model::is_outside`].
    is_outside: bool,
    /// For each leader epoch of a partition, the replicas whose logs may have been incomplete when it began.
    incomplete_logs: SortedMap<(TopicPartition, LeaderEpoch), SortedSet<NodeId>>,
    pub tally: Tally,
}

impl IsrChecker {
    /// Checks that the leader epoch and the partition epoch of a replica never decrease within one process.
    fn check_epochs_rise(
        &mut self,
        event: &Stamped,
        partition: &TopicPartition,
        leader_epoch: LeaderEpoch,
        partition_epoch: Option<PartitionEpoch>,
    ) {
        self.tally.checked += 1;
        let replicas = self.reported.entry(event.node).or_default();
        if !replicas.contains_key(partition) {
            let reported = ReportedState {
                leader_epoch,
                partition_epoch: PartitionEpoch(-1),
                maximal: Vec::new(),
                joining: Vec::new(),
            };
            replicas.insert(partition.clone(), reported);
        }
        let reported = replicas.get_mut(partition).expect("just made");

        let went_back = leader_epoch < reported.leader_epoch
            || partition_epoch.is_some_and(|epoch| epoch < reported.partition_epoch);
        if went_back {
            let before = (reported.leader_epoch, reported.partition_epoch);
            self.tally.record_violation(|| {
                Violation::of(OLDER_STATE)
                    .with("replica", format!("{partition} on {}", event.host))
                    .with("before", format!("leader epoch {}, partition epoch {}", before.0, before.1))
                    .with(
                        "now",
                        format!(
                            "leader epoch {leader_epoch}, partition epoch {}",
                            partition_epoch.map_or(-1, |epoch| epoch.0)
                        ),
                    )
                    .at(event)
            });
        }

        if leader_epoch != reported.leader_epoch {
            reported.maximal.clear();
            reported.joining.clear();
        }
        reported.leader_epoch = leader_epoch;
        reported.partition_epoch = partition_epoch.unwrap_or(reported.partition_epoch);
    }

    /// Checks that no other broker has led the partition in this epoch.
    fn check_single_leader(&mut self, event: &Stamped, partition: &TopicPartition, epoch: LeaderEpoch) {
        let leader = *self.leaders.entry((partition.clone(), epoch)).or_insert(event.node);
        if leader != event.node {
            self.tally.record_violation(|| {
                Violation::of(TWO_LEADERS)
                    .about_partition(partition)
                    .with("partition", format!("{partition}, epoch {epoch}: nodes {leader} and {}", event.node))
                    .at(event)
            });
        }
    }

    fn record_applied_state(&mut self, partition: &TopicPartition, applied: AppliedState) {
        defaults::get_or_default(&mut self.applied, partition).push(applied);
    }

    /// Records a leader's report of its ISR, including the replicas that it has asked to add.
    fn record_isr_report(
        &mut self,
        model: &Model,
        event: &Stamped,
        partition: &TopicPartition,
        committed: &[NodeId],
        maximal: &[NodeId],
    ) {
        let Some(reported) = self.reported.get_mut(&event.node).and_then(|replicas| replicas.get_mut(partition)) else {
            return;
        };

        // From outside, the end of a request is not seen, so each request counts as a new one.
        let before = if model.is_outside { Vec::new() } else { std::mem::take(&mut reported.joining) };
        let since = |node: NodeId| before.iter().find(|(known, _)| *known == node).map_or(event.at(), |(_, at)| *at);
        reported.maximal = maximal.to_vec();
        reported.joining =
            maximal.iter().filter(|node| !committed.contains(node)).map(|node| (*node, since(*node))).collect();

        let leader_epoch = reported.leader_epoch;
        let partition_epoch = reported.partition_epoch;
        let joins = reported.joining.iter().map(|(node, since)| JoinRequest {
            leader_epoch,
            partition_epoch,
            node: *node,
            since: *since,
        });
        let joins: Vec<JoinRequest> = joins.collect();
        if !joins.is_empty() {
            self.joins.entry(partition.clone()).or_default().extend(joins);
        }

        self.check_maximal_isr(model, event, partition, event.node);
    }

    /// Checks that the leader's maximal ISR contains the controller's ISR. The check is skipped if the leader is in
    /// another leader epoch, or knows a newer state than the controller has reported.
    fn check_maximal_isr(&mut self, model: &Model, event: &Stamped, partition: &TopicPartition, leader: NodeId) {
        let Some(reported) = self.reported.get(&leader).and_then(|replicas| replicas.get(partition)) else { return };
        let Some(committed_state) = model.committed_log(partition).and_then(|log| log.states.last()) else { return };
        let is_comparable = committed_state.leader == leader
            && committed_state.leader_epoch == reported.leader_epoch
            && committed_state.partition_epoch >= reported.partition_epoch
            && !reported.maximal.is_empty()
            // From outside, the requests that a node makes of its own controller may not be on the wire.
            && !(model.is_outside && model.voters.configured.contains_key(&leader));
        if !is_comparable {
            return;
        }

        self.tally.checked += 1;
        if let Some(missing) = committed_state.isr.iter().find(|member| !reported.maximal.contains(member)) {
            self.tally.record_violation(|| {
                Violation::of(MEMBER_NOT_COUNTED)
                    .about_partition(partition)
                    .with("partition", format!("{partition}, epoch {}", committed_state.leader_epoch))
                    .with("controller's ISR", hosts(&committed_state.isr).to_string())
                    .with(
                        "maximal ISR",
                        format!("{} at {}, without {}", hosts(&reported.maximal), HostOf(leader.0), HostOf(missing.0)),
                    )
                    .at(event)
            });
        }
    }

    pub fn before_start(&mut self, disk: &HostDisk) {
        self.shutdown_marker_by_node.insert(disk.node, read_clean_shutdown_marker(disk));
    }

    pub fn observe(&mut self, model: &Model, event: &Stamped) {
        if let Observation::PartitionCommitted { offset, .. } = event.what {
            self.commit_events.push((offset, event.clone()));
        }
        match &event.what {
            Observation::ReplicaRole { partition, role, leader_epoch, .. } => {
                self.check_epochs_rise(event, partition, *leader_epoch, None);
                let leads = *role == ReplicaRole::Leader;
                if leads {
                    self.check_single_leader(event, partition, *leader_epoch);
                }
                if *role != ReplicaRole::Offline {
                    let applied = AppliedState { leader_epoch: *leader_epoch, isr: None, leads, event: event.clone() };
                    self.record_applied_state(partition, applied);
                }
            }
            Observation::Isr { partition, leader_epoch, partition_epoch, committed, maximal } => {
                self.check_epochs_rise(event, partition, *leader_epoch, Some(*partition_epoch));
                self.record_isr_report(model, event, partition, committed, maximal);
                let applied = AppliedState {
                    leader_epoch: *leader_epoch,
                    isr: Some((*partition_epoch, committed.clone())),
                    leads: true,
                    event: event.clone(),
                };
                self.record_applied_state(partition, applied);
            }
            Observation::PartitionCommitted { partition, leader, leader_epoch, replicas, .. }
                if matches!(model.event_effect, EventEffect::PartitionStateCommitted) =>
            {
                self.check_maximal_isr(model, event, partition, *leader);
                for node in replicas {
                    // Without directory ids, a broker cannot tell whether its disk has returned with an outdated log.
                    let replica = model.replica(*node, partition);
                    if replica.is_some_and(|it| it.stored.may_be_incomplete || !model.has_directory_ids(*node)) {
                        self.incomplete_logs.entry((partition.clone(), *leader_epoch)).or_default().insert(*node);
                    }
                }
            }
            Observation::ProcessEnded { .. } => drop(self.reported.remove(&event.node)),
            Observation::BrokerRunning { epoch } => {
                let started = model.nodes[&event.node].started_at;
                self.process_started_at.entry((event.node, *epoch)).or_insert(started);
                if let Some(marker) = self.shutdown_marker_by_node.get(&event.node) {
                    self.shutdown_marker_by_registration.entry((event.node.0, epoch.0)).or_insert(*marker);
                }
            }
            _ => {}
        }
    }

    pub(super) fn finish(&mut self, model: &Model, run: &RunEnd, log: &CommittedBatches) -> Judgement {
        self.is_outside = model.is_outside;
        // A log that cannot be read or replayed is reported by C-META.
        if !run.disks.is_empty()
            && let Ok((batches, is_log_complete)) = log
            && let Some(history) = self.replay_and_check(batches, &run.topics)
        {
            self.check_joins_of_restarted_brokers(&history);
            self.check_reassignments(&history);
            self.check_applied_states(&history, *is_log_complete);
        }
        self.tally.take_judgement("no partition was created")
    }

    /// Replays the metadata log, and checks the state after each batch. Returns `None` if a record cannot be applied.
    fn replay_and_check(&mut self, batches: &[Batch], topics: &Topics) -> Option<StateHistory> {
        let mut history = StateHistory::new();
        let mut state = MetadataState::default();
        for batch in batches {
            state.begin_batch();
            for (_, record) in &batch.records {
                state.apply(record).ok()?;
                record_partition_states(&state, record, topics, &mut history);
            }
            if state.in_transaction() {
                continue;
            }

            self.check_committed_states(&state, batch.last);
            let is_proposed =
                |partition: &_, before: &_, node| self.find_join_request(partition, before, node).is_some();
            let may_be_incomplete = |partition: &TopicPartition, after: &replay::MetadataPartition, node| {
                let incomplete = self.incomplete_logs.get(&(partition.clone(), LeaderEpoch(after.leader_epoch)));
                incomplete.is_some_and(|nodes| nodes.contains(&NodeId(node)))
            };
            let violations = unclean::find_needless_elections(&state, topics, &history, is_proposed, may_be_incomplete);
            for violation in violations {
                let commit = self.commit_events.iter().find(|(at, _)| *at == batch.last);
                self.tally.record_violation(|| match commit {
                    Some((_, event)) => violation.at(event),
                    None => violation,
                });
            }
        }
        Some(history)
    }

    /// Applies the rules for reassignments to each pair of consecutive partition states.
    fn check_reassignments(&mut self, history: &StateHistory) {
        for (partition, states) in history {
            for rule in [moves::check_waits_for_replicas, moves::check_keeps_complete_replica] {
                for [before, after] in states.array_windows() {
                    let Some(violation) = rule(partition, before, after) else { continue };
                    let commit = self.commit_events.iter().find(|(_, event)| {
                        matches!(&event.what, Observation::PartitionCommitted { partition: changed, partition_epoch, .. }
                            if changed == partition && partition_epoch.0 == after.partition_epoch)
                    });
                    self.tally.record_violation(|| match commit {
                        Some((_, event)) => violation.at(event),
                        None => violation,
                    });
                }
            }
        }
    }

    /// Checks each partition that the batch ending at `offset` has changed, or all partitions if it has changed a
    /// broker.
    fn check_committed_states(&mut self, state: &MetadataState, offset: Offset) {
        for (id, topic) in &state.topics {
            for (index, partition) in &topic.partitions {
                if !state.brokers_changed && !state.changed_partitions.contains(&(*id, *index)) {
                    continue;
                }
                self.tally.checked += 1;

                // A partition that has no leader when ELR is enabled keeps its last ISR member, so the old rules still
                // apply to it.
                let partition_key = (*id, *index);
                let keeps_last_member = partition.leader == -1 && !partition.isr.is_empty();
                let has_elr = state.has_elr()
                    && !(keeps_last_member && self.leaderless_since_before_elr.contains(&partition_key));
                self.leaderless_since_before_elr.retain(|known| *known != partition_key);
                self.leaderless_since_before_elr.extend((keeps_last_member && !has_elr).then_some(partition_key));

                let invalid = describe_invalid_state(state, topic, partition, has_elr, self.is_outside)
                    .or_else(|| self.describe_unclean_elr_member(state, partition))
                    .map(|why| (COMMITTED_ISR, why));
                let removed = partition.elr.iter().find(|member| !partition.replicas.contains(member));
                let removed = removed.map(|member| (REMOVED_REPLICA, format!("broker {member} is not a replica")));
                if let Some((rule, why)) = invalid.or(removed) {
                    self.tally.record_violation(|| {
                        let mut violation = Violation::of(rule)
                            .about_offsets([offset])
                            .with("partition", format!("{}/{index} at metadata offset {}", topic.name, offset.0))
                            .with(
                                "state",
                                format!(
                                    "leader {} epoch {}, isr {} of {}, eligible {}",
                                    node_name(NodeId(partition.leader)),
                                    partition.leader_epoch,
                                    hosts_of(&partition.isr_members()),
                                    hosts_of(&partition.replicas),
                                    hosts_of(&partition.elr)
                                ),
                            )
                            .with("but", why);
                        violation.partition = Some(TopicPartition::new(topic.name.as_str(), *index));
                        match self.commit_events.iter().find(|(at, _)| at.0 == offset.0) {
                            Some((_, event)) => violation.at(event),
                            None => violation,
                        }
                    });
                }
            }
        }
    }

    /// Describes a broker that has just restarted and is still in the ELR, although it cannot prove a clean shutdown.
    fn describe_unclean_elr_member(
        &self,
        state: &MetadataState,
        partition: &replay::MetadataPartition,
    ) -> Option<String> {
        state.reregistered.iter().find_map(|replay::Reregistration { id, former_epoch: former, epoch }| {
            let marker = self.shutdown_marker_by_registration.get(&(*id, *epoch))?;
            (partition.elr.contains(id) && *marker != Some(*former)).then(|| match marker {
                None => format!("broker {id} is still in the ELR after it restarted without a clean-shutdown marker"),
                Some(other) => format!(
                    "broker {id} (epoch {former}) is in the ELR, but its clean-shutdown marker has epoch {other}"
                ),
            })
        })
    }

    /// The last request to add `node` to the ISR that the leader based on this partition state.
    fn find_join_request(
        &self,
        partition: &TopicPartition,
        state: &replay::MetadataPartition,
        node: i32,
    ) -> Option<&JoinRequest> {
        self.joins.get(partition)?.iter().rfind(|join| {
            join.node.0 == node
                && join.leader_epoch.0 == state.leader_epoch
                && join.partition_epoch.0 == state.partition_epoch
        })
    }

    /// Checks that no broker joined an ISR through a request that was made before its current process started.
    fn check_joins_of_restarted_brokers(&mut self, history: &StateHistory) {
        for (partition, states) in history {
            for pair in states.windows(2) {
                let before = &pair[0];
                let after = &pair[1];
                if before.leader_epoch != after.leader_epoch {
                    continue;
                }
                for (member, epoch) in after.isr.iter().filter(|(id, _)| before.isr.iter().all(|(old, _)| old != id)) {
                    let requested_at = self.find_join_request(partition, before, *member).map(|join| join.since);
                    let started_at = self.process_started_at.get(&(NodeId(*member), BrokerEpoch(*epoch)));
                    let (Some(requested_at), Some(started_at)) = (requested_at, started_at) else { continue };
                    self.tally.checked += 1;
                    if requested_at < *started_at {
                        self.tally.record_violation(|| {
                            let mut violation = Violation::of(FORMER_PROCESS)
                                .about_times([requested_at.0, started_at.0])
                                .about_partition(partition)
                                .with("partition", format!("{partition}, leader epoch {}", after.leader_epoch))
                                .with("asked for", format!("at {}", Seconds(requested_at.0)))
                                .tagged(Tag::Member)
                                .with(
                                    "member",
                                    format!(
                                        "{}, broker epoch {epoch}, started at {}",
                                        HostOf(*member),
                                        Seconds(started_at.0)
                                    ),
                                );
                            violation.partition = Some(partition.clone());
                            violation.at_ns = Some(requested_at.0);
                            violation
                        });
                    }
                }
            }
        }
    }

    /// Checks that every partition state which a broker has applied is in the committed metadata log.
    fn check_applied_states(&mut self, history: &StateHistory, is_log_complete: bool) {
        for (partition, list) in &self.applied {
            let Some(states) = history.get(partition) else { continue };
            for applied in list {
                self.tally.checked += 1;
                let matches_applied = |state: &&replay::MetadataPartition| {
                    state.leader_epoch == applied.leader_epoch.0
                        && (!applied.leads || state.leader == applied.event.node.0)
                        && applied.isr.as_ref().is_none_or(|(epoch, isr)| {
                            state.partition_epoch == epoch.0
                                && state.isr.iter().map(|(id, _)| NodeId(*id)).eq(isr.iter().copied())
                        })
                };
                if states.iter().find(matches_applied).is_none() {
                    let is_later = states.last().is_some_and(|last| last.leader_epoch <= applied.leader_epoch.0);
                    self.tally.violation_unless(
                        (is_later && !is_log_complete).then_some(METADATA_LOG_INCOMPLETE),
                        || {
                            Violation::of(UNCOMMITTED_STATE)
                                .with("replica", format!("{partition} on {}", applied.event.host))
                                .at(&applied.event)
                        },
                    );
                }
            }
        }
    }
}

/// The broker epoch in the clean-shutdown marker on this disk, if there is a marker.
fn read_clean_shutdown_marker(disk: &HostDisk) -> Option<i64> {
    let is_marker_file = |path: &&String| path.rsplit('/').next() == Some(".kafka_cleanshutdown");
    let text = disk.files[disk.files.keys().find(is_marker_file)?].to_vec();
    let json: serde_json::Value = serde_json::from_slice(&text).ok()?;
    json.get("brokerEpoch")?.as_i64()
}

/// Adds the partition states that `record` has produced to `history`, which keeps one state for each partition epoch.
fn record_partition_states(
    state: &MetadataState,
    record: &protocol::MetadataRecord,
    topics: &Topics,
    history: &mut StateHistory,
) {
    let changed: Vec<_> = match record {
        protocol::MetadataRecord::Partition(it) => vec![(it.topic_id, it.partition_id)],
        protocol::MetadataRecord::PartitionChange(it) => vec![(it.topic_id, it.partition_id)],
        protocol::MetadataRecord::ClearElr(_) => {
            state.topics.iter().flat_map(|(id, topic)| topic.partitions.keys().map(|index| (*id, *index))).collect()
        }
        _ => return,
    };
    for (id, index) in changed {
        let Some(topic) = state.topics.get(&id) else { continue };
        let Some(partition) = topic.partitions.get(&index) else { continue };
        let unique_name = topics.checker_name(&topic.name.as_str().into(), id);
        let states = history.entry(TopicPartition::new(unique_name, index)).or_default();
        if states.last().is_none_or(|last| last.partition_epoch != partition.partition_epoch) {
            if !states.is_empty() && matches!(record, protocol::MetadataRecord::ClearElr(_)) {
                instrument::sometimes!("clear_elr_raised_partition_epoch");
            }
            states.push(partition.clone());
        }
    }
}

/// Describes why a committed partition state is invalid. Returns `None` if the state is valid.
fn describe_invalid_state(
    state: &MetadataState,
    topic: &replay::MetadataTopic,
    partition: &replay::MetadataPartition,
    has_elr: bool,
    is_outside: bool,
) -> Option<String> {
    let members = partition.isr_members();
    let isr_and_elr: Vec<i32> = members.iter().chain(&partition.elr).copied().collect();
    if let Some(non_replica) = members.iter().find(|member| !partition.replicas.contains(member)) {
        return Some(format!("{non_replica} is not a replica"));
    }
    if (1..isr_and_elr.len()).any(|at| isr_and_elr[..at].contains(&isr_and_elr[at])) {
        return Some("a broker is in the ISR twice, or in both the ISR and the ELR".to_owned());
    }
    if partition.leader != -1 && !members.contains(&partition.leader) {
        return Some("the leader is not in the ISR".to_owned());
    }

    // Which of the ISR and the ELR may be empty depends on whether ELR is enabled.
    if members.is_empty() && !has_elr {
        return Some("the ISR is empty".to_owned());
    }
    if !members.is_empty() && has_elr && partition.leader == -1 {
        return Some("there are in-sync replicas but no leader".to_owned());
    }
    if !partition.elr.is_empty() && (!has_elr || members.len() >= state.min_isr(topic)) {
        return Some("the ELR is not empty although the ISR meets min.insync.replicas".to_owned());
    }
    if !partition.elr.is_empty() && topic.partitions.get(&0).is_some_and(|it| it.replicas.len() <= members.len()) {
        instrument::sometimes!("elr_beside_smaller_first_partition");
    }

    // Every member must be an active broker, except for the last one of a partition without a leader.
    // Kafka 3 may also leave that one the leader when it registers again, and would elect it anyway.
    if !has_elr && members.len() == 1 && (partition.leader == -1 || is_outside) {
        return None;
    }
    partition.isr.iter().find_map(|(member, joined_epoch)| {
        let Some(broker) = state.brokers.get(member) else { return Some(format!("broker {member} is not registered")) };
        if broker.fenced {
            return Some(format!("broker {member} is fenced"));
        }
        if broker.in_controlled_shutdown {
            return Some(format!("broker {member} is shutting down"));
        }
        let epoch = broker.epoch;
        let describe = || {
            format!(
                "broker {member} joined the ISR with epoch {joined_epoch}, then registered again with epoch {epoch}"
            )
        };
        (epoch != *joined_epoch).then(describe)
    })
}
