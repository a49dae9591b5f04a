//! The course of a transaction whose producer does right. It gives a transaction up after any uncertain outcome.

use std::time::Duration;

use protocol::ErrorCode;
use rand::RngExt;
use runtime::surprise::Excuse;
use scenario::timers;

use super::model::TransactionOutcome;
use super::producer::{Identity, Open, Transactor};
use crate::batches::{Producer, produced};
use crate::caller::To;
use crate::plain::Plain;
use crate::topics::NO_PARTITION;
use crate::verdict::{COMMITTED, Unless, Verdict, among, demand, same};

history_checks::rules! {
    TRANSACTION_REQUEST_REFUSED = "api-conduct/transaction-request-refused",
        "a valid transactional request was rejected", tags: [Transaction];
    NO_PRODUCER_EPOCH = "api-conduct/no-producer-epoch", "InitProducerId failed for a transactional producer";
    NEW_PRODUCER_EPOCH = "api-conduct/new-producer-epoch",
        "InitProducerId did not bump the epoch for a new producer instance";
    REPEATED_INIT_PRODUCER_ID = "api-conduct/repeated-init-producer-id",
        "a retried InitProducerId returned a different producer epoch";
    UNKNOWN_PARTITION_ADDED = "api-conduct/unknown-partition-added",
        "expected OPERATION_NOT_ATTEMPTED when AddPartitionsToTxn also lists an unknown partition", tags: [Transaction];
    BATCH_OVERTAKES = "api-conduct/batch-overtakes",
        "a batch was accepted although the producer's previous batch had been rejected";
    END_TXN_EPOCH = "api-conduct/end-txn-epoch", "EndTxn did not return the next producer epoch", tags: [Transaction];
    REPEATED_END_TXN = "api-conduct/repeated-end-txn",
        "a retried EndTxn returned a different response than the first attempt";
    OTHER_OUTCOME_ERROR = "api-conduct/other-outcome-error",
        "EndTxn with the opposite outcome did not return the expected error code";
}

pub(crate) const NO_IDENTITY: Identity = (-1, -1);

/// A producer gets a new id instead of an epoch above this one.
const LAST_EPOCH: i16 = i16::MAX - 1;

/// A cluster that begins below this `metadata.version` has `transaction.version` 0.
const FIRST_METADATA_OF_VERSION_2: i64 = 24;

/// The errors for a producer whose transaction or epoch is over.
pub const FENCED: &[ErrorCode] = &[
    ErrorCode::ProducerFenced,
    ErrorCode::InvalidProducerEpoch,
    ErrorCode::InvalidProducerIdMapping,
    ErrorCode::InvalidTxnState,
    ErrorCode::TransactionAbortable,
];

/// How often a request is sent before its transaction is given up.
const ATTEMPTS: u32 = 8;

impl Transactor {
    pub fn timeout(&self) -> Duration {
        Duration::from_millis(self.timeout_ms.unsigned_abs().into())
    }

    /// Adds what may end a transaction without its producer. Nothing is owed once its timeout may have passed.
    pub(crate) fn unless_aborted(&self, open: &Open, verdict: Verdict) -> Verdict {
        let from_ns = open.began.0;
        let seen_ns = self.caller.span.heard.0;
        let due_ns = (open.began + self.timeout()).0;
        if due_ns <= seen_ns {
            return Ok(());
        }
        let by_ns = (due_ns - seen_ns).cast_signed();
        let early = [Excuse::FastTimer { from_ns, due_ns, seen_ns }, Excuse::ClockMoved { from_ns, seen_ns, by_ns }];
        verdict.unless(COMMITTED, self.since).or_after(&early)
    }

    /// The `transaction.version` with which the cluster began.
    fn cluster_version(&self) -> i64 {
        let level = |name| timers::number(self.caller.scenario(), name);
        if level("wavetank.metadata.version") < FIRST_METADATA_OF_VERSION_2 {
            return 0;
        }
        level("wavetank.transaction.version")
    }

