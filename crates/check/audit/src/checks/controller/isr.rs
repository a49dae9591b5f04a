//! C-ISR: the in-sync replicas that the controller commits are sound, and brokers apply what was committed.
//!
//! For every committed batch of the log: an ISR is a part of the replicas, and its leader is in it. No member is
//! fenced, in controlled shutdown, or has another registration than the one with which it joined. No broker joins
//! because of a request that was made before its present process began. The other rules depend on the feature level
//! in the log (KIP-966):
//!
//! - without eligible leader replicas an ISR is never empty, and the last member of a partition without a leader may
//!   be fenced;
//! - with them an ISR is empty exactly when there is no leader; a partition whose ISR has `min.insync.replicas`
//!   members has no eligible replicas; and a broker does not stay eligible if its process began without the marker of
//!   a clean shutdown that names its last registration.
//!
//! For brokers: each epoch has one leader; epochs never go back within a process; a leader's maximal ISR contains the
//! controller's ISR of the same epoch; and every applied state is one that the controller committed.

use check::{Judgement, Tally, Violation};
use collections::SortedMap;
use history::Seconds;
use history::hosts::{HostOf, node_name};
use protocol::run_time::Time;
use protocol::{BrokerEpoch, LeaderEpoch, NodeId, Offset, PartitionEpoch, TopicPartition};
use runtime::Observation;
use runtime::observation::ReplicaRole;

use crate::checks::controller::committed::{CommittedBatches, METADATA_LOG_INCOMPLETE};
use crate::checks::controller::{moves, unclean};
use crate::event::Stamped;
use crate::known;
use crate::model::metadata::replay::{self, MetadataState};
use crate::model::{Change, Model};
use crate::run_end::{HostDisk, RunEnd};
use crate::topics::Topics;
use crate::words::{hosts, hosts_of};

check::rules! {
    OLDER_STATE = "isr-sound/older-state", "a broker reverted to an older leader epoch or partition epoch";
    TWO_LEADERS = "isr-sound/two-leaders", "two brokers led the same partition in the same leader epoch";
    MEMBER_NOT_COUNTED = "isr-sound/member-not-counted",
        "a leader's maximal ISR omits a replica that is in the controller's ISR";
    COMMITTED_ISR = "isr-sound/committed-isr", "the controller committed an invalid ISR";
    FORMER_PROCESS = "isr-sound/former-process",
        "a restarted broker was added to the ISR by a request sent before its restart";
    UNCOMMITTED_STATE = "isr-sound/uncommitted-state",
        "a broker applied a partition state that the controller never committed";
}

/// What a broker's replica reported last, within the life of its process.
#[derive(Debug)]
struct BrokerView {
    leader_epoch: LeaderEpoch,
    partition_epoch: PartitionEpoch,
    /// From the last [`Observation::Isr`] in this leader epoch.
    maximal: Vec<NodeId>,
    /// The replicas that were joining then, and since when.
    joining: Vec<(NodeId, Time)>,
}

/// A request to add a replica to the ISR.
#[derive(Debug)]
struct Join {
    leader_epoch: LeaderEpoch,
    /// The epoch of the state that the request changes.
    partition_epoch: PartitionEpoch,
    node: NodeId,
    since: Time,
}

/// A state that a broker applied.
#[derive(Debug)]
struct Applied {
    leader_epoch: LeaderEpoch,
    /// Only leaders report the state and its ISR.
    isr: Option<(PartitionEpoch, Vec<NodeId>)>,
    leads: bool,
    event: Stamped,
}

#[derive(Default, Debug)]
pub struct IsrSound {
    leaders: SortedMap<(TopicPartition, LeaderEpoch), NodeId>,
    said: SortedMap<NodeId, SortedMap<TopicPartition, BrokerView>>,
    /// For the offset of each committed state, the event that reported it.
    commits: Vec<(protocol::Offset, Stamped)>,
    joins: SortedMap<TopicPartition, Vec<Join>>,
    applied: SortedMap<TopicPartition, Vec<Applied>>,
    /// When the process of each registration began.
    registered: SortedMap<(NodeId, BrokerEpoch), Time>,
    /// The registration that the marker of a clean shutdown named: for the process of each node, and of each
    /// registration.
    markers: SortedMap<NodeId, Option<i64>>,
    proofs: SortedMap<(i32, i64), Option<i64>>,
    /// Partitions without a leader that lost it before there were eligible leader replicas.
    kept_last: Vec<(protocol::Uuid, i32)>,
    pub tally: Tally,
}

