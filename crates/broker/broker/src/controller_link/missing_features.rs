//! Names the features for which the controllers refuse a broker. The refusal itself has only an error code.

use metadata::feature;
use protocol::messages::ApiVersionsRequest;
use protocol::messages::broker_registration_request::Feature;
use protocol::{Monotonic, Str};

use super::channel::ControllerChannel;

/// Asks the active controller for the cluster's levels. Returns a sentence for each level that is not `supported`.
pub(super) async fn describe(
    channel: &mut ControllerChannel,
    supported: &[Feature],
    give_up: Monotonic,
) -> Vec<String> {
    let request = ApiVersionsRequest {
        client_software_name: Str::from_static("wavetank"),
        client_software_version: Str::from_static(env!("CARGO_PKG_VERSION")),
        ..Default::default()
    };
    let finalized = match channel.ask(&request, give_up, |_| false).await {
        Ok(response) => response.finalized_features,
        Err(error) => return vec![format!("the levels cannot be read ({error}); see `kafka-features.sh describe`")],
    };
    let mut sentences = Vec::new();
    for present in finalized {
        let name = &present.name;
        let level = present.max_version_level;
        let highest = supported.iter().find(|it| it.name == *name).map_or(0, |it| it.max_supported_version);
        if level > highest {
            let command = feature::downgrade_command(name, highest);
            sentences.push(format!("{name} is {level}, and `{command}` lowers it"));
        }
    }
    sentences
}
