//! Handles UpdateFeatures requests that include `kraft.version`, a feature that the quorum stores instead of the
//! controller. Kafka's tools send such a request when they upgrade a cluster to a release.
//!
//! An upgrade from level 0 to 1 takes two requests:
//!
//! 1. The controller validates the other features in the request, without changing them.
//! 2. This node starts a new epoch, whose first batch contains the voter set, and is normally elected again at once.
//! 3. It responds with NOT_CONTROLLER, so the client retries.
//! 4. The retry finds `kraft.version` at the requested level, and updates the other features.

use metadata::controller::features::level_refused;
use metadata::controller::{Request, Response};
use metadata::feature::{KRAFT_VERSION, METADATA_VERSION};
use protocol::messages::update_features_response::UpdatableFeatureResult;
use protocol::messages::{BrokerRegistrationRequest, UpdateFeaturesRequest};
use protocol::{ErrorCode, Str};

use super::task::Handle;
use crate::quorum;

/// Whether the request updates `kraft.version`.
pub(super) fn includes_kraft_version(request: &UpdateFeaturesRequest) -> bool {
    request.feature_updates.iter().any(|it| *it.feature == *KRAFT_VERSION)
}

/// Whether a registering broker does not support the quorum's `kraft.version`, and so could not follow a change of the
/// voters (KAFKA-17305).
pub(super) fn lacks_kraft_version(broker: &BrokerRegistrationRequest, quorum: &quorum::Handle) -> bool {
    let max_supported =
        |name: &str| broker.features.iter().find(|it| *it.name == *name).map_or(0, |it| it.max_supported_version);
    // A registration with a wrong cluster id or without `metadata.version` gets its own error from the controller.
    let is_valid = broker.cluster_id == quorum.identity().cluster_id && max_supported(METADATA_VERSION) > 0;
    is_valid && max_supported(KRAFT_VERSION) < quorum.kraft_version()
}

/// Handles the request, and returns the response. `None` if the node is shutting down.
pub(super) async fn update(
    controller: Handle,
    quorum: quorum::Handle,
    request: UpdateFeaturesRequest,
) -> Option<Response> {
    let UpdateFeaturesRequest { feature_updates, validate_only, .. } = request.clone();
    let (kraft_updates, others): (Vec<_>, Vec<_>) =
        feature_updates.into_iter().partition(|it| *it.feature == *KRAFT_VERSION);
    let update_others = |validate_only| {
        let request = UpdateFeaturesRequest { feature_updates: others.clone(), validate_only, ..request.clone() };
        controller.ask(Request::UpdateFeatures(request))
    };

    let current = quorum.kraft_version();
    let requested = kraft_updates.last().map_or(0, |it| it.max_version_level);
    let refused = |why: &str| Some(Response::UpdateFeatures(level_refused(KRAFT_VERSION, requested, why)));
    match requested {
        _ if requested == current => {}
        0 => return refused("it is 1, and the metadata log goes on naming the voters"),
        1 => {
            let checked = update_others(true).await.ok()?;
            if !matches!(&checked, Response::UpdateFeatures(it) if it.error_code == 0) {
                return Some(checked);
            }
            if !validate_only {
                return match quorum.raise_kraft_version().await {
                    Ok(()) => Some(Request::UpdateFeatures(request).refused(ErrorCode::NotController)),
                    Err(why) => refused(&why.to_string()),
                };
            }
        }
        _ => return refused("this version has the levels 0 to 1"),
    }

    // `kraft.version` needs no change at this point, so only the other features are left.
    let mut response = update_others(validate_only).await.ok()?;
    if let Response::UpdateFeatures(response) = &mut response
        && response.error_code == 0
    {
        let feature = Str::from_static(KRAFT_VERSION);
        response.results.push(UpdatableFeatureResult { feature, error_message: None, ..Default::default() });
    }
    Some(response)
}
