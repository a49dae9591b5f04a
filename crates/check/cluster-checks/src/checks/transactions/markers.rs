//! The rules for the requests between transaction coordinators and partition leaders: AddPartitionsToTxn, with which a
//! leader verifies that its partition is in a transaction, and WriteTxnMarkers, which ends the transaction.

use collections::SortedMap;
use protocol::messages::write_txn_markers_request::WritableTxnMarker;
use protocol::messages::write_txn_markers_response::WritableTxnMarkerResult;
use protocol::messages::{
    AddPartitionsToTxnRequest, AddPartitionsToTxnResponse, WriteTxnMarkersRequest, WriteTxnMarkersResponse,
};
use protocol::run_time::Time;
use protocol::{ErrorCode, LeaderEpoch, NodeId, Offset, TopicPartition, Uuid};
use runtime::WireMessage;

use crate::checks::partitions::roles::{Requirement, Roles};
use crate::checks::transactions::requests::partition_results;
use crate::checks::transactions::state::{Phase, Transaction, Transactions};
use crate::display::{ValueOr, producer_with_epoch};
use crate::model::node::client_name;
use crate::model::partition::lineage::{LogView, WriteStamp};
use crate::model::partition::written::{ProducerWrite, WriteKind, WrittenLog};
use crate::protocol_rule::context::{Guarantee, RuleContext, SLACK, rules};
use crate::protocol_rule::exchange::{Exchange, LeaderLog};
use crate::protocol_rule::name::Name;
use crate::protocol_rule::partitions::PartitionKey;
use crate::protocol_rule::skip::{OrSkip, RuleResult, Skip, Unknown};
use crate::reasons::TOPIC_DELETED;

rules! {
    /// Applies to a transaction's first batch in a log (KIP-890). Must not run ahead of AddPartitionsToTxn.
    VERIFICATION = "committed-first/verification",
        "a leader appended a transactional batch before the coordinator verified the partition", tags: [Transaction];
    /// The coordinator may write CompleteCommit or CompleteAbort only after all WriteTxnMarkers responses.
    TRANSACTION_COMPLETE = "committed-first/transaction-complete",
        "a transaction was completed before all partitions had acknowledged their markers",
        tags: [Transaction, Outside];
    /// The coordinator epoch must be an epoch in which the sender led the `__transaction_state` partition.
    COORDINATOR_EPOCH = "epoch-steps/coordinator-epoch",
        "a coordinator sent WriteTxnMarkers with the wrong coordinator epoch", tags: [Transaction, Outside];
    /// The PrepareCommit or PrepareAbort record must be committed first.
    MARKER_SENT = "committed-first/marker-sent",
        "WriteTxnMarkers does not match the outcome committed in __transaction_state", tags: [Transaction, Outside];
    /// Applies to WriteTxnMarkers responses.
    MARKER_CONFIRMED = "committed-first/marker-confirmed",
        "a leader acknowledged a transaction marker before the high watermark had passed it",
        tags: [Transaction, Outside];
    /// Applies to WriteTxnMarkers. A duplicate marker must be accepted.
    MARKER = "valid-accepted/marker",
        "a leader rejected a transaction marker although the producer had no later transaction",
        tags: [Transaction, Outside];
}

/// Identifies a producer in a partition, from the point of view of one node.
#[derive(PartialEq, Eq, PartialOrd, Ord)]
struct ProducerKey {
    node: NodeId,
    producer: i64,
    partition: TopicPartition,
}

/// The responses that nodes have read. Each key has the node that read the response, and the partition's name as
/// clients use it.
#[derive(Default)]
pub struct Markers {
    /// When a coordinator last learned that it need not send a marker again.
    marker_done_at: SortedMap<ProducerKey, Time>,
    /// When a leader last learned that the partition is in the producer's transaction, for each producer epoch.
    verified_at: SortedMap<ProducerKey, SortedMap<i16, Time>>,
}

/// The partitions in the result for one marker, with their error codes.
fn marker_results(marker: &WritableTxnMarkerResult) -> impl Iterator<Item = (PartitionKey, i16)> {
    marker.topics.iter().flat_map(|topic| {
        topic
            .partitions
            .iter()
            .map(|it| (PartitionKey::new(&topic.name, Uuid::ZERO, it.partition_index), it.error_code))
    })
}

