//! The group and transaction coordinators: who coordinates when, and which records each instance holds.
//!
//! A coordinator reports each step as a fact, and [`Coordinators`] replays the records that it reads and writes. The
//! checks of groups and transactions take their exemptions from here. For example, a group may lose a committed offset
//! if the coordinator wrote a tombstone when the offset was due to expire.
//!
//! That exemption and the expiry checks (C-GRP-EXP, C-TXN-EXP) need the same decision about each tombstone. This is
//! therefore the only part of the model that counts checked items.
//!
//! | file | contents |
//! |---|---|
//! | `succession` | the coordinators of one partition over time |
//! | `coordinator`, `table`, `expiration` | one instance, its records, and when each record expires |
//! | `codes` | the numeric codes in those records |
//! | `revocations` | members that are removed because they do not revoke their partitions |
//! | `requests`, `deletions` | requests that arrive late, and requests that delete |
//! | `loss_impact` | the groups and transactional ids that a data-loss event has affected |

pub(crate) mod codes;
pub(crate) mod coordinator;
pub(crate) mod deletions;
pub(crate) mod expiration;
pub(crate) mod loss_impact;
pub(crate) mod requests;
pub(crate) mod revocations;
pub(crate) mod succession;
pub(crate) mod table;

use std::sync::Arc;
use std::time::Duration;

use collections::{SortedMap, SortedSet, StableSort};
use history::{GroupFacts, LogFacts, Run, Setup};
use history_checks::Tally;
use protocol::batch::AnyBatch;
use protocol::messages::GroupMetadataValue;
use protocol::run_time::{Time, nanos};
use protocol::topics::{OFFSETS_TOPIC, TRANSACTIONS_TOPIC};
use protocol::{GroupState, Now, Offset, Str, TopicPartition};
use runtime::{CoordinatorStep, Fact, Observation, WireMessage};

use crate::defaults;
use crate::event::{Stamped, StampedFact, partition_of};
use crate::model::coordinators::coordinator::{Coordinator, RecordEffect, StepContext};
use crate::model::coordinators::deletions::{Deletions, RequestId};
use crate::model::coordinators::loss_impact::{CoordinatorBatch, LossImpact};
use crate::model::coordinators::requests::{BegunTransactions, CoordinatorRequests};
use crate::model::coordinators::succession::{CoordinatorInstance, CoordinatorSuccession, is_leader_unopened};
use crate::model::partition::Partitions;
use crate::model::partition::committed::BatchId;
use crate::run_end::RunEnd;

#[derive(Default)]
pub struct Coordinators {
    /// The tally of the check that committed offsets and groups expire on time (C-GRP-EXP).
    pub offset_expiry_tally: Tally,
    /// The tally of the check that transactional ids expire on time (C-TXN-EXP).
    pub id_expiry_tally: Tally,
    pub loss_impact: LossImpact,
    /// By partition and producer id: the times at which a replica expired the producer's state.
    pub producer_expirations: SortedMap<(TopicPartition, i64), Vec<Time>>,
    /// By group or transactional id: when an offset of the group, or the id itself, last expired.
    pub last_expired_at: SortedMap<Str, Time>,
    successions: SortedMap<TopicPartition, CoordinatorSuccession>,
    /// For each group: the partition that stores its records, and when its offsets or the group itself were removed.
    groups: SortedMap<Str, (TopicPartition, GroupFacts)>,
    /// By group: when a member was removed because it had not revoked its partitions in time, and the member's host.
    missed_revocations: SortedMap<Str, Vec<(Time, Arc<str>)>>,
    /// By group: when a classic rebalance formed a generation, and its number.
    classic_generations: SortedMap<Str, Vec<(u64, i32)>>,
    /// Each group and transactional id, with the partition that stores its records.
    hosted_keys: SortedSet<(TopicPartition, Str)>,
    begun_transactions: BegunTransactions,
    requests: CoordinatorRequests,
    deletions: Deletions,
}

fn has_coordinator(partition: &TopicPartition) -> bool {
    partition.topic == OFFSETS_TOPIC || partition.topic == TRANSACTIONS_TOPIC
}

impl Coordinators {
    /// The record of a classic group, as the coordinator on this host has read or written it.
    pub(crate) fn classic_record(
        &self,
        host: &str,
        partition: &TopicPartition,
        group: &Str,
    ) -> Option<GroupMetadataValue> {
        self.successions.get(partition)?.instances.get(host)?.coordinator.classic_record(group)
    }

    /// Applies a group's state change, as reported by any process, including a superseded one.
    pub(crate) fn observe_group_state(&mut self, event: &Stamped) {
        if let Observation::GroupState { group, state: GroupState::CompletingRebalance, generation, .. } = &event.what {
            self.classic_generations.entry(group.clone()).or_default().push((event.at_ns, *generation));
        }
        if let Observation::GroupState { group, state, .. } = &event.what
            && let Some(succession) = partition_of(&event.what).and_then(|it| self.successions.get_mut(it))
            && let Some(instance) = succession.instances.get_mut(&event.host)
        {
            instance.coordinator.record_group_state(group, *state, event.at());
        }
    }

