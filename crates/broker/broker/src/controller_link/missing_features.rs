//! Finds out which features have caused the controller to reject a broker's registration. The response itself has only
//! the error code UNSUPPORTED_VERSION.

use metadata::feature;
use protocol::messages::ApiVersionsRequest;
use protocol::messages::broker_registration_request::Feature;
use protocol::{Monotonic, Str};

use super::channel::ControllerChannel;

/// Asks the active controller for the finalized feature levels. Returns a sentence for each level that is higher than
/// this broker supports.
pub(super) async fn describe(
    channel: &mut ControllerChannel,
    supported: &[Feature],
    deadline: Monotonic,
) -> Vec<String> {
    let request = ApiVersionsRequest {
        client_software_name: Str::from_static("wavetank"),
        client_software_version: Str::from_static(env!("CARGO_PKG_VERSION")),
        ..Default::default()
    };
    let finalized = match channel.ask(&request, deadline, |_| false).await {
        Ok(response) => response.finalized_features,
        Err(error) => return vec![format!("the levels cannot be read ({error}); see `kafka-features.sh describe`")],
    };

    let mut sentences = Vec::new();
    for finalized_feature in finalized {
        let name = &finalized_feature.name;
        let level = finalized_feature.max_version_level;
        let max_supported = supported.iter().find(|it| it.name == *name).map_or(0, |it| it.max_supported_version);
        if level > max_supported {
            let command = feature::downgrade_command(name, max_supported);
            sentences.push(format!("{name} is {level}, and `{command}` lowers it"));
        }
    }
    sentences
}
