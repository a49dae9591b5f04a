//! What other tasks tell a shard about a corrupt log.

use storage::{CleanedSegment, Copied, DiskError};
use tokio::sync::oneshot;

pub enum RepairRequest {
    /// The cleaner could not read the log.
    ReadFailed(DiskError),
    /// The new segments are written. The response says that the log may take them.
    Prepare(Copied, oneshot::Sender<()>),
    /// Puts a new segment in its place. The response is whether the log has taken it.
    Replace(Box<CleanedSegment>, oneshot::Sender<bool>),
    /// Closes the log, so that it takes all new segments when it is opened again. The response is whether it will. If
    /// so, the attempt is over.
    SwapAll(Copied, oneshot::Sender<bool>),
    /// The attempt is over. `repaired` is `None` if it has failed.
    End { repaired: Option<Copied> },
}
