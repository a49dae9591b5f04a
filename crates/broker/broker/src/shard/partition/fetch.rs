//! Fetch at a partition: reads records, or places a watch.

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
    /// Reads one partition of a request. Returns how many bytes of the request's budget the read may take, and the
    /// watch if it placed one.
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
        self.count_follower(ctx, fetch, part);
        let (taken, watched) = match reading {
            Err(error) => {
                tracing::warn!(partition = %self.name, %error, "read failed");
                data.error = ErrorCode::KafkaStorageError;
                ctx.reply(&fetch.reply, FetchReply::Read(data));
                (0, false)
            }
            // The size of a pending read is not known, so the whole budget is reserved for it.
            Ok(Reading::Pending(ticket)) => {
                (max_bytes.max(1), self.await_read(fetch, part, data, (limit, kind), ticket))
            }
            Ok(Reading::Ready(read)) => {
                let bytes = read.records.len();
                self.served(ctx, &read, part.from.replica, data.high_watermark);
                if self.release_lagging(ctx, &read, part.from.replica, data.high_watermark) {
                    self.run(ctx, Event::Tick);
                }
                data.aborted = part.from.read_committed.then(|| self.aborted(offset, &read));
                inject!(delayed_fetch_omits_aborted if !fetch.arrives, data.aborted.take_if(|it| !it.is_empty()));
                data.filled(read, limit, part.max_bytes);
                (bytes, self.finish_read(ctx, fetch, part, data, kind))
            }
        };
        if !watched {
            return (taken, None);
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
        (taken, Some(self.watch(ctx, wait, limit.plus(1))))
    }

    /// Fills `data` with what the machine knows. Returns the offset up to which the log may be read, and the kind of
    /// watch that waits for it to advance; `None` if `data` is complete without a read.
    fn plan_read(
        &mut self,
        ctx: &mut Context,
        fetch: &Fetch<ReplyTo>,
        part: &FetchPart,
        data: &mut PartData,
    ) -> Option<(Offset, WatchKind)> {
        let FetchFrom { offset, current_leader_epoch: epoch, .. } = part.from;
        match self.machine.plan_fetch(&part.from, fetch.arrives) {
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
            // An outdated follower must keep its log while that may have the only intact copy of a batch.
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
                inject!(diverging_fetch_counts, self.count_follower(ctx, fetch, part));
                None
            }
            Ok(FetchPlan::Read { limit, kind, high_watermark, last_stable_offset, log_start_offset }) => {
                assert!(epoch.is_none() || epoch == self.view.leader_epoch, "{}: a read for epoch {epoch}", self.name);
                data.high_watermark = high_watermark;
                data.last_stable_offset = last_stable_offset;
                data.log_start_offset = log_start_offset;
                if !fetch.near.is_empty()
                    && let Some(preferred) = self.machine.preferred_replica(&fetch.near, offset)
                {
                    data.preferred = preferred;
                    return None;
                }
                let follower = part.from.replica;
                if offset < limit && self.is_throttled(ctx, follower) {
                    // This very fetch may show that the follower has caught up.
                    self.count_follower(ctx, fetch, part);
                    if self.is_throttled(ctx, follower) {
                        ctx.env.report(Fact::FollowerThrottled { partition: self.name.clone(), follower });
                        // Nothing wakes the request for this partition. It is read again when the wait is over.
                        data.read.end = FetchEnd::Waits;
                        return None;
                    }
                }
                if part.from.read_committed
                    && let Some(undecided) = self.log.undecided_offsets()
                {
                    // Until the log is repaired, the response could lack an aborted transaction there.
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

    /// Whether the leader's replication quota holds back this follower. It never holds back an in-sync replica.
    fn is_throttled(&self, ctx: &Context, replica: NodeId) -> bool {
        if replica.is_none() || !ctx.leader_throttle.listed.contains(&self.id) {
            return false;
        }
        let mut is_in_sync = self.machine.may_wait_for(ctx.now, replica);
        inject!(throttle_holds_isr, is_in_sync = false);
        !is_in_sync && ctx.leader_throttle.exceeded_until(ctx.now.mono).is_some()
    }

    /// Stops waiting for a follower that still lags after `read` and that either side may throttle from now on. Returns
    /// whether the machine needs a tick.
    pub fn release_lagging(&mut self, ctx: &Context, read: &ReadData, replica: NodeId, high_watermark: Offset) -> bool {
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

    /// Keeps `data` until the disk has completed the read. Returns whether the request needs a watch.
    fn await_read(
        &mut self,
        fetch: &Fetch<ReplyTo>,
        part: &FetchPart,
        mut data: PartData,
        (limit, kind): (Offset, WatchKind),
        ticket: Ticket,
    ) -> bool {
        // The read may find no records at all, if compaction has removed all of them up to the limit.
        let watched = fetch.may_wait && fetch.arrives && part.place.is_none();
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
        inject!(delayed_fetch_omits_aborted if !fetch.arrives, read.committed_from = None);
        self.tickets.insert(ticket, Purpose::Read(Box::new(read)));
        watched
    }

    /// Sends the records that the disk has read to the request.
    pub(super) fn complete_read(&mut self, ctx: &mut Context, wait: ReadWait, read: ReadData) {
        let ReadWait { mut data, from, place, kind, committed_from, limit, max_bytes, reply } = wait;
        self.served(ctx, &read, from.replica, data.high_watermark);
        if self.release_lagging(ctx, &read, from.replica, data.high_watermark) {
            self.later(Event::Tick);
        }
        data.aborted = committed_from.map(|offset| self.aborted(offset, &read));
        data.filled(read, limit, max_bytes);

        // A session that got no records must learn of changes, including those during the read.
        if let Some(place) = place
            && data.read.end == FetchEnd::Waits
            && data.records.is_empty()
        {
            instrument::sometimes!("disk_read_found_no_records");
            let plan = self.machine.plan_fetch(&from, false);
            let is_unchanged = matches!(plan, Ok(FetchPlan::Read { limit: now, .. }) if now == limit);
            if is_unchanged && ctx.sessions.last_asked(place).is_some() {
                self.park(ctx, place, &from, kind, (data.high_watermark, data.log_start_offset));
            } else {
                data.read.end = FetchEnd::AtOnce;
            }
        }
        ctx.reply(&reply, FetchReply::Read(data));
    }

    /// Sends `data`, which has its records, to the request. A session that got none is parked at this partition.
    /// Returns whether the request needs a watch.
    fn finish_read(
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
                self.park(ctx, place, &part.from, kind, (data.high_watermark, data.log_start_offset));
            }
            Some(_) => {}
            None => data.watched = fetch.may_wait && fetch.arrives && waits && data.read.readable < fetch.min_bytes,
        }
        let watched = data.watched;
        ctx.reply(&fetch.reply, FetchReply::Read(data));
        watched
    }

    /// Reports to the machine how far a follower has come, when its fetch arrives.
    fn count_follower(&mut self, ctx: &mut Context, fetch: &Fetch<ReplyTo>, part: &FetchPart) {
        let FetchFrom { replica, broker_epoch, offset, .. } = part.from;
        if fetch.arrives && !replica.is_none() && self.machine.counts_fetch(&part.from, part.log_start_offset) {
            let follower = FollowerFetch { replica, broker_epoch, offset, log_start_offset: part.log_start_offset };
            self.run(ctx, Event::FollowerFetch(follower));
            self.unsettle_other_sessions(ctx, replica, part.place);
        }
    }

    /// The aborted transactions that overlap `read`, for a consumer of committed records that asked for the offset
    /// `from`.
    pub fn aborted(&self, from: Offset, read: &ReadData) -> Vec<AbortedTransaction> {
        if read.records.is_empty() {
            return Vec::new();
        }
        self.log.aborted().overlapping(from..read.end).copied().collect()
    }

    /// Counts bytes sent to consumers and followers. Observers learn of those sent to consumers.
    pub fn served(&mut self, ctx: &Context, read: &ReadData, replica: NodeId, high_watermark: Offset) {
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

    pub fn watch(&mut self, ctx: &mut Context, wait: FetchWait, offset: Offset) -> replication::Token {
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

    /// The offset up to which a waiting fetch may read has advanced.
    pub fn moved(&mut self, ctx: &mut Context, wait: FetchWait) {
        let limit = match wait.kind {
            WatchKind::LogEnd => self.view.log_end_offset,
            WatchKind::LastStable => self.view.last_stable_offset,
            _ => self.view.high_watermark,
        };
        if wait.min_bytes <= 1 {
            ctx.reply(&wait.reply, FetchReply::Moved { part: wait.part, readable: 1 });
            return;
        }
        // Records that have left memory are more than any fetch waits for.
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
            self.later(Event::Watch { token, kind, offset: limit.plus(1) });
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
    /// The result for a partition before anything is known of it.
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

    /// Takes the records of a read. If they end before the reader's limit (at a size limit or at the end of a segment),
    /// the request is answered at once, since waiting brings no more.
    fn filled(&mut self, read: ReadData, limit: Offset, max_bytes: usize) {
        let whole = read.end >= limit || read.records.is_empty() && read.start >= limit;
        self.read = if whole {
            PartRead { end: FetchEnd::Waits, readable: read.records.len().min(max_bytes.max(1)) }
        } else {
            PartRead { end: FetchEnd::AtOnce, readable: read.records.len() }
        };
        self.records = read.records;
    }
}

impl ReadWait {
    pub fn failed(mut self, ctx: &mut Context, error: ErrorCode) {
        self.data.error = error;
        self.data.high_watermark = Offset::NONE;
        self.data.last_stable_offset = Offset::NONE;
        self.data.log_start_offset = Offset::NONE;
        ctx.reply(&self.reply, FetchReply::Read(self.data));
    }
}
