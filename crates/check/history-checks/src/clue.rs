//! Clues are the times, offsets and names that a violation is about, in a form that code can read. They select the
//! events for the violation's failure timeline. Reports neither print nor store them.

use std::ops::Range;

use protocol::{Offset, TopicPartition};

use crate::rule::Tag;

/// Something that a violation is about.
#[derive(Clone, PartialEq, Eq, Debug)]
pub enum Clue {
    /// Nanoseconds since the start of the run.
    Time(u64),
    /// A record. Without a `partition`, it is in the violation's partition.
    Record {
        partition: Option<TopicPartition>,
        offset: Offset,
    },
    /// Skipped offsets of the violation's partition.
    Gap(Range<Offset>),
    /// Only the state at the end of the run shows the violation. The time in the violation is that of an earlier,
    /// correct event, such as the acknowledgement of the lost record.
    FoundAtEnd,
    /// A partition, which need not be the one that the failure timeline follows.
    Partition(TopicPartition),
    /// The id of a group.
    Group(String),
    TransactionalId(String),
    /// A tag that applies to this violation, in addition to the tags of its rule.
    Tag(Tag),
    /// Text that the check did not write itself, such as a request. It is searched for offsets, times and keywords.
    Quote(String),
}
