//! The model of what a producer's transactions have written, and of what a consumer with `read_committed` may see.

use collections::SortedMap;
use protocol::run_time::Time;
use runtime::surprise::Excuse;

use crate::plain::Plain;
use crate::verdict::{COMMITTED, Unless, Verdict, demand, same};

history_checks::rules! {
    OFFSET_REUSED = "api-conduct/offset-reused", "a new record was assigned an offset that had already been read",
        tags: [ClientHarm, DataLoss, Offsets];
    ACKNOWLEDGED_RECORD_CHANGED = "api-conduct/acknowledged-record-changed",
        "the record at an offset differs from the record that was acknowledged there",
        tags: [ClientHarm, DataLoss, Offsets];
    UNCOMMITTED_VISIBLE = "api-conduct/uncommitted-visible", "a record from an uncommitted transaction is visible",
        tags: [ClientHarm, DataLoss];
    COMMITTED_ABORTED = "api-conduct/committed-aborted", "a record from a committed transaction is reported as aborted",
        tags: [ClientHarm, DataLoss, Transaction];
    TRANSACTION_RECORD_GONE = "api-conduct/transaction-record-gone", "an acknowledged transactional record was lost",
        tags: [ClientHarm, DataLoss, Transaction];
}

/// The bits of a record's number that count within its transaction. The others are the transaction's number.
const WITHIN: u32 = 16;

#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum TransactionOutcome {
    /// Its producer has not asked for a commit.
    Uncommitted,
    Committed,
    /// Its producer has asked for a commit, and does not know the outcome. The first reader decides.
    Unknown,
}

/// How far a consumer has read a partition.
#[derive(Default)]
pub struct Position {
    pub next: i64,
    /// When it sent the fetch that brought it furthest.
    since: Time,
}

impl Position {
    pub const fn advance(&mut self, end: i64, sent: Time) {
        if end > self.next {
            self.next = end;
            self.since = sent;
        }
    }

    /// A new record has got this offset. If that was read before, the log has lost its tail: the consumer goes back.
    pub fn written(&mut self, offset: i64) -> Verdict {
        let next = self.next;
        self.next = next.min(offset);
        demand(offset >= next, OFFSET_REUSED, format_args!("at least {next}"))
            .unless(&[Excuse::Loss, Excuse::FormerLeaderEarlier], self.since)
    }
}

#[derive(Default)]
pub struct TransactionModel {
    /// Each transaction with the time at which it began.
    transactions: Vec<(TransactionOutcome, Time)>,
    /// The number of the last record.
    numbered: u64,
    /// The acknowledged records that have not been read, by partition and offset.
    unread: SortedMap<(i32, i64), u64>,
}

impl TransactionModel {
    /// Begins a transaction, and returns its number.
    pub fn begin(&mut self, now: Time) -> usize {
        self.transactions.push((TransactionOutcome::Uncommitted, now));
        self.transactions.len() - 1
    }

    pub fn decide(&mut self, transaction: usize, outcome: TransactionOutcome) {
        self.transactions[transaction].0 = outcome;
    }

    /// The number for a new record of a transaction.
    pub fn number(&mut self, transaction: usize) -> u64 {
        self.numbered += 1;
        ((transaction as u64) << WITHIN) | (self.numbered % (1 << WITHIN))
    }

    pub(crate) fn record_acknowledgement(&mut self, partition: i32, offset: i64, number: u64) {
        self.unread.insert((partition, offset), number);
    }

    /// After an unexpected response nothing is known of the transactions so far.
    pub fn forget(&mut self) {
        self.unread.clear();
        for (_, began) in &mut self.transactions {
            *began = Time::ZERO;
        }
    }

    /// A consumer has got a record, which it returns or drops as aborted.
    pub fn read(&mut self, partition: i32, offset: i64, number: u64, is_returned: bool) -> Verdict {
        let acknowledged = self.unread.remove(&(partition, offset)).unwrap_or(number);
        let known = usize::try_from(number >> WITHIN).ok().and_then(|at| self.transactions.get_mut(at));
        let Some((outcome, began)) = known.filter(|(_, began)| *began > Time::ZERO) else { return Ok(()) };
        same(&number, &acknowledged, ACKNOWLEDGED_RECORD_CHANGED).unless(COMMITTED, *began)?;
        if *outcome == TransactionOutcome::Unknown {
            *outcome = if is_returned { TransactionOutcome::Committed } else { TransactionOutcome::Uncommitted };
        }
        let rule = if is_returned { UNCOMMITTED_VISIBLE } else { COMMITTED_ABORTED };
        let verdict = demand(
            is_returned == (*outcome == TransactionOutcome::Committed),
            rule,
            format_args!("offset {offset} as {}", Plain(outcome)),
        );
        verdict.unless(COMMITTED, *began)
    }

    /// A consumer has read everything below this offset.
    pub fn has_read(&self, partition: i32, end: i64) -> Verdict {
        let Some(((_, offset), number)) = self.unread.range((partition, 0)..(partition, end)).next() else {
            return Ok(());
        };
        let began = self.transactions[(number >> WITHIN) as usize].1;
        demand(false, TRANSACTION_RECORD_GONE, format_args!("a record at {offset}")).unless(COMMITTED, began)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_transaction_is_visible_as_a_whole_and_only_if_it_may_be_committed() {
        let reads = |outcome, are_returned: [bool; 2]| {
            let mut model = TransactionModel::default();
            let transaction = model.begin(Time(1));
            model.decide(transaction, outcome);
            are_returned.into_iter().all(|is_returned| {
                let number = model.number(transaction);
                model.read(0, 5, number, is_returned).is_ok()
            })
        };
        let seen = [[true, true], [true, false], [false, true], [false, false]];
        assert_eq!(seen.map(|seen| reads(TransactionOutcome::Committed, seen)), [true, false, false, false]);
        assert_eq!(seen.map(|seen| reads(TransactionOutcome::Uncommitted, seen)), [false, false, false, true]);
        assert_eq!(seen.map(|seen| reads(TransactionOutcome::Unknown, seen)), [true, false, false, true]);
    }

    #[test]
    fn a_write_below_the_position_needs_a_loss_since_that_was_reached() {
        let mut position = Position::default();
        position.advance(8, Time(100));
        position.advance(8, Time(200));
        assert!(position.written(8).is_ok());
        assert_eq!(position.written(7).err().map(|violation| violation.since_ns), Some(100));
        assert_eq!(position.next, 7);
    }

    #[test]
    fn an_acknowledged_record_must_be_read() {
        let mut model = TransactionModel::default();
        let transaction = model.begin(Time(1));
        let number = model.number(transaction);
        model.record_acknowledgement(0, 5, number);
        assert_eq!([5, 6].map(|end| model.has_read(0, end).is_ok()), [true, false]);
        model.read(0, 5, number, false).unwrap();
        assert!(model.has_read(0, 6).is_ok());
    }
}
