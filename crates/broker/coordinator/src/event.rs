//! What a coordinator receives, and what its host must do.

use std::sync::Arc;

use metadata::Image;
use protocol::batch::{AnyBatch, Batch};
use protocol::{ErrorCode, GroupState, LeaderEpoch, Offset, Str, Uuid};

use crate::journal::{Output, Token};
use crate::request::{Request, Response};
use crate::share_groups::request as share;
use crate::viewer::Principal;

/// What a coordinator receives.
#[derive(Clone, Debug)]
pub struct Input {
    pub event: Event,
    /// Who sent the request of an [`Event::Request`]. Without a principal, a member sees every topic.
    pub principal: Option<Principal>,
}

impl Input {
    /// A request, and who sent it.
    pub fn request(token: Token, request: Box<Request>, principal: Option<Principal>) -> Self {
        Self { event: Event::Request { token, request }, principal }
    }
}

impl From<Event> for Input {
    fn from(event: Event) -> Self {
        Self { event, principal: None }
    }
}

/// What has happened.
#[derive(Clone, Debug)]
pub enum Event {
    /// Batches of the log that this coordinator did not write, in their order, before [`Event::Elected`].
    Load { batches: Vec<AnyBatch> },
    /// The replica leads, and everything below `start` was loaded. From now on only this coordinator appends, and its
    /// first record gets the offset `start`.
    Elected {
        epoch: LeaderEpoch,
        start: Offset,
        /// Everything below is committed.
        high_watermark: Offset,
    },
    /// Everything below the high watermark of this leader is committed.
    Committed { high_watermark: Offset },
    /// The log did not take the records from this offset on.
    AppendFailed { from: Offset },
    /// The replica does not lead any more, or the broker stops.
    Lost,
    /// A request arrived.
    Request { token: Token, request: Box<Request> },
    /// A request about a share group arrived.
    ShareRequest { token: Token, request: Box<share::Request> },
    /// The cluster's metadata changed. `removed` has the topics that are gone.
    Metadata { image: Arc<Image>, removed: Vec<(Uuid, Str)> },
    /// No further request is at hand: what was written must be appended.
    Flush,
    /// [`Coordinator::deadline`](crate::Coordinator::deadline) has come.
    Tick,
}

/// The response to an [`Event::Request`] or to an [`Event::ShareRequest`].
#[derive(Clone, Debug)]
pub enum GroupResponse {
    Common(Response),
    Share(share::Response),
}

/// What the host must do, in this order.
#[derive(Clone, Debug)]
pub enum Effect {
    /// Append a batch, whose first record has the offset `base` and whose last one the offset before `end`.
    Append { base: Offset, end: Offset, batch: Batch },
    /// Send the response.
    Reply { token: Token, response: GroupResponse },
    /// Tell observers what happened to a group.
    Report(GroupChange),
}

/// Effects in their order.
pub type Effects = Vec<Effect>;

impl Output for Effect {
    type Response = GroupResponse;

    fn append(base: Offset, end: Offset, batch: Batch) -> Self {
        Self::Append { base, end, batch }
    }

    fn reply(token: Token, response: GroupResponse) -> Self {
        Self::Reply { token, response }
    }

    fn failed(response: GroupResponse, error: ErrorCode) -> GroupResponse {
        match response {
            GroupResponse::Common(response) => GroupResponse::Common(response.failed(error)),
            GroupResponse::Share(response) => {
                GroupResponse::Share(share::Response { job: response.job, ..share::Response::refused(error) })
            }
        }
    }
}

/// What observers learn of a group.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct GroupChange {
    pub group: Str,
    pub state: GroupState,
    /// The generation of a classic group, or the epoch of a consumer group.
    pub generation: i32,
    pub members: usize,
}

/// A summary of a coordinator.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct View {
    /// The epoch in which it serves, if it does.
    pub epoch: Option<LeaderEpoch>,
    /// The offset of the next record.
    pub next_offset: Offset,
    /// Everything below is committed.
    pub high_watermark: Offset,
    /// The requests that wait for their commit.
    pub waiting: usize,
}
