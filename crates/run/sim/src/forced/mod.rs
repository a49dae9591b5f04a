//! The responses of the fault `force_error`, with the code where Kafka puts it.

/// A message, or a part of one, whose other fields have their defaults.
macro_rules! m {
    ($($path:ident)::+ { $($field:ident $(: $value:expr)?),* $(,)? }) => {{
        #[allow(clippy::needless_update, reason = "some parts have no other fields")]
        let part = protocol::messages::$($path)::+ { $($field $(: $value)?,)* ..Default::default() };
        part
    }};
}

mod admin;
mod groups;
mod nodes;
mod partitions;
mod refusal;
#[cfg(test)]
mod tests;
mod transactions;

use protocol::{ApiKey, Chunks, ErrorCode};
use runtime::WireMessage;
use world::StandIn;

use self::refusal::ForcedError;

/// `None` if the request is malformed, or if its response has no place for the error.
pub fn stand_in(request: &WireMessage, error: ErrorCode) -> Option<StandIn> {
    let refusal = ForcedError::new(request, error)?;
    if request.frame.api == ApiKey::Metadata {
        return partitions::metadata(&refusal);
    }
    let families = [partitions::response, groups::response, transactions::response, admin::response, nodes::response];
    let response = families.iter().find_map(|response| response(&refusal))?;
    Some(StandIn { api: ApiKey::ApiVersions, version: 0, body: Chunks::new(), respond: Box::new(|_| response) })
}
