//! Limits the connection creation rate (per IP address, listener and broker) and the number of connections per
//! listener.

use std::sync::Arc;
use std::time::Duration;

use config::Config;
use config::values::BrokerValues;
use metadata::Image;
use protocol::Str;
use runtime::{Env, Fact};
use security::quota::Key;
use transport::server::{Admission, Feedback, RequestContext};

use super::quotas::ClientQuotas;

const CREATION_RATE_PROPERTY: &str = "max.connection.creation.rate";

/// Decides whether a new connection from `host` is served, delayed or closed, and counts it towards the creation rates.
/// `open_connections` is the number of other connections that the listener has.
pub(crate) fn admission(
    quotas: &Arc<ClientQuotas>,
    image: &Image,
    config: &Config,
    listener: &str,
    host: &str,
    open_connections: usize,
) -> Admission {
    let values = BrokerValues::new(image, config);
    let limit = |name: &str| values.value(name)?.trim().parse::<i32>().ok().filter(|it| *it < i32::MAX).map(f64::from);
    let listener_limit = |name| limit(&format!("listener.name.{}.{name}", listener.to_lowercase()));
    let quota = |listener: &str, host: Option<Str>, limit| {
        quotas.quota_for_account(Key::Connections, (Some(listener.into()), host), limit)
    };

    // Clients must not be able to lock nodes out, so the per-IP and broker-wide rates do not apply to controller
    // listeners or to a dedicated inter-broker listener.
    let is_inter_node = config.is_for_controllers(listener)
        || listener == config.broker_listener_name && config.client_listeners().count() > 1;
    let max_delay = quotas.window.span();
    let mut admission = Admission::default();

    // A connection that exceeds the rate of its IP address is closed after the throttle time. One that exceeds the
    // listener's connection limit is closed at once.
    let ip_rate = if image.has_quotas() && !is_inter_node { image.access().quotas.of_address(host) } else { None };
    admission.refusal =
        ip_rate.map(|rate| quota("", Some(host.into()), rate).try_record(1).min(max_delay)).filter(|it| !it.is_zero());
    if listener_limit("max.connections").is_some_and(|max| open_connections as f64 >= max) {
        admission.refusal = Some(Duration::ZERO);
    }

    // Exceeding the rate of the listener or the broker only pauses the listener.
    if admission.refusal.is_none() {
        let broker_rate = if is_inter_node { None } else { limit(CREATION_RATE_PROPERTY) };
        let rates = [(listener, listener_limit(CREATION_RATE_PROPERTY)), ("", broker_rate)];
        let delays = rates.into_iter().filter_map(|(name, rate)| Some(quota(name, None, rate?).record(1)));
        admission.pause = delays.max().unwrap_or_default().min(max_delay);
    }
    admission
}

/// Stops reading requests from a connection until the throttle time has passed.
pub(crate) fn mute_connection(env: &Env, feedback: &Feedback, context: &RequestContext, throttle_time: Duration) {
    if !throttle_time.is_zero() {
        feedback.mute_until(env.mono() + throttle_time);
        env.report(Fact::Muted { principal: context.principal.clone(), api: context.api_key, wait: throttle_time });
    }
}
