//! The time for which a response tells its client to send nothing (KIP-219).

use std::time::Duration;

use protocol::messages::ProduceResponse;
use protocol::{ApiKey, Chunks};

use super::request::decode;

/// The wait that a quota of bytes has caused. Other waits are short, and the broker keeps them by itself.
pub(super) fn wait_in(api: ApiKey, version: i16, body: &Chunks) -> Option<Duration> {
    let ms = match api {
        ApiKey::Fetch => {
            let mut first = [0; 4];
            body.copy_to(&mut first);
            i32::from_be_bytes(first)
        }
        // The time is the last field, before at most a byte for the tags. So few responses are decoded twice.
        ApiKey::Produce if !body.iter().last()?.ends_with(end_without_wait(version)) => {
            decode::<ProduceResponse>(body.clone(), version).ok()?.throttle_time_ms
        }
        _ => 0,
    };
    (ms > 0).then(|| Duration::from_millis(ms.unsigned_abs().into()))
}

/// The last bytes of a response to Produce whose time is 0.
const fn end_without_wait(version: i16) -> &'static [u8] {
    let has_tags = version >= 9;
    if has_tags { &[0; 5] } else { &[0; 4] }
}
