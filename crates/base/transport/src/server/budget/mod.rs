//! The memory that all connections of a node share.
//!
//! A request passes three stages, and each connection has an [`ALLOWANCE`] in each, for which it asks nobody:
//!
//! | stage | beyond the allowance |
//! |---|---|
//! | its frame arrives, and stays until the request is answered | the connection is not read until the whole frame has room |
//! | it is handled | it waits until its [`cost`] has room |
//! | its response waits to be written | see [`Reservation`] |
//!
//! No stage waits for an earlier one, so there is no deadlock. Ordinary requests, large ones and those of other nodes
//! have pools of their own, so none waits for another kind, and replication never waits for the producers that wait for
//! it. A peer that holds memory which others need, and makes no [`PROGRESS`] for [`STALL_TIMEOUT`], is disconnected.

mod cost;
mod limits;
mod pool;
mod responses;

use std::sync::Arc;

pub use cost::ENTRY_BYTES;
pub(crate) use cost::{TooLarge, check_size, cost};
pub(crate) use limits::{ALLOWANCE, ORDINARY_MAX, PROGRESS, STALL_TIMEOUT};
pub(crate) use pool::{Lease, Pool};
pub use responses::Reservation;

use self::limits::NODE_MAX;
use self::responses::Responses;

/// The memory for requests and responses.
#[derive(Debug)]
pub struct Budget {
    pub(crate) frames: Pools,
    pub(crate) handling: Pools,
    responses: Arc<Responses>,
}

impl Budget {
    /// The default of `queued.max.request.bytes`.
    pub const REQUEST_BYTES: usize = 192 << 20;
    /// The default of `wavetank.queued.max.response.bytes`.
    pub const RESPONSE_BYTES: usize = 192 << 20;

    /// `requests` bytes for frames. Half of the `responses` bytes are for handling requests, and half for responses
    /// that are not written yet.
    pub fn new(requests: usize, responses: usize) -> Self {
        Self {
            frames: Pools::new(requests),
            handling: Pools::new(responses / 2),
            responses: Responses::new(responses / 2),
        }
    }

    /// A reservation of nothing.
    pub(crate) fn reservation(&self) -> Reservation {
        Reservation::new(&self.responses)
    }
}

impl Default for Budget {
    fn default() -> Self {
        Self::new(Self::REQUEST_BYTES, Self::RESPONSE_BYTES)
    }
}

/// The pools of a stage.
#[derive(Debug)]
pub(crate) struct Pools {
    ordinary: Arc<Pool>,
    large: Arc<Pool>,
    nodes: Arc<Pool>,
}

impl Pools {
    fn new(bytes: usize) -> Self {
        Self { ordinary: Pool::new(bytes / 3), large: Pool::new(bytes / 2), nodes: Pool::new(bytes / 6) }
    }

    /// The pool for a request that needs `bytes`.
    pub(crate) const fn of(&self, bytes: usize, is_node: bool) -> &Arc<Pool> {
        match bytes {
            0..=NODE_MAX if is_node => &self.nodes,
            0..=ORDINARY_MAX => &self.ordinary,
            _ => &self.large,
        }
    }
}
