//! Checks that the log cleaner marks a log as uncleanable only if it cannot read or write the log.

use std::time::Duration;

use protocol::TopicPartition;

use crate::disk::damage::{DAMAGED, DISK_FAILED};
use crate::protocol_rule::context::{Guarantee, RuleContext, rules};
use crate::protocol_rule::skip::{OrSkip, RuleResult, Unknown};

rules! {
    /// Only corruption of the log or a disk error may make a log uncleanable.
    CLEANER_GAVE_UP = "valid-accepted/cleaner-gave-up", "the log cleaner marked a healthy log as uncleanable";
}

/// Checks the cleaner's decision to mark a log as uncleanable. `time_spent` is how long the cleaner had worked on the
/// log.
pub(crate) fn check_uncleanable_log(
    context: &RuleContext<'_>,
    partition: &TopicPartition,
    time_spent: Duration,
    error: &str,
) -> RuleResult {
    let replica = context
        .model
        .replica(context.node.id, partition)
        .or_unchecked(Guarantee::ValidAccepted, Unknown::LogContents)?;
    let began_at = context.now - time_spent;
    // A valid batch looks corrupt if the leader epoch checkpoint is.
    let wrong_epochs = replica.damage.has_misread_epochs().then_some(DAMAGED);
    let corruption = replica.damage.full_scan_exemption(began_at).or(wrong_epochs);
    let disk_error = (context.clock().disk_retry_until() > began_at).then_some(DISK_FAILED);
    context.with_partition(partition).require_unless(
        false,
        corruption.or(disk_error),
        CLEANER_GAVE_UP,
        format_args!("{error}"),
    );
    Ok(())
}
