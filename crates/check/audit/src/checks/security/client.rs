//! The sender of one request, with the metadata by which its node may have checked it.

use std::ops::RangeInclusive;

use protocol::Str;
use runtime::WireMessage;

use crate::checks::security::committed::{Committed, Version};
use crate::model::node::limits::Limits;

pub struct Client<'a> {
    pub user: Str,
    pub request: &'a WireMessage,
    pub limits: Limits,
    pub committed: &'a Committed,
    /// Those that the node has had since it read the request.
    pub versions: RangeInclusive<Version>,
}
