//! Serves Fetch for one partition: reads records, and places a watch if the request has to wait for more.

use std::ops::Range;

use instrument::inject;
use log::AbortedTransaction;
use protocol::{Chunks, ErrorCode, NodeId, Offset};
use replication::{Event, FetchEnd, FetchFrom, FetchPlan, FollowerFetch, PartRead, ReadLimit, WatchKind};
use runtime::{Fact, Observation, Work};
use storage::{ReadData, Reading, Ticket};

use super::state::HostedPartition;
use super::waiting::{FetchWait, Purpose, ReadWait, Waiter};
use crate::shard::context::{Context, NewWatch};
use crate::shard::requests::fetch::{Fetch, FetchPart, FetchReply, PartData, ReplyTo};

impl HostedPartition {
    /// Reads one partition of a request. Returns how many bytes to subtract from the request's `budget`, and the token
    /// of the watch if one was placed. With `min_one`, the first batch is returned even if it exceeds the size limits.
    pub fn fetch(
        &mut self,
        ctx: &mut Context,
        fetch: &Fetch<ReplyTo>,
        part: &FetchPart,
        budget: usize,
        min_one: bool,
    ) -> (usize, Option<replication::Token>) {
        let mut data = PartData::unread(part);
        let Some((limit, kind)) = self.plan_read(ctx, fetch, part, &mut data) else {
            ctx.reply(&fetch.reply, FetchReply::Read(data));
            return (0, None);
        };

        let offset = part.from.offset;
        let max_bytes = part.max_bytes.min(budget);
        let reading = match fetch.reply {
            ReplyTo::SharePartition(_) => self.log.read(offset, limit, max_bytes as u64, min_one),
            _ => self.log.read_to_send(offset, limit, max_bytes as u64, min_one),
        };
        self.record_follower_fetch(ctx, fetch, part);

        let (reserved_bytes, watched) = match reading {
            Err(error) => {
                tracing::warn!(partition = %self.name, %error, "read failed");
                data.error = ErrorCode::KafkaStorageError;
                ctx.reply(&fetch.reply, FetchReply::Read(data));
                (0, false)
            }
            // The size of a pending read is not known, so the whole budget is reserved for it.
            Ok(Reading::Pending(ticket)) => {
                (max_bytes.max(1), self.wait_for_disk_read(fetch, part, data, (limit, kind), ticket))
            }
            Ok(Reading::Ready(read)) => {
                let bytes = read.records.len();
                self.record_bytes_out(ctx, &read, part.from.replica, data.high_watermark);
                if self.stop_waiting_for_throttled(ctx, &read, part.from.replica, data.high_watermark) {
                    self.run(ctx, Event::Tick);
                }
                data.aborted = part.from.read_committed.then(|| self.aborted_transactions(offset, &read));
                inject!(delayed_fetch_omits_aborted if !fetch.is_first_read, data.aborted.take_if(|it| !it.is_empty()));
                self.refuse_gap_before_undecided(&part.from, &read, &mut data);
                data.set_records(read, limit, part.max_bytes);
                (bytes, self.reply_from_memory(ctx, fetch, part, data, kind))
            }
        };
        if !watched {
            return (reserved_bytes, None);
        }

        let wait = FetchWait {
            request: fetch.request,
            part: part.part,
            offset,
            max_bytes: part.max_bytes,
            min_bytes: fetch.min_bytes,
            kind,
            reply: fetch.reply.clone(),
        };
        (reserved_bytes, Some(self.delay_fetch(ctx, wait, limit.plus(1))))
    }

