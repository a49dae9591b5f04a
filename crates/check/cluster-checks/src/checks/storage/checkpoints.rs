//! Checks that a checkpoint file contains no offset that its replica has not reached, and that no replica has a higher
//! high watermark than any leader had.

use std::collections::BTreeMap;

use protocol::{Offset, TopicPartition};
use runtime::observation::ReplicaRole;

use crate::disk::damage::DAMAGED;
use crate::model::node::misread::{LOG_STARTS, RECOVERY_POINTS};
use crate::protocol_rule::context::{Guarantee, RuleContext, rules};
use crate::protocol_rule::skip::{OrSkip, RuleResult, Unknown};

rules! {
    /// Applies to the high watermark, recovery point, log start offset and cleaner checkpoints. A checkpoint must not
    /// be ahead of the commit, fsync or deletion that the checkpoint records.
    CHECKPOINT = "committed-first/checkpoint",
        "a checkpoint file contains an offset that the replica never reached", tags: [Offsets];
    /// Applies to followers and to replicas that are starting.
    REPLICA_HIGH_WATERMARK = "committed-first/replica-high-watermark",
        "a replica has a high watermark that no leader has reached";
}

/// Checks the entries of a checkpoint file that a broker has just written.
pub(crate) fn check_written_file(context: &RuleContext<'_>, file: &str, offsets: &BTreeMap<TopicPartition, Offset>) {
    for (partition, offset) in offsets {
        // For a log that is not open, the broker only copies the entry that its previous process wrote.
        let replica = context.replica(partition);
        let Some(replica) = replica.filter(|replica| replica.role.now().kind != ReplicaRole::Offline) else { continue };
        let (reached, description) = match file {
            RECOVERY_POINTS => (replica.highest.durable_end, "was durable below"),
            LOG_STARTS => (replica.highest.log_start, "began at"),
            _ => (replica.highest.high_watermark, "was committed below"),
        };
        let is_misread = Some(*offset) <= context.node.misread_checkpoints.highest_misread_offset(file, partition);
        context.with_partition(&replica.partition).require_unless(
            offset.0 <= reached,
            is_misread.then_some(DAMAGED),
            CHECKPOINT,
            format_args!("{offset}, although the log {description} {reached} at most"),
        );
    }
}

/// Checks a high watermark that a replica has taken from its checkpoint file or from its leader.
pub(crate) fn check_adopted_high_watermark(
    context: &RuleContext<'_>,
    partition: &TopicPartition,
    high_watermark: Offset,
) -> RuleResult {
    let RuleContext { model, node, .. } = context;
    let log = model.written_log(partition).or_unchecked(Guarantee::CommittedFirst, Unknown::LogContents)?;
    let replica = model.replica(node.id, partition).or_unchecked(Guarantee::CommittedFirst, Unknown::LogContents)?;
    let committed = log.highest_high_watermark.unwrap_or(Offset::ZERO).max(*replica.start.now());
    context.with_partition(partition).require_unless(
        high_watermark <= committed,
        (Some(high_watermark) <= log.misread_high_watermark).then_some(DAMAGED),
        REPLICA_HIGH_WATERMARK,
        format_args!("the high watermark is {high_watermark}, but only offsets below {committed} are committed"),
    );
    Ok(())
}
