//! Calls the rules for background work. A rule that finds no pending work adds nothing to the number of checked items.

use crate::checks::background::node::Nodes;
use crate::checks::controller::decisions;
use crate::checks::groups::coordinator_work;
use crate::checks::quorum::maintenance;
use crate::checks::replication::{assignments, catch_up, repair};
use crate::checks::storage::{checkpoint_work, cleaner_work, directories, limits, removal, writing};
use crate::model::metadata::Metadata;
use crate::snapshot::StateSnapshot;

/// Lets every rule report the work that is pending in this state snapshot.
pub(crate) fn list_pending_work(nodes: &Nodes<'_>, metadata: &Metadata, snapshot: &StateSnapshot) {
    let partitions = metadata.partitions();
    for node in nodes.values() {
        maintenance::check_metadata_applied(node);
        maintenance::check_snapshot_written(node);
        maintenance::check_old_files_removed(node);
        decisions::check_controller_decisions(node, &partitions);

        // The other rules apply only to a broker that has been unfenced.
        if node.process.unfenced.is_none() {
            continue;
        }

        assignments::check_roles_taken(node, &partitions);
        assignments::check_unassigned_logs_removed(node);
        directories::check_log_directories(node, &partitions, nodes);
        checkpoint_work::check_checkpoints_are_current(node);

        let deletion_checks = removal::DeletionChecks::new(node);
        for log in node.logs.values() {
            catch_up::check_follower_catches_up(node, log, nodes);
            catch_up::check_high_watermark_advances(node, log, nodes);
            repair::check_corrupt_replica(node, log, nodes, deletion_checks.pass_time_of_all_logs);
            coordinator_work::coordinate(node, log, nodes);
            deletion_checks.check_file_deletion(log);
            if log.is_configured {
                writing::check_flush(log);
                writing::check_segment_roll(log);
                deletion_checks.check_producer_expiry(log);
                limits::check_topic_config(node, log, deletion_checks.pass_time_of_all_logs);
            }
            if log.is_configured && !snapshot.are_logs_held {
                deletion_checks.check_segments_below_start(log);
                deletion_checks.check_retention(log);
            }
        }
        if !snapshot.are_logs_held {
            cleaner_work::check_compaction_runs(node, deletion_checks.cleaner_pass_time);
        }
    }
}