impl IsrSound {
    /// Checks that the epochs of a replica only rise.
    fn rises(
        &mut self,
        event: &Stamped,
        partition: &TopicPartition,
        leader: LeaderEpoch,
        state: Option<PartitionEpoch>,
    ) {
        self.tally.judged += 1;
        let replicas = self.said.entry(event.node).or_default();
        if !replicas.contains_key(partition) {
            let said = BrokerView {
                leader_epoch: leader,
                partition_epoch: PartitionEpoch(-1),
                maximal: Vec::new(),
                joining: Vec::new(),
            };
            replicas.insert(partition.clone(), said);
        }
        let said = replicas.get_mut(partition).expect("just made");
        let back = leader < said.leader_epoch || state.is_some_and(|state| state < said.partition_epoch);
        if back {
            let before = (said.leader_epoch, said.partition_epoch);
            self.tally.record_violation(|| {
                Violation::of(OLDER_STATE)
                    .with("replica", format!("{partition} on {}", event.host))
                    .with("before", format!("leader epoch {}, partition epoch {}", before.0, before.1))
                    .with(
                        "now",
                        format!("leader epoch {leader}, partition epoch {}", state.map_or(-1, |state| state.0)),
                    )
                    .at(event)
            });
        }
        if leader != said.leader_epoch {
            said.maximal.clear();
            said.joining.clear();
        }
        said.leader_epoch = leader;
        said.partition_epoch = state.unwrap_or(said.partition_epoch);
    }

    fn leads(&mut self, event: &Stamped, partition: &TopicPartition, epoch: LeaderEpoch) {
        let leader = *self.leaders.entry((partition.clone(), epoch)).or_insert(event.node);
        if leader != event.node {
            self.tally.record_violation(|| {
                Violation::of(TWO_LEADERS)
                    .with("partition", format!("{partition}, epoch {epoch}: nodes {leader} and {}", event.node))
                    .at(event)
            });
        }
    }

    fn apply(&mut self, partition: &TopicPartition, applied: Applied) {
        known::of(&mut self.applied, partition).push(applied);
    }

    /// Takes a leader's report of its ISR.
    fn counts(
        &mut self,
        model: &Model,
        event: &Stamped,
        partition: &TopicPartition,
        committed: &[NodeId],
        maximal: &[NodeId],
    ) {
        let Some(said) = self.said.get_mut(&event.node).and_then(|replicas| replicas.get_mut(partition)) else {
            return;
        };
        let before = std::mem::take(&mut said.joining);
        let since = |node: NodeId| before.iter().find(|(known, _)| *known == node).map_or(event.at(), |(_, at)| *at);
        said.maximal = maximal.to_vec();
        said.joining =
            maximal.iter().filter(|node| !committed.contains(node)).map(|node| (*node, since(*node))).collect();
        let leader_epoch = said.leader_epoch;
        let partition_epoch = said.partition_epoch;
        let joins =
            said.joining.iter().map(|(node, since)| Join { leader_epoch, partition_epoch, node: *node, since: *since });
        let joins: Vec<Join> = joins.collect();
        if !joins.is_empty() {
            self.joins.entry(partition.clone()).or_default().extend(joins);
        }
        self.superset(model, event, partition, event.node);
    }

    /// Checks that the leader's maximal ISR contains the controller's, as far as both are known.
    fn superset(&mut self, model: &Model, event: &Stamped, partition: &TopicPartition, leader: NodeId) {
        let Some(said) = self.said.get(&leader).and_then(|replicas| replicas.get(partition)) else { return };
        let Some(known) = model.committed_log(partition).and_then(|log| log.states.last()) else { return };
        let comparable = known.leader == leader
            && known.leader_epoch == said.leader_epoch
            && known.partition_epoch >= said.partition_epoch
            && !said.maximal.is_empty();
        if !comparable {
            return;
        }
        self.tally.judged += 1;
        if let Some(missing) = known.isr.iter().find(|member| !said.maximal.contains(member)) {
            self.tally.record_violation(|| {
                Violation::of(MEMBER_NOT_COUNTED)
                    .with("partition", format!("{partition}, epoch {}", known.leader_epoch))
                    .with("controller's ISR", hosts(&known.isr).to_string())
                    .with(
                        "maximal ISR",
                        format!("{} at {}, without {}", hosts(&said.maximal), HostOf(leader.0), HostOf(missing.0)),
                    )
                    .at(event)
            });
        }
    }