    /// Checks the code of a request that is right. `None` if the transaction cannot go on.
    fn goes_on(&self, open: &Open, code: ErrorCode) -> Option<()> {
        let verdict = among(code, &[ErrorCode::None], TRANSACTION_REQUEST_REFUSED);
        self.caller.judge(if FENCED.contains(&code) {
            self.unless_aborted(open, verdict).or_after(&[Excuse::FormerCoordinatorAsked])
        } else {
            verdict.unless(COMMITTED, self.since)
        })?;
        if code.is_ok() { Some(()) } else { None }
    }

    /// Takes a new epoch, which aborts an open transaction. Afterwards every transaction of the id is complete.
    /// `is_known` says that the producer's epoch is certainly the present one, so that it may name it (KIP-360).
    pub async fn init(&mut self, is_known: bool, timeout_ms: i32) -> Option<()> {
        let before = self.identity;
        let sent = self.caller.now();
        let named = if is_known { before } else { NO_IDENTITY };
        let (code, got) = self.init_as(named, timeout_ms).await?;
        self.caller.judge(among(code, &[ErrorCode::None], NO_PRODUCER_EPOCH).unless(COMMITTED, self.since))?;
        // Requests without a response may have used up further epochs.
        let is_newer =
            if got.0 == before.0 { got.1 > before.1 } else { before == NO_IDENTITY || before.1 > LAST_EPOCH / 2 };
        let verdict = demand(is_newer, NEW_PRODUCER_EPOCH, format_args!("an epoch after {}", Plain(before)));
        self.caller.judge(verdict.unless(COMMITTED, self.since))?;
        self.identity = got;
        self.timeout_ms = timeout_ms;
        self.since = sent;
        if is_known && self.caller.one_in(2) && got.0 == before.0 {
            // The coordinator keeps the last epoch only in memory.
            let again = self.init_as(named, timeout_ms).await?;
            let verdict = same(&again, &(ErrorCode::None, got), REPEATED_INIT_PRODUCER_ID);
            self.caller.judge(verdict.unless(COMMITTED, sent).or_after(&[Excuse::Failover]))?;
        }
        Some(())
    }

    /// In version 1 a partition joins by a request of its own. One with an unknown partition adds nothing.
    async fn join(&mut self, open: &mut Open, partition: i32) -> Option<()> {
        if !self.is_version_2 && !open.joined.contains_key(&partition) {
            if self.caller.one_in(4) {
                let codes = self.add_as(self.identity, &[partition, NO_PARTITION]).await?;
                self.caller.expect(codes[0], &[ErrorCode::OperationNotAttempted], UNKNOWN_PARTITION_ADDED)?;
            }
            let code = self.add_as(self.identity, &[partition]).await?[0];
            let code = self.caller.definite(code)?;
            self.goes_on(open, code)?;
        }
        open.joined.entry(partition).or_insert(0);
        Some(())
    }

    /// Sends batches to a partition without waiting between them, also the first ones.
    pub async fn write(&mut self, open: &mut Open, depth: i32) -> Option<()> {
        let partition = self.caller.rng.random_range(0..2);
        self.join(open, partition).await?;
        let node = self.caller.route(To::Leader(&self.topic.name, partition)).await?;
        let first = open.joined.insert(partition, open.joined[&partition] + depth)?;
        let mut pending = Vec::new();
        for sequence in first..first + depth {
            let number = self.model.number(open.number);
            let producer = Producer { id: self.identity.0, epoch: self.identity.1, sequence };
            let (versions, request) = self.batch(partition, number, producer, true);
            pending.push((number, self.caller.post(node, versions, request).await?));
        }
        // The log lacks a batch that was refused before its append, so it must refuse those behind it.
        let mut has_gap = false;
        let sent = self.caller.now();
        for (number, pending) in pending {
            let response = self.caller.receive(pending).await?;
            let result = produced(&self.caller, &response, &self.topic, partition)?;
            if has_gap {
                let verdict = demand(result.error_code != 0, BATCH_OVERTAKES, format_args!("an error"));
                self.caller.judge(verdict.unless(COMMITTED, sent).or_after(&[Excuse::Failover]))?;
                continue;
            }
            has_gap = [ErrorCode::ConcurrentTransactions, ErrorCode::NotEnoughReplicas]
                .contains(&ErrorCode::from_code(result.error_code));
            let Some(code) = self.caller.definite(result.error_code) else {
                if !has_gap {
                    return None;
                }
                continue;
            };
            self.goes_on(open, code)?;
            let verdict = self.positions[usize::try_from(partition).ok()?].written(result.base_offset);
            self.caller.judge(verdict)?;
            self.model.record_acknowledgement(partition, result.base_offset, number);
            open.written.insert(partition);
        }
        if has_gap { None } else { Some(()) }
    }

