//! [`Fetcher`] is the client side of replication. It decides which partitions to fetch from one source broker, and
//! when.
//!
//! | state of a partition | what ends it |
//! |---|---|
//! | busy with an append or a truncation | the log completes the operation |
//! | ready | the partition is fetched |
//! | delayed, after an error or a failed request | `replica.fetch.backoff.ms` has passed |
//! | out of range, or without a fetch offset | the leader's log start and end offsets are known |
//! | failed, after an invalid response or an error such as FENCED_LEADER_EPOCH | the partition gets a new leader epoch |
//!
//! Only one Fetch is in flight at a time, and none is sent while a partition is busy. The request would leave that
//! partition out, and the leader might hold it for the maximum wait time. Partitions that returned data move to the end
//! of the fetch order, so that a size limit cannot starve the others.
//!
//! In a fetch session (KIP-227), a Fetch lists only the partitions whose position has changed and those that the leader
//! should forget. Unchanged partitions cost no work here. The leader's side is [`SessionCache`](crate::SessionCache).

mod order;
mod session;
#[cfg(test)]
mod tests;

use std::ops::Range;
use std::time::Duration;

use collections::{SortedMap, SortedSet, StableSort};
use instrument::{Timer, TimerKind, inject};
use protocol::{ErrorCode, LeaderEpoch, Monotonic, Now};

use crate::partition::FetchPosition;
use crate::session::SessionId;
pub use order::{FetchOrder, FetchPart};
use session::ClientSession;

const BACKOFF_TIMER: Timer =
    Timer::of(TimerKind::Repeat, "replica.fetch.backoff.ms", "a follower's next fetch after an error");
const THROTTLE_TIMER: Timer = Timer::fixed(TimerKind::Delay, "replication throttling");

/// The configuration of a fetcher.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct FetcherConfig {
    /// `replica.fetch.backoff.ms`.
    pub backoff: Duration,
}

/// The result of a Fetch for a partition.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum FetchOutcome {
    /// The response has no records.
    Empty,
    /// The response has records.
    Data,
    /// The response has a diverging epoch.
    Diverging,
    /// The response has an error code for the partition.
    Error(ErrorCode),
}

/// An input to a fetcher.
#[derive(Clone, PartialEq, Eq, Debug)]
pub enum FetcherEvent<K> {
    /// Start fetching a partition from this broker, or update its position. No request is sent until the driver has
    /// reported all simultaneous changes and sends [`FetcherEvent::Tick`].
    Follow {
        partition: K,
        /// The current leader epoch of the partition.
        leader_epoch: LeaderEpoch,
        /// The position of the next fetch, or `None` while the log is busy.
        position: Option<FetchPosition>,
    },
    /// Stop fetching a partition from this broker.
    Unfollow { partition: K },
    /// The Fetch response has arrived. Partitions that it leaves out are unchanged.
    Answered {
        /// The session id in the response, or 0 if there is no session.
        session: SessionId,
        /// The result for each partition in the response. A faulty leader may include partitions that were not
        /// requested.
        answers: Vec<(K, FetchOutcome)>,
    },
    /// The Fetch response has a top-level error code.
    Refused(ErrorCode),
    /// The Fetch got no response, because of a connection failure or a timeout.
    Failed,
    /// The request of [`FetcherEffect::AskRange`] has finished.
    Ranged {
        partition: K,
        /// True if the log was adjusted to the leader's offsets, and false if the request failed.
        known: bool,
    },
    /// An append to the partition has failed. Delay its next fetch by the backoff time.
    Rest { partition: K },
    /// The leader's response for a partition was invalid. Stop fetching it until its leader epoch changes.
    Mistrusted { partition: K },
    /// The time of [`Fetcher::deadline`] has come, or the driver has finished a series of `Follow` events.
    Tick,
}

/// A request that the driver must send to the source broker.
#[derive(Clone, PartialEq, Eq, Debug)]
pub enum FetcherEffect<K> {
    /// Send a Fetch.
    Send(FetchOrder<K>),
    /// Ask for the leader's log start and end offsets with ListOffsets.
    AskRange(FetchPart<K>),
}