    pub fn before_start(&mut self, disk: &HostDisk) {
        self.markers.insert(disk.node, marker(disk));
    }

    pub fn observe(&mut self, model: &Model, event: &Stamped) {
        if let Observation::PartitionCommitted { offset, .. } = event.what {
            self.commits.push((offset, event.clone()));
        }
        match &event.what {
            Observation::ReplicaRole { partition, role, leader_epoch, .. } => {
                self.rises(event, partition, *leader_epoch, None);
                let leads = *role == ReplicaRole::Leader;
                if leads {
                    self.leads(event, partition, *leader_epoch);
                }
                if *role != ReplicaRole::Offline {
                    let applied = Applied { leader_epoch: *leader_epoch, isr: None, leads, event: event.clone() };
                    self.apply(partition, applied);
                }
            }
            Observation::Isr { partition, leader_epoch, partition_epoch, committed, maximal } => {
                self.rises(event, partition, *leader_epoch, Some(*partition_epoch));
                self.counts(model, event, partition, committed, maximal);
                let applied = Applied {
                    leader_epoch: *leader_epoch,
                    isr: Some((*partition_epoch, committed.clone())),
                    leads: true,
                    event: event.clone(),
                };
                self.apply(partition, applied);
            }
            Observation::PartitionCommitted { partition, leader, .. } if matches!(model.change, Change::NewState) => {
                self.superset(model, event, partition, *leader);
            }
            Observation::ProcessEnded { .. } => drop(self.said.remove(&event.node)),
            Observation::BrokerRunning { epoch } => {
                let started = model.nodes[&event.node].started_at;
                self.registered.entry((event.node, *epoch)).or_insert(started);
                if let Some(marker) = self.markers.get(&event.node) {
                    self.proofs.entry((event.node.0, epoch.0)).or_insert(*marker);
                }
            }
            _ => {}
        }
    }

    pub(super) fn finish(&mut self, run: &RunEnd, log: &CommittedBatches) -> Judgement {
        if !run.disks.is_empty()
            && let Ok((batches, all)) = log
        {
            // C-META reports what cannot be read or applied.
            let mut history: SortedMap<TopicPartition, Vec<replay::MetadataPartition>> = SortedMap::new();
            let mut state = MetadataState::default();
            for batch in batches {
                state.begin();
                for (_, record) in &batch.records {
                    if state.apply(record).is_err() {
                        return self.tally.verdict(NOTHING);
                    }
                    remember(&state, record, &run.topics, &mut history);
                }
                if !state.in_transaction() {
                    self.sound(&state, batch.last);
                    let is_proposed = |partition: &_, before: &_, node| self.join(partition, before, node).is_some();
                    for violation in unclean::needless(&state, &run.topics, &history, is_proposed) {
                        let commit = self.commits.iter().find(|(at, _)| *at == batch.last);
                        self.tally.record_violation(|| {
                            commit.iter().fold(violation, |violation, (_, event)| violation.at(event))
                        });
                    }
                }
            }
            self.stale(&history);
            for (partition, states) in &history {
                for rule in [moves::ended_early, moves::removed_last_copy] {
                    for violation in states.windows(2).filter_map(|pair| rule(partition, &pair[0], &pair[1])) {
                        self.tally.record_violation(|| violation);
                    }
                }
            }
            self.prefixes(&history, *all);
        }
        self.tally.verdict(NOTHING)
    }
}

const NOTHING: &str = "no partition was created";

