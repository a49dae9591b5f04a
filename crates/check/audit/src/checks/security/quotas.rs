//! C-QUOTA: a client waits when it is above its quota, and no longer than its own bytes demand.
//!
//! A node counts a request at some moment before its response. So there are two sums: what it has certainly counted,
//! and what it may have. All times are those of the node's own clock.

use std::time::Duration;

use collections::SortedMap;
use history::Seconds;
use protocol::run_time::{SECOND, Time, nanos};
use protocol::{ApiKey, Request, Str, messages as m};
use runtime::WireMessage;

use crate::checks::partitions::sessions::{Reader, size};
use crate::checks::requests::exchange::Exchange;
use crate::checks::requests::judge::{Guarantee, rules};
use crate::checks::requests::parts::Partitioned;
use crate::checks::requests::ruling::{OrSkip, Ruling, Skip, Unknown};
use crate::checks::security::client::Client;
use crate::checks::security::committed::Account;
use crate::model::clock::TIMER_STEP;
use crate::model::node::limits::millis;

rules! {
    /// The throttle time must not exceed the time that the client's last 12 s of traffic takes at the quota rate (10 s
    /// less for Produce). The request quota may throttle for at most 1 s. A client without a quota must not be
    /// throttled.
    THROTTLED_TOO_MUCH = "quotas-kept/throttled-too-much", "a client was throttled for longer than its usage justifies";
    /// Traffic must stay within the quota's limit. A Fetch may exceed the limit only by a single batch.
    THROTTLED_TOO_LITTLE = "quotas-kept/throttled-too-little", "a client above its quota was not throttled enough";
}

const PRODUCE: &str = "producer_byte_rate";
const FETCH: &str = "consumer_byte_rate";
/// What a node may count for a response to Fetch beside the records: once, and for each partition.
const OVERHEAD: usize = 64;
/// Times are rounded to this, to the side that raises no alarm.
const STEP: Duration = Duration::from_millis(100);

/// The wait in a response.
pub fn wait_in(response: &WireMessage) -> Option<Duration> {
    macro_rules! of {
        ($($request:ident)*) => {
            match response.frame.api {
                $(m::$request::KEY => response.decode::<<m::$request as Request>::Response>()?.throttle_time_ms,)*
                _ => return None,
            }
        };
    }
    Some(millis(of!(
        ProduceRequest FetchRequest ListOffsetsRequest OffsetForLeaderEpochRequest MetadataRequest
        FindCoordinatorRequest JoinGroupRequest SyncGroupRequest HeartbeatRequest ConsumerGroupHeartbeatRequest
        OffsetCommitRequest OffsetFetchRequest InitProducerIdRequest AddPartitionsToTxnRequest AddOffsetsToTxnRequest
        TxnOffsetCommitRequest EndTxnRequest
    )))
}

/// Bytes by the step of their time.
#[derive(Default)]
struct Sums(SortedMap<u64, usize>);

impl Sums {
    fn add(&mut self, at: Time, bytes: usize) {
        *self.0.entry(at.0 / nanos(STEP)).or_default() += bytes;
    }

    /// It may have some bytes of the step before the time.
    fn since(&self, from: Time) -> usize {
        self.0.range(from.0 / nanos(STEP)..).map(|(_, bytes)| bytes).sum()
    }
}

#[derive(Default)]
struct Used {
    /// By the time at which the request was read.
    certainly: Sums,
    /// By the time of the response.
    answered: Sums,
    /// Produce requests, by the time at which the node began to handle them.
    taken: Sums,
    /// Those that it has read and not taken. It can take no more.
    waiting: usize,
}