/// The fetcher for one source broker. `K` identifies a partition.
#[derive(Clone, Debug)]
pub struct Fetcher<K> {
    config: FetcherConfig,
    partitions: SortedMap<K, FetchState>,
    next_rank: u64,
    /// The state that the leader's fetch session has once the Fetch in flight is processed.
    session: ClientSession<K>,
    in_flight: bool,
    /// The partitions that the next Fetch lists, by rank. Invariant: these are the ready partitions whose position
    /// differs from that in `session`.
    listed: SortedMap<u64, K>,
    /// The partitions that the next Fetch removes from the session. Invariant: these are the partitions in `session`
    /// that are not ready.
    forgotten: SortedSet<K>,
    /// Invariant: the number of partitions in [`Status::Fetching`] without a position.
    busy_count: usize,
    /// Invariant: the partitions in [`Status::DelayedUntil`], ordered by the end of the delay.
    delayed: SortedSet<(Monotonic, K)>,
    /// The period of the last delay that replication throttling caused.
    throttled: Option<Range<Monotonic>>,
}

/// The fetcher's state for one partition.
#[derive(Clone, Copy, Debug)]
struct FetchState {
    leader_epoch: LeaderEpoch,
    position: Option<FetchPosition>,
    status: Status,
    /// The partition's place in the fetch order. Invariant: no two partitions have the same rank.
    rank: u64,
}

impl FetchState {
    fn is_busy(&self) -> bool {
        self.status == Status::Fetching && self.position.is_none()
    }

    /// The position to fetch from, or `None` if the partition is not ready.
    fn ready_position(&self) -> Option<FetchPosition> {
        if self.status == Status::Fetching { self.position } else { None }
    }
}

#[derive(Clone, Copy, PartialEq, Eq, Debug)]
enum Status {
    Fetching,
    DelayedUntil(Monotonic),
    OutOfRange,
    Failed,
}

impl<K: Copy + Ord + std::fmt::Debug> Fetcher<K> {
    /// A fetcher without partitions.
    pub const fn new(config: FetcherConfig) -> Self {
        Self {
            config,
            partitions: SortedMap::new(),
            next_rank: 0,
            session: ClientSession::new(),
            in_flight: false,
            listed: SortedMap::new(),
            forgotten: SortedSet::new(),
            busy_count: 0,
            delayed: SortedSet::new(),
            throttled: None,
        }
    }

    pub fn step(&mut self, now: Now, event: FetcherEvent<K>, out: &mut Vec<FetcherEffect<K>>) {
        match event {
            FetcherEvent::Follow { partition, leader_epoch, position } => {
                // More partitions may change at the same instant. Do not send yet, so that one Fetch has them all.
                return self.add_or_update_partition(partition, leader_epoch, position);
            }
            FetcherEvent::Unfollow { partition } => {
                // Mark the partition as failed first, which removes it from the counters and from the session.
                self.update_partition(partition, |fetch_state| fetch_state.status = Status::Failed);
                self.partitions.remove(&partition);
            }
            FetcherEvent::Answered { session, answers } => self.on_response(now, session, answers, out),
            FetcherEvent::Refused(error) => self.on_top_level_error(now, error),
            FetcherEvent::Failed => {
                self.in_flight = false;
                // The leader may or may not have processed the Fetch, so the session's state is unknown.
                let requested = self.session.reset_to_full_fetch();
                self.delay_partitions(now, requested);
            }
            FetcherEvent::Ranged { partition, known } => {
                let status =
                    if known { Status::Fetching } else { Status::DelayedUntil(now.mono + self.config.backoff) };
                self.update_partition(partition, |fetch_state| {
                    if fetch_state.status == Status::OutOfRange {
                        fetch_state.status = status;
                    }
                });
            }
            FetcherEvent::Rest { partition } => self.delay_until(partition, now.mono + self.config.backoff),
            FetcherEvent::Mistrusted { partition } => {
                self.update_partition(partition, |fetch_state| fetch_state.status = Status::Failed);
            }
            FetcherEvent::Tick => self.report_timer(now.mono),
        }

        self.maybe_send_fetch(now, out);
    }

    /// Leaves a partition out of all Fetch requests until the given time.
    pub fn delay_until(&mut self, partition: K, until: Monotonic) {
        self.update_partition(partition, |fetch_state| {
            if fetch_state.status == Status::Fetching {
                fetch_state.status = Status::DelayedUntil(until);
            }
        });
    }

