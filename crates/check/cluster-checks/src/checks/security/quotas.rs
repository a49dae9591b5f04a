//! C-QUOTA: a client is throttled when it exceeds its quota, and no longer than its own traffic justifies.
//!
//! A node counts a request's bytes at some unknown moment before the response. So the rules keep two sums: the bytes
//! that the node has certainly counted give the shortest valid throttle time, and the bytes that it may have counted
//! give the longest. All times are readings of the node's own clock.

use std::time::Duration;

use collections::SortedMap;
use history::Seconds;
use protocol::run_time::{SECOND, Time, nanos};
use protocol::{ApiKey, Request, Str, messages as m};
use runtime::WireMessage;

use crate::checks::partitions::sessions::{Fetcher, records_size};
use crate::checks::security::client::Sender;
use crate::checks::security::committed::Account;
use crate::model::clock::TIMER_STEP;
use crate::model::node::limits::millis;
use crate::protocol_rule::context::{Guarantee, rules};
use crate::protocol_rule::exchange::Exchange;
use crate::protocol_rule::name::Name;
use crate::protocol_rule::partitions::Partitioned;
use crate::protocol_rule::skip::{OrSkip, RuleResult, Skip, Unknown};

rules! {
    /// The throttle time must not exceed the time that the client's last 12 s of traffic takes at the quota rate (10 s
    /// less for Produce). The request quota may throttle for at most 1 s. A client without a quota must not be
    /// throttled.
    THROTTLED_TOO_MUCH = "quotas-kept/throttled-too-much", "a client was throttled for longer than its usage justifies";
    /// Traffic must stay within the quota's limit. A Fetch may exceed the limit only by a single batch.
    THROTTLED_TOO_LITTLE = "quotas-kept/throttled-too-little", "a client above its quota was not throttled enough";
}

const PRODUCE_QUOTA: &str = "producer_byte_rate";
const FETCH_QUOTA: &str = "consumer_byte_rate";
/// The bytes that a node may count for a Fetch response besides the records: once, and again for each partition.
const FETCH_OVERHEAD_BYTES: usize = 64;
/// The rules sum bytes in time buckets of this length, and always round in the node's favour.
const BUCKET: Duration = Duration::from_millis(100);

/// The `ThrottleTimeMs` of a response. `None` for an API whose throttling is not checked.
pub(crate) fn throttle_time_of(response: &WireMessage) -> Option<Duration> {
    macro_rules! throttle_time_ms_of {
        ($($request:ident)*) => {
            match response.frame.api {
                $(m::$request::KEY => response.decode::<<m::$request as Request>::Response>()?.throttle_time_ms,)*
                _ => return None,
            }
        };
    }
    Some(millis(throttle_time_ms_of!(
        ProduceRequest FetchRequest ListOffsetsRequest OffsetForLeaderEpochRequest MetadataRequest
        FindCoordinatorRequest JoinGroupRequest SyncGroupRequest HeartbeatRequest ConsumerGroupHeartbeatRequest
        OffsetCommitRequest OffsetFetchRequest InitProducerIdRequest AddPartitionsToTxnRequest AddOffsetsToTxnRequest
        TxnOffsetCommitRequest EndTxnRequest
    )))
}

/// The number of bytes in each time bucket.
#[derive(Default)]
struct BytesOverTime(SortedMap<u64, usize>);

impl BytesOverTime {
    fn add(&mut self, at: Time, bytes: usize) {
        *self.0.entry(at.0 / nanos(BUCKET)).or_default() += bytes;
    }

    /// The bytes since `from`, rounded up to whole buckets.
    fn since(&self, from: Time) -> usize {
        self.0.range(from.0 / nanos(BUCKET)..).map(|(_, bytes)| bytes).sum()
    }
}

/// The traffic of one account against one quota.
#[derive(Default)]
struct AccountUsage {
    /// The bytes that the node has certainly counted, at the time when it read the request.
    certainly_counted: BytesOverTime,
    /// The bytes that the node may have counted, at the time of the response.
    possibly_counted: BytesOverTime,
    /// The bytes of Produce requests, at the time when the node began to handle them.
    produce_started: BytesOverTime,
    /// The bytes of Produce requests that the node has read and not begun to handle. It cannot count more than these.
    produce_queued: usize,
}

