//! The loads of a scenario: clients that send and read by a plan, on a simulated or a real cluster.
//!
//! [`start`] starts them, the [`record::Recorder`] writes their history, and [`read_back`] reads everything in the end.
//! They know the cluster only through Kafka's protocol.

#![doc(hidden)]

pub mod access;
pub mod administrator;
mod autoscaler;
pub mod config;
mod consumer;
mod content;
pub mod curve;
mod dead_letters;
pub mod directories;
pub mod echo;
mod ends;
pub mod epochs;
pub mod generator;
pub mod groups;
mod member;
mod open_transactions;
mod poisson;
pub mod producer;
pub mod queue;
pub mod read_back;
mod read_partitions;
pub mod record;
pub mod records;
pub mod renaming;
mod rhythm;
mod scaling_rule;
mod schedule;
mod stamper;
pub mod start;
mod threads;
pub mod topics;
mod transactor;
pub mod value;
mod worker;
