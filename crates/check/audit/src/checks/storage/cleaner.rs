//! The cleaner goes on with every log that it can read and write.

use std::time::Duration;

use protocol::TopicPartition;

use crate::checks::requests::judge::{Guarantee, Judge, rules};
use crate::checks::requests::ruling::{OrSkip, Ruling, Unknown};
use crate::disk::damage::DISK_FAILED;

rules! {
    /// Only corruption of the log or a disk error may make a log uncleanable.
    CLEANER_GAVE_UP = "valid-accepted/cleaner-gave-up", "the log cleaner marked a healthy log as uncleanable";
}

/// Checks that the cleaner has given up a log, `after` this time of work on it.
pub fn gave_up(judge: &Judge<'_>, partition: &TopicPartition, after: Duration, error: &str) -> Ruling {
    let replica = judge.model.replica(judge.node.id, partition).or_unchecked(Guarantee::Valid, Unknown::Log)?;
    let began_at = judge.now - after;
    let damaged = replica.damage.anywhere(began_at);
    let failed = (judge.clock().failing_until() > began_at).then_some(DISK_FAILED);
    judge.on(partition).require_unless(false, damaged.or(failed), CLEANER_GAVE_UP, format_args!("{error}"));
    Ok(())
}
