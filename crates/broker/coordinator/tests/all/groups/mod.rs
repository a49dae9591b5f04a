//! Coordinators in a host that is as simple as can be: a list of batches for a log, and commits at command.

mod assignors;
mod classic;
mod client;
mod consumer;
mod consumer_random;
pub mod host;
mod kafka;
mod limits;
mod migration;
mod mixed_random;
mod offsets;
mod random;
pub mod records;
mod refusals;
mod repair;
mod scale;
mod share;
mod transactions;