    /// Validates the request and fills in the offsets and the error of `data`. Returns the offset up to which the log
    /// may be read, and the kind of watch that waits for that offset to advance. Returns `None` if `data` is complete
    /// without a read.
    fn plan_read(
        &mut self,
        ctx: &mut Context,
        fetch: &Fetch<ReplyTo>,
        part: &FetchPart,
        data: &mut PartData,
    ) -> Option<(Offset, WatchKind)> {
        let FetchFrom { offset, current_leader_epoch: epoch, .. } = part.from;
        match self.machine.plan_fetch(&part.from, fetch.is_first_read) {
            Err(error) => {
                if matches!(error, ErrorCode::FencedLeaderEpoch | ErrorCode::UnknownLeaderEpoch) {
                    ctx.env.observe(Observation::EpochRefused {
                        partition: self.name.clone(),
                        asked: epoch,
                        known: self.view.leader_epoch,
                    });
                }
                data.error = error;
                None
            }
            // An outdated follower would be told to discard its whole log. But this leader's log is corrupt, so the
            // follower may have the only intact copy of a batch and must keep it.
            Ok(FetchPlan::Diverging { diverging, .. })
                if diverging.end == Offset::ZERO
                    && self.machine.is_outdated(&part.from)
                    && self.log.first_corrupt_segment().is_some_and(|base| base < offset) =>
            {
                data.error = ErrorCode::KafkaStorageError;
                None
            }
            Ok(FetchPlan::Diverging { diverging, high_watermark, last_stable_offset, log_start_offset }) => {
                if diverging.end == Offset::ZERO && self.machine.is_outdated(&part.from) {
                    tracing::info!(
                        partition = %self.name, follower = %part.from.replica, %offset,
                        "a follower must replicate the whole log again, because compaction may have removed markers \
                         or tombstones that it lacks"
                    );
                } else {
                    ctx.env.observe(Observation::EpochEnd {
                        partition: self.name.clone(),
                        asked: part.from.last_fetched_epoch,
                        epoch: diverging.epoch,
                        end: diverging.end,
                    });
                }

                data.high_watermark = high_watermark;
                data.last_stable_offset = last_stable_offset;
                data.log_start_offset = log_start_offset;
                data.diverging = Some(diverging);
                inject!(diverging_fetch_counts, self.record_follower_fetch(ctx, fetch, part));
                None
            }
            Ok(FetchPlan::Read { limit, kind, high_watermark, last_stable_offset, log_start_offset }) => {
                assert!(epoch.is_none() || epoch == self.view.leader_epoch, "{}: a read for epoch {epoch}", self.name);
                data.high_watermark = high_watermark;
                data.last_stable_offset = last_stable_offset;
                data.log_start_offset = log_start_offset;

                if !fetch.same_rack_brokers.is_empty()
                    && let Some(preferred) = self.machine.preferred_replica(&fetch.same_rack_brokers, offset)
                {
                    data.preferred = preferred;
                    return None;
                }

                let follower = part.from.replica;
                if offset < limit && self.is_throttled(ctx, follower) {
                    // Record the follower's position first: if it has just caught up, it is no longer throttled.
                    self.record_follower_fetch(ctx, fetch, part);
                    if self.is_throttled(ctx, follower) {
                        ctx.env.report(Fact::FollowerThrottled { partition: self.name.clone(), follower });
                        // New records do not wake the fetch, so the partition is read again only after its maximum
                        // wait.
                        data.read.end = FetchEnd::Waits;
                        return None;
                    }
                }

                if part.from.read_committed
                    && let Some(undecided) = self.log.undecided_offsets()
                {
                    // The outcome of the transactions in this range is unknown until the log is repaired, so a response
                    // could omit an aborted transaction.
                    if undecided.contains(&offset) {
                        *data = PartData { error: self.corruption_error(), ..PartData::unread(part) };
                        return None;
                    }
                    if offset < undecided.start {
                        return Some((limit.min(undecided.start), watch_kind(kind)));
                    }
                }

                inject!(roll_exposes_uncommitted if kind == ReadLimit::HighWatermark && offset == limit, {
                    let is_leader = self.view.role == replication::Role::Leader;
                    let has_uncommitted = is_leader && limit < self.view.log_end_offset;
                    if has_uncommitted && self.log.segment_sizes().any(|(end, _)| end == limit) {
                        return Some((self.view.log_end_offset, watch_kind(kind)));
                    }
                });
                Some((limit, watch_kind(kind)))
            }
        }
    }

    /// Whether the leader's replication quota throttles this follower. An in-sync replica is never throttled.
    fn is_throttled(&self, ctx: &Context, replica: NodeId) -> bool {
        if replica.is_none() || !ctx.leader_throttle.listed.contains(&self.id) {
            return false;
        }
        let mut is_in_sync = self.machine.may_wait_for(ctx.now, replica);
        inject!(throttle_holds_isr, is_in_sync = false);
        !is_in_sync && ctx.leader_throttle.exceeded_until(ctx.now.mono).is_some()
    }

    /// Lets the high watermark pass a follower outside the ISR that still lags after `read`, if the leader or the
    /// follower may throttle it. Otherwise the quota would delay producers. Returns whether the state machine needs a
    /// tick.
    pub(crate) fn stop_waiting_for_throttled(
        &mut self,
        ctx: &Context,
        read: &ReadData,
        replica: NodeId,
        high_watermark: Offset,
    ) -> bool {
        if replica.is_none() || read.end >= high_watermark {
            return false;
        }
        let may_be_throttled =
            ctx.leader_throttle.listed.contains(&self.id) || ctx.follower_throttle.topics.contains(&self.id.topic_id);
        if may_be_throttled && !self.view.maximal_isr.contains(&replica) && self.machine.may_wait_for(ctx.now, replica)
        {
            instrument::guards::acted("throttled-follower", &self.name);
        }
        may_be_throttled && self.machine.stop_waiting_for(replica)
    }

