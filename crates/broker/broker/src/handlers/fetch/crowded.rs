//! Reads partitions again that were left no room in a Fetch response which then turned out to be empty.
//!
//! A disk read claims its share of the response's size limit before its records arrive. For example:
//!
//! 1. The read of partition A claims the whole limit, so partition B is read with no room and returns nothing.
//! 2. The read of A fails, so the response would contain no records at all.
//! 3. B is therefore read again without A.
//!
//! Without step 3, one unreadable log would keep a consumer from reading all its other partitions.

use replication::FetchEnd;

use super::FetchInProgress;
use crate::shard::requests::fetch::{FetchPart, PartData};

impl FetchInProgress {
    /// Prepares new reads for the partitions that had no room, and returns whether they should be sent. That requires
    /// fewer partitions than in the previous round, so the repetition ends.
    pub(super) fn select_starved_partitions(&mut self) -> bool {
        if self.partitions.iter().flat_map(|part| &part.read).any(|read| !read.records.is_empty()) {
            return false;
        }

        let previous_count = self.sent_indexes.len();
        self.sent_indexes.retain(|index| self.partitions[*index].read.as_ref().is_some_and(stopped_at_size_limit));

        self.requests.clear();
        for (part, index) in self.sent_indexes.iter().enumerate() {
            let partition = &self.partitions[*index];
            let request = partition.request.expect("a partition that was sent to a shard has a request");
            self.requests.add_to(partition.shard, FetchPart { part, ..request });
        }

        (1..previous_count).contains(&self.sent_indexes.len())
    }
}

/// Whether a successful read stopped at a size limit, before the end of the readable records.
fn stopped_at_size_limit(data: &PartData) -> bool {
    data.read.end == FetchEnd::AtOnce && data.error.is_ok() && data.diverging.is_none() && data.preferred.is_none()
}
