//! What coordinators and the leaders of partitions tell each other: that a partition has joined a transaction, and how
//! the transaction ends.

use collections::SortedMap;
use protocol::messages::write_txn_markers_request::WritableTxnMarker;
use protocol::messages::write_txn_markers_response::WritableTxnMarkerResult;
use protocol::messages::{
    AddPartitionsToTxnRequest, AddPartitionsToTxnResponse, WriteTxnMarkersRequest, WriteTxnMarkersResponse,
};
use protocol::run_time::Time;
use protocol::{ErrorCode, LeaderEpoch, NodeId, Offset, TopicPartition, Uuid};
use runtime::WireMessage;

use crate::checks::partitions::roles::{Demand, Roles};
use crate::checks::requests::exchange::{Exchange, Led};
use crate::checks::requests::judge::{Guarantee, Judge, SLACK, rules};
use crate::checks::requests::parts::Key;
use crate::checks::requests::ruling::{OrSkip, Ruling, Skip, Unknown};
use crate::checks::transactions::requests::added;
use crate::checks::transactions::state::{Phase, Transaction, Transactions};
use crate::model::node::client_name;
use crate::model::partition::lineage::{Stamp, View};
use crate::model::partition::written::{Kind, Written, WrittenLog};
use crate::reasons::DELETED;
use crate::words::{Or, with_epoch};

rules! {
    /// Applies to a transaction's first batch in a log (KIP-890). Must not run ahead of AddPartitionsToTxn.
    VERIFICATION = "committed-first/verification",
        "a leader appended a transactional batch before the coordinator verified the partition", tags: [Transaction];
    /// The coordinator may write CompleteCommit or CompleteAbort only after all WriteTxnMarkers responses.
    TRANSACTION_COMPLETE = "committed-first/transaction-complete",
        "a transaction was completed before all partitions had acknowledged their markers", tags: [Transaction];
    /// The coordinator epoch must be an epoch in which the sender led the `__transaction_state` partition.
    COORDINATOR_EPOCH = "epoch-steps/coordinator-epoch",
        "a coordinator sent WriteTxnMarkers with the wrong coordinator epoch", tags: [Transaction];
    /// The PrepareCommit or PrepareAbort record must be committed first.
    MARKER_SENT = "committed-first/marker-sent",
        "WriteTxnMarkers does not match the outcome committed in __transaction_state", tags: [Transaction];
    /// Applies to WriteTxnMarkers responses.
    MARKER_CONFIRMED = "committed-first/marker-confirmed",
        "a leader acknowledged a transaction marker before the high watermark had passed it", tags: [Transaction];
    /// Applies to WriteTxnMarkers. A duplicate marker must be accepted.
    MARKER = "valid-accepted/marker",
        "a leader rejected a transaction marker although the producer had no later transaction", tags: [Transaction];
}

/// A producer in a partition, as one node knows it.
#[derive(PartialEq, Eq, PartialOrd, Ord)]
struct ProducerKey {
    node: NodeId,
    producer: i64,
    partition: TopicPartition,
}

/// The keys have the node that read the response, the producer id, and the partition as clients name it.
#[derive(Default)]
pub struct Markers {
    /// When a coordinator last learnt that a marker need not be sent again.
    done: SortedMap<ProducerKey, Time>,
    /// When a leader last learnt that the partition has joined a transaction, by the producer's epoch.
    joined: SortedMap<ProducerKey, SortedMap<i16, Time>>,
}

fn results(marker: &WritableTxnMarkerResult) -> impl Iterator<Item = (Key, i16)> {
    marker.topics.iter().flat_map(|topic| {
        topic.partitions.iter().map(|it| (Key::new(&topic.name, Uuid::ZERO, it.partition_index), it.error_code))
    })
}

impl Markers {
    /// A node has read a response to WriteTxnMarkers.
    pub fn marked(&mut self, judge: &Judge<'_>, response: &WriteTxnMarkersResponse) {
        for marker in &response.markers {
            for (key, code) in results(marker) {
                if matches!(ErrorCode::from_code(code), ErrorCode::None | ErrorCode::InvalidProducerEpoch) {
                    let partition = TopicPartition::new(key.name.detached(), key.partition);
                    let key = ProducerKey { node: judge.node.id, producer: marker.producer_id, partition };
                    self.done.insert(key, judge.now);
                }
            }
        }
    }

    /// A node has read a response to AddPartitionsToTxn.
    pub fn verified(&mut self, judge: &Judge<'_>, response: &WireMessage) -> Ruling {
        let asked = response.request.as_ref().and_then(|request| request.decode::<AddPartitionsToTxnRequest>());
        let asked = &asked.or_undecoded()?.transactions;
        let results = &response.decode::<AddPartitionsToTxnResponse>().or_undecoded()?.results_by_transaction;
        for (asked, result) in asked.iter().zip(results) {
            for (partition, _) in added(&result.topic_results).filter(|(_, code)| *code == 0) {
                let partition = TopicPartition::new(partition.topic.detached(), partition.partition);
                let key = ProducerKey { node: judge.node.id, producer: asked.producer_id, partition };
                let epochs = self.joined.entry(key).or_default();
                epochs.retain(|_, at| *at + SLACK >= judge.now);
                epochs.insert(asked.producer_epoch, judge.now);
            }
        }
        Ok(())
    }