    /// Like [`Self::delay_until`], for a delay that is caused by replication throttling.
    pub fn throttle(&mut self, partition: K, now: Monotonic, until: Monotonic) {
        self.throttled = Some(now..until);
        self.delay_until(partition, until);
    }

    /// Ends the delay of a partition early. A [`FetcherEvent::Tick`] must follow.
    pub fn wake(&mut self, partition: K) {
        self.update_partition(partition, |fetch_state| {
            if matches!(fetch_state.status, Status::DelayedUntil(_)) {
                fetch_state.status = Status::Fetching;
            }
        });
    }

    /// Tells the instrumentation which kind of delay has expired. This does not affect the fetcher.
    fn report_timer(&self, now: Monotonic) {
        match (self.deadline(), &self.throttled) {
            (Some(due), Some(throttle)) if due <= now && due == throttle.end => {
                THROTTLE_TIMER.ran_out(now.since(throttle.start));
            }
            (Some(due), _) if due <= now => BACKOFF_TIMER.ran_out(now.since(due) + self.config.backoff),
            _ => {}
        }
    }

    /// Whether a Fetch is in flight. If so, a [`FetcherEvent::Tick`] has no effect.
    pub const fn awaits_answer(&self) -> bool {
        self.in_flight
    }

    /// The time at which the driver must send the next [`FetcherEvent::Tick`].
    pub fn deadline(&self) -> Option<Monotonic> {
        if self.in_flight { None } else { self.delayed.first().map(|(at, _)| *at) }
    }

    /// The position from which the Fetch in flight reads a partition. An earlier Fetch of the session may have set it.
    pub fn asked(&self, partition: K) -> Option<FetchPosition> {
        if self.in_flight { self.session.position(partition) } else { None }
    }

    /// Whether no partitions are fetched from this broker.
    pub fn is_empty(&self) -> bool {
        self.partitions.is_empty()
    }

    /// Checks all invariants.
    ///
    /// # Panics
    /// If an invariant does not hold.
    pub fn check_invariants(&self) {
        let mut ranks: Vec<u64> = self.partitions.values().map(|fetch_state| fetch_state.rank).collect();
        ranks.stable_sort();
        ranks.dedup();
        assert_eq!(ranks.len(), self.partitions.len(), "two partitions have the same place: {self:?}");

        let busy_count = self.partitions.values().filter(|fetch_state| fetch_state.is_busy()).count();
        assert_eq!(self.busy_count, busy_count, "busy partitions are miscounted: {self:?}");

        let delayed = self.partitions.iter().filter_map(|(partition, fetch_state)| match fetch_state.status {
            Status::DelayedUntil(at) => Some((at, *partition)),
            _ => None,
        });
        assert_eq!(self.delayed, delayed.collect(), "resting partitions are miscounted");

        let differs = |(partition, fetch_state): (&K, &FetchState)| {
            let ready_position = fetch_state.ready_position()?;
            (self.session.position(*partition) != Some(ready_position)).then_some((fetch_state.rank, *partition))
        };
        assert_eq!(self.listed, self.partitions.iter().filter_map(differs).collect(), "what is listed is wrong");

        let is_not_ready =
            |partition: &K| self.partitions.get(partition).and_then(FetchState::ready_position).is_none();
        let forgotten: SortedSet<K> = self.session.partitions().filter(is_not_ready).collect();
        assert_eq!(self.forgotten, forgotten, "what is to be forgotten is wrong");
    }

    fn add_or_update_partition(&mut self, partition: K, leader_epoch: LeaderEpoch, position: Option<FetchPosition>) {
        let known = self.partitions.get(&partition);
        if known.is_some_and(|known| (known.leader_epoch, known.position) == (leader_epoch, position)) {
            return;
        }

        if known.is_none() {
            let rank = self.allocate_rank();
            // Insert the partition as failed, which no counter includes. The update then counts it.
            self.partitions
                .insert(partition, FetchState { leader_epoch, position: None, status: Status::Failed, rank });
            self.update_partition(partition, |fetch_state| fetch_state.status = Status::Fetching);
        }

        self.update_partition(partition, |fetch_state| {
            fetch_state.position = position;
            // A new leader epoch ends any delay or failure.
            if leader_epoch > fetch_state.leader_epoch {
                inject!(fetcher_not_updated, return);
                fetch_state.leader_epoch = leader_epoch;
                fetch_state.status = Status::Fetching;
            }
        });
    }

