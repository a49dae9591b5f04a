//! Reads the remarks of a response whose type is known only at run time.

use crate::api::ApiKey;
use crate::chunks::Chunks;
use crate::codec::{DecodeError, Decoder};
use crate::message::Message;
use crate::messages;
use crate::remarks::Remarks;

include!(concat!(env!("OUT_DIR"), "/any_response.rs"));

/// Those of a body, up to its end or its first mistake.
pub fn remarks_of(api: ApiKey, version: i16, body: Chunks) -> Remarks {
    let mut input = Decoder::new(body);
    // The client that has asked meets the same mistake.
    drop(read_any(api, version, &mut input));
    input.tally.remarks
}

#[cfg(test)]
mod tests {
    use std::time::Duration;

    use super::*;
    use crate::messages::FetchResponse;
    use crate::messages::fetch_response::{FetchableTopicResponse, PartitionData};

    #[test]
    fn the_codes_of_all_levels_are_found_also_unknown_ones() {
        let partitions = [6, 0, 999].map(|error_code| PartitionData { error_code, ..Default::default() }).to_vec();
        let responses = vec![FetchableTopicResponse { partitions, ..Default::default() }];
        let response = FetchResponse { error_code: 70, throttle_time_ms: 25, responses, ..Default::default() };
        let found = remarks_of(ApiKey::Fetch, 12, response.to_chunks(12).unwrap());
        assert_eq!(found, Remarks { errors: vec![70, 6, 999], throttle: Duration::from_millis(25) });
    }
}
