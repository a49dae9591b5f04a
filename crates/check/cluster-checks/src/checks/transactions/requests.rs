//! The transaction coordinator's responses: it accepts only the current producer epoch, and responds only once the new
//! state is committed.

use std::time::Duration;

use history::Seconds;
use protocol::messages::add_partitions_to_txn_response::AddPartitionsToTxnTopicResult;
use protocol::messages::{AddOffsetsToTxnRequest, AddPartitionsToTxnRequest, EndTxnRequest, InitProducerIdRequest};
use protocol::topics::OFFSETS_TOPIC;
use protocol::{ErrorCode, LeaderEpoch, Str, TopicPartition};

use crate::checks::transactions::state::{ConcurrentRejection, Phase, Transaction, Transactions};
use crate::display::{ValueOr, producer_with_epoch};
use crate::model::partition::versions::KeyStates;
use crate::protocol_rule::context::{Guarantee, rules};
use crate::protocol_rule::exchange::Exchange;
use crate::protocol_rule::name::Name;
use crate::protocol_rule::skip::{OrSkip, RuleResult, Skip, Unknown};

rules! {
    /// Applies to the transaction APIs. The current producer must not be fenced, and a retried EndTxn must succeed.
    CURRENT_PRODUCER_REJECTED = "valid-accepted/present-producer",
        "a coordinator returned a fatal error for a valid request from the current producer", tags: [Outside];
    /// Applies to InitProducerId, AddPartitionsToTxn, AddOffsetsToTxn, EndTxn. Checks producer id, epoch and outcome.
    TRANSACTION_REQUEST = "stale-refused/transaction-request",
        "a coordinator accepted a request with the wrong producer id, epoch or transaction outcome",
        tags: [Transaction, Outside];
    /// Applies to InitProducerId, AddPartitionsToTxn, AddOffsetsToTxn, EndTxn. The transaction's record must be
    /// committed first.
    TRANSACTION_RESPONSE = "committed-first/transaction-response",
        "a transaction coordinator responded before the state change was committed", tags: [Transaction, Outside];
    /// Deadline: 1 s after the first CONCURRENT_TRANSACTIONS for a transactional id whose committed state has no open
    /// transaction.
    IDLE_TRANSACTIONAL_ID = "answered-in-time/idle-transactional-id",
        "a coordinator kept returning CONCURRENT_TRANSACTIONS after the transaction had ended", tags: [Transaction];
    /// Applies to the producer epoch in the EndTxn response.
    END_TXN_EPOCH = "epoch-steps/end-txn-epoch", "EndTxn did not return the next producer epoch", tags: [Outside];
}

/// The errors that are fatal for a producer or for its transaction.
const FATAL_ERRORS: &[ErrorCode] = &[
    ErrorCode::ProducerFenced,
    ErrorCode::InvalidProducerEpoch,
    ErrorCode::InvalidProducerIdMapping,
    ErrorCode::InvalidTxnState,
    ErrorCode::TransactionAbortable,
];

/// How long a coordinator may take to write a state change that it has decided on.
const PENDING_CHANGE_TIME: Duration = Duration::from_secs(1);

/// The response to one request for one transactional id, with the states that the id had during the request.
struct Outcome<'a> {
    exchange: Exchange<'a>,
    producer: (i64, i16),
    error: ErrorCode,
    coordinator_epoch: LeaderEpoch,
    states: KeyStates<'a, Transaction>,
}

