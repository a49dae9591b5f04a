//! The requests about a corrupt log that the cleaner and a repair attempt send to a shard.

use storage::{CleanedSegment, Copied, DiskError};
use tokio::sync::oneshot;

pub enum RepairRequest {
    /// The cleaner could not read the log.
    ReadFailed(DiskError),
    /// The new segments are written. The shard responds once they may be swapped in.
    Prepare(Copied, oneshot::Sender<()>),
    /// Swaps one new segment into the log. The response is whether that succeeded.
    Replace(Box<CleanedSegment>, oneshot::Sender<bool>),
    /// Closes the log, so that all new segments are swapped in together when it is reopened. The response is whether
    /// the shard has agreed, which ends the attempt.
    SwapAll(Copied, oneshot::Sender<bool>),
    /// The attempt is over. `repaired` is `None` if it has failed.
    End { repaired: Option<Copied> },
}
