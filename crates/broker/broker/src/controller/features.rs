//! UpdateFeatures requests that include `kraft.version`, which the quorum keeps. Kafka's tools send them to upgrade to
//! a release.
//!
//! The controller first checks the other features. Then this node begins a new epoch, in which the log begins to name
//! the voters. It leads again at once, and responds to the request with NOT_CONTROLLER: the client repeats it and finds
//! the level as requested.

use metadata::controller::features::level_refused;
use metadata::controller::{Request, Response};
use metadata::feature::{KRAFT_VERSION, METADATA_VERSION};
use protocol::messages::update_features_response::UpdatableFeatureResult;
use protocol::messages::{BrokerRegistrationRequest, UpdateFeaturesRequest};
use protocol::{ErrorCode, Str};

use super::task::Handle;
use crate::quorum;

/// Whether the request includes the level of the quorum.
pub(super) fn concerns_quorum(request: &UpdateFeaturesRequest) -> bool {
    request.feature_updates.iter().any(|it| *it.feature == *KRAFT_VERSION)
}

/// Whether a broker of this cluster could not follow a change of the voters (KAFKA-17305).
pub(super) fn lacks_kraft_version(broker: &BrokerRegistrationRequest, quorum: &quorum::Handle) -> bool {
    let highest =
        |name: &str| broker.features.iter().find(|it| *it.name == *name).map_or(0, |it| it.max_supported_version);
    // The controller has its own errors for the others.
    let is_valid = broker.cluster_id == quorum.identity().cluster_id && highest(METADATA_VERSION) > 0;
    is_valid && highest(KRAFT_VERSION) < quorum.kraft_version()
}

/// The response; `None` if the process ends.
pub(super) async fn update(
    controller: Handle,
    quorum: quorum::Handle,
    request: UpdateFeaturesRequest,
) -> Option<Response> {
    let UpdateFeaturesRequest { feature_updates, validate_only, .. } = request.clone();
    let (own, others): (Vec<_>, Vec<_>) = feature_updates.into_iter().partition(|it| *it.feature == *KRAFT_VERSION);
    let others = |validate_only| {
        let request = UpdateFeaturesRequest { feature_updates: others.clone(), validate_only, ..request.clone() };
        controller.ask(Request::UpdateFeatures(request))
    };
    let present = quorum.kraft_version();
    let wanted = own.last().map_or(0, |it| it.max_version_level);
    let refused = |why: &str| Some(Response::UpdateFeatures(level_refused(KRAFT_VERSION, wanted, why)));
    match wanted {
        _ if wanted == present => {}
        0 => return refused("it is 1, and the metadata log goes on naming the voters"),
        1 => {
            let checked = others(true).await.ok()?;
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
    let mut response = others(validate_only).await.ok()?;
    if let Response::UpdateFeatures(response) = &mut response
        && response.error_code == 0
    {
        let feature = Str::from_static(KRAFT_VERSION);
        response.results.push(UpdatableFeatureResult { feature, error_message: None, ..Default::default() });
    }
    Some(response)
}
