//! What a response of any API says beside its content: its errors, and how long its client has to wait.

use std::time::Duration;

/// The error codes and the throttle time of a response.
#[derive(Clone, PartialEq, Eq, Debug, Default)]
pub struct Remarks {
    /// Each code other than 0, of the whole response and of each of its parts.
    pub errors: Vec<i16>,
    /// `throttle_time_ms`.
    pub throttle: Duration,
}
