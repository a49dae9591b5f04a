//! A request about a group, on its way to the coordinator.

use coordinator::{Principal, Request};

/// A request, and who sent it.
pub struct GroupRequest {
    pub request: Box<Request>,
    /// `None` if the response does not depend on the sender's rights.
    pub principal: Option<Principal>,
}

impl From<Box<Request>> for GroupRequest {
    fn from(request: Box<Request>) -> Self {
        Self { request, principal: None }
    }
}
