//! The properties of a node that rules depend on.

use std::time::Duration;

/// What a node's properties guarantee.
#[derive(Clone, Copy, Debug)]
pub struct Limits {
    pub(crate) broker_session: Duration,
    pub(crate) replica_lag: Duration,
    pub(crate) quorum_fetch: Duration,
    pub(crate) quorum_linger: Duration,
    pub(crate) consumer_session: Duration,
    pub(crate) initial_rebalance: Duration,
    pub(crate) transaction_check: Duration,
    pub(crate) verifies_transactions: bool,
    /// The most members of a classic group.
    pub(crate) group_size: usize,
    /// The life of a login; 0 is for ever.
    pub(crate) login: Duration,
    /// The length of a sample of a quota, and that of all samples.
    pub(crate) quota_span: Duration,
    pub(crate) quota_window: Duration,
    pub(crate) share_lock_ms: Bounded,
    pub(crate) share_deliveries: Bounded,
    pub(crate) share_window: Bounded,
    /// `allow.everyone.if.no.acl.found`.
    pub allows_unlisted: bool,
}

/// What a node says of a property that a group may set for itself.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Bounded {
    pub default: i64,
    pub least: i64,
    pub most: i64,
}

impl Limits {
    /// `number` gives the value of a property. `verifies_transactions` is `transaction.partition.verification.enable`.
    pub fn new(number: impl Fn(&str) -> i64, verifies_transactions: bool) -> Self {
        let or = |name, default| Some(number(name).unsigned_abs()).filter(|it| *it > 0).unwrap_or(default);
        let span_seconds = or("quota.window.size.seconds", 1);
        let of_share_groups = |name: &str| Bounded {
            default: number(&format!("group.share.{name}")),
            least: number(&format!("group.share.min.{name}")),
            most: number(&format!("group.share.max.{name}")),
        };
        Self {
            share_lock_ms: of_share_groups("record.lock.duration.ms"),
            share_deliveries: of_share_groups("delivery.count.limit"),
            share_window: of_share_groups("partition.max.record.locks"),
            login: millis(number("connections.max.reauth.ms")),
            quota_span: Duration::from_secs(span_seconds),
            quota_window: Duration::from_secs(span_seconds * or("quota.window.num", 11)),
            allows_unlisted: false,
            broker_session: millis(number("broker.session.timeout.ms")),
            replica_lag: millis(number("replica.lag.time.max.ms")),
            quorum_fetch: millis(number("controller.quorum.fetch.timeout.ms")),
            quorum_linger: millis(number("controller.quorum.append.linger.ms")),
            consumer_session: millis(number("group.consumer.session.timeout.ms")),
            initial_rebalance: millis(number("group.initial.rebalance.delay.ms")),
            transaction_check: millis(number("transaction.abort.timed.out.transaction.cleanup.interval.ms")),
            verifies_transactions,
            group_size: usize::try_from(number("group.max.size")).unwrap_or(usize::MAX),
        }
    }
}

/// A timeout that is given in milliseconds. It is at most 24 days, so that sums do not overflow.
pub fn millis(ms: impl Into<i64>) -> Duration {
    Duration::from_millis(ms.into().clamp(0, i32::MAX.into()).unsigned_abs())
}
