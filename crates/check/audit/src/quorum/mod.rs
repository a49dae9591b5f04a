//! Checkers of the metadata quorum: each epoch has one leader and votes last ([`elect`]), logs agree ([`agree`]),
//! committed batches are on the disks of a majority ([`durable`]), the high watermark is true ([`high_watermark`]),
//! and a snapshot covers what a log does not have ([`starts`]).
//!
//! Each checker derives its own shadow of the logs from the stream ([`shadow`]). [`durable`] also reads the disks at
//! the end ([`disk`]). Each majority is one of the voters that are in force ([`voter_sets`]).

pub(crate) mod agree;
pub(crate) mod ballots;
pub(crate) mod changes;
mod disk;
pub(crate) mod durable;
pub(crate) mod elect;
pub(crate) mod high_watermark;
pub(crate) mod pre_vote;
mod shadow;
pub(crate) mod starts;
mod voter_sets;

use history::Setup;
use protocol::NodeId;

use crate::checker::Checker;

#[cfg(test)]
mod tests;

pub fn checkers(setup: &Setup) -> Vec<Box<dyn Checker>> {
    let voters: Vec<NodeId> = setup.nodes.iter().filter(|node| node.controller).map(|node| node.id).collect();
    vec![
        Box::new(elect::OneLeader::new(&voters)),
        Box::new(high_watermark::TrueHighWatermark::new(&voters)),
        Box::<agree::LogsEqual>::default(),
        Box::new(durable::Durable::new(&voters)),
        Box::<starts::SnapshotAtStart>::default(),
    ]
}
