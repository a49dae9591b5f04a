//! What happens without a request: transactions that take too long are aborted, and unused ids are removed.

use std::time::Duration;

use collections::SortedMap;
use instrument::{Timer, TimerKind, inject};
use protocol::{ErrorCode, Monotonic, Str};

use super::core::Core;
use super::end::prepare;
use super::record::{NO_EPOCH, Phase, Transaction};

const TRANSACTION: Timer = Timer::of(TimerKind::Timeout, "transaction.timeout.ms", "an open transaction to be aborted");

/// Aborts an open transaction and gives its producer's id a higher epoch, so that the producer can write no more.
pub fn fence(core: &mut Core, id: &str, before: Transaction) -> Result<(), ErrorCode> {
    let mut has_epoch_per_transaction = core.level() >= 2;
    inject!(fence_abort_no_bump, has_epoch_per_transaction = false);
    if has_epoch_per_transaction {
        return prepare(core, id, before, Phase::PrepareAbort).map(|_| ());
    }
    let mut next = Transaction {
        producer_epoch: before.producer_epoch.saturating_add(1),
        last_epoch: NO_EPOCH,
        previous_id: before.producer_id,
        phase: Phase::PrepareAbort,
        updated: core.now.wall.0,
        version: 0,
        ..before
    };
    inject!(fence_abort_no_bump, next.producer_epoch = before.producer_epoch);
    core.write(id.into(), Some(next));
    Ok(())
}

/// The transactions that were open at the last check: the epoch and start of each, and the first check that found it.
pub type Open = SortedMap<Str, ((i16, i64), Monotonic)>;

/// Aborts the transactions that have been open for longer than their timeout, by the wall clock or by the monotonic
/// one. So a transaction also ends if the clock that stamped its start was ahead. Returns whether one of them stays
/// open because its producer needs a new id.
pub(crate) fn end_overdue(core: &mut Core, open: &mut Open) -> bool {
    let now = core.now;
    let before = std::mem::take(open);
    let mut overdue = Vec::new();
    for (id, it) in core.table.settled().filter(|(_, it)| it.phase == Phase::Ongoing) {
        let which = (it.producer_epoch, it.started);
        let seen = before.get(id).filter(|(known, _)| *known == which).map_or(now.mono, |(_, seen)| *seen);
        open.insert(id.clone(), (which, seen));
        let timeout = Duration::from_millis(it.timeout_ms.unsigned_abs().into());
        if it.started.saturating_add(it.timeout_ms.into()) < now.wall.0 || seen + timeout < now.mono {
            let by_wall_clock = u64::try_from(now.wall.0.saturating_sub(it.started)).unwrap_or(0);
            TRANSACTION.ran_out(Duration::from_millis(by_wall_clock).max(now.mono.since(seen)));
            if Duration::from_millis(by_wall_clock) < timeout {
                instrument::guards::acted("future-transaction", &format_args!("transactional id {id}"));
            }
            overdue.push((id.clone(), it.clone()));
        }
    }

    let mut lacks_id = false;
    for (id, transaction) in overdue {
        instrument::sometimes!("transaction_timed_out");
        lacks_id |= fence(core, &id, transaction).is_err();
        core.end_operation();
    }
    inject!(no_abort_at_last_epoch if lacks_id, return false);
    lacks_id
}

/// Removes the ids that were not used for long. Their producers' ids are not used again.
pub fn expire(core: &mut Core) {
    let expiration = i64::try_from(core.config.id_expiration.as_millis()).unwrap_or(i64::MAX);
    let cutoff = core.now.wall.0.saturating_sub(expiration);
    let expired = core.table.settled().filter(|(_, transaction)| {
        let mut last_used = transaction.updated;
        inject!(id_expires_from_start, last_used = transaction.started);
        transaction.phase.is_idle() && last_used <= cutoff
    });
    for id in expired.map(|(id, _)| id.clone()).collect::<Vec<Str>>() {
        core.write(id, None);
        core.end_operation();
    }
}
