//! How far each producer of a log has written: the state behind idempotent producers (KIP-98, KIP-360).
//!
//! A producer numbers its records from 0 in each of its epochs; 2147483647 is followed by 0. [`ProducerStates`]
//! remembers the epoch and the last five batches of each producer. With them [`ProducerStates::check`] tells whether a
//! batch of a client follows the last one, repeats one that is in the log, or must be refused. Followers and recovery
//! only record batches ([`ProducerStates::take`]).
//!
//! An append counts as soon as its offsets are assigned. So the next batch of a producer follows one that is still
//! being written, and a repeat of that one is recognised. Until an append has [completed](ProducerStates::completed) it
//! can be [undone](ProducerStates::undo_from): a state ahead of its log would acknowledge batches that were never
//! written (KAFKA-6683).
//!
//! Deliberately absent: the verification of transactions (KIP-890) and the check of markers. The facts that they need
//! (the start of the open transaction, the coordinator's epoch) are stored but not used.

mod producer;
mod rebuild;
mod snapshot;
mod states;
#[cfg(test)]
mod tests;

pub use producer::{ProducerState, SequenceSpan};
pub use rebuild::Rebuild;
pub use snapshot::{ProducerSnapshot, SnapshotEntry, SnapshotError};
pub use states::{ProducerStates, Verdict};
