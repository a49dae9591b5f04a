//! Which records a power failure may take if the budget allows losses (`keep = "nothing"`).
//!
//! With eligible leader replicas (KIP-966) one promise remains even then: a committed record survives as long as
//! fewer than `min.insync.replicas` of its replicas have crashed since it was sent.

use std::ops::RangeInclusive;

use history::{Keep, Run};
use protocol::{Offset, TopicPartition};

/// Whether a recorded power failure may have taken the record at this offset, which was sent at `sent_ns`.
pub fn legally_lost(run: &Run<'_>, partition: &TopicPartition, offset: Offset, sent_ns: u64) -> bool {
    legally_lost_within(run, partition, offset..=offset, sent_ns)
}

/// The same for any of these offsets.
pub(crate) fn legally_lost_within(
    run: &Run<'_>,
    partition: &TopicPartition,
    offsets: RangeInclusive<Offset>,
    sent_ns: u64,
) -> bool {
    let mut losses = run.losses.iter().filter(|loss| loss.partition == *partition);
    run.setup.keep == Keep::Nothing
        && losses.any(|loss| loss.from.max(*offsets.start()) < loss.to && loss.from <= *offsets.end())
        && run.setup.may_vanish(partition, run.crashed_since(sent_ns))
}