    /// A leader begins to append a batch of a transaction to this log.
    pub fn submitted(
        &self,
        judge: &Judge<'_>,
        partition: &TopicPartition,
        log: (&WrittenLog, View<'_>),
        producer: (i64, i16),
    ) -> Ruling {
        let (log, view) = log;
        let last = log.last_of(view, producer.0, Offset(i64::MAX)).or_unchecked(Guarantee::Early, Unknown::Log)?;
        if last.is_some_and(|(_, last)| last.is_open()) || !judge.limits(Guarantee::Early)?.verifies_transactions {
            return Err(Skip::NoItem);
        }
        let key = ProducerKey { node: judge.node.id, producer: producer.0, partition: client_name(partition) };
        let epochs = self.joined.get(&key);
        let ended_at = last.map_or(Time::ZERO, |(stamp, _)| stamp.at);
        judge.require(
            epochs.and_then(|epochs| epochs.get(&producer.1)).is_some_and(|at| *at + SLACK >= ended_at),
            VERIFICATION,
            format_args!("{}", with_epoch(producer)),
        );
        Ok(())
    }

    /// A coordinator writes that a transaction is complete, whose outcome it had written at `prepared`.
    pub fn check_completion(&self, judge: &Judge<'_>, transaction: &Transaction, prepared: Stamp) {
        for partition in &transaction.partitions {
            let key = ProducerKey { node: judge.node.id, producer: transaction.producer, partition: partition.clone() };
            let done_at = self.done.get(&key);
            judge.on(partition).require_unless(
                done_at.is_some_and(|at| *at >= prepared.at),
                judge.model.has_lacked(judge.node, &partition.topic, transaction.began.at).then_some(DELETED),
                TRANSACTION_COMPLETE,
                format_args!("{transaction}"),
            );
        }
    }
}

/// Checks the markers that a coordinator sends.
pub fn written(judge: &Judge<'_>, transactions: &Transactions, request: &WriteTxnMarkersRequest) {
    for marker in &request.markers {
        judge.count(check_sent(judge, transactions, marker));
    }
}

fn check_sent(judge: &Judge<'_>, transactions: &Transactions, marker: &WritableTxnMarker) -> Ruling {
    let name = transactions.producers.get(&marker.producer_id).or_unchecked(Guarantee::Early, Unknown::Unwritten)?;
    let id = &transactions.ids[name];
    let judge = judge.on(&id.home).about("transactional id", name);
    let view =
        judge.model.written_log(&id.home).and_then(|log| log.lineage.view(LeaderEpoch(marker.coordinator_epoch)));
    let view = view.filter(|view| view.epoch.leader == judge.node.id);
    let producer = (marker.producer_id, marker.producer_epoch);
    judge.require(view.is_some(), COORDINATOR_EPOCH, format_args!("epoch {}", marker.coordinator_epoch));
    let view = view.or_no_item()?;
    let state = id
        .states
        .below(view, view.epoch.committed)
        .or_unchecked(Guarantee::Early, Unknown::Log)?
        .map(|(_, state)| state);
    let outcome = Phase::Prepare(marker.transaction_result);
    judge.require(
        state.is_some_and(|state| state.is_of(producer) && state.phase == outcome),
        MARKER_SENT,
        format_args!("sent {outcome} for {}; the committed state is {}", with_epoch(producer), Or(state, "nothing")),
    );
    Ok(())
}

/// Checks a leader's response to markers.
pub fn answered(x: &Exchange<'_>, roles: &mut Roles) -> Ruling {
    let (request, response) = x.decode::<WriteTxnMarkersRequest>()?;
    for (marker, result) in request.markers.iter().zip(&response.markers) {
        if result.producer_id != marker.producer_id {
            continue;
        }
        for (key, code) in results(result) {
            let error = x.partition_error(code);
            let replica = roles.judge(x, &key, error, Demand { may_refuse: true, ..Demand::LEADER });
            if let Some(led) = replica.and_then(|replica| x.count(x.led(replica))) {
                x.count(check_result(&x.on(&led.replica.partition), &led, marker, error));
            }
        }
    }
    Ok(())
}

fn check_result(x: &Exchange<'_>, led: &Led<'_>, marker: &WritableTxnMarker, error: ErrorCode) -> Ruling {
    let epoch = marker.producer_epoch;
    let guarantee = match error {
        ErrorCode::None => Guarantee::Early,
        ErrorCode::InvalidProducerEpoch => Guarantee::Valid,
        _ => return Err(Skip::NoItem),
    };
    let versions = led.log.producers.get(&marker.producer_id).or_unchecked(guarantee, Unknown::Unwritten)?;
    let states = led.states(guarantee, versions)?;
    let detail = format_args!(
        "{error} for producer {} epoch {epoch}, whose last batch is {}; the high watermark is {}",
        marker.producer_id,
        Or(states.newest(), "none"),
        led.view.epoch.committed
    );
    if error.is_ok() {
        let kind = Kind::Marker { commits: marker.transaction_result, coordinator_epoch: marker.coordinator_epoch };
        let is_committed = states.committed(|written| written.kind == kind && written.epoch == epoch);
        x.require(is_committed, MARKER_CONFIRMED, detail);
    } else {
        let is_later = |written: &Written| {
            written.epoch > epoch || written.epoch == epoch && marker.transaction_version >= 2 && written.is_open()
        };
        x.require(states.ever(is_later), MARKER, detail);
    }
    Ok(())
}
