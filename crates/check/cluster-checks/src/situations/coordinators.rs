//! Situations of groups, transactions and share-partitions.

use collections::SortedMap;
use protocol::batch::{AnyBatch, Batch};
use protocol::messages::TransactionLogValue;
use protocol::topics::TRANSACTIONS_TOPIC;
use protocol::{ApiKey, NodeId, Str, TopicPartition, Uuid};
use runtime::{CoordinatorStep, Fact, Observation, ShareStep};
use transcript::RequestFields;

use super::table::{Reached, Table, event};
use crate::disk::coordinator_log::read_batch_records;
use crate::event::{Stamped, StampedFact};
use crate::model::coordinators::table::{CoordinatorKey, decode_value};

const RESIGNS: &str = "coordinator resigns";
const PROCESS_ENDS: &str = "process ends";
const TOPIC_DELETED: &str = "topic is deleted";
const WRITE_FAILS: &str = "write fails";

pub(super) const GROUPS: Table = Table {
    subject: "group",
    events: &[
        event("JoinGroup", &[]),
        event("SyncGroup", &[]),
        event("Heartbeat", &[]),
        event("LeaveGroup", &[]),
        event("ConsumerGroupHeartbeat", &[]),
        event("OffsetCommit", &[]),
        event("TxnOffsetCommit", &[]),
        event("OffsetFetch", &[]),
        event("OffsetDelete", &[]),
        event("DeleteGroups", &[]),
        event(TOPIC_DELETED, &[]),
        event(WRITE_FAILS, &[]),
        event(RESIGNS, &[]),
        event(PROCESS_ENDS, &[]),
    ],
    states: &["Empty", "PreparingRebalance", "CompletingRebalance", "Assigning", "Reconciling", "Stable"],
};

pub(super) const TRANSACTIONS: Table = Table {
    subject: "transaction",
    events: &[
        event("InitProducerId", &[]),
        event("Produce", &[]),
        event("AddPartitionsToTxn", &[]),
        event("AddOffsetsToTxn", &[]),
        event("TxnOffsetCommit", &[]),
        event("EndTxn", &[]),
        event("DescribeTransactions", &[]),
        event(WRITE_FAILS, &[]),
        event(RESIGNS, &[]),
        event(PROCESS_ENDS, &[]),
    ],
    // In the order of their numbers in `__transaction_state`.
    states: &["Empty", "Ongoing", "PrepareCommit", "PrepareAbort", "CompleteCommit", "CompleteAbort"],
};

/// For a share-partition, the previous step serves as the state.
pub(super) const SHARE_PARTITIONS: Table = Table {
    subject: "share-partition",
    events: &[
        event("acquisition", &[]),
        event("session ends", &[]),
        event("write begins", &[]),
        event("write succeeds", &["load"]),
        event(WRITE_FAILS, &["load"]),
        event("unload", &[]),
    ],
    states: &["load", "acquisition", "session ends", "write begins", "write succeeds", WRITE_FAILS],
};

/// The last state of each group or transactional id, by the node of its coordinator and by its name.
#[derive(Default)]
struct HostedStates(SortedMap<(NodeId, Str), HostedState>);

struct HostedState {
    partition: TopicPartition,
    state: &'static str,
}

impl HostedStates {
    /// Records an event with the state of each of these groups or transactional ids.
    fn record_named(&self, table: &Table, node: NodeId, names: &[Str], event: &str, reached: &mut Reached) {
        for name in names {
            if let Some(entry) = self.0.get(&(node, name.clone())) {
                table.record(event, entry.state, reached);
            }
        }
    }

    /// Records an event with the state of every group or transactional id in `scope`, and forgets those that the event
    /// unloads.
    fn record_all(&mut self, table: &Table, scope: Scope<'_>, event: &str, reached: &mut Reached) {
        let is_unloaded = [RESIGNS, PROCESS_ENDS].contains(&event);
        self.0.retain(|(node, _), entry| {
            let is_in_scope = *node == scope.node && scope.partition.is_none_or(|it| *it == entry.partition);
            if is_in_scope {
                table.record(event, entry.state, reached);
            }
            !(is_in_scope && is_unloaded)
        });
    }
}

/// One coordinator of a node, or all of the node's coordinators if `partition` is `None`.
#[derive(Clone, Copy)]
struct Scope<'a> {
    node: NodeId,
    partition: Option<&'a TopicPartition>,
}