    /// Stores `data` until the disk has completed the read. Returns whether the request needs a watch.
    fn wait_for_disk_read(
        &mut self,
        fetch: &Fetch<ReplyTo>,
        part: &FetchPart,
        mut data: PartData,
        (limit, kind): (Offset, WatchKind),
        ticket: Ticket,
    ) -> bool {
        // The watch is needed because the read may find no records, if compaction has removed all of them up to the
        // limit.
        let watched = fetch.may_wait && fetch.is_first_read && part.place.is_none();
        data.watched = watched;

        let mut read = ReadWait {
            data,
            from: part.from,
            place: part.place,
            kind,
            committed_from: part.from.read_committed.then_some(part.from.offset),
            limit,
            max_bytes: part.max_bytes,
            reply: fetch.reply.clone(),
        };
        inject!(delayed_fetch_omits_aborted if !fetch.is_first_read, read.committed_from = None);
        self.tickets.insert(ticket, Purpose::Read(Box::new(read)));
        watched
    }

    /// Replies to the request with the records that the disk has read.
    pub(super) fn reply_from_disk(&mut self, ctx: &mut Context, wait: ReadWait, read: ReadData) {
        let ReadWait { mut data, from, place, kind, committed_from, limit, max_bytes, reply } = wait;
        self.record_bytes_out(ctx, &read, from.replica, data.high_watermark);
        if self.stop_waiting_for_throttled(ctx, &read, from.replica, data.high_watermark) {
            self.enqueue(Event::Tick);
        }
        data.aborted = committed_from.map(|offset| self.aborted_transactions(offset, &read));
        self.refuse_gap_before_undecided(&from, &read, &mut data);
        data.set_records(read, limit, max_bytes);

        // A fetch session that got no records must learn of later changes, so it is parked here. If the partition has
        // changed during the read, the request is answered immediately instead.
        if let Some(place) = place
            && data.read.end == FetchEnd::Waits
            && data.records.is_empty()
        {
            instrument::sometimes!("disk_read_found_no_records");
            let plan = self.machine.plan_fetch(&from, false);
            let is_unchanged = matches!(plan, Ok(FetchPlan::Read { limit: now, .. }) if now == limit);
            if is_unchanged && ctx.sessions.last_fetch(place).is_some() {
                self.park_session(ctx, place, &from, kind, (data.high_watermark, data.log_start_offset));
            } else {
                data.read.end = FetchEnd::AtOnce;
            }
        }
        ctx.reply(&reply, FetchReply::Read(data));
    }

    /// A `read_committed` consumer cannot pass offsets whose transactions have an unknown outcome. If only a gap lies
    /// before them, it gets the error there, and not an empty response that it would ask for again and again.
    fn refuse_gap_before_undecided(&self, from: &FetchFrom, read: &ReadData, data: &mut PartData) {
        let reaches = |undecided: Range<Offset>| from.offset < undecided.start && read.end >= undecided.start;
        if from.read_committed && read.records.is_empty() && self.log.undecided_offsets().is_some_and(reaches) {
            data.error = self.corruption_error();
        }
    }

    /// Replies with `data`, whose records were in memory. A fetch session that got no records is parked at this
    /// partition. Returns whether the request needs a watch.
    fn reply_from_memory(
        &mut self,
        ctx: &mut Context,
        fetch: &Fetch<ReplyTo>,
        part: &FetchPart,
        mut data: PartData,
        kind: WatchKind,
    ) -> bool {
        let waits = data.read.end == FetchEnd::Waits;
        match part.place {
            Some(place) if waits && data.records.is_empty() => {
                self.park_session(ctx, place, &part.from, kind, (data.high_watermark, data.log_start_offset));
            }
            Some(_) => {}
            None => {
                data.watched = fetch.may_wait && fetch.is_first_read && waits && data.read.readable < fetch.min_bytes
            }
        }
        let watched = data.watched;
        ctx.reply(&fetch.reply, FetchReply::Read(data));
        watched
    }

    /// Reports a follower's fetch offset to the state machine. Only the first read of a request counts.
    fn record_follower_fetch(&mut self, ctx: &mut Context, fetch: &Fetch<ReplyTo>, part: &FetchPart) {
        let FetchFrom { replica, broker_epoch, offset, .. } = part.from;
        if fetch.is_first_read && !replica.is_none() && self.machine.counts_fetch(&part.from, part.log_start_offset) {
            let follower = FollowerFetch { replica, broker_epoch, offset, log_start_offset: part.log_start_offset };
            self.run(ctx, Event::FollowerFetch(follower));
            self.mark_other_sessions_changed(ctx, replica, part.place);
        }
    }

    /// The aborted transactions that overlap `read`, for a `read_committed` consumer that fetches from the offset
    /// `from`.
    pub fn aborted_transactions(&self, from: Offset, read: &ReadData) -> Vec<AbortedTransaction> {
        if read.records.is_empty() {
            return Vec::new();
        }
        self.log.aborted().overlapping(from..read.end).copied().collect()
    }