impl IsrSound {
    /// Checks the state after a batch.
    fn sound(&mut self, state: &MetadataState, offset: Offset) {
        for (id, topic) in &state.topics {
            for (number, partition) in &topic.partitions {
                if !state.brokers_changed && !state.touched.contains(&(*id, *number)) {
                    continue;
                }
                self.tally.judged += 1;
                // A partition that has no leader at the upgrade keeps the last member of its ISR.
                let place = (*id, *number);
                let keeps_last = partition.leader == -1 && !partition.isr.is_empty();
                let has_elr = state.has_elr() && !(keeps_last && self.kept_last.contains(&place));
                self.kept_last.retain(|known| *known != place);
                self.kept_last.extend((keeps_last && !has_elr).then_some(place));
                if let Some(why) = unsound(state, topic, partition, has_elr).or_else(|| self.unproven(state, partition))
                {
                    self.tally.record_violation(|| {
                        let mut violation = Violation::of(COMMITTED_ISR)
                            .about_offsets([offset])
                            .with("partition", format!("{}/{number} at offset {}", topic.name, offset.0))
                            .with(
                                "state",
                                format!(
                                    "leader {} epoch {}, isr {} of {}, eligible {}",
                                    node_name(NodeId(partition.leader)),
                                    partition.leader_epoch,
                                    hosts_of(&partition.members()),
                                    hosts_of(&partition.replicas),
                                    hosts_of(&partition.elr)
                                ),
                            )
                            .with("but", why);
                        violation.partition = Some(TopicPartition::new(topic.name.as_str(), *number));
                        match self.commits.iter().find(|(at, _)| at.0 == offset.0) {
                            Some((_, event)) => violation.at(event),
                            None => violation,
                        }
                    });
                }
            }
        }
    }

    /// A broker that is eligible although it has just returned and could not prove a clean shutdown.
    fn unproven(&self, state: &MetadataState, partition: &replay::MetadataPartition) -> Option<String> {
        state.returned.iter().find_map(|replay::Returned { id, former, epoch }| {
            let marker = self.proofs.get(&(*id, *epoch))?;
            (partition.elr.contains(id) && *marker != Some(*former)).then(|| match marker {
                None => format!("broker {id} is still in the ELR after it restarted without a clean-shutdown marker"),
                Some(other) => format!(
                    "broker {id} (epoch {former}) is in the ELR, but its clean-shutdown marker has epoch {other}"
                ),
            })
        })
    }

    /// The last request of the leader of a state to add a node to its ISR.
    fn join(&self, partition: &TopicPartition, state: &replay::MetadataPartition, node: i32) -> Option<&Join> {
        self.joins.get(partition)?.iter().rfind(|join| {
            join.node.0 == node
                && join.leader_epoch.0 == state.leader_epoch
                && join.partition_epoch.0 == state.partition_epoch
        })
    }

    /// Checks that a broker joined an ISR by a request for its present process.
    fn stale(&mut self, history: &SortedMap<TopicPartition, Vec<replay::MetadataPartition>>) {
        for (partition, states) in history {
            for pair in states.windows(2) {
                let before = &pair[0];
                let after = &pair[1];
                if before.leader_epoch != after.leader_epoch {
                    continue;
                }
                for (member, epoch) in after.isr.iter().filter(|(id, _)| before.isr.iter().all(|(old, _)| old != id)) {
                    let asked_at = self.join(partition, before, *member).map(|join| join.since);
                    let since = self.registered.get(&(NodeId(*member), BrokerEpoch(*epoch)));
                    let (Some(asked_at), Some(since)) = (asked_at, since) else { continue };
                    self.tally.judged += 1;
                    if asked_at < *since {
                        self.tally.record_violation(|| {
                            let mut violation = Violation::of(FORMER_PROCESS)
                                .about_times([asked_at.0, since.0])
                                .with("partition", format!("{partition}, leader epoch {}", after.leader_epoch))
                                .with("asked for", format!("at {}", Seconds(asked_at.0)))
                                .with(
                                    "member",
                                    format!(
                                        "{}, broker epoch {epoch}, started at {}",
                                        HostOf(*member),
                                        Seconds(since.0)
                                    ),
                                );
                            violation.partition = Some(partition.clone());
                            violation.at_ns = Some(asked_at.0);
                            violation
                        });
                    }
                }
            }
        }
    }