/// What one process has counted, by the key of the quota.
#[derive(Default)]
pub struct QuotaUsage(SortedMap<(&'static str, Account), Used>);

impl QuotaUsage {
    /// Changes each account in which a request could count.
    fn each(&mut self, key: &'static str, user: &Str, id: &Str, change: impl Fn(&mut Used)) {
        let user = Some(user.clone());
        let id = Some(id.clone());
        for account in [(user.clone(), None), (None, id.clone()), (user, id)] {
            change(self.0.entry((key, account)).or_default());
        }
    }

    pub fn produce_taken(&mut self, user: &Str, id: &Str, bytes: usize, now: Time) {
        self.each(PRODUCE, user, id, |it| {
            let bytes = bytes.min(it.waiting);
            it.waiting -= bytes;
            it.taken.add(now, bytes);
        });
    }

    /// Takes a Produce request that was read, or a response to Produce or Fetch that was written.
    pub fn take(&mut self, user: &Str, message: &WireMessage, now: Time) {
        let id = &message.request.as_deref().unwrap_or(message).client_id.clone().unwrap_or_default();
        match (&message.request, message.frame.api) {
            (None, ApiKey::Produce) => self.each(PRODUCE, user, id, |it| it.waiting += message.frame.bytes),
            (Some(request), ApiKey::Produce) => {
                self.each(PRODUCE, user, id, |it| it.answered.add(now, request.frame.bytes))
            }
            (Some(_), ApiKey::Fetch) => {
                let parts = message.decode::<m::FetchResponse>().into_iter().flat_map(Partitioned::parts);
                let bytes = OVERHEAD + parts.map(|(_, data)| OVERHEAD + size(data)).sum::<usize>();
                self.each(FETCH, user, id, |it| it.answered.add(now, bytes));
            }
            _ => {}
        }
    }

    /// Checks a response with this wait, before it is taken.
    pub fn judge(&mut self, x: &Exchange<'_>, client: &Client<'_>, wait: Duration) -> Ruling {
        let (key, bytes) = match x.request.frame.api {
            ApiKey::Produce => (PRODUCE, x.request.body.len()),
            ApiKey::Fetch => {
                let (request, response) = x.decode::<m::FetchRequest>()?;
                let is_consumer = Reader::of(request, x.request.version).replica.is_none();
                (FETCH, if is_consumer { response.parts().map(|(_, data)| size(data)).sum() } else { 0 })
            }
            // Only their time counts.
            _ => ("", 0),
        };
        if bytes == 0 && wait.is_zero() {
            return Err(Skip::NoItem);
        }
        let x = &x.about("user", &client.user);
        let id = &x.request.client_id.clone().unwrap_or_default();
        let quotas = |key| client.versions.clone().map(move |it| client.committed.quota(it, key, &client.user, id));
        let span = client.limits.quota_span;
        let window = client.limits.quota_window;
        let least = (window - span).max(span);
        let time = |bytes: usize, quota: f64| Duration::from_nanos((bytes as f64 / quota * SECOND as f64) as u64);
        let read_at = x.shown(x.read_at);
        let now = x.shown(x.now);
        let oldest = read_at - (window + span);

        if !wait.is_zero() {
            let waits = quotas(key).flatten().map(|(quota, account)| {
                let used = self.0.entry((key, account)).or_default();
                if key == FETCH {
                    // The records that it did not get count as well, and may be worth `least`.
                    time(used.answered.since(oldest) + bytes, quota)
                } else {
                    time(used.taken.since(oldest).max(x.request.frame.bytes), quota).saturating_sub(least)
                }
            });
            let most = waits.chain(quotas("request_percentage").flatten().map(|_| span)).max();
            x.require(
                most.is_some_and(|most| wait <= most.saturating_add(TIMER_STEP)),
                THROTTLED_TOO_MUCH,
                format_args!(
                    "the throttle time is {}, expected at most {}",
                    Seconds(nanos(wait)),
                    Seconds(nanos(most.unwrap_or_default()))
                ),
            );
        }

        if bytes == 0 {
            return Err(Skip::NoItem);
        }
        let first = quotas(key).next().flatten();
        if quotas(key).any(|it| it != first) {
            return Err(Skip::Unchecked(Guarantee::Quota, Unknown::Change));
        }
        let (quota, account) = first.or_no_item()?;
        let used = self.0.entry((key, account)).or_default();
        // What was answered after this request was read may have been counted after it.
        let before = used.certainly.since(now - window + STEP);
        let before = before.saturating_sub(used.answered.since(read_at));
        // A batch that is worth more than `least` passes, or it never would.
        let own = time(bytes, quota).min(if key == FETCH { least } else { Duration::MAX });
        used.certainly.add(read_at, bytes);
        // `ThrottleTimeMs` has 31 bits.
        let required_end = time(before, quota).saturating_add(own).saturating_sub(window + span).min(millis(i32::MAX));
        x.require(
            wait >= required_end,
            THROTTLED_TOO_LITTLE,
            format_args!(
                "{} bytes in {} with a {key} of {quota}, but the throttle time is {}",
                before + bytes,
                Seconds(nanos(window)),
                Seconds(nanos(wait))
            ),
        );
        Ok(())
    }
}