    pub(crate) async fn write_offsets(&mut self, open: &mut Open) -> Option<()> {
        if !self.is_version_2 && !open.has_offsets {
            let code = self.add_offsets_as(self.identity).await?;
            self.goes_on(open, code)?;
        }
        let (code, offsets) = self.commit_offsets_as(self.identity).await?;
        self.goes_on(open, code)?;
        open.has_offsets = true;
        open.offsets.extend(offsets);
        Some(())
    }

    /// The producer has asked for a commit, which is certain or may have happened.
    pub fn decide(&mut self, open: &Open, is_certain: bool) {
        self.model
            .decide(open.number, if is_certain { TransactionOutcome::Committed } else { TransactionOutcome::Unknown });
        for (partition, stored) in &open.offsets {
            self.offsets.model.write(partition, Some(stored.clone()), is_certain, open.began);
        }
    }

    /// Ends the transaction, and asks again until the outcome is known. `Some` if it has ended as was asked.
    pub async fn end(&mut self, open: &Open, commits: bool) -> Option<()> {
        let before = self.identity;
        let mut outcome = None;
        for _ in 0..ATTEMPTS {
            outcome = self.end_as(before, commits).await;
            if outcome.is_some() {
                break;
            }
            self.caller.pace().await;
        }
        if commits {
            self.decide(open, outcome.is_some_and(|(code, _)| code.is_ok()));
        }
        let (code, next) = outcome?;
        let gets_new_id = self.is_version_2 && before.1 >= LAST_EPOCH;
        if code == ErrorCode::InvalidProducerIdMapping && gets_new_id && self.cluster_version() == 0 {
            // An earlier attempt may have replaced the id. The log of version 0 does not store the old one.
            instrument::sometimes!("previous_producer_id_not_stored");
            let verdict = among(code, &[ErrorCode::None], TRANSACTION_REQUEST_REFUSED);
            let causes = [Excuse::FormerCoordinatorAsked, Excuse::Failover];
            self.caller.judge(self.unless_aborted(open, verdict).or_after(&causes))?;
            return None;
        }
        self.goes_on(open, code)?;
        let is_next = match () {
            () if !self.is_version_2 => true,
            () if before.1 < LAST_EPOCH => next == (before.0, before.1 + 1),
            () => next.0 != before.0 && next.1 == 0,
        };
        let verdict = demand(is_next, END_TXN_EPOCH, format_args!("the next epoch after {}", Plain(before)));
        // Below version 2 a cluster has no new id after a timeout or a failover. The producer then starts over.
        if next == (before.0, i16::MAX) && self.cluster_version() < 2 {
            instrument::sometimes!("last_epoch_without_new_id");
            return None;
        }
        self.caller.judge(verdict.unless(COMMITTED, self.since))?;
        // The record of the decision may then lack the new id, so a failover can still take that away.
        if self.is_version_2 && next.0 != before.0 && self.cluster_version() < 2 {
            instrument::sometimes!("new_producer_id_not_stored");
            return None;
        }
        self.identity = next;
        Some(())
    }

    /// Sends the EndTxn of a transaction that has ended again, with the same outcome or with the other one.
    pub(crate) async fn end_again(&mut self, before: Identity, committed: bool) -> Option<()> {
        let commits = self.caller.one_in(2);
        let (code, next) = self.end_as(before, commits).await?;
        let verdict = if commits == committed {
            same(&(code, next), &(ErrorCode::None, self.identity), REPEATED_END_TXN)
        } else {
            among(code, &[ErrorCode::InvalidTxnState], OTHER_OUTCOME_ERROR)
        };
        self.caller.judge(verdict.unless(COMMITTED, self.since))
    }
}
