//! The coordinator of transactions, without a log or a network.

mod host;
mod kafka;
mod partitions;
mod producers;
mod random;
mod records;
mod upkeep;