    /// Checks that brokers applied only what was committed. `is_all`: whether the whole log could be read.
    fn prefixes(&mut self, history: &SortedMap<TopicPartition, Vec<replay::MetadataPartition>>, is_all: bool) {
        for (partition, list) in &self.applied {
            let Some(states) = history.get(partition) else { continue };
            for applied in list {
                self.tally.judged += 1;
                let same = |state: &&replay::MetadataPartition| {
                    state.leader_epoch == applied.leader_epoch.0
                        && (!applied.leads || state.leader == applied.event.node.0)
                        && applied.isr.as_ref().is_none_or(|(epoch, isr)| {
                            state.partition_epoch == epoch.0
                                && state.isr.iter().map(|(id, _)| NodeId(*id)).eq(isr.iter().copied())
                        })
                };
                if states.iter().find(same).is_none() {
                    let is_later = states.last().is_some_and(|last| last.leader_epoch <= applied.leader_epoch.0);
                    self.tally.violation_unless((is_later && !is_all).then_some(METADATA_LOG_INCOMPLETE), || {
                        Violation::of(UNCOMMITTED_STATE)
                            .with("replica", format!("{partition} on {}", applied.event.host))
                            .at(&applied.event)
                    });
                }
            }
        }
    }
}

/// The registration that the marker of a clean shutdown names, if there is a marker.
fn marker(disk: &HostDisk) -> Option<i64> {
    let named = |path: &&String| path.rsplit('/').next() == Some(".kafka_cleanshutdown");
    let text = disk.files[disk.files.keys().find(named)?].to_vec();
    let json: serde_json::Value = serde_json::from_slice(&text).ok()?;
    json.get("brokerEpoch")?.as_i64()
}

/// Keeps every state of every partition by its partition epoch.
fn remember(
    state: &MetadataState,
    record: &protocol::MetadataRecord,
    topics: &Topics,
    history: &mut SortedMap<TopicPartition, Vec<replay::MetadataPartition>>,
) {
    let changed: Vec<_> = match record {
        protocol::MetadataRecord::Partition(it) => vec![(it.topic_id, it.partition_id)],
        protocol::MetadataRecord::PartitionChange(it) => vec![(it.topic_id, it.partition_id)],
        protocol::MetadataRecord::ClearElr(_) => {
            state.topics.iter().flat_map(|(id, topic)| topic.partitions.keys().map(|number| (*id, *number))).collect()
        }
        _ => return,
    };
    for (id, number) in changed {
        let Some(topic) = state.topics.get(&id) else { continue };
        let Some(partition) = topic.partitions.get(&number) else { continue };
        let called = topics.checker_name(&topic.name.as_str().into(), id);
        let states = history.entry(TopicPartition::new(called, number)).or_default();
        if states.last().is_none_or(|last| last.partition_epoch != partition.partition_epoch) {
            if !states.is_empty() && matches!(record, protocol::MetadataRecord::ClearElr(_)) {
                instrument::sometimes!("clear_elr_raised_partition_epoch");
            }
            states.push(partition.clone());
        }
    }
}

/// What is wrong with a committed state.
fn unsound(
    state: &MetadataState,
    topic: &replay::MetadataTopic,
    partition: &replay::MetadataPartition,
    has_elr: bool,
) -> Option<String> {
    let members = partition.members();
    let all: Vec<i32> = members.iter().chain(&partition.elr).copied().collect();
    if let Some(stranger) = all.iter().find(|member| !partition.replicas.contains(member)) {
        return Some(format!("{stranger} is not a replica"));
    }
    if (1..all.len()).any(|at| all[..at].contains(&all[at])) {
        return Some("a broker is in the ISR twice, or in both the ISR and the ELR".to_owned());
    }
    if partition.leader != -1 && !members.contains(&partition.leader) {
        return Some("the leader is not in the ISR".to_owned());
    }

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
    let last_of_leaderless = !has_elr && partition.leader == -1 && members.len() == 1;
    if last_of_leaderless {
        return None;
    }
    partition.isr.iter().find_map(|(member, since)| {
        let Some(broker) = state.brokers.get(member) else { return Some(format!("broker {member} is not registered")) };
        if broker.fenced {
            return Some(format!("broker {member} is fenced"));
        }
        if broker.leaving {
            return Some(format!("broker {member} is shutting down"));
        }
        let epoch = broker.epoch;
        let joined =
            || format!("broker {member} joined the ISR with epoch {since}, then registered again with epoch {epoch}");
        (epoch != *since).then(joined)
    })
}