    pub fn observe(&mut self, event: &Stamped) {
        match partition_of(&event.what) {
            Some(partition) if has_coordinator(partition) => {
                defaults::get_or_default(&mut self.successions, partition).observe(event);
                self.observe_group_state(event);
            }
            None if matches!(event.what, Observation::ProcessEnded { .. }) => {
                self.deletions.process_ended(&event.host, &mut self.offset_expiry_tally);
                for succession in self.successions.values_mut() {
                    succession.instances.remove(&event.host);
                    succession.update_intervals(event.at());
                }
            }
            _ => {}
        }
    }

    pub fn observe_fact(&mut self, fact: &StampedFact, setup: &Setup) {
        match &fact.what {
            Fact::Coordinator { partition, now, step } if has_coordinator(partition) => {
                self.observe_step(setup, fact, partition, *now, step)
            }
            Fact::ProducerExpired { partition, id, .. } => {
                self.producer_expirations.entry((partition.clone(), *id)).or_default().push(fact.at());
            }
            what if fact.is_forced
                || what.message().is_some_and(|message| !CoordinatorRequests::needs_message(message)) => {}
            Fact::MessageRead(request) if !request.frame.is_answer => {
                self.deletions.record_request(request);
                self.requests.observe_request(request, fact.at(), &self.begun_transactions);
            }
            Fact::MessageWritten(response) => {
                if let Some(request) = &response.request {
                    self.request_ended(&fact.host, request, Some(response));
                }
            }
            Fact::RequestAbandoned(request) => self.request_ended(&fact.host, request, None),
            _ => {}
        }
    }

    pub fn run_ended(&mut self) {
        self.deletions.run_ended(&mut self.offset_expiry_tally);
    }

    fn request_ended(&mut self, host: &str, request: &WireMessage, response: Option<&WireMessage>) {
        for (group, ending) in self.deletions.record_request_end(request, response, &mut self.offset_expiry_tally) {
            if let Some((partition, _)) = self.groups.get(&group)
                && let Some(instance) =
                    defaults::get_or_default(&mut self.successions, partition).instances.get_mut(host)
            {
                instance.coordinator.record_deletion_end(group, RequestId::of(request), ending);
            }
        }
    }

    /// Applies one step of the coordinator of `partition`, and runs the expiration checks.
    fn observe_step(
        &mut self,
        setup: &Setup,
        fact: &StampedFact,
        partition: &TopicPartition,
        now: Now,
        step: &CoordinatorStep,
    ) {
        let succession = defaults::get_or_default(&mut self.successions, partition);
        if let CoordinatorStep::Began { epoch, lifetime, interval } = step {
            let configured = setup.kept.get(&*partition.topic).and_then(|kept| kept.ms).unwrap_or(0);
            let lifetime = Duration::from_millis(configured).max(*lifetime);
            let coordinator = Coordinator::new(partition.clone(), lifetime, *interval, now.mono);
            let instance =
                CoordinatorInstance { coordinator, epoch: *epoch, began_at: fact.at(), clock: (fact.at(), now.mono) };
            succession.add_instance(&fact.host, instance);
        }
        succession.record_clock_reading(&fact.host, fact.at(), now.mono);
        if let CoordinatorStep::Read(batches) = step {
            succession.record_loaded_batches(&fact.host, partition, batches);
        }

        let Some(instance) = succession.instances.get_mut(&fact.host) else { return };
        let coordinator = &mut instance.coordinator;
        let tally =
            if partition.topic == OFFSETS_TOPIC { &mut self.offset_expiry_tally } else { &mut self.id_expiry_tally };
        let high_watermark = succession.high_watermarks.get(&fact.host).copied().unwrap_or(Offset::ZERO);
        let context = StepContext { fact, now, high_watermark, requests: &self.requests, deletions: &self.deletions };
        let mut written = None;

        match step {
            CoordinatorStep::Read(batches) => {
                for batch in batches {
                    if let AnyBatch::Now(batch) = batch {
                        coordinator.load_batch(batch);
                    }
                }
            }
            CoordinatorStep::Serves => coordinator.is_serving = true,
            CoordinatorStep::Wrote { base, epoch, batch } => {
                written = Some(((*base, *epoch), coordinator.apply_written_batch((*base, batch), &context, tally)));
            }
            CoordinatorStep::Refused(from) => coordinator.revert_from(*from),
            CoordinatorStep::Woke => coordinator.woke_at_ms = now.wall.0,
            CoordinatorStep::TopicsDeleted(topics) => coordinator.record_deleted_topics(topics),
            _ => {}
        }

        // A superseded process need not expire anything.
        if !fact.node.is_none() {
            coordinator.check_overdue(&context, tally);
        }

        if matches!(step, CoordinatorStep::Ended) {
            succession.instances.remove(&fact.host);
        }
        succession.update_intervals(fact.at());
        if let Some((id, changes)) = written {
            self.apply_changes(partition, id, changes, fact);
        }
    }