/// The traffic that one process has counted, by quota name and account.
#[derive(Default)]
pub struct QuotaUsage(SortedMap<(&'static str, Account), AccountUsage>);

impl QuotaUsage {
    /// Applies `change` to each account against which a request may count: the user, the client id, and both together.
    fn update_accounts(&mut self, key: &'static str, user: &Str, client_id: &Str, change: impl Fn(&mut AccountUsage)) {
        let user = Some(user.clone());
        let client_id = Some(client_id.clone());
        for account in [(user.clone(), None), (None, client_id.clone()), (user, client_id)] {
            change(self.0.entry((key, account)).or_default());
        }
    }

    /// Records that the node has begun to handle a Produce request of this size.
    pub(crate) fn record_produce_started(&mut self, user: &Str, client_id: &Str, bytes: usize, now: Time) {
        self.update_accounts(PRODUCE_QUOTA, user, client_id, |it| {
            let bytes = bytes.min(it.produce_queued);
            it.produce_queued -= bytes;
            it.produce_started.add(now, bytes);
        });
    }

    /// Records a Produce request that the node has read, or a Produce or Fetch response that it has written.
    pub fn record_message(&mut self, user: &Str, message: &WireMessage, now: Time) {
        let client_id = &message.request.as_deref().unwrap_or(message).client_id.clone().unwrap_or_default();
        match (&message.request, message.frame.api) {
            (None, ApiKey::Produce) => {
                self.update_accounts(PRODUCE_QUOTA, user, client_id, |it| it.produce_queued += message.frame.bytes)
            }
            (Some(request), ApiKey::Produce) => self.update_accounts(PRODUCE_QUOTA, user, client_id, |it| {
                it.possibly_counted.add(now, request.frame.bytes)
            }),
            (Some(_), ApiKey::Fetch) => {
                let parts = message.decode::<m::FetchResponse>().into_iter().flat_map(Partitioned::parts);
                let bytes = FETCH_OVERHEAD_BYTES
                    + parts.map(|(_, data)| FETCH_OVERHEAD_BYTES + records_size(data)).sum::<usize>();
                self.update_accounts(FETCH_QUOTA, user, client_id, |it| it.possibly_counted.add(now, bytes));
            }
            _ => {}
        }
    }

    /// Checks the throttle time of a response. This runs before [`Self::record_message`] for the same response.
    pub(crate) fn check_throttle_time(
        &mut self,
        exchange: &Exchange<'_>,
        client: &Sender<'_>,
        throttle_time: Duration,
    ) -> RuleResult {
        let (key, bytes) = match exchange.request.frame.api {
            ApiKey::Produce => (PRODUCE_QUOTA, exchange.request.body.len()),
            ApiKey::Fetch => {
                let (request, response) = exchange.decode::<m::FetchRequest>()?;
                let is_consumer = Fetcher::of(request, exchange.request.version).replica.is_none();
                (FETCH_QUOTA, if is_consumer { response.parts().map(|(_, data)| records_size(data)).sum() } else { 0 })
            }
            // Only the request time quota applies to the other APIs.
            _ => ("", 0),
        };
        if bytes == 0 && throttle_time.is_zero() {
            return Err(Skip::NotApplicable);
        }

        let exchange = &exchange.with_name(Name::User(&client.user));
        let client_id = &exchange.request.client_id.clone().unwrap_or_default();
        let quotas =
            |key| client.versions.clone().map(move |it| client.committed.quota(it, key, &client.user, client_id));
        let sample_length = client.limits.quota_sample_length;
        let window = client.limits.quota_window;
        // Kafka divides the bytes by at least this much time, so that many seconds of quota are free of throttling.
        let min_window = (window - sample_length).max(sample_length);
        let time_at_quota =
            |bytes: usize, quota: f64| Duration::from_nanos((bytes as f64 / quota * SECOND as f64) as u64);
        let read_at = exchange.monotonic_time_at(exchange.read_at);
        let now = exchange.monotonic_time_at(exchange.now);
        let oldest = read_at - (window + sample_length);

        // The upper bound: the longest throttle time that any version of the quotas justifies.
        if !throttle_time.is_zero() {
            let justified_times = quotas(key).flatten().map(|(quota, account)| {
                let usage = self.0.entry((key, account)).or_default();
                if key == FETCH_QUOTA {
                    // The records that a throttled Fetch withholds count too, and may be worth `min_window` of quota.
                    time_at_quota(usage.possibly_counted.since(oldest) + bytes, quota)
                } else {
                    time_at_quota(usage.produce_started.since(oldest).max(exchange.request.frame.bytes), quota)
                        .saturating_sub(min_window)
                }
            });
            let upper_bound =
                justified_times.chain(quotas("request_percentage").flatten().map(|_| sample_length)).max();
            exchange.require(
                upper_bound.is_some_and(|upper_bound| throttle_time <= upper_bound.saturating_add(TIMER_STEP)),
                THROTTLED_TOO_MUCH,
                format_args!(
                    "the throttle time is {}, expected at most {}",
                    Seconds(nanos(throttle_time)),
                    Seconds(nanos(upper_bound.unwrap_or_default()))
                ),
            );
        }

        // The lower bound, which needs a byte rate quota that did not change during the request.
        if bytes == 0 {
            return Err(Skip::NotApplicable);
        }
        let first = quotas(key).next().flatten();
        if quotas(key).any(|it| it != first) {
            return Err(Skip::Unchecked(Guarantee::QuotasKept, Unknown::StateChangedDuringRequest));
        }
        let (quota, account) = first.or_not_applicable()?;
        let usage = self.0.entry((key, account)).or_default();

        // A request that was answered after this one was read may have been counted after it, so leave it out.
        let earlier_bytes = usage.certainly_counted.since(now - window + BUCKET);
        let earlier_bytes = earlier_bytes.saturating_sub(usage.possibly_counted.since(read_at));
        // A Fetch may return one batch that is worth more than `min_window` of quota, or that batch could never be
        // read.
        let own_time = time_at_quota(bytes, quota).min(if key == FETCH_QUOTA { min_window } else { Duration::MAX });
        usage.certainly_counted.add(read_at, bytes);

        // `ThrottleTimeMs` is an int32.
        let lower_bound = time_at_quota(earlier_bytes, quota)
            .saturating_add(own_time)
            .saturating_sub(window + sample_length)
            .min(millis(i32::MAX));
        exchange.require(
            throttle_time >= lower_bound,
            THROTTLED_TOO_LITTLE,
            format_args!(
                "{} bytes in {} with a {key} of {quota}, but the throttle time is {}",
                earlier_bytes + bytes,
                Seconds(nanos(window)),
                Seconds(nanos(throttle_time))
            ),
        );
        Ok(())
    }
}
