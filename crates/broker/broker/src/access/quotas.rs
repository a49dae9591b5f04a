//! Tracks how much of its quotas each client has used on this node, and computes throttle times.

use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Arc, Mutex};
use std::time::Duration;

use collections::SortedMap;
use config::Config;
use instrument::inject;
use protocol::{Monotonic, Str};
use runtime::{Env, lock};
use security::quota::{Account, Bucket, Key, Rate, Window};
use transport::server::RequestContext;

use crate::image::{ImageCell, Subscriber};

/// The estimated cost of a request outside its handler: reading it, the work on a shard, and writing the response.
const REQUEST_OVERHEAD_TIME: Duration = Duration::from_micros(20);

/// Clients choose their own client IDs, so the number of tracked accounts needs a limit. Beyond it, all new client IDs
/// of a user share one account.
const MAX_ACCOUNTS: usize = 100_000;
/// Client IDs are truncated to this many characters in the key of an account.
const MAX_CLIENT_ID_CHARS: usize = 256;

/// How long the token bucket for controller mutations is kept after its last use. Kafka uses the same time.
const IDLE_BUCKET_RETENTION: Duration = Duration::from_secs(3_600);

/// Reads a quota window from the properties `{prefix}.window.num` and `{prefix}.window.size.seconds`.
pub fn window(config: &Config, prefix: &str) -> Window {
    let number = |name| config.number_of(&format!("{prefix}.window.{name}")).min(86_400.0) as u32;
    Window::new(number("num"), Duration::from_secs(number("size.seconds").into()))
}

/// The quota usage of all clients of this node.
pub struct ClientQuotas {
    pub env: Env,
    image: ImageCell,
    /// Whether the cluster has any client quota. It saves requests from loading the metadata image if there is none.
    any_configured: AtomicBool,
    pub(super) window: Window,
    mutation_window: Window,
    usage: Mutex<Usage>,
}

/// The recent usage of each account. An account is a user, a client ID or both; for connection rates it is a listener
/// or an IP address.
#[derive(Default)]
struct Usage {
    /// The measured rate for each quota type and account. Only the controller mutation quota has a token bucket.
    accounts: SortedMap<(Key, Account), (Rate, Option<Bucket>)>,
    /// When idle accounts are removed next.
    next_sweep: Monotonic,
}

impl ClientQuotas {
    pub fn new(env: &Env, config: &Config, image: ImageCell) -> Arc<Self> {
        let mutation_window = window(config, "controller.quota");
        let window = window(config, "quota");
        Arc::new(Self {
            env: env.clone(),
            image,
            any_configured: AtomicBool::default(),
            window,
            mutation_window,
            usage: Mutex::default(),
        })
    }

    /// Returns the metadata subscriber that keeps [`Self::any_configured()`] up to date.
    pub fn subscriber(self: Arc<Self>) -> Subscriber {
        Box::new(move |changed| self.any_configured.store(changed.image.has_quotas(), Ordering::Relaxed))
    }

    pub fn any_configured(&self) -> bool {
        self.any_configured.load(Ordering::Relaxed)
    }

    /// Finds the quota of type `key` that applies to the sender of a request, if there is one.
    pub(crate) fn find_quota(self: &Arc<Self>, key: Key, context: &RequestContext) -> Option<Quota> {
        let image = self.any_configured().then(|| self.image.load())?;
        let user = Str::from(context.principal.split_once(':')?.1);
        let (limit, (mut user, mut id)) = image.access().quotas.of_client(key, &user, &context.client_id)?;
        inject!(default_quota_shared, user = None);
        inject!(quota_per_client_id if id.is_none(), id = Some(context.client_id.clone()));
        Some(self.quota_for_account(key, (user, id.map(|id| format!("{:.MAX_CLIENT_ID_CHARS$}", &*id).into())), limit))
    }

    pub(super) fn quota_for_account(self: &Arc<Self>, key: Key, account: Account, limit: f64) -> Quota {
        Quota { quotas: Arc::clone(self), account: (key, account), limit }
    }

    /// Charges the time since the request's arrival to the `request_percentage` quota, and returns the throttle time.
    pub(crate) fn record_request_time(self: &Arc<Self>, context: &RequestContext) -> Duration {
        let Some(quota) = self.find_quota(Key::RequestTime, context) else { return Duration::ZERO };
        let percent = (self.env.mono().since(context.arrival) + REQUEST_OVERHEAD_TIME).as_secs_f64() * 100.0;
        quota.record_rate(percent, true).min(self.window.span())
    }
}

/// One quota of one client. Each `record` method returns the resulting throttle time.
pub struct Quota {
    quotas: Arc<ClientQuotas>,
    account: (Key, Account),
    limit: f64,
}

impl Quota {
    /// The largest amount that an idle client can use at once without being throttled.
    pub fn max_burst(&self) -> usize {
        (self.limit * self.quotas.window.least().as_secs_f64()) as usize
    }

    /// Records usage, even if it exceeds the quota.
    pub fn record(&self, amount: usize) -> Duration {
        self.record_rate(amount as f64, true)
    }

    /// Records usage only if the client is not throttled for it.
    ///
    /// An amount above [`Self::max_burst`], such as a very large batch, could never pass this test. So only the burst
    /// is tested, which succeeds when the client has no other recent usage, and the rest is recorded afterwards.
    pub(crate) fn try_record(&self, amount: usize) -> Duration {
        let within_burst = amount.min(self.max_burst());
        let throttle_time = self.record_rate(within_burst as f64, false);
        if throttle_time.is_zero() && within_burst < amount {
            self.record(amount - within_burst);
        }
        throttle_time
    }

    fn record_rate(&self, amount: f64, keep_if_throttled: bool) -> Duration {
        let window = self.quotas.window;
        self.update_account(|now, (rate, _)| {
            rate.add(now, window, amount);
            let throttle_time = rate.wait(now, window, self.limit);
            if !throttle_time.is_zero() && !keep_if_throttled {
                rate.add(now, window, -amount);
            }
            throttle_time
        })
    }

    /// Takes tokens for created or deleted partitions from the bucket of the controller mutation quota.
    pub(crate) fn record_mutations(&self, partitions: f64) -> Duration {
        self.update_account(|now, (_, bucket)| {
            bucket.get_or_insert_default().take(now, self.quotas.mutation_window, self.limit, partitions)
        })
    }

    /// Calls `update` with the usage of this quota's account, which is created if necessary.
    fn update_account(&self, update: impl FnOnce(Monotonic, &mut (Rate, Option<Bucket>)) -> Duration) -> Duration {
        let mut usage = lock(&self.quotas.usage);
        let now = self.quotas.env.mono();
        let window = self.quotas.window;

        // Once per quota window, remove the accounts without recent usage.
        if usage.next_sweep <= now {
            usage.next_sweep = now + window.whole();
            usage.accounts.retain(|_, (rate, bucket)| {
                !rate.expire(now, window)
                    || bucket.as_ref().is_some_and(|it| now.since(it.last_use()) < IDLE_BUCKET_RETENTION)
            });
        }

        let (key, (user, id)) = self.account.clone();
        let has_room = usage.accounts.len() < MAX_ACCOUNTS || usage.accounts.contains_key(&self.account);
        let id = if has_room { id } else { None };
        update(now, usage.accounts.entry((key, (user, id))).or_default())
    }
}
