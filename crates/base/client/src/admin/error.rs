//! The error of administrative requests.

use protocol::ErrorCode;

/// Why a request has no successful response.
#[derive(Clone, Debug, thiserror::Error)]
pub enum AdminError {
    /// The cluster refused the request.
    #[error("{code}: {message}")]
    Code {
        /// The error code.
        code: ErrorCode,
        /// The message of the response; empty if there is none.
        message: String,
    },
    /// There was no successful response within `default.api.timeout.ms`. The text says how the last attempt failed.
    #[error("the request timed out; last error: {0}")]
    TimedOut(String),
}
