//! What a share coordinator receives, and what its host must do.

use std::sync::Arc;
use std::time::Duration;

use metadata::Image;
use protocol::batch::{AnyBatch, Batch};
use protocol::messages::{ShareSnapshotValue, write_share_group_state_request};
use protocol::{ErrorCode, LeaderEpoch, Offset};

use super::record::Key;
use crate::journal::{Output, Token};

/// The configuration of a share coordinator. The names of its properties begin with `share.coordinator.`.
#[derive(Clone, Debug)]
pub struct Config {
    /// `write.timeout.ms`: how long a response waits for its commit.
    pub write_timeout: Duration,
    /// `snapshot.update.records.per.snapshot`.
    pub updates_per_snapshot: u32,
    /// `state.topic.prune.interval.ms`.
    pub prune_interval: Duration,
    /// `cold.partition.snapshot.interval.ms`.
    pub renewal_interval: Duration,
    /// The largest batch that the log takes: `max.message.bytes` of the topic.
    pub batch_max: usize,
}

impl Default for Config {
    fn default() -> Self {
        Self {
            write_timeout: Duration::from_secs(5),
            updates_per_snapshot: 500,
            prune_interval: Duration::from_secs(300),
            renewal_interval: Duration::from_secs(300),
            batch_max: 1_048_588,
        }
    }
}

/// A request about one share-partition.
#[derive(Clone, Debug)]
pub struct Request {
    pub key: Key,
    pub operation: Operation,
}

/// What a request asks for. An epoch of -1 is not checked.
#[derive(Clone, Debug)]
pub enum Operation {
    /// Starts over at an offset. With -1 the leader of the partition chooses it.
    Initialize {
        state_epoch: i32,
        start_offset: i64,
    },
    /// Fences the earlier leaders of the partition.
    Read {
        leader_epoch: i32,
    },
    Write(write_share_group_state_request::PartitionData),
    Delete,
    /// Changes nothing.
    Summarize,
}

/// The state after the request; `None` if the share-partition has none.
pub type Response = Result<Option<Arc<ShareSnapshotValue>>, ErrorCode>;

/// What has happened. The variants mean the same as those of [`crate::Event`].
#[derive(Clone, Debug)]
pub enum Event {
    Load { batches: Vec<AnyBatch> },
    Elected { epoch: LeaderEpoch, start: Offset, high_watermark: Offset },
    Committed { high_watermark: Offset },
    AppendFailed { from: Offset },
    Lost,
    Request { token: Token, request: Box<Request> },
    Metadata { image: Arc<Image> },
    Flush,
    Tick,
}

/// What the host must do, in this order.
#[derive(Clone, Debug)]
pub enum Effect {
    /// Append a batch, whose first record has the offset `base` and whose last one the offset before `end`.
    Append {
        base: Offset,
        end: Offset,
        batch: Batch,
    },
    Reply {
        token: Token,
        response: Response,
    },
    /// Delete the records below this offset. Those that replace them are committed.
    Prune {
        before: Offset,
    },
}

impl Output for Effect {
    type Response = Response;

    fn append(base: Offset, end: Offset, batch: Batch) -> Self {
        Self::Append { base, end, batch }
    }

    fn reply(token: Token, response: Response) -> Self {
        Self::Reply { token, response }
    }

    fn failed(_: Response, error: ErrorCode) -> Response {
        Err(error)
    }
}