impl Outcome<'_> {
    /// Checks the error code against the states. `is_valid` tells whether the request must be accepted in a state, and
    /// `is_done` whether a state already reflects the request.
    fn check(&self, is_valid: impl Fn(&Transaction) -> bool, is_done: impl Fn(&Transaction) -> bool) {
        let Self { exchange, producer, error, states, .. } = self;
        let detail = format_args!(
            "{error} for {}; the state is {}",
            producer_with_epoch(*producer),
            ValueOr(states.newest(), "none")
        );
        // After a failed write, Kafka's coordinator has another state than its log.
        let why_failed = states.newest_version().zip(exchange.partition).and_then(|((stamp, state), partition)| {
            let times = [stamp.at, exchange.now];
            let why_fenced = exchange.model.why_fence_may_be_unwritten(partition, self.coordinator_epoch, times);
            let is_fenced = matches!(error, ErrorCode::ProducerFenced | ErrorCode::InvalidProducerEpoch);
            if is_fenced && state.phase == Phase::Ongoing && why_fenced.is_some() {
                return why_fenced;
            }
            if stamp.epoch != self.coordinator_epoch {
                return None;
            }
            exchange.model.why_write_may_have_failed(partition, (stamp.offset, stamp.epoch), times, state.timeout)
        });
        if FATAL_ERRORS.contains(error) {
            exchange.require_unless(!states.all(is_valid), why_failed, CURRENT_PRODUCER_REJECTED, detail);
        } else if error.is_ok() && !states.any(|state| is_valid(state) || is_done(state)) {
            exchange.require(false, TRANSACTION_REQUEST, detail);
        } else if error.is_ok() {
            exchange.require(states.any_committed(is_done), TRANSACTION_RESPONSE, detail);
        }
    }

    /// Checks a request that adds a partition to the transaction, or that only verifies that the partition was added.
    fn check_addition(&self, only_verifies: bool, has_partition: impl Fn(&Transaction) -> bool) {
        let is_done = |state: &Transaction| {
            state.has_producer_epoch(self.producer) && state.phase == Phase::Ongoing && has_partition(state)
        };
        self.check(
            |state| if only_verifies { is_done(state) } else { state.has_producer_epoch(self.producer) },
            is_done,
        );
    }
}

