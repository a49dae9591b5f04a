//! The properties of a node that rules depend on.

pub const MILLISECOND: u64 = 1_000_000;
pub const SECOND: u64 = 1_000 * MILLISECOND;

/// How long a process that nothing hinders may take to act: a few operations of its disk, and turns of its tasks.
pub const SLACK: u64 = 50 * MILLISECOND;

/// What a node's properties promise. Times are in ns.
#[derive(Clone, Copy, Debug)]
pub struct Limits {
    pub(crate) broker_session: u64,
    pub(crate) replica_lag: u64,
    pub(crate) quorum_fetch: u64,
    pub(crate) quorum_linger: u64,
    pub(crate) consumer_session: u64,
    pub(crate) transaction_check: u64,
    pub(crate) verifies_transactions: bool,
    /// The most members of a classic group.
    pub(crate) group_size: usize,
    /// The life of a login; 0 is for ever.
    pub(crate) login: u64,
    /// The length of a sample of a quota, and that of all samples.
    pub(crate) quota_span: u64,
    pub(crate) quota_window: u64,
    /// `allow.everyone.if.no.acl.found`.
    pub allows_unlisted: bool,
}

impl Limits {
    /// `number` gives the value of a property. `verifies_transactions` is `transaction.partition.verification.enable`.
    pub fn new(number: impl Fn(&str) -> i64, verifies_transactions: bool) -> Self {
        let or = |name, default| Some(number(name).unsigned_abs()).filter(|it| *it > 0).unwrap_or(default);
        let quota_span = or("quota.window.size.seconds", 1) * SECOND;
        Self {
            login: nanos(number("connections.max.reauth.ms")),
            quota_span,
            quota_window: quota_span * or("quota.window.num", 11),
            allows_unlisted: false,
            broker_session: nanos(number("broker.session.timeout.ms")),
            replica_lag: nanos(number("replica.lag.time.max.ms")),
            quorum_fetch: nanos(number("controller.quorum.fetch.timeout.ms")),
            quorum_linger: nanos(number("controller.quorum.append.linger.ms")),
            consumer_session: nanos(number("group.consumer.session.timeout.ms")),
            transaction_check: nanos(number("transaction.abort.timed.out.transaction.cleanup.interval.ms")),
            verifies_transactions,
            group_size: usize::try_from(number("group.max.size")).unwrap_or(usize::MAX),
        }
    }
}

/// A timeout in ns. It is at most 24 days, so that sums do not overflow.
pub fn nanos(ms: impl Into<i64>) -> u64 {
    ms.into().clamp(0, i32::MAX.into()).unsigned_abs() * MILLISECOND
}
