//! What a coordinator of transactions receives, and what its host must do.

use std::sync::Arc;

use metadata::Image;
use protocol::batch::{AnyBatch, Batch};
use protocol::messages::{WriteTxnMarkersRequest, WriteTxnMarkersResponse};
use protocol::{ErrorCode, LeaderEpoch, NodeId, Offset};

use super::request::{Request, Response};
use crate::journal::{Output, Token};

/// The number of a request with markers. No two coordinators of a partition use the same one.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Debug)]
pub struct Flight {
    pub epoch: LeaderEpoch,
    pub number: u64,
}

/// What a coordinator receives.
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
    /// The log refused the records from this offset on, and they will never be in it. An append that was accepted and
    /// is not committed in time is none of these: its fate is open until the high watermark passes it.
    AppendFailed { from: Offset },
    /// The replica does not lead any more, or the broker stops.
    Lost,
    /// A request arrived.
    Request { token: Token, request: Box<Request> },
    /// An id for a producer that no other producer has. See [`View::wants_producer_id`].
    ProducerId(i64),
    /// The response to [`Effect::SendMarkers`]; `None` if there is none.
    MarkersAnswered { flight: Flight, response: Option<WriteTxnMarkersResponse> },
    /// The cluster's metadata changed.
    Metadata { image: Arc<Image> },
    /// No further request is at hand: what was written must be appended.
    Flush,
    /// [`Coordinator::deadline`](super::Coordinator::deadline) has come.
    Tick,
}

/// What the host must do, in this order.
#[derive(Clone, Debug)]
pub enum Effect {
    /// Append a batch with `acks=all`, whose first record has the offset `base` and whose last one the offset before
    /// `end`.
    Append { base: Offset, end: Offset, batch: Batch },
    /// Send the response.
    Reply { token: Token, response: Response },
    /// Send markers to a broker, and tell its response.
    SendMarkers { flight: Flight, broker: NodeId, request: WriteTxnMarkersRequest },
}

/// Effects in their order.
pub type Effects = Vec<Effect>;

impl Output for Effect {
    type Response = Response;

    fn append(base: Offset, end: Offset, batch: Batch) -> Self {
        Self::Append { base, end, batch }
    }

    fn reply(token: Token, response: Response) -> Self {
        Self::Reply { token, response }
    }

    fn failed(response: Response, error: ErrorCode) -> Response {
        response.failed(error)
    }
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
    /// Whether it has no id for a new producer. The next request that needs one gets COORDINATOR_LOAD_IN_PROGRESS
    /// unless the host tells it an id before.
    pub wants_producer_id: bool,
}
