//! Clues are the times and offsets that a violation is about, in a form that code can read. They select the events for
//! the violation's failure timeline. Reports neither print nor store them.

use std::ops::Range;

use protocol::{Offset, TopicPartition};

/// A time or a log position that a violation is about.
#[derive(Clone, PartialEq, Eq, Debug)]
pub enum Clue {
    /// Nanoseconds since the start of the run.
    Time(u64),
    /// A record. Without a `partition`, it is in the violation's partition.
    Record { partition: Option<TopicPartition>, offset: Offset },
    /// Skipped offsets of the violation's partition.
    Gap(Range<Offset>),
    /// Only the state at the end of the run shows the violation. The time in the violation is that of an earlier,
    /// correct event, such as the acknowledgement of the lost record.
    FoundAtEnd,
}
