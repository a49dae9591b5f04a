//! What every operation on groups works with: the replicated state, the records that it writes, and the responses.
//!
//! [`Core::write`] changes the state at once and adds the record to the operation. The journal does the rest.

use std::sync::Arc;

use collections::SortedSet;
use instrument::{Timer, TimerKind, inject};
use metadata::Image;
use protocol::{ErrorCode, Monotonic, Now, Offset, Str, Uuid};
use rand::Rng;
use rand_chacha::ChaCha8Rng;

use crate::alarms::{Alarm, Alarms};
use crate::config::Config;
use crate::event::{Effect, GroupChange, GroupResponse};
use crate::journal::{Journal, Limits, Token, TooLarge};
use crate::record::{OffsetKey, Record};
use crate::request::{Response, TransactionEnd};
use crate::share_groups::record::ShareRecord;
use crate::share_groups::request::Response as ShareResponse;
use crate::share_groups::tables::Tables;
use crate::state::{NO_PRODUCER, State};

const COMMIT: Timer =
    Timer::of(TimerKind::Timeout, "offsets.commit.timeout.ms", "a write of the group coordinator to time out");

/// See the module's documentation.
#[derive(Debug)]
pub struct Core {
    pub now: Now,
    pub config: Config,
    pub image: Arc<Image>,
    pub state: State,
    /// The part of the replicated state that is about share groups.
    pub share: Tables,
    pub alarms: Alarms,
    /// Commits of partitions that were accepted.
    pub commits: u64,
    /// Rebalances of classic groups that have ended in an assignment.
    pub rebalances: u64,
    /// Whether the response to every heartbeat waits until all records so far are committed.
    pub(crate) heartbeats_wait: bool,
    /// For injected bugs: whether it found records at its election, and whether it has seen a topic deleted.
    pub(crate) took_over: bool,
    pub(crate) saw_deletion: bool,
    /// The partitions whose refused commit still counts as pending. Only an injected bug adds any.
    pub(crate) still_pending: SortedSet<OffsetKey>,
    random: ChaCha8Rng,
    pub(crate) journal: Journal<Effect>,
}

impl Core {
    pub fn new(config: Config, image: Arc<Image>, now: Now, random: ChaCha8Rng) -> Self {
        // Kafka's coordinator of groups writes the sequence number 0 without a producer.
        let limits = Limits { batch: config.batch_max, wait: config.commit_timeout, sequence: 0 };
        Self {
            now,
            config,
            image,
            state: State::default(),
            share: Tables::default(),
            alarms: Alarms::default(),
            commits: 0,
            rebalances: 0,
            heartbeats_wait: false,
            took_over: false,
            saw_deletion: false,
            still_pending: SortedSet::new(),
            random,
            journal: Journal::new(limits),
        }
    }

    /// Begins to write at `start`.
    pub fn elected(&mut self, start: Offset, high_watermark: Offset) {
        self.took_over = start > Offset::ZERO;
        self.journal.elected(start);
        self.committed(high_watermark);
    }

    /// Changes the state and adds the record to the operation.
    pub fn write(&mut self, record: Record) {
        self.write_for(NO_PRODUCER, record);
    }

    /// Adds the record to the operation, which belongs to the transaction of a producer.
    pub(crate) fn write_in_transaction(&mut self, (id, epoch): (i64, i16), record: Record) {
        self.journal.in_transaction(id, epoch);
        self.write_for(id, record);
    }

    fn write_for(&mut self, producer: i64, record: Record) {
        let (key, value) = record.encode().expect("the state has only what fits into a record");
        let at = self.journal.write(key, value);
        self.state.replay(at, producer, record);
    }

    /// [`write`](Self::write) for a share group.
    pub(crate) fn write_share(&mut self, record: ShareRecord) {
        let (key, value) = record.encode().expect("the state has only what fits into a record");
        let at = self.journal.write(key, value);
        self.share.replay(at, record);
    }

    /// [`reply`](Self::reply) for a share group.
    pub(crate) fn reply_to_share(&mut self, token: Token, response: ShareResponse) {
        self.journal.reply(token, GroupResponse::Share(response));
    }

    /// Ends the transaction of a producer, as its marker says.
    pub fn end_transaction(&mut self, end: &TransactionEnd) {
        let at = self.journal.mark(end.marker(self.now.wall));
        self.state.end_transaction(at, end.producer_id, end.committed);
    }

