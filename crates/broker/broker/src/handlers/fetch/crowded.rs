//! Partitions that got no room in a response which has no records after all.
//!
//! A read from the disk takes its share of the size limit before it has its records. If it fails, the partitions
//! behind it are read again. Otherwise one unreadable log would keep a consumer from all others.

use replication::FetchEnd;

use super::Fetching;
use crate::shard::requests::fetch::{FetchPart, PartData};

impl Fetching {
    /// Makes the requests for these partitions, if there are any. They are fewer than the last time.
    pub(super) fn select_crowded_out(&mut self) -> bool {
        if self.partitions.iter().flat_map(|part| &part.read).any(|read| !read.records.is_empty()) {
            return false;
        }
        let before = self.sent.len();
        self.sent.retain(|index| self.partitions[*index].read.as_ref().is_some_and(has_more));
        self.requests.clear();
        for (part, index) in self.sent.iter().enumerate() {
            let partition = &self.partitions[*index];
            let request = partition.request.expect("it was sent");
            self.requests.add_to(partition.shard, FetchPart { part, ..request });
        }
        (1..before).contains(&self.sent.len())
    }
}

/// Whether the read has ended at a size limit.
fn has_more(data: &PartData) -> bool {
    data.read.end == FetchEnd::AtOnce && data.error.is_ok() && data.diverging.is_none() && data.preferred.is_none()
}