impl Markers {
    /// Records a WriteTxnMarkers response that a coordinator has read.
    pub(crate) fn record_marker_response(&mut self, context: &RuleContext<'_>, response: &WriteTxnMarkersResponse) {
        for marker in &response.markers {
            for (key, code) in marker_results(marker) {
                if matches!(ErrorCode::from_code(code), ErrorCode::None | ErrorCode::InvalidProducerEpoch) {
                    let partition = TopicPartition::new(key.name.detached(), key.partition);
                    let key = ProducerKey { node: context.node.id, producer: marker.producer_id, partition };
                    self.marker_done_at.insert(key, context.now);
                }
            }
        }
    }

    /// Records an AddPartitionsToTxn response that a leader has read.
    pub(crate) fn record_verification(&mut self, context: &RuleContext<'_>, response: &WireMessage) -> RuleResult {
        let requested = response.request.as_ref().and_then(|request| request.decode::<AddPartitionsToTxnRequest>());
        let requested = &requested.or_undecodable()?.transactions;
        let results = &response.decode::<AddPartitionsToTxnResponse>().or_undecodable()?.results_by_transaction;
        for (requested, result) in requested.iter().zip(results) {
            for (partition, _) in partition_results(&result.topic_results).filter(|(_, code)| *code == 0) {
                let partition = TopicPartition::new(partition.topic.detached(), partition.partition);
                let key = ProducerKey { node: context.node.id, producer: requested.producer_id, partition };
                let epochs = self.verified_at.entry(key).or_default();
                epochs.retain(|_, at| *at + SLACK >= context.now);
                epochs.insert(requested.producer_epoch, context.now);
            }
        }
        Ok(())
    }

