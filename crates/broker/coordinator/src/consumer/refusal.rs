//! Why a request of a member is refused.

use protocol::messages::ConsumerGroupHeartbeatResponse;
use protocol::{ErrorCode, Str};

/// An error with a message for the client.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct ApiError {
    pub error: ErrorCode,
    pub message: String,
}

impl ApiError {
    pub fn new(error: ErrorCode, message: impl Into<String>) -> Self {
        Self { error, message: message.into() }
    }

    /// The group does not exist, or only as a group of another kind.
    pub(crate) fn no_group(group: &str) -> Self {
        Self::new(ErrorCode::GroupIdNotFound, format!("There is no consumer group {group}."))
    }

    pub(crate) fn no_member(group: &str, member: &str) -> Self {
        Self::new(ErrorCode::UnknownMemberId, format!("{member} is no member of group {group}."))
    }

    pub fn heartbeat(self) -> ConsumerGroupHeartbeatResponse {
        ConsumerGroupHeartbeatResponse {
            error_code: self.error.code(),
            error_message: Some(Str::from(self.message)),
            ..Default::default()
        }
    }
}