#[derive(PartialEq, Eq, PartialOrd, Ord)]
struct SharePartition {
    node: NodeId,
    group: Str,
    topic_id: Uuid,
    partition: i32,
}

#[derive(Default)]
pub(super) struct States {
    groups: HostedStates,
    transactions: HostedStates,
    share_partitions: SortedMap<SharePartition, &'static str>,
}

impl States {
    pub fn record_event(&mut self, event: &Stamped, reached: &mut Reached) {
        let node = event.node;
        match &event.what {
            Observation::GroupState { partition, group, state, .. } => {
                self.groups
                    .0
                    .insert((node, group.clone()), HostedState { partition: partition.clone(), state: state.name() });
            }
            Observation::ProcessEnded { .. } => self.record_all(Scope { node, partition: None }, PROCESS_ENDS, reached),
            _ => {}
        }
    }

    pub fn record_request(&self, node: NodeId, api: ApiKey, fields: &RequestFields, reached: &mut Reached) {
        self.groups.record_named(&GROUPS, node, &fields.groups, api.name(), reached);
        self.transactions.record_named(&TRANSACTIONS, node, &fields.transactional_ids, api.name(), reached);
    }

    pub fn record_fact(&mut self, fact: &StampedFact, reached: &mut Reached) {
        let node = fact.node;
        match &fact.what {
            Fact::Coordinator { partition, step, .. } => self.record_step(node, partition, step, reached),
            Fact::Share { group, topic_id, partition, step } => {
                let key = SharePartition { node, group: group.clone(), topic_id: *topic_id, partition: *partition };
                let name = share_step_name(step);
                if let Some(previous) = self.share_partitions.insert(key, name) {
                    SHARE_PARTITIONS.record(name, previous, reached);
                }
            }
            _ => {}
        }
    }

    fn record_step(&mut self, node: NodeId, partition: &TopicPartition, step: &CoordinatorStep, reached: &mut Reached) {
        let scope = Scope { node, partition: Some(partition) };
        match step {
            CoordinatorStep::Read(batches) => {
                for batch in batches {
                    if let AnyBatch::Now(batch) = batch {
                        self.apply_batch(node, partition, batch);
                    }
                }
            }
            CoordinatorStep::Wrote { batch, .. } => self.apply_batch(node, partition, batch),
            CoordinatorStep::TopicsDeleted(_) => self.record_all(scope, TOPIC_DELETED, reached),
            CoordinatorStep::Refused(_) => self.record_all(scope, WRITE_FAILS, reached),
            CoordinatorStep::Ended => self.record_all(scope, RESIGNS, reached),
            _ => {}
        }
    }

    fn record_all(&mut self, scope: Scope<'_>, event: &str, reached: &mut Reached) {
        self.groups.record_all(&GROUPS, scope, event, reached);
        self.transactions.record_all(&TRANSACTIONS, scope, event, reached);
    }

    /// Follows the states that a transaction coordinator reads and writes.
    fn apply_batch(&mut self, node: NodeId, partition: &TopicPartition, batch: &Batch) {
        if partition.topic != TRANSACTIONS_TOPIC {
            return;
        }

        // A batch that cannot be read is ignored here, because the checks report it.
        let mut records = Vec::new();
        read_batch_records(&batch.bytes.clone().into_contiguous(), &mut records);
        for record in records {
            let Some(CoordinatorKey { name, .. }) = CoordinatorKey::parse(TRANSACTIONS_TOPIC, &record) else {
                continue;
            };
            let stored = record.value.as_ref().and_then(decode_value::<TransactionLogValue>);
            match stored.and_then(|stored| TRANSACTIONS.states.get(stored.transaction_status as usize)) {
                Some(state) => {
                    self.transactions.0.insert((node, name), HostedState { partition: partition.clone(), state })
                }
                None => self.transactions.0.remove(&(node, name)),
            };
        }
    }
}

const fn share_step_name(step: &ShareStep) -> &'static str {
    match step {
        ShareStep::Loaded { .. } => "load",
        ShareStep::Acquired { .. } => "acquisition",
        ShareStep::SessionEnded { .. } => "session ends",
        ShareStep::WriteBegan { .. } => "write begins",
        ShareStep::WriteEnded { is_stored: true } => "write succeeds",
        ShareStep::WriteEnded { is_stored: false } => WRITE_FAILS,
        ShareStep::Dropped => "unload",
    }
}
