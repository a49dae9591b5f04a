//! Drives a Fetch request on its keeper shard, which is the first shard that has one of its partitions.
//!
//! The keeper sends the reads to all shards, including itself, and feeds their results into a [`DelayedFetchState`].
//! That state machine decides whether the request waits, reads again or responds. The finished request is then handed
//! back to its connection.

use std::sync::Arc;

use instrument::{Timer, TimerKind, inject};
use protocol::{Chunks, Now};
use replication::{DelayedFetchEffect, DelayedFetchEvent, DelayedFetchState};
use runtime::Fact;
use storage::Log;
use tokio::sync::oneshot;
use transport::server::{Reply, ServiceResponse};

use super::FetchInProgress;
use super::hold::DelayedFetchGuard;
use crate::shard::requests::fetch::{
    DelayedFetch, Fetch, FetchEvent, FetchReply, FetchTicket, PartData, Reads, ReplyTo,
};

const CONSUMER_WAIT: Timer =
    Timer::of(TimerKind::Repeat, "fetch.max.wait.ms", "a consumer's Fetch to reach its maximum wait time");
const FOLLOWER_WAIT: Timer =
    Timer::of(TimerKind::Repeat, "replica.fetch.wait.max.ms", "a follower's Fetch to reach its maximum wait time");

/// A Fetch request while its keeper shard holds it.
struct PendingFetch {
    fetching: Box<FetchInProgress>,
    gather: DelayedFetchState,
    /// The number of outstanding reads for partitions that had no room in the response; see `crowded`. While it is not
    /// 0, `gather` has already finished.
    pending_rereads: usize,
    connection: oneshot::Sender<Box<FetchInProgress>>,
}

impl DelayedFetch for PendingFetch {
    fn step(&mut self, now: Now, event: FetchEvent, reads: &mut Reads) -> bool {
        let fetching = &mut *self.fetching;
        let event = match event {
            FetchEvent::Arrived => {
                fetching.queue_reads(reads, true);
                let is_woken = fetching
                    .session_to_wait_for()
                    .is_some_and(|guard| guard.sessions.arrive(guard.handle, fetching.ticket()));
                if is_woken { DelayedFetchEvent::Changed } else { DelayedFetchEvent::Tick }
            }
            FetchEvent::Reply(FetchReply::Read(data)) => {
                let event = DelayedFetchEvent::Read { part: data.part, read: data.read };
                fetching.store_read(data);
                event
            }
            FetchEvent::Reply(FetchReply::Moved { part, readable }) => DelayedFetchEvent::Moved { part, readable },
            FetchEvent::Reply(FetchReply::Changed) => DelayedFetchEvent::Changed,
            FetchEvent::Deadline => {
                if self.gather.deadline().is_some() {
                    let timer = if fetching.replica.is_none() { CONSUMER_WAIT } else { FOLLOWER_WAIT };
                    timer.ran_out(now.mono.since(fetching.context.arrival));
                }
                DelayedFetchEvent::Tick
            }
        };

        // The shard may have read its clock before the request arrived, and time must not run backwards for the
        // request.
        let now = Now { mono: now.mono.max(fetching.context.arrival), ..now };
        let is_complete = if self.pending_rereads > 0 {
            self.pending_rereads -= usize::from(matches!(event, DelayedFetchEvent::Read { .. }));
            self.pending_rereads == 0
        } else {
            self.advance_gather(now, event, reads)
        };

        if is_complete && self.fetching.select_starved_partitions() {
            self.pending_rereads = self.fetching.sent_indexes.len();
            self.fetching.queue_reads(reads, false);
            return false;
        }
        is_complete
    }

    fn respond(mut self: Box<Self>) {
        // The keeper has already removed its own watches.
        self.fetching.watches.watched_shards.remove(self.fetching.keeper_shard);
        // The client may have disconnected.
        drop(self.connection.send(self.fetching));
    }
}

impl PendingFetch {
    /// Passes an event to the state machine and carries out its effect. Returns whether the wait is over and all
    /// partitions have been read.
    fn advance_gather(&mut self, now: Now, event: DelayedFetchEvent, reads: &mut Reads) -> bool {
        let Self { fetching, gather, .. } = self;
        let was_waiting = gather.deadline().is_some();
        match gather.step(now, event) {
            None if !was_waiting && gather.deadline().is_some() => fetching.drop_records(),
            None => {}
            Some(DelayedFetchEffect::ReadAnew) => {
                if fetching.waits_for_session() {
                    // The response to a full Fetch must contain all its partitions. If the new session was evicted in
                    // the meantime, it cannot list them again, so respond with the first reads.
                    if fetching.session.as_ref().is_some_and(|guard| guard.is_new && guard.len() == 0) {
                        instrument::sometimes!("new_fetch_session_evicted");
                        fetching.report_lost_session();
                        return true;
                    }

                    fetching.reselect_partitions();
                    if fetching.sent_indexes.is_empty() {
                        fetching.report_lost_session();
                        return true;
                    }
                    gather.read_others(fetching.sent_indexes.len());
                }

                fetching.queue_reads(reads, false);
                // A shard removes the request's watches when it serves a repeated read.
                fetching.watches.watched_shards.clear();
            }
            Some(DelayedFetchEffect::Answer) => return true,
        }
        false
    }
}