    fn on_response(
        &mut self,
        now: Now,
        session: SessionId,
        responses: Vec<(K, FetchOutcome)>,
        out: &mut Vec<FetcherEffect<K>>,
    ) {
        if !std::mem::take(&mut self.in_flight) {
            return;
        }

        // The response to a full Fetch must contain every requested partition, and no response may contain others.
        let mut has_session_mismatch = self.session.is_full() && responses.len() < self.session.len();
        for (partition, response) in responses {
            let Some(position) = self.session.position(partition) else {
                has_session_mismatch = true;
                continue;
            };

            match response {
                FetchOutcome::Empty | FetchOutcome::Diverging => {}
                FetchOutcome::Data => {
                    // Move the partition to the end of the fetch order.
                    let rank = self.allocate_rank();
                    self.update_partition(partition, |fetch_state| fetch_state.rank = rank);
                }
                FetchOutcome::Error(ErrorCode::OffsetOutOfRange) => {
                    if self.set_status_after_response(partition, position, Status::OutOfRange) {
                        out.push(FetcherEffect::AskRange(FetchPart { partition, position }));
                    }
                }
                FetchOutcome::Error(error) => {
                    let mut status = if needs_new_leader_epoch(error) {
                        Status::Failed
                    } else {
                        Status::DelayedUntil(now.mono + self.config.backoff)
                    };
                    inject!(fetcher_ends_at_bad_read if error == ErrorCode::CorruptMessage, status = Status::Failed);
                    inject!(fetcher_ends_at_bad_read if error == ErrorCode::KafkaStorageError, status = Status::Failed);
                    inject!(follower_rests_after_error if error == ErrorCode::UnknownLeaderEpoch, {
                        status = Status::DelayedUntil(now.mono + std::time::Duration::from_secs(5));
                    });
                    self.set_status_after_response(partition, position, status);
                }
            }
        }

        if has_session_mismatch {
            // The two sides disagree about the session's partitions, so start again with a full Fetch.
            instrument::sometimes!("fetch_session_mistrusted");
            self.session.reset_to_full_fetch();
        } else if self.session.on_response(session) {
            return;
        }
        self.prepare_full_fetch();
    }

    /// Handles a top-level error. After a session error the fetcher immediately sends a full Fetch; after any other
    /// error it backs off.
    fn on_top_level_error(&mut self, now: Now, error: ErrorCode) {
        if !std::mem::take(&mut self.in_flight) {
            return;
        }

        match error {
            ErrorCode::FetchSessionIdNotFound => {
                self.session.discard();
            }
            ErrorCode::InvalidFetchSessionEpoch | ErrorCode::FetchSessionTopicIdError => {
                self.session.reset_to_full_fetch();
            }
            _ => {
                let requested = self.session.reset_to_full_fetch();
                return self.delay_partitions(now, requested);
            }
        }

        instrument::sometimes!("full_fetch_after_error");
        self.prepare_full_fetch();
    }

    /// Delays all `requested` partitions by the backoff time, because the source broker has a problem.
    fn delay_partitions(&mut self, now: Now, requested: SortedMap<K, FetchPosition>) {
        let until = now.mono + self.config.backoff;
        self.prepare_full_fetch();
        for (partition, position) in requested {
            self.set_status_after_response(partition, position, Status::DelayedUntil(until));
        }
    }

    /// Prepares a full Fetch, which lists all partitions that are ready.
    fn prepare_full_fetch(&mut self) {
        self.forgotten.clear();
        let ready = self.partitions.iter().filter(|(_, fetch_state)| fetch_state.ready_position().is_some());
        self.listed = ready.map(|(partition, fetch_state)| (fetch_state.rank, *partition)).collect();
    }

    /// Sets the state of a partition after a response, unless its leader epoch has changed since the request was sent.
    /// Returns whether the state was set.
    fn set_status_after_response(&mut self, partition: K, requested: FetchPosition, status: Status) -> bool {
        let is_same_epoch =
            self.partitions.get(&partition).is_some_and(|known| known.leader_epoch == requested.leader_epoch);
        if is_same_epoch {
            self.update_partition(partition, |fetch_state| fetch_state.status = status);
        }
        inject!(old_answer_fails_partition if !is_same_epoch, {
            self.update_partition(partition, |fetch_state| fetch_state.status = status);
        });
        is_same_epoch
    }

