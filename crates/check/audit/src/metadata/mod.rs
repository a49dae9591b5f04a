//! C-META and C-ISR: the nodes' metadata, compared with a [replay] of the log's records.
//!
//! The records are read from the disks ([log]) up to what the quorum called committed, at the end of the run and
//! whenever a node is about to delete the beginning of its log. C-META ([`same`]): every image that a node published,
//! every state of a controller and every snapshot on a disk equals the replay up to its offset, and no topic is half
//! created. C-ISR ([`isr`]): the partition states that the controller committed are sound, and brokers apply only
//! these.

pub(crate) mod committed;
pub mod isr;
mod log;
pub(crate) mod moves;
pub mod replay;
pub(crate) mod same;
pub(crate) mod unclean;

use crate::checker::Checker;
use committed::Committed;
use same::SameMetadata;

#[cfg(test)]
mod tests;

pub fn checkers() -> Vec<Box<dyn Checker>> {
    let log = Committed::default();
    vec![Box::new(isr::IsrSound::reading(log.clone())), Box::new(SameMetadata::reading(log))]
}
