//! What each machine of a node owes. A rule that finds nothing undone returns without a count.

pub(crate) mod assignments;
pub(crate) mod checkpoints;
pub(crate) mod compaction;
pub(crate) mod controller;
pub(crate) mod coordinators;
pub(crate) mod directories;
pub(crate) mod limits;
pub(crate) mod quorum;
pub(crate) mod removal;
pub(crate) mod replication;
pub(crate) mod stopping;
pub(crate) mod writing;

use crate::owed::model::metadata::Metadata;
use crate::owed::node::Nodes;
use crate::survey::Survey;
pub use stopping::stop;

pub fn list_debts(nodes: &Nodes<'_>, metadata: &Metadata, survey: &Survey) {
    let partitions = metadata.partitions();
    for node in nodes.values() {
        quorum::apply(node);
        quorum::write_snapshots(node);
        quorum::remove_old_files(node);
        controller::decide(node, &partitions);
        if node.process.running.is_none() {
            continue;
        }
        assignments::take_roles(node, &partitions);
        assignments::remove_logs(node);
        directories::keep(node, &partitions, nodes);
        checkpoints::write(node);
        let upkeep = removal::Upkeep::of(node);
        for log in node.logs.values() {
            replication::follow(node, log, nodes);
            replication::commit(node, log, nodes);
            coordinators::coordinate(node, log, nodes);
            upkeep.delete_files(log);
            if log.is_configured {
                writing::flush(log);
                writing::roll(log);
                upkeep.expire_producers(log);
                limits::obey(node, log, upkeep.cleaning_of_all);
            }
            if log.is_configured && !survey.are_logs_held {
                upkeep.remove_below_start(log);
                upkeep.apply_retention(log);
            }
        }
        if !survey.are_logs_held {
            compaction::compact(node, upkeep.cleaning);
        }
    }
}
