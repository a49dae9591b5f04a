//! EndTxn: the producer commits or aborts its transaction. The response leaves when the decision is committed, before
//! any marker is written.
//!
//! With an epoch for each transaction (KIP-890) a request that is repeated after its response was lost has the epoch
//! before the present one. A request with the present epoch ends the next transaction, which may have no data yet: its
//! abort is answered with a further epoch.

use instrument::inject;
use protocol::ErrorCode;
use protocol::messages::{EndTxnRequest, EndTxnResponse};

use super::core::Core;
use super::record::{LAST_EPOCH, NO_EPOCH, NO_ID, Phase, Transaction};
use super::request::{Request, Response};
use super::table::Found;
use crate::journal::Token;

pub fn end(core: &mut Core, token: Token, request: EndTxnRequest, epoch_each: bool) {
    let ended = if epoch_each { end_with_epoch(core, &request) } else { end_plainly(core, &request) };
    let response = match ended {
        Ok((producer_id, producer_epoch)) => {
            Response::End(EndTxnResponse { producer_id, producer_epoch, ..Default::default() })
        }
        Err(error) => Request::End { request, epoch_each }.refused(error),
    };
    core.reply(token, response);
}

/// Below version 5 of the request the epoch stays.
fn end_plainly(core: &mut Core, request: &EndTxnRequest) -> Result<(i64, i16), ErrorCode> {
    let id = &request.transactional_id;
    let mut may_be_outdated = core.may_be_behind(id);
    inject!(fenced_by_older_state, may_be_outdated = false);
    if may_be_outdated {
        return Err(ErrorCode::ConcurrentTransactions);
    }
    let Some(transaction) = core.table.committed(id) else { return Err(ErrorCode::InvalidProducerIdMapping) };
    if request.producer_id != transaction.producer_id {
        return Err(ErrorCode::InvalidProducerIdMapping);
    }
    if request.producer_epoch != transaction.producer_epoch {
        return Err(ErrorCode::ProducerFenced);
    }
    let Found::Settled(transaction) = core.table.find(id) else { return Err(ErrorCode::ConcurrentTransactions) };
    match (transaction.phase, request.committed) {
        (Phase::Ongoing, mut committed) => {
            inject!(shared_epoch_abort_commits, committed |= transaction.last_epoch == transaction.producer_epoch);
            let next = Transaction {
                phase: if committed { Phase::PrepareCommit } else { Phase::PrepareAbort },
                previous_id: transaction.producer_id,
                updated: core.now.wall.0,
                version: 0,
                ..transaction.clone()
            };
            core.write(id.detached(), Some(next));
            Ok((NO_ID, NO_EPOCH))
        }
        // The response was lost.
        (Phase::CompleteCommit, true) | (Phase::CompleteAbort, false) => Ok((NO_ID, NO_EPOCH)),
        _ => Err(ErrorCode::InvalidTxnState),
    }
}

/// From version 5 on the response has the producer's id and epoch for its next transaction.
fn end_with_epoch(core: &mut Core, request: &EndTxnRequest) -> Result<(i64, i16), ErrorCode> {
    let id = &request.transactional_id;
    // First of all, because the producer may already use an id that is not committed yet.
    let transaction = match core.table.find(id) {
        Found::Unknown => return Err(ErrorCode::InvalidProducerIdMapping),
        Found::Changing => return Err(ErrorCode::ConcurrentTransactions),
        Found::Settled(transaction) => transaction.clone(),
    };
    let producer = request.producer_id;
    let epoch = request.producer_epoch;
    let current = (transaction.producer_id, transaction.producer_epoch);
    let got_new_id = producer == transaction.previous_id && epoch == LAST_EPOCH && current.1 == 0;
    if producer != current.0 && !got_new_id {
        return Err(ErrorCode::InvalidProducerIdMapping);
    }
    let is_complete = matches!(transaction.phase, Phase::CompleteCommit | Phase::CompleteAbort);
    let is_repeated = is_complete && (got_new_id || epoch.checked_add(1) == Some(current.1));
    let mut is_fenced = !is_repeated && (producer, epoch) != current;
    inject!(tv1_delayed_endtxn if transaction.phase == Phase::Ongoing, is_fenced = false);
    if is_fenced {
        return Err(ErrorCode::ProducerFenced);
    }
    match (transaction.phase, request.committed) {
        (Phase::CompleteCommit, true) | (Phase::CompleteAbort, false) if is_repeated => Ok(current),
        _ if is_repeated => {
            inject!(repeated_end_any_outcome, return Ok(current));
            Err(ErrorCode::InvalidTxnState)
        }
        (Phase::Ongoing, true) => prepare(core, id, transaction, Phase::PrepareCommit),
        (_, false) => prepare(core, id, transaction, Phase::PrepareAbort),
        (_, true) => Err(ErrorCode::InvalidTxnState),
    }
}

/// Decides the outcome of a transaction, and gives its producer the next epoch. Returns the producer's id and epoch for
/// the next transaction.
pub fn prepare(core: &mut Core, id: &str, before: Transaction, phase: Phase) -> Result<(i64, i16), ErrorCode> {
    let next_id = if before.producer_epoch >= LAST_EPOCH {
        core.spare_id.take().ok_or(ErrorCode::CoordinatorLoadInProgress)?
    } else {
        NO_ID
    };
    let now = core.now.wall.0;
    let next = Transaction {
        producer_epoch: before.producer_epoch.saturating_add(1),
        last_epoch: before.producer_epoch,
        previous_id: before.producer_id,
        next_id,
        phase,
        // An abort without data begins and ends its transaction.
        started: if before.phase == Phase::Ongoing { before.started } else { now },
        updated: now,
        version: 2,
        ..before
    };
    let mut response = if next_id == NO_ID { (next.producer_id, next.producer_epoch) } else { (next_id, 0) };
    inject!(end_names_exhausted_id, response = (next.producer_id, next.producer_epoch));
    core.write(id.into(), Some(next));
    Ok(response)
}
