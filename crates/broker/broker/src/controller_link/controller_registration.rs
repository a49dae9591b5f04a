//! Registers this node's controller in a cluster that has, or once had, Apache Kafka controllers (KIP-919).
//!
//! An active Kafka controller refuses feature updates while any voter is unregistered, and lists only registered
//! controllers to clients. This project's controller needs no registrations. So a node registers only after it has seen
//! another controller's registration in the metadata.

use std::time::Duration;

use config::Config;
use config::release::Release;
use config::secure::Protocol;
use protocol::messages::controller_registration_request::{ControllerRegistrationRequest, Feature, Listener};
use protocol::{ErrorCode, Str, Uuid};
use rand::Rng;
use runtime::Env;

use super::channel::{ControllerChannel, ControllerOptions};
use crate::{image, quorum};

/// The time from the start of one attempt to the start of the next.
const RETRY_INTERVAL: Duration = Duration::from_secs(5);

/// Returns an image subscriber that starts the registration when the metadata first contains a registered controller.
pub(crate) fn subscriber(env: &Env, config: &Config, release: &Release, quorum: quorum::Handle) -> image::Subscriber {
    let request = build_request(config, release, &quorum);
    let channel = ControllerChannel::new(env, quorum, ControllerOptions::new(config));
    let mut unsent = Some(register(env.clone(), channel, request));
    let env = env.clone();
    Box::new(move |changed| {
        if changed.image.controllers().next().is_some()
            && let Some(registration) = unsent.take()
        {
            env.spawn_detached("controller-registration", registration);
        }
    })
}

fn build_request(config: &Config, release: &Release, quorum: &quorum::Handle) -> ControllerRegistrationRequest {
    let mut request = ControllerRegistrationRequest { controller_id: config.node_id.0, ..Default::default() };
    for listener in config.listeners.iter().filter(|it| config.is_for_controllers(&it.name)) {
        let advertised = config.advertised_listeners.iter().find(|it| it.name == listener.name).unwrap_or(listener);
        let mut host = advertised.address.host.clone();
        // A wildcard address cannot be advertised, so use the host from this node's entry in the voter set.
        if ["", "0.0.0.0", "::"].contains(&&*host)
            && let Some(address) = quorum.address(config.node_id)
        {
            host = address.host;
        }
        request.listeners.push(Listener {
            name: Str::from(listener.name.as_str()),
            host: Str::from(&*host),
            port: advertised.address.port,
            security_protocol: Protocol::of(config, &listener.name).unwrap_or_default() as i16,
            ..Default::default()
        });
    }

    for feature in &release.features {
        request.features.push(Feature {
            name: Str::from_static(feature.name),
            min_supported_version: feature.min,
            max_supported_version: feature.max,
            ..Default::default()
        });
    }
    request
}

/// Sends the registration until the active controller accepts it.
async fn register(env: Env, mut channel: ControllerChannel, mut request: ControllerRegistrationRequest) {
    let mut incarnation = [0; 16];
    env.rng("controller-incarnation").fill_bytes(&mut incarnation);
    request.incarnation_id = Uuid(incarnation);

    loop {
        let next_attempt_at = env.mono() + RETRY_INTERVAL;
        match channel.ask(&request, next_attempt_at, |it| it.error_code == ErrorCode::NotController.code()).await {
            Ok(response) if response.error_code == 0 => return,
            Ok(response) => {
                tracing::warn!(code = %ErrorCode::from_code(response.error_code), "the controller is not registered");
            }
            Err(error) => tracing::info!(%error, "the controller is not registered yet"),
        }
        env.sleep_until(next_attempt_at).await;
    }
}