    /// Checks that a leader has verified the partition with the coordinator before it appends a transaction's first
    /// batch.
    pub(crate) fn check_verified(
        &self,
        context: &RuleContext<'_>,
        partition: &TopicPartition,
        log: (&WrittenLog, LogView<'_>),
        producer: (i64, i16),
    ) -> RuleResult {
        let (log, view) = log;
        let last = log
            .last_write_of(view, producer.0, Offset(i64::MAX))
            .or_unchecked(Guarantee::CommittedFirst, Unknown::LogContents)?;
        if last.is_some_and(|(_, last)| last.leaves_transaction_open())
            || !context.limits(Guarantee::CommittedFirst)?.verifies_transactions
        {
            return Err(Skip::NotApplicable);
        }

        let key = ProducerKey { node: context.node.id, producer: producer.0, partition: client_name(partition) };
        let epochs = self.verified_at.get(&key);
        let ended_at = last.map_or(Time::ZERO, |(stamp, _)| stamp.at);
        context.require(
            epochs.and_then(|epochs| epochs.get(&producer.1)).is_some_and(|at| *at + SLACK >= ended_at),
            VERIFICATION,
            format_args!("{}", producer_with_epoch(producer)),
        );
        Ok(())
    }

    /// Checks that all partitions have confirmed their markers when a coordinator writes CompleteCommit or
    /// CompleteAbort. `prepared` identifies the transaction's PrepareCommit or PrepareAbort record.
    pub(crate) fn check_completion(&self, context: &RuleContext<'_>, transaction: &Transaction, prepared: WriteStamp) {
        for partition in &transaction.partitions {
            let key =
                ProducerKey { node: context.node.id, producer: transaction.producer, partition: partition.clone() };
            let done_at = self.marker_done_at.get(&key).copied().max(own_marker_time(context, transaction, partition));
            context.with_partition(partition).require_unless(
                done_at.is_some_and(|at| at >= prepared.at),
                context
                    .model
                    .has_lacked_recreated_topic(context.node, &partition.topic, transaction.began.at)
                    .then_some(TOPIC_DELETED),
                TRANSACTION_COMPLETE,
                format_args!("completes {transaction}, but {partition} has confirmed no marker"),
            );
        }
    }
}

/// From outside, a marker that a broker gives to its own replica may not be on the wire.
fn own_marker_time(context: &RuleContext<'_>, transaction: &Transaction, partition: &TopicPartition) -> Option<Time> {
    if !context.model.is_outside {
        return None;
    }
    let replica = context.replica(partition)?;
    let log = context.model.written_log(&replica.partition)?;
    let view = log.lineage.view_of_epoch(replica.last_epoch?)?;
    let (stamp, last) = log.last_write_of(view, transaction.producer, *replica.end.now())??;
    (!last.leaves_transaction_open()).then_some(stamp.at)
}

/// Checks the markers that a coordinator sends.
pub(crate) fn check_request(context: &RuleContext<'_>, transactions: &Transactions, request: &WriteTxnMarkersRequest) {
    for marker in &request.markers {
        context.count_if_unchecked(check_sent_marker(context, transactions, marker));
    }
}

fn check_sent_marker(context: &RuleContext<'_>, transactions: &Transactions, marker: &WritableTxnMarker) -> RuleResult {
    let name = transactions
        .producers
        .get(&marker.producer_id)
        .or_unchecked(Guarantee::CommittedFirst, Unknown::UnwrittenState)?;
    let id = &transactions.ids[name];
    let context = context.with_partition(&id.state_partition).with_name(Name::TransactionalId(name));
    let view = context
        .model
        .written_log(&id.state_partition)
        .and_then(|log| log.lineage.view_of_epoch(LeaderEpoch(marker.coordinator_epoch)));
    if context.model.is_outside && view.is_none() {
        return Err(Skip::Unchecked(Guarantee::EpochSteps, Unknown::EarlierEvent));
    }
    let view = view.filter(|view| view.epoch.leader == context.node.id);
    let producer = (marker.producer_id, marker.producer_epoch);
    context.require(view.is_some(), COORDINATOR_EPOCH, format_args!("epoch {}", marker.coordinator_epoch));
    let view = view.or_not_applicable()?;

    let state = id
        .states
        .state_below(view, view.epoch.high_watermark)
        .or_unchecked(Guarantee::CommittedFirst, Unknown::LogContents)?
        .map(|(_, state)| state);
    let outcome = Phase::Prepare(marker.transaction_result);
    let is_decision = |state: &Transaction| state.has_producer_epoch(producer) && state.phase == outcome;

    // Kafka's coordinator keeps its epoch until it has reloaded its log, although its broker already leads a later one.
    let mut later_states =
        view.later_views_of_leader().filter_map(|view| id.states.state_below(view, view.epoch.high_watermark)?);
    context.require(
        state.is_some_and(is_decision) || later_states.any(|(_, state)| is_decision(state)),
        MARKER_SENT,
        format_args!(
            "sent {outcome} for {}; the committed state is {}",
            producer_with_epoch(producer),
            ValueOr(state, "nothing")
        ),
    );
    Ok(())
}

/// Checks a leader's response to WriteTxnMarkers.
pub(crate) fn check_response(exchange: &Exchange<'_>, roles: &mut Roles) -> RuleResult {
    let (request, response) = exchange.decode::<WriteTxnMarkersRequest>()?;
    for (marker, result) in request.markers.iter().zip(&response.markers) {
        if result.producer_id != marker.producer_id {
            continue;
        }
        for (key, code) in marker_results(result) {
            let error = exchange.check_partition_error(code);
            let replica = roles.check_partition_result(
                exchange,
                &key,
                error,
                Requirement { may_reject: true, ..Requirement::LEADER },
            );
            if let Some(leader_log) =
                replica.and_then(|replica| exchange.count_if_unchecked(exchange.leader_log(replica)))
            {
                exchange.count_if_unchecked(check_marker_result(
                    &exchange.with_partition(&leader_log.replica.partition),
                    &leader_log,
                    marker,
                    error,
                ));
            }
        }
    }
    Ok(())
}

/// Checks that a confirmed marker is committed, and that a marker is rejected as stale only if it is.
fn check_marker_result(
    exchange: &Exchange<'_>,
    leader_log: &LeaderLog<'_>,
    marker: &WritableTxnMarker,
    error: ErrorCode,
) -> RuleResult {
    let epoch = marker.producer_epoch;
    let guarantee = match error {
        ErrorCode::None => Guarantee::CommittedFirst,
        ErrorCode::InvalidProducerEpoch => Guarantee::ValidAccepted,
        _ => return Err(Skip::NotApplicable),
    };
    let versions =
        leader_log.log.producers.get(&marker.producer_id).or_unchecked(guarantee, Unknown::UnwrittenState)?;
    let states = leader_log.states(guarantee, versions)?;
    let detail = format_args!(
        "{error} for producer {} epoch {epoch}, whose last batch is {}; the high watermark is {}",
        marker.producer_id,
        ValueOr(states.newest(), "none"),
        leader_log.view.epoch.high_watermark
    );
    if error.is_ok() {
        let kind =
            WriteKind::Marker { commits: marker.transaction_result, coordinator_epoch: marker.coordinator_epoch };
        let is_committed = states.any_committed(|written| written.kind == kind && written.epoch == epoch);
        exchange.require(is_committed, MARKER_CONFIRMED, detail);
    } else {
        let is_later_transaction = |written: &ProducerWrite| {
            written.epoch > epoch
                || written.epoch == epoch && marker.transaction_version >= 2 && written.leaves_transaction_open()
        };
        exchange.require(states.any(is_later_transaction), MARKER, detail);
    }
    Ok(())
}