    /// Applies `change` to a partition, and keeps the counters and sets that are derived from it up to date.
    fn update_partition(&mut self, partition: K, change: impl FnOnce(&mut FetchState)) {
        let Some(fetch_state) = self.partitions.get_mut(&partition) else { return };
        let before = *fetch_state;
        change(fetch_state);
        let after = *fetch_state;

        self.busy_count = self.busy_count + usize::from(after.is_busy()) - usize::from(before.is_busy());
        if before.status != after.status {
            if let Status::DelayedUntil(at) = before.status {
                self.delayed.remove(&(at, partition));
            }
            if let Status::DelayedUntil(at) = after.status {
                self.delayed.insert((at, partition));
            }
        }

        // The next Fetch lists the partition if the leader does not know its position, and removes it from the session
        // if it is not ready.
        if before.rank == after.rank && before.ready_position() == after.ready_position() {
            return;
        }
        self.listed.remove(&before.rank);
        match (after.ready_position(), self.session.position(partition)) {
            (Some(ready_position), known) => {
                self.forgotten.remove(&partition);
                if known != Some(ready_position) {
                    self.listed.insert(after.rank, partition);
                }
            }
            (None, Some(_)) => {
                self.forgotten.insert(partition);
            }
            (None, None) => {}
        }
    }

    /// Returns a rank at the end of the fetch order.
    fn allocate_rank(&mut self) -> u64 {
        self.next_rank += 1;
        self.next_rank
    }

    /// Requests the leader's log start and end offsets for each partition that has no fetch offset, instead of fetching
    /// it.
    fn request_leader_offsets(&mut self, out: &mut Vec<FetcherEffect<K>>) {
        let without_offset = |partition: &K| {
            let position = self.partitions[partition].ready_position().filter(|position| position.offset.is_none())?;
            Some(FetchPart { partition: *partition, position })
        };
        let parts: Vec<FetchPart<K>> = self.listed.values().filter_map(without_offset).collect();
        for part in parts {
            self.update_partition(part.partition, |fetch_state| fetch_state.status = Status::OutOfRange);
            out.push(FetcherEffect::AskRange(part));
        }
    }

    fn maybe_send_fetch(&mut self, now: Now, out: &mut Vec<FetcherEffect<K>>) {
        if self.in_flight {
            return;
        }

        // Resume the partitions whose delay has ended.
        while let Some((at, partition)) = self.delayed.first().copied()
            && at <= now.mono
        {
            self.update_partition(partition, |fetch_state| fetch_state.status = Status::Fetching);
        }
        self.request_leader_offsets(out);

        // A partition that is ready is either listed or already in the session. If both are empty, there is nothing to
        // fetch.
        if self.busy_count > 0 || self.listed.is_empty() && self.session.len() == 0 {
            return;
        }

        // Pop the entries instead of taking the map, so that its allocation is reused for the next Fetch.
        let mut parts = Vec::with_capacity(self.listed.len());
        let listed = std::iter::from_fn(|| self.listed.pop_first());
        let position = |partition: &K| self.partitions[partition].ready_position().expect("it is listed");
        parts.extend(listed.map(|(_, partition)| FetchPart { partition, position: position(&partition) }));
        let order = self.session.build_request(parts, &mut self.forgotten);
        self.in_flight = true;
        out.push(FetcherEffect::Send(order));
    }
}

/// Whether a partition with this error stays failed until its leader epoch changes, instead of being retried.
const fn needs_new_leader_epoch(error: ErrorCode) -> bool {
    !matches!(
        error,
        ErrorCode::UnknownLeaderEpoch
            | ErrorCode::NotLeaderOrFollower
            | ErrorCode::UnknownTopicOrPartition
            | ErrorCode::UnknownTopicId
            | ErrorCode::InconsistentTopicId
            | ErrorCode::OffsetNotAvailable
            | ErrorCode::CorruptMessage
            | ErrorCode::KafkaStorageError
            | ErrorCode::UnknownServerError
            | ErrorCode::ReplicaNotAvailable
            | ErrorCode::LeaderNotAvailable
    )
}
