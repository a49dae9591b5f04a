//! ApiVersions: the client asks in its newest version, and in an older one if the response says so (KIP-511).

use std::time::Duration;

use protocol::messages::{ApiVersionsRequest, ApiVersionsResponse};
use protocol::{ApiKey, Chunks, Decoder, ErrorCode, Message, Str};
use runtime::Post;

use super::driver::{self, Order};
use super::error::{Reason, RpcError};
use super::request::EncodedRequest;
use crate::ranges::ApiRanges;

/// Asks for the versions that the other end supports.
pub(super) async fn ask(speaks: &ApiRanges, orders: &Post<Order>, timeout: Duration) -> Result<ApiRanges, RpcError> {
    let (first, mut version) = speaks.get(ApiKey::ApiVersions).unwrap_or((0, 0));
    loop {
        let request = ApiVersionsRequest {
            client_software_name: Str::from_static("wavetank"),
            client_software_version: Str::from_static(env!("CARGO_PKG_VERSION")),
            ..Default::default()
        };
        let body = driver::ask(orders, EncodedRequest::new(&request, version)?, timeout).await?;
        match read(body, version)? {
            Negotiation::Ranges(ranges) => return Ok(usable(ranges)),
            Negotiation::Unsupported(theirs) => {
                // The version falls in each round, so the loop ends whatever the other end responds.
                version = theirs.map_or(0, |(_, last)| last).min(version - 1);
                if version < first {
                    return Err(RpcError::UnsupportedVersion {
                        api: ApiKey::ApiVersions,
                        ours: speaks.get(ApiKey::ApiVersions),
                        theirs,
                    });
                }
            }
            Negotiation::Refused => return Err(RpcError::Lost(Reason::Negotiation)),
        }
    }
}

/// The first version of Metadata with the ids of topics.
const TOPIC_IDS_FROM: i16 = 10;

/// The last version of each API that names topics. Later ones have only their ids.
const NAMES_UNTIL: [(ApiKey, i16); 4] =
    [(ApiKey::Produce, 12), (ApiKey::Fetch, 12), (ApiKey::OffsetCommit, 9), (ApiKey::OffsetFetch, 9)];

/// Leaves out the versions that need the ids of topics, if the other end does not tell them.
fn usable(mut ranges: ApiRanges) -> ApiRanges {
    if ranges.get(ApiKey::Metadata).is_some_and(|(_, last)| last < TOPIC_IDS_FROM) {
        for (api, most) in NAMES_UNTIL {
            if let Some((first, last)) = ranges.get(api) {
                ranges.set(api.code(), (first, last.min(most)));
            }
        }
    }
    ranges
}

enum Negotiation {
    Ranges(ApiRanges),
    /// The other end does not know the version of the request. It supports these.
    Unsupported(Option<(i16, i16)>),
    Refused,
}

fn read(body: Chunks, version: i16) -> Result<Negotiation, RpcError> {
    // Every version begins with the error code, and UNSUPPORTED_VERSION comes in version 0.
    let error = Decoder::new(body.clone()).i16()?;
    let unsupported = error == ErrorCode::UnsupportedVersion as i16;
    let response = match ApiVersionsResponse::decode(&mut Decoder::new(body), if unsupported { 0 } else { version }) {
        Ok(response) => response,
        // The mock of librdkafka refuses in another form.
        Err(_) if unsupported => return Ok(Negotiation::Unsupported(None)),
        Err(error) => return Err(error.into()),
    };
    let mut ranges = ApiRanges::new();
    for api in &response.api_keys {
        ranges.set(api.api_key, (api.min_version, api.max_version));
    }
    Ok(match error {
        0 => Negotiation::Ranges(ranges),
        _ if unsupported => Negotiation::Unsupported(ranges.get(ApiKey::ApiVersions)),
        _ => Negotiation::Refused,
    })
}

#[cfg(test)]
mod tests {
    use super::*;
    use proptest::prelude::*;

    proptest! {
        #[test]
        fn no_answer_makes_it_panic(body in prop::collection::vec(any::<u8>(), 0..60), version in 0_i16..5) {
            let _ = read(body.into(), version);
        }
    }

    #[test]
    fn kafkas_refusal_of_version_5_names_its_versions() {
        // The first response in tests/golden/wire/franz-go-1.22.jsonl: error 35, one entry, ApiVersions 0-4.
        let body = vec![0, 35, 0, 0, 0, 1, 0, 18, 0, 0, 0, 4];
        assert!(matches!(read(body.into(), 5), Ok(Negotiation::Unsupported(Some((0, 4))))));
    }

    #[test]
    fn a_refusal_that_cannot_be_read_is_still_a_refusal() {
        assert!(matches!(read(vec![0, 35, 2, 0, 18, 0].into(), 4), Ok(Negotiation::Unsupported(None))));
    }
}
