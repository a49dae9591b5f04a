//! The fixed limits of the memory budget.

use std::time::Duration;

/// What each connection may hold in each stage.
pub(crate) const ALLOWANCE: usize = 64 << 10;

/// The most bytes of an ordinary request in a stage. Clients send up to 1 MiB by default (`max.request.size`).
pub(crate) const ORDINARY_MAX: usize = 2 << 20;

/// The same for a request of another node: a Fetch of 25,000 partitions needs less.
pub(super) const NODE_MAX: usize = 32 << 20;

/// How long a peer may hold scarce memory without sending or reading.
pub(crate) const STALL_TIMEOUT: Duration = Duration::from_secs(2);

/// The bytes that a peer has to send in that time. Fewer are a trickle.
pub(crate) const PROGRESS: usize = 32 << 10;