    /// Counts the bytes sent to a consumer or a follower. Reads by consumers are also reported to observers.
    pub(crate) fn record_bytes_out(&mut self, ctx: &Context, read: &ReadData, replica: NodeId, high_watermark: Offset) {
        ctx.env.charge_for(Work::Read, 0, read.records.len());
        let bytes = read.records.len() as u64;
        if !replica.is_none() {
            self.traffic.replication_bytes_out += bytes;
            ctx.leader_throttle.add(ctx.now.mono, self.id, read.records.len());
            return;
        }

        self.traffic.bytes_out += bytes;
        if bytes > 0 && ctx.env.observed() {
            ctx.env.observe(Observation::Served {
                partition: self.name.clone(),
                from: read.start,
                to: read.end,
                high_watermark,
                leader_epoch: self.view.leader_epoch,
            });
        }
    }

    /// Delays a fetch until the offset up to which it may read has reached `offset`.
    pub(crate) fn delay_fetch(&mut self, ctx: &mut Context, wait: FetchWait, offset: Offset) -> replication::Token {
        let token = ctx.token();
        let kind = wait.kind;
        self.waiters.insert(token, Waiter::Fetch(wait));
        self.run(ctx, Event::Watch { token, kind, offset });
        token
    }

    pub fn unwatch(&mut self, ctx: &mut Context, token: replication::Token) {
        if self.waiters.remove(&token).is_some() {
            self.run(ctx, Event::Unwatch { token });
        }
    }

    /// Tells a delayed fetch how many bytes it can read, after its read limit has advanced. Places a new watch if that
    /// is still less than `min_bytes`.
    pub(crate) fn wake_fetch(&mut self, ctx: &mut Context, wait: FetchWait) {
        let limit = match wait.kind {
            WatchKind::LogEnd => self.view.log_end_offset,
            WatchKind::LastStable => self.view.last_stable_offset,
            _ => self.view.high_watermark,
        };
        if wait.min_bytes <= 1 {
            ctx.reply(&wait.reply, FetchReply::Moved { part: wait.part, readable: 1 });
            return;
        }
        // If the records are no longer all in memory, assume that there are enough of them.
        let readable = match self.log.read_in_memory(wait.offset, limit, wait.max_bytes as u64) {
            Some(read) if read.end >= limit => read.records.len(),
            _ => wait.min_bytes,
        };
        ctx.reply(&wait.reply, FetchReply::Moved { part: wait.part, readable });

        if readable < wait.min_bytes {
            let token = ctx.token();
            let kind = wait.kind;
            ctx.watches.push(NewWatch { request: wait.request, partition: self.id, token });
            self.waiters.insert(token, Waiter::Fetch(wait));
            self.enqueue(Event::Watch { token, kind, offset: limit.plus(1) });
        }
    }
}

const fn watch_kind(limit: ReadLimit) -> WatchKind {
    match limit {
        ReadLimit::LogEnd => WatchKind::LogEnd,
        ReadLimit::HighWatermark => WatchKind::HighWatermark,
        ReadLimit::LastStable => WatchKind::LastStable,
    }
}

impl PartData {
    /// An empty result with no error and unknown offsets.
    pub(crate) fn unread(part: &FetchPart) -> Self {
        Self {
            part: part.part,
            read: PartRead { end: FetchEnd::AtOnce, readable: 0 },
            error: ErrorCode::None,
            high_watermark: Offset::NONE,
            last_stable_offset: Offset::NONE,
            log_start_offset: Offset::NONE,
            aborted: None,
            diverging: None,
            preferred: NodeId::NONE,
            records: Chunks::new(),
            watched: false,
        }
    }

    /// Stores the records of a read. If they end before `limit` (at a size limit or at the end of a segment), the
    /// request is answered immediately, because waiting would not add any.
    fn set_records(&mut self, read: ReadData, limit: Offset, max_bytes: usize) {
        let reaches_limit = read.end >= limit || read.records.is_empty() && read.start >= limit;
        self.read = if reaches_limit {
            PartRead { end: FetchEnd::Waits, readable: read.records.len().min(max_bytes.max(1)) }
        } else {
            PartRead { end: FetchEnd::AtOnce, readable: read.records.len() }
        };
        self.records = read.records;
    }
}

impl ReadWait {
    /// Replies to the request with an error.
    pub fn fail(mut self, ctx: &mut Context, error: ErrorCode) {
        self.data.error = error;
        self.data.high_watermark = Offset::NONE;
        self.data.last_stable_offset = Offset::NONE;
        self.data.log_start_offset = Offset::NONE;
        ctx.reply(&self.reply, FetchReply::Read(self.data));
    }
}
