//! Delayed fetches: the equivalent of Kafka's fetch purgatory.
//!
//! One of the shards that a fetch involves keeps it. That shard reads, waits and reads again, so the connection is
//! woken only once. Partitions of other shards send their replies to it.
//!
//! The connection encodes the response, because a broker has one shard by default while its connections use all cores.

use protocol::Monotonic;
use runtime::cause;

use super::context::QueuedReply;
use super::message::ShardMessage;
use super::requests::fetch::{DelayedFetch, FetchEvent, FetchTicket};
use super::state::Shard;

/// The shard checks after this many replies whether it must yield to other tasks.
const REPLIES_PER_YIELD_CHECK: usize = 64;

impl Shard {
    pub(crate) fn delay_fetch(&mut self, ticket: FetchTicket, fetch: Box<dyn DelayedFetch>) {
        self.delayed_fetches.insert(ticket, fetch);
        self.next_fetch_deadline = self.next_fetch_deadline.min(ticket.deadline);
        self.step_fetch(ticket, FetchEvent::Arrived);
    }

    /// Expires the delayed fetches whose deadline has passed, and passes the queued replies of partitions to the
    /// others.
    pub(crate) fn serve_fetches(&mut self) {
        let now = self.ctx.now.mono;
        if self.next_fetch_deadline <= now {
            let due: Vec<_> =
                self.delayed_fetches.keys().copied().take_while(|ticket| ticket.deadline <= now).collect();
            self.next_fetch_deadline =
                self.delayed_fetches.keys().nth(due.len()).map_or(Monotonic::NEVER, |next| next.deadline);
            for ticket in due {
                self.step_fetch(ticket, FetchEvent::Deadline);
            }
        }

        let before = cause::current();
        for count in 1.. {
            let Some(QueuedReply { cause, ticket, reply }) = self.ctx.replies.pop_front() else { break };
            cause::set(cause);
            self.step_fetch(ticket, FetchEvent::Reply(reply));
            if count % REPLIES_PER_YIELD_CHECK == 0 && self.slice.turn.is_over(&self.ctx.env) {
                break;
            }
        }
        cause::set(before);
    }

    /// Passes an event to a delayed fetch. Responds if the fetch is complete, and starts the reads that it asks for.
    pub(crate) fn step_fetch(&mut self, ticket: FetchTicket, event: FetchEvent) {
        let Some(fetch) = self.delayed_fetches.get_mut(&ticket) else { return };
        if fetch.step(self.ctx.now, event, &mut self.reads) {
            self.unwatch(ticket.request);
            self.delayed_fetches.remove(&ticket).expect("it was just there").respond();
        }

        while let Some((shard, read)) = self.reads.pop() {
            if shard == self.index {
                self.fetch(read)
            } else {
                self.ctx.shards[shard].post(ShardMessage::ReadPartitions(read))
            }
        }
    }
}
