//! What a rare request is judged by.

use protocol::ErrorCode;

pub const CLAIM: &str = "a rare request does not get its error";

/// The error code of a response, and the permitted ones. `None` if there is nothing more to judge.
pub type Outcome = Option<(i16, Vec<ErrorCode>)>;
