//! Inputs, responses and effects for groups of every type. They wrap the released types, which lack share groups.

use protocol::batch::Batch;
use protocol::{ErrorCode, Offset};

use crate::event::{GroupChange, Input, Token};
use crate::journal::Output;
use crate::request::Response;
use crate::share_groups::request as share;

/// What a coordinator receives.
#[derive(Clone, Debug)]
#[non_exhaustive]
pub enum AnyInput {
    Common(Input),
    ShareRequest { token: Token, request: Box<share::Request> },
}

#[derive(Clone, Debug)]
#[non_exhaustive]
pub enum AnyResponse {
    Common(Response),
    Share(share::Response),
}

/// What the host must do, in this order. The variants mean the same as those of [`Effect`](crate::Effect).
#[derive(Clone, Debug)]
#[non_exhaustive]
pub enum AnyEffect {
    Append { base: Offset, end: Offset, batch: Batch },
    Reply { token: Token, response: AnyResponse },
    Report(GroupChange),
}

impl Output for AnyEffect {
    type Response = AnyResponse;

    fn append(base: Offset, end: Offset, batch: Batch) -> Self {
        Self::Append { base, end, batch }
    }

    fn reply(token: Token, response: AnyResponse) -> Self {
        Self::Reply { token, response }
    }

    fn failed(response: AnyResponse, error: ErrorCode) -> AnyResponse {
        match response {
            AnyResponse::Common(response) => AnyResponse::Common(response.failed(error)),
            AnyResponse::Share(response) => {
                AnyResponse::Share(share::Response { job: response.job, ..share::Response::refused(error) })
            }
        }
    }
}
