//! What every operation works with: the replicated state, the records that it writes, and the responses.

use std::collections::VecDeque;
use std::sync::Arc;

use instrument::{Timer, TimerKind, inject};
use metadata::Image;
use metadata::feature::TRANSACTION_VERSION;
use protocol::{ErrorCode, Monotonic, Now, Offset, Str};

use super::config::Config;
use super::event::Effect;
use super::record::{Transaction, encode};
use super::request::Response;
use super::table::{Found, Table};
use crate::journal::{Journal, Limits, Oversized, Token};

const COMMIT: Timer =
    Timer::of(TimerKind::Timeout, "request.timeout.ms", "a write of the transaction coordinator to time out");

/// See the module's documentation.
#[derive(Debug)]
pub struct Core {
    pub now: Now,
    pub config: Config,
    pub image: Arc<Image>,
    pub table: Table,
    /// An id that no producer has.
    pub spare_id: Option<i64>,
    /// Whether a partition may join a transaction whose last record is not committed.
    pub joins_early: bool,
    /// Only for an injected bug: whether a topic was deleted.
    pub(crate) saw_deletion: bool,
    /// The ids that the uncommitted records change, in the order of the log.
    uncommitted: VecDeque<(Offset, Str)>,
    /// The end of the log at the election.
    start: Offset,
    journal: Journal<Effect>,
}

impl Core {
    pub fn new(config: Config, image: Arc<Image>, now: Now) -> Self {
        // Kafka's coordinator of transactions writes no sequence number.
        let limits = Limits { batch: config.batch_max, wait: config.append_timeout, sequence: -1 };
        Self {
            now,
            config,
            image,
            table: Table::default(),
            spare_id: None,
            joins_early: true,
            saw_deletion: false,
            uncommitted: VecDeque::new(),
            start: Offset::ZERO,
            journal: Journal::new(limits),
        }
    }

    pub fn configure(&mut self, config: Config) {
        self.journal.set_batch_max(config.batch_max);
        self.config = Config { hold: self.config.hold, ..config };
    }

    pub const fn take_oversized(&mut self) -> Option<Oversized> {
        self.journal.oversized.take()
    }

    /// The level of `transaction.version` of the cluster.
    pub fn level(&self) -> i16 {
        self.image.features().get(TRANSACTION_VERSION).copied().unwrap_or(0)
    }

    /// Changes a transactional id, or removes it, and adds the record to the operation.
    pub fn write(&mut self, id: Str, next: Option<Transaction>) {
        let before = self.table.newest(&id).map(|transaction| transaction.phase);
        let is_legal = match (before, next.as_ref().map(|transaction| transaction.phase)) {
            (Some(before), Some(next)) => before.may_become(next),
            (Some(before), None) => before.is_idle(),
            (None, next) => next == Some(super::record::Phase::Empty),
        };
        assert!(is_legal, "{id} cannot become {next:?} after {before:?}");
        let (key, value) = encode(&id, next.as_ref(), i16::from(self.level() > 0)).expect("names come from requests");
        let at = self.journal.write(key, value);
        self.uncommitted.push_back((at, id.clone()));
        self.table.replay(at, (id, next));
    }

    /// Sends a response when what the operation has written is committed. Without a record it is sent at once, because
    /// requests see committed states only.
    pub fn reply(&mut self, token: Token, response: Response) {
        let mut waits_for_commit = self.journal.has_written();
        inject!(txn_start_in_memory if matches!(response, Response::Add(_)), waits_for_commit = false);
        inject!(end_answered_early if matches!(response, Response::End(_)), waits_for_commit = false);
        if waits_for_commit {
            self.journal.reply(token, response);
        } else {
            self.journal.reply_now(token, response);
        }
    }

    /// Ends the operation, and says whether its record fits. If not, the state is again what it was before.
    pub(crate) fn end_operation(&mut self) -> bool {
        let fits = self.journal.end_operation(self.now).is_ok();
        if !fits {
            self.revert(self.journal.next());
        }
        fits
    }

    /// Takes back the records from `from` on. Returns the ids that they changed.
    fn revert(&mut self, from: Offset) -> Vec<Str> {
        self.table.revert(from.plus(-1));
        let kept = self.uncommitted.partition_point(|(at, _)| *at < from);
        self.uncommitted.split_off(kept).into_iter().map(|(_, id)| id).collect()
    }

    /// Begins to write at `start`. The log may end with records that are not committed.
    pub fn elected(&mut self, start: Offset) {
        self.start = start;
        self.journal.elected(start);
        self.uncommitted = self.table.records().into();
    }

    /// Whether a former coordinator may have confirmed a state of this id that is not committed here yet.
    pub(crate) fn may_be_behind(&self, id: &str) -> bool {
        self.journal.high_watermark() < self.start && matches!(self.table.find(id), Found::Changing)
    }

    /// Everything below `high_watermark` is committed. Returns the ids that have a newly committed state.
    pub fn committed(&mut self, high_watermark: Offset) -> Vec<Str> {
        if self.journal.committed(high_watermark) {
            self.table.commit(high_watermark.plus(-1));
        }
        let count = self.uncommitted.partition_point(|(at, _)| *at < high_watermark);
        self.uncommitted.drain(..count).map(|(_, id)| id).collect()
    }

    /// The log refused the records from `from` on. Returns the ids that they changed.
    pub(crate) fn append_failed(&mut self, from: Offset) -> Vec<Str> {
        self.journal.append_failed(from);
        self.revert(from)
    }

    /// Responds to the requests whose commit takes too long. Their ids go on answering CONCURRENT_TRANSACTIONS until
    /// the record is committed or refused.
    pub fn give_up(&mut self) {
        if self.journal.give_up(self.now) > 0 {
            COMMIT.ran_out(self.config.append_timeout);
        }
    }

    /// Responds to all requests that wait.
    pub(crate) fn refuse_all(&mut self, error: ErrorCode) {
        self.journal.refuse_all(error);
    }

    /// Asks the host to append the operations that have ended.
    pub fn flush(&mut self) {
        self.journal.flush();
    }

    pub fn send(&mut self, effect: Effect) {
        self.journal.out.push(effect);
    }

    /// When the first commit takes too long.
    pub fn deadline(&self) -> Option<Monotonic> {
        self.journal.deadline()
    }

    pub const fn journal(&self) -> &Journal<Effect> {
        &self.journal
    }

    pub fn take_effects(&mut self) -> Vec<Effect> {
        std::mem::take(&mut self.journal.out)
    }

    pub fn check_invariants(&self) {
        self.journal.check_invariants();
        self.table.check_invariants();
        let mut uncommitted = self.uncommitted.iter();
        assert!(uncommitted.all(|(at, _)| *at >= self.journal.high_watermark()), "a committed record was overlooked");
    }
}
