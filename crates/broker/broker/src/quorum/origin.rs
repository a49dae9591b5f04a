//! Keeps controllers with empty disks from overwriting the metadata of an existing cluster.
//!
//! A node formats an empty directory by itself, so a disk that failed to mount looks like a first start. There are two
//! safeguards:
//!
//! 1. A voter with an empty log stays out of elections once it has evidence that the cluster already exists, until it
//!    has fetched the committed records. Otherwise it could help to elect a leader that lacks them. If it is the only
//!    voter, it refuses to start.
//! 2. A majority of such voters may start a new log before any of them sees evidence. Epochs and offsets cannot tell
//!    the two logs apart, so requests carry the CRC of the sender's first batch, and a node whose first batch differs
//!    rejects them. A node that has deleted its first batch needs no such check: it has a snapshot, and never truncates
//!    below that.

use protocol::codec::RawTaggedField;
use protocol::{ErrorCode, LeaderEpoch, Offset};
use raft::{Event, Request};

/// The tag of the request field that carries the CRC of the first batch. Kafka ignores it.
const FIRST_BATCH_CRC_TAG: u32 = 16_000;

/// The highest log end offset of a cluster that has committed nothing: its first election writes at most three control
/// records.
const NEW_CLUSTER_END_OFFSET_MAX: Offset = Offset(3);

/// What a node knows about the start of its cluster's metadata log.
#[derive(Default, Debug)]
pub struct Origin {
    /// The CRC of the batch at offset 0, if this process has read or written that batch.
    pub first_batch: Option<u32>,
    /// Whether that batch is known to be committed.
    pub is_committed: bool,
    /// Whether the cluster is known to have committed metadata.
    pub cluster_exists: bool,
}

impl Origin {
    /// Checks whether an event shows that the cluster already exists, for a node that started with an empty log and is
    /// in `epoch`. Returns whether there is such evidence, from this event or from before.
    pub(crate) fn look_for_existing_cluster(&mut self, event: &Event, epoch: LeaderEpoch) -> bool {
        self.cluster_exists |= match event {
            Event::Request { request: Request::Vote(vote), .. } => vote.last_offset > NEW_CLUSTER_END_OFFSET_MAX,
            Event::Request { request: Request::Fetch(fetch), .. } => fetch.offset > NEW_CLUSTER_END_OFFSET_MAX,
            // The resigning leader was elected without this node.
            Event::Request { request: Request::End(end), .. } => end.epoch > epoch,
            // The leader in the response was elected without this node, or is this node before it lost its log.
            Event::Response { result: Ok(response), .. } => {
                response.header().leader.is_some() && response.header().epoch > epoch
            }
            _ => false,
        };
        self.cluster_exists
    }

    /// The tagged fields for this node's requests: the CRC of its first batch, once that batch is committed.
    pub(crate) fn tagged_fields(&self) -> Vec<RawTaggedField> {
        match self.first_batch {
            Some(checksum) if self.is_committed => {
                vec![RawTaggedField { tag: FIRST_BATCH_CRC_TAG, data: checksum.to_be_bytes().to_vec().into() }]
            }
            _ => Vec::new(),
        }
    }

    /// Rejects a request from a node whose log starts with a different batch. While this node's first batch is
    /// uncommitted, a leader may still have to replace it, so only Fetch requests are rejected.
    pub(crate) fn check_same_log(&self, fields: &[RawTaggedField], is_fetch: bool) -> Result<(), ErrorCode> {
        if let Some(own_crc) = self.first_batch
            && (self.is_committed || is_fetch)
            && fields.iter().any(|field| field.tag == FIRST_BATCH_CRC_TAG && field.data[..] != own_crc.to_be_bytes())
        {
            return Err(ErrorCode::InconsistentClusterId);
        }
        Ok(())
    }
}