impl Transactions {
    /// Collects what is needed to check a response. The rule is skipped for errors that are not fatal.
    fn outcome<'a>(
        &'a self,
        exchange: &Exchange<'a>,
        name: &'a Str,
        producer: (i64, i16),
        code: i16,
    ) -> RuleResult<Outcome<'a>> {
        let exchange = exchange.with_name(Name::TransactionalId(name));
        let error = exchange.check_coordinator_error(code);
        if error == ErrorCode::ConcurrentTransactions {
            exchange.count_if_unchecked(self.check_concurrent_transactions(&exchange, name));
        }
        if !error.is_ok() && !FATAL_ERRORS.contains(&error) {
            return Err(Skip::NotApplicable);
        }

        let guarantee = if error.is_ok() { Guarantee::CommittedFirst } else { Guarantee::ValidAccepted };
        let id = self.ids.get(name).or_unchecked(guarantee, Unknown::UnwrittenState)?;
        let exchange = exchange.with_partition(&id.state_partition);
        let leader_log = exchange.check_coordinator(&id.state_partition, error.is_ok())?;

        // The producer may know a state that a new coordinator has inherited but not yet committed in its own epoch.
        let states = id
            .states
            .states_since(
                leader_log.view,
                leader_log.initial_high_watermark.max(leader_log.view.inherited_high_watermark()),
            )
            .or_unchecked(guarantee, Unknown::LogContents)?;
        Ok(Outcome { exchange, producer, error, coordinator_epoch: leader_log.view.last_epoch, states })
    }

    /// Checks that a transactional id without an open transaction does not keep getting CONCURRENT_TRANSACTIONS. The
    /// error is valid only while a state change is pending, and that change is soon written or rejected.
    fn check_concurrent_transactions(&self, exchange: &Exchange<'_>, name: &Str) -> RuleResult {
        let id = self.ids.get(name).or_unchecked(Guarantee::AnsweredInTime, Unknown::UnwrittenState)?;
        let exchange = exchange.with_partition(&id.state_partition);
        let leader_log = exchange.check_coordinator(&id.state_partition, false)?;
        let newest =
            id.states.newest_state(leader_log.view).or_unchecked(Guarantee::AnsweredInTime, Unknown::LogContents)?;
        let (stamp, state) = newest.or_not_applicable()?;
        if stamp.offset >= leader_log.initial_high_watermark
            || matches!(state.phase, Phase::Ongoing | Phase::Prepare(_))
        {
            return Err(Skip::NotApplicable);
        }

        let current = ConcurrentRejection { epoch: leader_log.view.last_epoch, offset: stamp.offset, at: exchange.now };
        let earlier = id.first_rejection.get().filter(|it| it.epoch == current.epoch && it.offset == current.offset);
        let first = earlier.unwrap_or(current);
        id.first_rejection.set(Some(first));
        let detail = format_args!("CONCURRENT_TRANSACTIONS since {}; the state is {state}", Seconds(first.at.0));
        exchange.require_within(first.at, PENDING_CHANGE_TIME, IDLE_TRANSACTIONAL_ID, detail);
        Ok(())
    }

    pub(crate) fn check_init_producer_id(&self, exchange: &Exchange<'_>) -> RuleResult {
        let (request, response) = exchange.decode::<InitProducerIdRequest>()?;
        let producer = (request.producer_id, request.producer_epoch);
        let outcome = self.outcome(
            exchange,
            request.transactional_id.as_ref().or_not_applicable()?,
            producer,
            response.error_code,
        )?;
        let returned = (response.producer_id, response.producer_epoch);
        let is_new = producer.0 < 0;

        // An expired transactional id starts over with a new producer id, whichever producer asks.
        let is_returned = |state: &Transaction| {
            state.has_producer_epoch(returned)
                && (is_new || state.is_successor_of(producer) || state.producer != producer.0)
        };
        outcome.check(
            |state| is_new || state.has_producer_epoch(producer),
            |state| state.phase == Phase::Empty && is_returned(state),
        );
        Ok(())
    }

    pub(crate) fn check_add_partitions(&self, exchange: &Exchange<'_>) -> RuleResult {
        let (request, response) = exchange.decode::<AddPartitionsToTxnRequest>()?;
        let check_results = |name, producer, only_verifies, results: &[AddPartitionsToTxnTopicResult]| {
            for (partition, code) in partition_results(results) {
                if let Some(outcome) = exchange.count_if_unchecked(self.outcome(exchange, name, producer, code)) {
                    outcome.check_addition(only_verifies, |state| state.partitions.contains(&partition));
                }
            }
        };
        let producer = (request.v3_and_below_producer_id, request.v3_and_below_producer_epoch);
        check_results(&request.v3_and_below_transactional_id, producer, false, &response.results_by_topic_v3_and_below);
        for (requested, result) in request.transactions.iter().zip(&response.results_by_transaction) {
            let producer = (requested.producer_id, requested.producer_epoch);
            if requested.transactional_id == result.transactional_id {
                check_results(&requested.transactional_id, producer, requested.verify_only, &result.topic_results);
            }
        }
        Ok(())
    }

    pub(crate) fn check_add_offsets(&self, exchange: &Exchange<'_>) -> RuleResult {
        let (request, response) = exchange.decode::<AddOffsetsToTxnRequest>()?;
        let producer = (request.producer_id, request.producer_epoch);
        let outcome = self.outcome(exchange, &request.transactional_id, producer, response.error_code)?;
        outcome.check_addition(false, |state| state.partitions.iter().any(|it| it.topic == OFFSETS_TOPIC));
        Ok(())
    }

    pub(crate) fn check_end_txn(&self, exchange: &Exchange<'_>) -> RuleResult {
        let (request, response) = exchange.decode::<EndTxnRequest>()?;
        let producer = (request.producer_id, request.producer_epoch);
        let outcome = self.outcome(exchange, &request.transactional_id, producer, response.error_code)?;

        // From version 5 on, EndTxn bumps the producer epoch (KIP-890).
        let bumps_epoch = exchange.request.version >= 5;
        let is_done = |state: &Transaction| {
            state.phase.outcome() == Some(request.committed)
                && if bumps_epoch { state.is_successor_of(producer) } else { state.has_producer_epoch(producer) }
        };
        let is_retry =
            |state: &Transaction| is_done(state) && state.must_recognize(producer.0, outcome.coordinator_epoch);
        outcome.check(
            |state| is_retry(state) || state.phase == Phase::Ongoing && state.has_producer_epoch(producer),
            is_done,
        );
        if bumps_epoch && outcome.error.is_ok() {
            let returned = (response.producer_id, response.producer_epoch);
            outcome.exchange.require(
                if returned.0 == producer.0 { Some(returned.1) == producer.1.checked_add(1) } else { returned.1 == 0 },
                END_TXN_EPOCH,
                format_args!("{} after {}", producer_with_epoch(returned), producer_with_epoch(producer)),
            );
        }
        Ok(())
    }
}

/// The partitions in an AddPartitionsToTxn response, with their error codes.
pub(crate) fn partition_results(
    results: &[AddPartitionsToTxnTopicResult],
) -> impl Iterator<Item = (TopicPartition, i16)> {
    results.iter().flat_map(|topic| {
        let name = |index| TopicPartition::new(topic.name.clone(), index);
        topic.results_by_partition.iter().map(move |it| (name(it.partition_index), it.partition_error_code))
    })
}
