//! A request about a group on its way to the coordinator, and where its response goes.

use coordinator::{Principal, Request, Response, share_groups};
use tokio::sync::oneshot;

pub enum GroupRequest {
    Common {
        request: Box<Request>,
        /// Who sent it; `None` if the response does not depend on the sender's rights.
        principal: Option<Principal>,
    },
    Share(Box<share_groups::Request>),
}

impl From<Box<Request>> for GroupRequest {
    fn from(request: Box<Request>) -> Self {
        Self::Common { request, principal: None }
    }
}

/// Takes the response to the [`GroupRequest`] of the same name.
pub enum GroupReplyTo {
    Common(oneshot::Sender<Response>),
    Share(oneshot::Sender<share_groups::Response>),
}

impl From<oneshot::Sender<Response>> for GroupReplyTo {
    fn from(reply: oneshot::Sender<Response>) -> Self {
        Self::Common(reply)
    }
}
