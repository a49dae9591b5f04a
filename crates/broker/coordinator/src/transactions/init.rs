//! InitProducerId with a transactional id: the producer gets its id and a new epoch, which fences earlier producers
//! with the same transactional id.

use std::time::Duration;

use instrument::{Scale, inject};
use protocol::messages::{InitProducerIdRequest, InitProducerIdResponse};
use protocol::{ErrorCode, Str};

use super::core::Core;
use super::record::{LAST_EPOCH, NO_EPOCH, NO_ID, Phase, Transaction};
use super::request::{Request, Response};
use super::table::Found;
use super::upkeep::fence;
use crate::journal::Token;

pub fn init(core: &mut Core, token: Token, request: InitProducerIdRequest) {
    let id = request.transactional_id.as_ref().map(Str::detached).unwrap_or_default();
    let next = match core.table.find(&id) {
        Found::Unknown => created(core, &request),
        Found::Changing => Err(ErrorCode::ConcurrentTransactions),
        Found::Settled(transaction) => {
            let transaction = transaction.clone();
            if !is_known(&transaction, &request) {
                Err(ErrorCode::ProducerFenced)
            } else if transaction.phase == Phase::Ongoing {
                inject!(fencing_overflows_epoch if transaction.producer_epoch >= LAST_EPOCH && core.level() >= 2, {
                    // The fence and the abort each raise the epoch, and only one more is left.
                    return core.reply(token, Request::Init(request).refused(ErrorCode::UnknownServerError));
                });
                instrument::sometimes!("transaction_fenced");
                // The client asks again, and the transaction is aborted by then.
                Err(fence(core, &id, transaction).err().unwrap_or(ErrorCode::ConcurrentTransactions))
            } else {
                renewed(core, transaction, &request)
            }
        }
    };
    let response = match next {
        Ok(mut next) => {
            inject!(transaction_timeout_doubled, next.timeout_ms = next.timeout_ms.saturating_mul(2));
            let producer_id = next.producer_id;
            let producer_epoch = next.producer_epoch;
            core.write(id, Some(next));
            Response::Init(InitProducerIdResponse { producer_id, producer_epoch, ..Default::default() })
        }
        Err(error) => Request::Init(request).refused(error),
    };
    core.reply(token, response);
}

/// What is wrong with a request, whatever is known of its transactional id.
pub fn check(core: &Core, request: &InitProducerIdRequest) -> Result<(), ErrorCode> {
    let timeout = u64::try_from(request.transaction_timeout_ms).map(Duration::from_millis).unwrap_or_default();
    let is_half_known = (request.producer_id == NO_ID) != (request.producer_epoch == NO_EPOCH);
    if is_half_known || request.transactional_id.as_ref().is_none_or(|id| id.is_empty()) {
        Err(ErrorCode::InvalidRequest)
    } else if request.enable2_pc {
        Err(ErrorCode::TransactionalIdAuthorizationFailed)
    } else if request.keep_prepared_txn {
        Err(ErrorCode::UnsupportedVersion)
    } else if timeout.is_zero() || timeout > core.config.timeout_max {
        Err(ErrorCode::InvalidTransactionTimeout)
    } else {
        Ok(())
    }
}

/// Whether the request comes from a new producer, from the present one, or from one that has used up its epochs and has
/// not learned of its new id (KIP-360).
fn is_known(transaction: &Transaction, request: &InitProducerIdRequest) -> bool {
    let id = request.producer_id;
    let epoch = request.producer_epoch;
    id == NO_ID || id == transaction.producer_id || id == transaction.previous_id && epoch >= LAST_EPOCH
}

fn created(core: &mut Core, request: &InitProducerIdRequest) -> Result<Transaction, ErrorCode> {
    let producer_id = core.spare_id.take().ok_or(ErrorCode::CoordinatorLoadInProgress)?;
    Ok(Transaction {
        producer_id,
        producer_epoch: Scale::FirstProducerEpoch.value().unwrap_or(0),
        last_epoch: NO_EPOCH,
        previous_id: producer_id,
        next_id: NO_ID,
        timeout_ms: request.transaction_timeout_ms,
        phase: Phase::Empty,
        partitions: Default::default(),
        started: -1,
        updated: core.now.wall.0,
        version: 0,
    })
}

/// The producer's next epoch, or its next id.
fn renewed(core: &mut Core, before: Transaction, request: &InitProducerIdRequest) -> Result<Transaction, ErrorCode> {
    let current = before.producer_epoch;
    let is_new = request.producer_id == NO_ID;
    let is_current = request.producer_epoch == current;
    let (producer_id, producer_epoch, last_epoch) = if current >= LAST_EPOCH && (is_new || is_current) {
        let id = core.spare_id.take().ok_or(ErrorCode::CoordinatorLoadInProgress)?;
        (id, 0, if is_new { NO_EPOCH } else { current })
    } else if is_new {
        (before.producer_id, current + 1, NO_EPOCH)
    } else if is_current {
        (before.producer_id, current + 1, current)
    } else if request.producer_epoch == before.last_epoch {
        // It has not received the response that gave it the present epoch.
        (before.producer_id, current, before.last_epoch)
    } else {
        return Err(ErrorCode::ProducerFenced);
    };
    Ok(Transaction {
        producer_id,
        producer_epoch,
        last_epoch,
        previous_id: before.producer_id,
        next_id: NO_ID,
        timeout_ms: request.transaction_timeout_ms,
        phase: Phase::Empty,
        partitions: Default::default(),
        started: -1,
        updated: core.now.wall.0,
        version: before.version,
    })
}