    /// Records the changes of a batch that a coordinator has written.
    fn apply_changes(
        &mut self,
        partition: &TopicPartition,
        id: BatchId,
        changes: Vec<RecordEffect>,
        fact: &StampedFact,
    ) {
        let at = fact.at();
        let mut written = CoordinatorBatch { at, ..CoordinatorBatch::default() };
        let mut deleted = SortedSet::new();
        for change in changes {
            match change {
                RecordEffect::Transaction(id) => {
                    self.hosted_keys.insert((partition.clone(), id.clone()));
                    written.transactional_ids.insert(id);
                }
                RecordEffect::Group(group) => {
                    self.hosted_keys.insert((partition.clone(), group.clone()));
                    self.group_facts_mut(partition, &group);
                    written.groups.insert(group);
                }
                RecordEffect::OffsetRemoved(group, offset_partition, offset) => {
                    self.group_facts_mut(partition, &group)
                        .expired
                        .entry(offset_partition)
                        .or_default()
                        .push((at.0, offset));
                }
                RecordEffect::GroupRemoved(group) => self.group_facts_mut(partition, &group).removed.push(at.0),
                RecordEffect::DeletedOnRequest(group) => _ = deleted.insert(group),
                RecordEffect::MissedRevocation(group, member) => {
                    let host = self.requests.member_hosts.get(&(group.clone(), member)).cloned();
                    self.missed_revocations.entry(group).or_default().extend(host.map(|host| (at, host)));
                }
                RecordEffect::Expired(name) => _ = self.last_expired_at.insert(name, at),
                RecordEffect::Producer { id, producer, begins } => {
                    self.loss_impact.producer_owners.insert(producer.0, id);
                    if begins {
                        self.begun_transactions.add(producer, at);
                    }
                }
            }
        }

        for group in &deleted {
            self.deletions.record_tombstones(&fact.host, group);
        }
        self.loss_impact.coordinator_batches.insert((partition.clone(), id), written);
    }

    fn group_facts_mut(&mut self, partition: &TopicPartition, group: &Str) -> &mut GroupFacts {
        &mut self.groups.entry(group.clone()).or_insert_with(|| (partition.clone(), GroupFacts::default())).1
    }

    /// Adds the facts about groups, and the partitions that damage has halted, to the input of the black-box checks.
    pub(crate) fn add_to_history(&self, partitions: &Partitions, end: &RunEnd, run: &mut Run<'_>) {
        let history = &end.history;
        let members: SortedSet<_> = history.groups.iter().map(history::GroupStep::client_id).collect();
        let member = |host: &str| members.iter().copied().find(|member| history.host(*member) == host);
        let of_members = |events: Option<&Vec<(Time, Arc<str>)>>| {
            events.into_iter().flatten().filter_map(|(at, host)| Some((at.0, member(host)?))).collect()
        };

        for (name, (partition, recorded)) in &self.groups {
            let has_workload = history.loads.iter().any(|load| load.group.as_ref().is_some_and(|it| *name == *it.name));
            let mut facts = GroupFacts::default();
            if has_workload {
                facts = self.successions[partition].facts_of(name);
                facts.removed.clone_from(&recorded.removed);
                facts.rebalance_timeout =
                    self.requests.rebalance_timeouts.get(name).map(|(timeout, since)| (nanos(*timeout), since.0));
                facts.late_heartbeats = of_members(self.requests.late_heartbeats.get(name));
                facts.missed_revocations = of_members(self.missed_revocations.get(name));
            }
            if history.has_both_protocols(name) {
                facts.classic_generations = self.classic_generations.get(name).cloned().unwrap_or_default();
            }
            facts.expired.clone_from(&recorded.expired);
            run.group_facts.insert(name.to_string(), facts);
        }

        self.loss_impact.add_rollbacks(partitions, run);
        run.homes = self.hosted_keys.iter().map(|(partition, name)| (name.to_string(), partition.clone())).collect();

        for (name, succession) in &self.successions {
            let is_halted = partitions.get(name).is_some_and(|partition| succession.is_halted(partition, end));
            if is_halted || succession.is_unreadable(name, end) {
                run.halted.extend([name.clone()]);
            }
        }
        // A transaction also waits for the data partitions that need its markers.
        for partition in partitions.iter() {
            if !run.halted.contains(&partition.name) && is_leader_unopened(partition, end) {
                instrument::sometimes!("leader_log_never_opened");
                run.halted.push(partition.name.clone());
            }
        }
    }

    /// Adds the transactions that are no longer guaranteed, because of a late request or a data-loss event.
    pub fn add_facts(&self, partitions: &Partitions, end: &RunEnd, facts: &mut LogFacts) {
        facts.upsets.clone_from(&self.requests.upsets);
        self.loss_impact.add_facts(partitions, &self.begun_transactions, &end.history.transactions, facts);
        facts.upsets.stable_sort();
        facts.upsets.dedup();
    }
}
