//! The side of share groups (KIP-932) that lives at the leader of a partition.
//!
//! A [`SharePartition`] has the states, delivery counts and locks of one group's records in one partition. Its driver
//! reads the log from [`View::next`], offers the batches, and carries the writes to the share coordinator. [`Sessions`]
//! has the share sessions of a broker.
//!
//! Offsets are plain numbers, as in the messages, and ranges exclude their end.

mod acknowledgement;
mod acquire;
mod event;
mod machine;
mod runs;
mod sessions;

pub use acknowledgement::{Acknowledgement, Acknowledgements};
pub use event::{
    Acquired, Demand, Effect, Event, Limits, LogBatch, LogRead, StoredRange, StoredState, Token, View, Write,
};
pub use machine::SharePartition;
pub use sessions::{CLOSING_EPOCH, Member, OPENING_EPOCH, Sessions};