impl FetchInProgress {
    /// Hands the request to its keeper shard. The connection's task encodes the response, so that the shard stays free
    /// for other requests.
    pub(super) fn submit(mut self: Box<Self>) -> ServiceResponse {
        self.keeper_shard = self.requests.by_shard().next().map_or(0, |(shard, _)| shard);
        let ticket = self.ticket();
        let shards = self.broker.shards.clone();
        let gather = DelayedFetchState::new(self.sent_indexes.len(), self.min_bytes, ticket.deadline);

        let (connection, finished) = oneshot::channel();
        shards.delay_fetch(ticket, Box::new(PendingFetch { fetching: self, gather, pending_rereads: 0, connection }));

        let guard = DelayedFetchGuard::new(shards, ticket);
        ServiceResponse::later(async move {
            let finished = finished.await;
            guard.disarm();
            finished.map_or(Reply::Close, |mut fetching| fetching.build_reply())
        })
    }

    fn ticket(&self) -> FetchTicket {
        FetchTicket {
            deadline: self.context.arrival + self.max_wait,
            request: self.watches.request,
            shard: self.keeper_shard,
        }
    }

    /// Appends one read for each shard to `reads`. `is_first_read` is false when the partitions are read again.
    fn queue_reads(&mut self, reads: &mut Reads, is_first_read: bool) {
        let ticket = self.ticket();
        let may_wait = self.may_wait();
        let uses_watches = !self.waits_for_session();
        let max_bytes = self.reserve_record_memory();

        for (shard, parts) in self.requests.by_shard() {
            inject!(waiting_fetch_loses_isolation if !is_first_read, {
                for part in parts.iter_mut() {
                    part.from.read_committed = false;
                }
            });
            if is_first_read && may_wait && uses_watches {
                self.watches.asked_shards.insert(shard);
                self.watches.pending_first_reads += parts.len();
            }

            let fetch = Fetch {
                request: self.watches.request,
                // A request with watches repeats the same reads later, so it keeps a copy. One that waits for its
                // session selects its partitions again.
                parts: if is_first_read && uses_watches { parts.clone() } else { std::mem::take(parts) },
                max_bytes,
                min_bytes: self.min_bytes,
                same_rack_brokers: Arc::clone(&self.same_rack_brokers),
                is_first_read,
                may_wait,
                reply: ReplyTo::Keeper(ticket),
            };
            reads.push((shard, fetch));
        }
    }

    /// Reserves memory for the records of the next reads, and returns how many bytes each shard may read.
    fn reserve_record_memory(&mut self) -> usize {
        // Larger reads are sent directly from the segment file, and need no memory.
        let in_memory_max =
            if self.broker.env.sends_from_files() { Log::SENT_FROM_MEMORY_MAX as usize } else { usize::MAX };
        let mut wanted = 0;
        let mut shards = 0;
        for (_, parts) in self.requests.by_shard() {
            wanted += parts.iter().map(|part| part.max_bytes.min(in_memory_max)).sum::<usize>().min(self.max_bytes);
            shards += 1;
        }

        // If less memory is granted than was wanted, the shards share it equally.
        match self.record_memory.for_records(wanted, !self.replica.is_none()) {
            granted if granted == wanted => self.max_bytes,
            granted => self.max_bytes.min(granted / shards),
        }
    }

    /// Frees the records of a request that starts to wait for more. They are read again before the response.
    fn drop_records(&mut self) {
        for read in self.partitions.iter_mut().filter_map(|part| part.read.as_mut()) {
            read.records = Chunks::new();
        }
        self.record_memory.set(0);
    }

    /// Selects the session's partitions again after the wait. More of them may have changed by then.
    fn reselect_partitions(&mut self) {
        self.partitions.clear();
        self.sent_indexes.clear();
        self.requests.clear();
        self.add_session_partitions();
    }

    /// Reports to the simulator's checks if the session of a woken request no longer exists.
    fn report_lost_session(&self) {
        if self.session.as_ref().is_some_and(|guard| guard.len() == 0) {
            let client_id = self.context.client_id.clone();
            let correlation_id = self.context.correlation_id;
            let image = self.broker.image.load().offset();
            self.broker.env.report(Fact::FetchLostSession { client_id, correlation_id, image });
        }
    }

    /// Stores the result of one partition's read, and notes whether the read placed a watch.
    fn store_read(&mut self, data: PartData) {
        let index = self.sent_indexes[data.part];
        self.watches.pending_first_reads = self.watches.pending_first_reads.saturating_sub(1);
        if data.watched {
            self.watches.watched_shards.insert(self.partitions[index].shard);
        }
        self.partitions[index].read = Some(data);
    }
}
