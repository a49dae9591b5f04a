//! Requests to the group coordinator, and the channels for their responses.

use coordinator::{Principal, Request, Response, share_groups};
use tokio::sync::oneshot;

pub enum GroupRequest {
    Common {
        request: Box<Request>,
        /// The sender; `None` if the response does not depend on the sender's permissions.
        principal: Option<Principal>,
    },
    Share(Box<share_groups::Request>),
}

impl From<Box<Request>> for GroupRequest {
    fn from(request: Box<Request>) -> Self {
        Self::Common { request, principal: None }
    }
}

/// The channel for the response to the [`GroupRequest`] variant of the same name.
pub enum GroupReplyTo {
    Common(oneshot::Sender<Response>),
    Share(oneshot::Sender<share_groups::Response>),
}

impl From<oneshot::Sender<Response>> for GroupReplyTo {
    fn from(reply: oneshot::Sender<Response>) -> Self {
        Self::Common(reply)
    }
}
