//! The leader of an internal partition loads it, ends the transactions that are decided, and removes the offsets of
//! deleted topics.

use std::time::Duration;

use protocol::messages::OffsetCommitValue;
use protocol::topics::{OFFSETS_TOPIC, SHARE_GROUPS_TOPIC, TRANSACTIONS_TOPIC};
use protocol::{NodeId, Str, Uuid};
use runtime::observation::ReplicaRole;

use crate::checks::background::node::{DAMAGED, FEW_FILES, Log, Node, Nodes, RECONNECT};
use crate::model::coordinators::table::{Item, value};
use crate::model::node::coordinator::{Coordinator, Decision};

check::rules! {
    /// Due immediately.
    COORDINATOR_LOAD = "work-done/coordinator-load", "a new coordinator did not load its state partition";
    /// Each marker must be retried until it is acknowledged. Deadline: the reconnect time, plus twice
    /// `request.timeout.ms`, plus 1.3 s.
    MARKER = "work-done/marker",
        "a transaction coordinator did not send or retry an outstanding transaction marker", tags: [Transaction];
    /// Deadline: 100 ms.
    TRANSACTION_COMPLETION = "work-done/transaction-completion",
        "a coordinator did not complete a transaction after all its markers were written", tags: [Transaction];
    /// Not checked: transactional offset commits.
    OFFSET_OF_DELETED_TOPIC = "work-done/offset-of-deleted-topic",
        "a group coordinator kept a committed offset for a deleted topic", tags: [Offsets, Group];
}

/// The pause before a coordinator repeats a marker or a record.
pub const BACKOFF: Duration = Duration::from_millis(100);

pub fn coordinate<'a>(node: &Node<'a>, log: &Log<'a>, nodes: &Nodes<'a>) {
    let is_internal = [OFFSETS_TOPIC, TRANSACTIONS_TOPIC, SHARE_GROUPS_TOPIC].contains(&&*log.partition.topic);
    if !is_internal || log.role != ReplicaRole::Leader || !log.is_current() {
        return;
    }
    match node.process.coordinators.get(log.partition) {
        Some(coordinator) if coordinator.serves => {
            remove_offsets(node, log, coordinator);
            for (id, decision) in &coordinator.decisions {
                if decision.offset < log.high_watermark && decision.completion.is_none() {
                    end_transaction(node, log, nodes, id, decision);
                }
            }
        }
        loading => {
            let reads = loading.map_or(0, |coordinator| coordinator.reads);
            let worker = log.worker.in_state(&[log.epoch.0.into(), reads]).unless(log.is_damaged, DAMAGED);
            let detail = format_args!(
                "the broker leads epoch {}, but is neither loading the log nor serving requests",
                log.epoch
            );
            worker.must_finish(Duration::ZERO, COORDINATOR_LOAD, detail);
        }
    }
}

fn end_transaction<'a>(node: &Node<'a>, log: &Log<'a>, nodes: &Nodes<'a>, id: &Str, decision: &Decision) {
    let metadata = &node.model.metadata;
    let worker = log.worker.in_state(&[log.epoch.0.into(), decision.offset.0]).unless(log.is_damaged, DAMAGED);
    for (partition, sent) in &decision.unconfirmed {
        // A topic that is deleted gets no marker, and the next one of its name needs none.
        let is_old = metadata.created.get(&partition.topic).is_some_and(|created| *created <= decision.metadata);
        let Some(target) = metadata.named(&partition.topic, partition.partition) else { continue };
        let is_known = is_old && node.has_read(target.changed) && metadata.is_active(target.state.leader);
        if is_known
            && let Some(leader) = nodes.get(&NodeId(target.state.leader))
            && let Some(reached_from) = node.reaches_from(leader)
        {
            let detail =
                format_args!("{partition} has not acknowledged the marker for {id}, which was sent {sent} times");
            if leader.name() == node.name() && node.model.disturbed_at(node.name(), node.name()) == Some(worker.now()) {
                instrument::sometimes!("marker_waits_for_own_broker");
            }
            // A request to a former leader may be under way, which waits for its turn, its connection and its response.
            let period = RECONNECT + 2 * node.settings.request_timeout() + BACKOFF;
            worker
                .named(&partition.topic)
                .in_state(&[partition.partition.into(), *sent, target.changed.0])
                .with_peers(&[leader.name()])
                .not_before(reached_from)
                .unless(node.host.has_file_limit, FEW_FILES)
                .must_finish(period, MARKER, detail);
        }
    }
    if decision.unconfirmed.is_empty() {
        worker.in_state(&[decision.refusals]).must_finish(
            BACKOFF,
            TRANSACTION_COMPLETION,
            format_args!("the transaction of {id} is still in PrepareCommit or PrepareAbort"),
        );
    }
}

/// As in Kafka, only the coordinator that serves when its broker learns of the deletion must do this.
fn remove_offsets(node: &Node<'_>, log: &Log<'_>, coordinator: &Coordinator) {
    let deleted = &node.model.metadata.deleted;
    if deleted.is_empty() {
        return;
    }
    for (key, offset) in &coordinator.offsets {
        let Item::Offset(partition) = &key.item else { continue };
        for (id, deleted_at) in deleted.get(&partition.topic).into_iter().flatten() {
            if *deleted_at <= offset.metadata || !node.has_read(*deleted_at) {
                continue;
            }
            // An offset without the id of its topic belongs to any topic of that name.
            let of = value::<OffsetCommitValue>(&offset.value).map_or(Uuid::ZERO, |value| value.topic_id);
            if of.is_zero() || of == *id {
                let detail = format_args!("group {} still has a committed offset for {partition}", key.name);
                let worker = log.worker.named(&key.name).named(&partition.topic).unless(log.is_damaged, DAMAGED);
                let worker = worker.in_state(&[partition.partition.into(), deleted_at.0]);
                worker.must_finish(Duration::ZERO, OFFSET_OF_DELETED_TOPIC, detail);
            }
        }
    }
}
