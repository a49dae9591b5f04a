//! Requests of a transactional producer that must be refused, and must leave no trace.

use protocol::ErrorCode;
use rand::RngExt;

use super::course::{FENCED, NO_IDENTITY};
use super::producer::{Identity, Open, Transactor};
use crate::batches::{Producer, produced};
use crate::caller::To;
use crate::verdict::{COMMITTED, Unless, among};

history_checks::rules! {
    WRONG_PRODUCER = "api-conduct/wrong-producer", "a request with the wrong producer id or epoch was not rejected";
    UNFITTING_BATCH_ERROR = "api-conduct/unfitting-batch-error",
        "Produce did not return the expected error for a batch that is invalid in its transaction", tags: [Transaction];
    INVALID_TRANSACTION_REQUEST = "api-conduct/invalid-transaction-request",
        "an invalid transactional request did not return the expected error code";
}

/// Without it a leader does not ask the coordinator about the batches of version 1.
const VERIFICATION: &str = "transaction.partition.verification.enable";

impl Transactor {
    /// An identity that the producer does not have, and that no repetition of a request of its own has.
    fn wrong_identity(&mut self) -> Identity {
        let (id, epoch) = self.identity;
        // A timeout adds one epoch, and an EndTxn may name the one before.
        match epoch.checked_add(self.caller.pick(&[-2, -3, 1_000])) {
            Some(other) if other >= 0 && !self.caller.one_in(4) => (id, other),
            _ => (id + (1 << 40), epoch),
        }
    }

    /// Sends any request under a wrong identity. `open` is the transaction that goes on meanwhile.
    pub(crate) async fn impersonate(&mut self, open: Option<&Open>) -> Option<()> {
        let wrong = self.wrong_identity();
        let partition = self.caller.rng.random_range(0..2);
        let is_verified = self.is_version_2 || !self.caller.is_set(VERIFICATION);
        let code = match self.caller.rng.random_range(0..6) {
            0 => {
                let code = self.add_as(wrong, &[partition]).await?[0];
                self.caller.definite(code)?
            }
            1 => self.add_offsets_as(wrong).await?,
            2 if is_verified => self.commit_offsets_as(wrong).await?.0,
            3 if is_verified => {
                let producer = Producer { id: wrong.0, epoch: wrong.1, sequence: 0 };
                self.write_stray(partition, producer, true).await?
            }
            // It would abort an open transaction before its epoch is looked at.
            4 if open.is_none() => self.init_as(wrong, self.timeout_ms).await?.0,
            _ => {
                let commits = self.caller.one_in(2);
                self.end_as(wrong, commits).await?.0
            }
        };
        let verdict = among(code, FENCED, WRONG_PRODUCER);
        self.caller.judge(verdict.unless(COMMITTED, self.since))
    }

    /// Sends a batch that belongs to no transaction of the model, so that no consumer may ever return it.
    async fn write_stray(&mut self, partition: i32, producer: Producer, is_transactional: bool) -> Option<ErrorCode> {
        let stray = self.model.begin(self.since);
        // A late batch without a transaction may find none open, and is written then.
        let number = if is_transactional { self.model.number(stray) } else { u64::MAX - 1 };
        let (versions, request) = self.batch(partition, number, producer, is_transactional);
        let response = self.caller.ask_in(To::Leader(&self.topic.name, partition), versions, request).await?;
        self.caller.definite(produced(&self.caller, &response, &self.topic, partition)?.error_code)
    }

    /// Writes to a partition that has not joined the transaction, with a gap, or outside the transaction.
    pub(crate) async fn write_wrongly(&mut self, open: &Open) -> Option<()> {
        let partition = self.caller.rng.random_range(0..2);
        let sequence = open.joined.get(&partition).copied().unwrap_or(0);
        let producer = Producer { id: self.identity.0, epoch: self.identity.1, sequence };
        let (code, errors): (_, &[_]) = if open.written.contains(&partition) && self.caller.one_in(2) {
            (self.write_stray(partition, producer, false).await?, &[ErrorCode::InvalidTxnState])
        } else if open.written.contains(&partition) {
            (self.write_stray(partition, producer.after(1 << 20), true).await?, &[ErrorCode::OutOfOrderSequenceNumber])
        } else if !self.is_version_2 && !self.caller.is_set(VERIFICATION) {
            (
                self.write_stray(partition, producer, true).await?,
                &[ErrorCode::InvalidTxnState, ErrorCode::TransactionAbortable],
            )
        } else {
            return Some(());
        };
        let verdict = among(code, errors, UNFITTING_BATCH_ERROR);
        self.caller.judge(self.unless_aborted(open, verdict))
    }

    /// Sends a request that is invalid while no transaction has begun in this epoch.
    pub(crate) async fn ask_in_vain(&mut self) -> Option<()> {
        let (code, error) = match self.caller.rng.random_range(0..4) {
            0 => {
                let timeout_ms = self.caller.pick(&[0, -1, i32::MAX]);
                (self.init_as(NO_IDENTITY, timeout_ms).await?.0, ErrorCode::InvalidTransactionTimeout)
            }
            1 => (self.init_as((self.identity.0, -1), self.timeout_ms).await?.0, ErrorCode::InvalidRequest),
            _ => (self.end_as(self.identity, true).await?.0, ErrorCode::InvalidTxnState),
        };
        let verdict = among(code, &[error], INVALID_TRANSACTION_REQUEST);
        self.caller.judge(verdict.unless(COMMITTED, self.since))
    }
}