    /// Sends a response when everything that was written so far is committed.
    pub fn reply(&mut self, token: Token, response: Response) {
        inject!(commit_before_replication if matches!(response, Response::Commit(_)), {
            return self.reply_now(token, response);
        });
        self.journal.reply(token, GroupResponse::Common(response));
    }

    /// Sends a response that depends on nothing uncommitted.
    pub(crate) fn reply_now(&mut self, token: Token, response: Response) {
        self.journal.reply_now(token, GroupResponse::Common(response));
    }

    /// Sends the response to a heartbeat that depends on nothing uncommitted.
    pub(crate) fn reply_to_heartbeat(&mut self, token: Token, response: Response) {
        if self.heartbeats_wait { self.reply(token, response) } else { self.reply_now(token, response) }
    }

    /// Whether this operation has written something.
    pub const fn has_written(&self) -> bool {
        self.journal.has_written()
    }

    pub fn report(&mut self, change: GroupChange) {
        self.journal.out.push(Effect::Report(change));
    }

    /// Ends the operation: its records join the batch. If they are too large, the state is again what it was before,
    /// and the responses say UNKNOWN_SERVER_ERROR.
    pub(crate) fn end_operation(&mut self) -> Result<(), TooLarge> {
        let ended = self.journal.end_operation(self.now);
        if ended.is_err() {
            self.state.revert(self.journal.next().plus(-1));
            self.share.revert(self.journal.next().plus(-1));
        }
        ended
    }

    /// Asks the host to append the operations that have ended.
    pub fn flush(&mut self) {
        self.journal.flush();
    }

    /// Whether no operation waits for [`flush`](Self::flush).
    pub fn is_flushed(&self) -> bool {
        self.journal.is_flushed()
    }

    /// Everything below `high_watermark` is committed.
    pub fn committed(&mut self, high_watermark: Offset) {
        if self.journal.committed(high_watermark) {
            self.state.commit(high_watermark.plus(-1));
            self.share.commit(high_watermark.plus(-1));
        }
    }

    /// Responds to the requests whose commit takes too long. What they wrote may be committed later.
    pub fn give_up(&mut self) {
        if self.journal.give_up(self.now) > 0 {
            instrument::sometimes!("group_commit_timed_out");
            COMMIT.ran_out(self.config.commit_timeout);
        }
    }

    /// The log refused the records from `from` on: the state goes back, and nothing that waited has happened.
    pub(crate) fn append_failed(&mut self, from: Offset) {
        self.journal.append_failed(from);
        self.state.revert(from.plus(-1));
        self.share.revert(from.plus(-1));
    }

    /// Responds to all requests that wait.
    pub(crate) fn refuse_all(&mut self, error: ErrorCode) {
        self.journal.refuse_all(error);
    }

    /// When a commit takes too long, or an alarm rings.
    pub fn deadline(&self) -> Option<Monotonic> {
        self.journal.deadline().into_iter().chain(self.alarms.first()).min()
    }

    pub fn alarm(&mut self, at: Monotonic, alarm: Alarm) {
        self.alarms.set(at, alarm);
    }

    /// A new id for a member: the name and a random UUID, as in Kafka.
    pub fn member_id(&mut self, name: &str) -> Str {
        let id = self.uuid().0.map(|byte| format!("{byte:02x}")).concat();
        // The whole id must fit into a string of the protocol.
        let name: String = name.chars().take(8_000).collect();
        let parts = [&id[..8], &id[8..12], &id[12..16], &id[16..20], &id[20..]];
        Str::from(format!("{name}-{}", parts.join("-")))
    }

    pub fn uuid(&mut self) -> Uuid {
        let mut bytes = [0; 16];
        self.random.fill_bytes(&mut bytes);
        bytes[6] = bytes[6] & 0x0f | 0x40;
        bytes[8] = bytes[8] & 0x3f | 0x80;
        Uuid(bytes)
    }

    pub const fn next_offset(&self) -> Offset {
        self.journal.next()
    }

    pub const fn high_watermark(&self) -> Offset {
        self.journal.high_watermark()
    }

    pub fn waiting(&self) -> usize {
        self.journal.waiting()
    }

    pub fn check_invariants(&self) {
        self.journal.check_invariants();
        self.state.check_invariants();
        self.share.check_invariants();
    }
}
