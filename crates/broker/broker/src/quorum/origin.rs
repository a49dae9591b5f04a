//! Keeps controllers with empty disks from replacing the metadata of an existing cluster.
//!
//! A node formats an empty directory, so a disk that is not mounted looks like a first start. There are two guards:
//!
//! - A voter with an empty log takes no part in elections once it has evidence that the cluster exists, until it
//!   has copied what was committed. It could otherwise elect a log that lacks committed records. An only voter
//!   refuses to start.
//! - A majority of such voters may have started a new log before they had any evidence. Epochs and offsets cannot tell
//!   two logs apart, so requests name the checksum of the sender's first batch, and a node with another one refuses
//!   them. A node that has deleted that batch has a snapshot, below which it never truncates.

use protocol::codec::RawTaggedField;
use protocol::{ErrorCode, LeaderEpoch, Offset};
use raft::{Event, Request};

/// The tag of the checksum in a request. Kafka ignores it.
const TAG: u32 = 16_000;

/// A first election leaves at most this many control records before anything is committed.
const FIRST_RECORDS: Offset = Offset(3);

/// What a node knows about the beginning of its cluster.
#[derive(Default, Debug)]
pub struct Origin {
    /// The checksum of the batch at offset 0, if this process has read or written it.
    pub first_batch: Option<u32>,
    /// Whether that batch is known to be committed.
    pub is_committed: bool,
    /// Whether the cluster is known to have committed metadata.
    pub cluster_exists: bool,
}

impl Origin {
    /// Looks for evidence in an event of a node that has an empty log and is in `epoch`. Returns whether the
    /// cluster is known to exist.
    pub fn observe(&mut self, event: &Event, epoch: LeaderEpoch) -> bool {
        self.cluster_exists |= match event {
            Event::Request { request: Request::Vote(vote), .. } => vote.last_offset > FIRST_RECORDS,
            Event::Request { request: Request::Fetch(fetch), .. } => fetch.offset > FIRST_RECORDS,
            // Its sender was elected without this node.
            Event::Request { request: Request::End(end), .. } => end.epoch > epoch,
            // So was this leader, which may be this node before it lost its log.
            Event::Response { result: Ok(response), .. } => {
                response.header().leader.is_some() && response.header().epoch > epoch
            }
            _ => false,
        };
        self.cluster_exists
    }

    /// The tagged fields of this node's requests.
    pub fn fields(&self) -> Vec<RawTaggedField> {
        match self.first_batch {
            Some(checksum) if self.is_committed => {
                vec![RawTaggedField { tag: TAG, data: checksum.to_be_bytes().to_vec().into() }]
            }
            _ => Vec::new(),
        }
    }

    /// Refuses a request that names another first batch. A node whose own is not committed may have to replace it, so
    /// it refuses only fetches.
    pub fn check(&self, fields: &[RawTaggedField], is_fetch: bool) -> Result<(), ErrorCode> {
        if let Some(own) = self.first_batch
            && (self.is_committed || is_fetch)
            && fields.iter().any(|field| field.tag == TAG && field.data[..] != own.to_be_bytes())
        {
            return Err(ErrorCode::InconsistentClusterId);
        }
        Ok(())
    }
}
