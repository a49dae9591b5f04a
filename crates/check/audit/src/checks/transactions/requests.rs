//! What a coordinator answers producers: it accepts the present epoch only, and responds when the state is committed.

use std::time::Duration;

use history::Seconds;
use protocol::messages::add_partitions_to_txn_response::AddPartitionsToTxnTopicResult;
use protocol::messages::{AddOffsetsToTxnRequest, AddPartitionsToTxnRequest, EndTxnRequest, InitProducerIdRequest};
use protocol::topics::OFFSETS_TOPIC;
use protocol::{ErrorCode, LeaderEpoch, Str, TopicPartition};

use crate::checks::requests::exchange::Exchange;
use crate::checks::requests::judge::{Guarantee, rules};
use crate::checks::requests::ruling::{OrSkip, Ruling, Skip, Unknown};
use crate::checks::transactions::state::{Phase, Refusal, Transaction, Transactions};
use crate::model::partition::versions::States;
use crate::words::{Or, with_epoch};

rules! {
    /// Applies to the transaction APIs. The current producer must not be fenced, and a retried EndTxn must succeed.
    PRESENT_PRODUCER = "valid-accepted/present-producer",
        "a coordinator returned a fatal error for a valid request from the current producer";
    /// Applies to InitProducerId, AddPartitionsToTxn, AddOffsetsToTxn, EndTxn. Checks producer id, epoch and outcome.
    TRANSACTION_REQUEST = "stale-refused/transaction-request",
        "a coordinator accepted a request with the wrong producer id, epoch or transaction outcome",
        tags: [Transaction];
    /// Applies to InitProducerId, AddPartitionsToTxn, AddOffsetsToTxn, EndTxn. The transaction's record must be
    /// committed first.
    TRANSACTION_RESPONSE = "committed-first/transaction-response",
        "a transaction coordinator responded before the state change was committed", tags: [Transaction];
    /// Deadline: 1 s after the first such response for a transactional id whose committed state has no transaction.
    IDLE_TRANSACTIONAL_ID = "answered-in-time/idle-transactional-id",
        "a coordinator kept returning CONCURRENT_TRANSACTIONS after the transaction had ended", tags: [Transaction];
    /// Applies to the producer epoch in the EndTxn response.
    END_TXN_EPOCH = "epoch-steps/end-txn-epoch", "EndTxn did not return the next producer epoch";
}

/// The errors that end a producer or its transaction.
const FATAL: &[ErrorCode] = &[
    ErrorCode::ProducerFenced,
    ErrorCode::InvalidProducerEpoch,
    ErrorCode::InvalidProducerIdMapping,
    ErrorCode::InvalidTxnState,
    ErrorCode::TransactionAbortable,
];

/// How long a coordinator may take until a change that it has decided is in its log.
const CHANGE: Duration = Duration::from_secs(1);

/// The result of one request about one transactional id.
struct Outcome<'a> {
    x: Exchange<'a>,
    producer: (i64, i16),
    error: ErrorCode,
    coordinator_epoch: LeaderEpoch,
    states: States<'a, Transaction>,
}

impl Outcome<'_> {
    /// `is_valid`: the request must be accepted in this state. `is_done`: the state has what the request asks for.
    fn judge(&self, is_valid: impl Fn(&Transaction) -> bool, is_done: impl Fn(&Transaction) -> bool) {
        let Self { x, producer, error, states, .. } = self;
        let detail =
            format_args!("{error} for {}; the state is {}", with_epoch(*producer), Or(states.newest(), "none"));
        if FATAL.contains(error) {
            x.require(!states.always(is_valid), PRESENT_PRODUCER, detail);
        } else if error.is_ok() && !states.ever(|state| is_valid(state) || is_done(state)) {
            x.require(false, TRANSACTION_REQUEST, detail);
        } else if error.is_ok() {
            x.require(states.committed(is_done), TRANSACTION_RESPONSE, detail);
        }
    }

    /// Checks a request that adds a partition to the transaction, or only asks whether it is there.
    fn check_addition(&self, only_verifies: bool, has_it: impl Fn(&Transaction) -> bool) {
        let is_done =
            |state: &Transaction| state.is_of(self.producer) && state.phase == Phase::Ongoing && has_it(state);
        self.judge(|state| if only_verifies { is_done(state) } else { state.is_of(self.producer) }, is_done);
    }
}

