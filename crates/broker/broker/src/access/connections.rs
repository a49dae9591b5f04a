//! The rates at which connections are accepted, and the limit of one listener.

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

const RATE: &str = "max.connection.creation.rate";

/// Counts a connection from `host` to a listener that has so many `others`.
pub fn admission(
    quotas: &Arc<ClientQuotas>,
    image: &Image,
    config: &Config,
    listener: &str,
    host: &str,
    others: usize,
) -> Admission {
    let values = BrokerValues::new(image, config);
    let limit = |name: &str| values.value(name)?.trim().parse::<i32>().ok().filter(|it| *it < i32::MAX).map(f64::from);
    let own = |name| limit(&format!("listener.name.{}.{name}", listener.to_lowercase()));
    let quota =
        |listener: &str, host: Option<Str>, limit| quotas.quota(Key::Connections, (Some(listener.into()), host), limit);
    // Clients must not be able to lock nodes out.
    let is_of_nodes = config.is_for_controllers(listener)
        || listener == config.broker_listener_name && config.client_listeners().count() > 1;
    let span = quotas.window.span();
    let mut admission = Admission::default();
    let of_host = if image.has_quotas() && !is_of_nodes { image.access().quotas.of_address(host) } else { None };
    admission.refusal =
        of_host.map(|rate| quota("", Some(host.into()), rate).try_add(1).min(span)).filter(|it| !it.is_zero());
    if own("max.connections").is_some_and(|max| others as f64 >= max) {
        admission.refusal = Some(Duration::ZERO);
    }
    if admission.refusal.is_none() {
        let of_broker = if is_of_nodes { None } else { limit(RATE) };
        let rates = [(listener, own(RATE)), ("", of_broker)];
        let waits = rates.into_iter().filter_map(|(name, rate)| Some(quota(name, None, rate?).add(1)));
        admission.pause = waits.max().unwrap_or_default().min(span);
    }
    admission
}

/// Nothing more is read from a connection until the wait for its request is over.
pub fn mute(env: &Env, feedback: &Feedback, context: &RequestContext, wait: Duration) {
    if !wait.is_zero() {
        feedback.mute_until(env.mono() + wait);
        env.report(Fact::Muted { principal: context.principal.clone(), api: context.api_key, wait });
    }
}
