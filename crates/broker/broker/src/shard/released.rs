//! What earlier releases had in `shard` itself.

use std::panic::{RefUnwindSafe, UnwindSafe};

use super::handle::Shards;
pub use super::requests::RequestId;
pub use super::requests::deletions::{Deletion, DeletionReply};
pub use super::requests::describe::{LogSize, ProducersReply};
pub use super::requests::fetch::{Fetch, FetchPart, FetchReply, PartData};
pub use super::requests::offsets::{EpochEnd, EpochEndReply, ListOffset, OffsetReply};
pub use super::requests::produce::{Produce, ProducePart, ProduceReply};

// The compiler cannot derive these for the `Env` inside. What `Shards` shares is behind locks and channels.
impl UnwindSafe for Shards {}
impl RefUnwindSafe for Shards {}
