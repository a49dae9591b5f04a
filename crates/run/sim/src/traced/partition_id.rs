//! How the messages of traced nodes identify a partition.

use protocol::Uuid;

/// A partition by the id of its topic, because names can be used again.
pub(super) type PartitionId = (Uuid, i32);
