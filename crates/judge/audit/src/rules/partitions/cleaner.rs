//! The cleaner goes on with every log that it can read and write.

use std::time::Duration;

use protocol::TopicPartition;

use crate::rules::judge::{Judge, Promise};

/// Judges that the cleaner has given up a log, `after` this time of work on it.
pub fn gave_up(judge: &Judge<'_>, partition: &TopicPartition, after: Duration, error: &str) -> Option<()> {
    let replica = judge.cluster.replica(judge.node.id, partition)?;
    let began_at = judge.now - after;
    let damaged = replica.is_damaged.then_some("a fault had damaged the log");
    let failed = (judge.stopwatch().failing_until() > began_at).then_some("the disk had failed during the cleaning");
    let claim = "the cleaner gave up a sound log";
    judge.on(partition).require_unless(Promise::Valid, false, damaged.or(failed), claim, format_args!("{error}"));
    Some(())
}
