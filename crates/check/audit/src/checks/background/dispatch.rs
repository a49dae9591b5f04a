//! Calls the rules of background work. A rule that finds no pending work counts nothing.

use crate::checks::background::node::Nodes;
use crate::checks::controller::decisions;
use crate::checks::groups::coordinator_work;
use crate::checks::quorum::maintenance;
use crate::checks::replication::{assignments, catch_up, repair};
use crate::checks::storage::{checkpoint_work, cleaner_work, directories, limits, removal, writing};
use crate::model::metadata::Metadata;
use crate::snapshot::StateSnapshot;

pub fn list_pending_work(nodes: &Nodes<'_>, metadata: &Metadata, snapshot: &StateSnapshot) {
    let partitions = metadata.partitions();
    for node in nodes.values() {
        maintenance::apply(node);
        maintenance::write_snapshots(node);
        maintenance::remove_old_files(node);
        decisions::decide(node, &partitions);
        if node.process.running.is_none() {
            continue;
        }
        assignments::take_roles(node, &partitions);
        assignments::remove_logs(node);
        directories::keep(node, &partitions, nodes);
        checkpoint_work::write(node);
        let upkeep = removal::Upkeep::of(node);
        for log in node.logs.values() {
            catch_up::follow(node, log, nodes);
            catch_up::commit(node, log, nodes);
            repair::repair(node, log, nodes, upkeep.cleaning_of_all);
            coordinator_work::coordinate(node, log, nodes);
            upkeep.delete_files(log);
            if log.is_configured {
                writing::flush(log);
                writing::roll(log);
                upkeep.expire_producers(log);
                limits::obey(node, log, upkeep.cleaning_of_all);
            }
            if log.is_configured && !snapshot.are_logs_held {
                upkeep.remove_below_start(log);
                upkeep.apply_retention(log);
            }
        }
        if !snapshot.are_logs_held {
            cleaner_work::compact(node, upkeep.cleaning);
        }
    }
}