impl Transactions {
    fn outcome<'a>(&'a self, x: &Exchange<'a>, name: &'a Str, producer: (i64, i16), code: i16) -> Ruling<Outcome<'a>> {
        let x = x.about("transactional id", name);
        let error = x.coordinator_error(code);
        if error == ErrorCode::ConcurrentTransactions {
            x.count(self.check_wait(&x, name));
        }
        if !error.is_ok() && !FATAL.contains(&error) {
            return Err(Skip::NoItem);
        }
        let guarantee = if error.is_ok() { Guarantee::Early } else { Guarantee::Valid };
        let id = self.ids.get(name).or_unchecked(guarantee, Unknown::Unwritten)?;
        let x = x.on(&id.home);
        let led = x.coordinator(&id.home, error.is_ok())?;
        // A producer may have heard of a state that a new coordinator has not committed again yet.
        let states =
            id.states.since(led.view, led.from.max(led.view.inherited())).or_unchecked(guarantee, Unknown::Log)?;
        Ok(Outcome { x, producer, error, coordinator_epoch: led.view.last, states })
    }

    /// An id without a transaction may let its producer wait only for a change, which the log soon has or refuses.
    fn check_wait(&self, x: &Exchange<'_>, name: &Str) -> Ruling {
        let id = self.ids.get(name).or_unchecked(Guarantee::Prompt, Unknown::Unwritten)?;
        let x = x.on(&id.home);
        let led = x.coordinator(&id.home, false)?;
        let newest = id.states.newest(led.view).or_unchecked(Guarantee::Prompt, Unknown::Log)?;
        let (stamp, state) = newest.or_no_item()?;
        if stamp.offset >= led.from || matches!(state.phase, Phase::Ongoing | Phase::Prepare(_)) {
            return Err(Skip::NoItem);
        }
        let this = Refusal { epoch: led.view.last, offset: stamp.offset, at: x.now };
        let earlier = id.first_refusal.get().filter(|it| it.epoch == this.epoch && it.offset == this.offset);
        let first = earlier.unwrap_or(this);
        id.first_refusal.set(Some(first));
        let detail = format_args!("CONCURRENT_TRANSACTIONS since {}; the state is {state}", Seconds(first.at.0));
        x.within(first.at, CHANGE, IDLE_TRANSACTIONAL_ID, detail);
        Ok(())
    }

    pub fn init_producer_id(&self, x: &Exchange<'_>) -> Ruling {
        let (request, response) = x.decode::<InitProducerIdRequest>()?;
        let producer = (request.producer_id, request.producer_epoch);
        let outcome =
            self.outcome(x, request.transactional_id.as_ref().or_no_item()?, producer, response.error_code)?;
        let given = (response.producer_id, response.producer_epoch);
        let is_new = producer.0 < 0;
        // An id that has expired begins again for whoever asks.
        let is_given = |state: &Transaction| {
            state.is_of(given) && (is_new || state.follows(producer) || state.producer != producer.0)
        };
        outcome.judge(|state| is_new || state.is_of(producer), |state| state.phase == Phase::Empty && is_given(state));
        Ok(())
    }

    pub fn add_partitions(&self, x: &Exchange<'_>) -> Ruling {
        let (request, response) = x.decode::<AddPartitionsToTxnRequest>()?;
        let judge = |name, producer, only_verifies, results: &[AddPartitionsToTxnTopicResult]| {
            for (partition, code) in added(results) {
                if let Some(outcome) = x.count(self.outcome(x, name, producer, code)) {
                    outcome.check_addition(only_verifies, |state| state.partitions.contains(&partition));
                }
            }
        };
        let producer = (request.v3_and_below_producer_id, request.v3_and_below_producer_epoch);
        judge(&request.v3_and_below_transactional_id, producer, false, &response.results_by_topic_v3_and_below);
        for (asked, result) in request.transactions.iter().zip(&response.results_by_transaction) {
            let producer = (asked.producer_id, asked.producer_epoch);
            if asked.transactional_id == result.transactional_id {
                judge(&asked.transactional_id, producer, asked.verify_only, &result.topic_results);
            }
        }
        Ok(())
    }

    pub fn add_offsets(&self, x: &Exchange<'_>) -> Ruling {
        let (request, response) = x.decode::<AddOffsetsToTxnRequest>()?;
        let producer = (request.producer_id, request.producer_epoch);
        let outcome = self.outcome(x, &request.transactional_id, producer, response.error_code)?;
        outcome.check_addition(false, |state| state.partitions.iter().any(|it| it.topic == OFFSETS_TOPIC));
        Ok(())
    }

    pub fn end(&self, x: &Exchange<'_>) -> Ruling {
        let (request, response) = x.decode::<EndTxnRequest>()?;
        let producer = (request.producer_id, request.producer_epoch);
        let outcome = self.outcome(x, &request.transactional_id, producer, response.error_code)?;
        let bumps = x.request.version >= 5;
        let is_done = |state: &Transaction| {
            state.phase.outcome() == Some(request.committed)
                && if bumps { state.follows(producer) } else { state.is_of(producer) }
        };
        let is_retry =
            |state: &Transaction| is_done(state) && state.must_recognize(producer.0, outcome.coordinator_epoch);
        outcome.judge(|state| is_retry(state) || state.phase == Phase::Ongoing && state.is_of(producer), is_done);
        if bumps && outcome.error.is_ok() {
            let given = (response.producer_id, response.producer_epoch);
            outcome.x.require(
                if given.0 == producer.0 { Some(given.1) == producer.1.checked_add(1) } else { given.1 == 0 },
                END_TXN_EPOCH,
                format_args!("{} after {}", with_epoch(given), with_epoch(producer)),
            );
        }
        Ok(())
    }
}

/// The partitions in a response to AddPartitionsToTxn, with their error codes.
pub fn added(results: &[AddPartitionsToTxnTopicResult]) -> impl Iterator<Item = (TopicPartition, i16)> {
    results.iter().flat_map(|topic| {
        let name = |number| TopicPartition::new(topic.name.clone(), number);
        topic.results_by_partition.iter().map(move |it| (name(it.partition_index), it.partition_error_code))
    })
}
