//! The record of what clients sent and read during a run, on any cluster.
//!
//! The crate `load` records a history, the crate `history-checks` verifies it, and the crate `report` computes metrics
//! from it. Start reading at [`Run`], the complete input of the black-box checks. It combines the clients' [`History`],
//! the final [`ReadBack`] of all partitions, and the cluster's [`Setup`].
//!
//! The module [`file`](mod@file) writes and reads a run as JSON lines (docs/reference/history.md), so a program in any
//! language can produce a history to be checked.
//!
//! This crate knows nothing about brokers, their events or their disks.

#![cfg_attr(not(internal_docs), doc(hidden))]

mod applications;
mod clients;
mod coordinators;
pub mod counts;
mod ending;
pub mod exchanges;
pub mod file;
pub mod hosts;
mod ids;
mod log_facts;
mod premises;
mod queues;
mod read_back;
mod reads;
mod row_index;
mod run;
pub mod sample;
mod sends;
mod setup;
mod table;
mod text;
pub mod topics;

pub use applications::{Incident, IncidentKind, Reset};
pub use clients::{
    Bookmark, Deletion, GroupAct, GroupInfo, GroupStep, History, Input, Latest, LoadInfo, SEND_HEADER, Takeover,
    Transaction,
};
pub use coordinators::{GroupFacts, Rollback, Upset, UpsetBy};
pub use ending::{CoreEnd, GroupAnswer, GroupEnd, Loss, Stuck, StuckClass};
pub use ids::{ClientId, PartitionIndex};
pub use log_facts::{Forgetting, ForgottenProducer, LogFacts, LogStart, LossyElection, PartitionFacts, WrongClock};
pub use premises::{MissingPremise, Premise};
pub use protocol::CommitOutcome;
pub use queues::{QueueAct, QueueCount, QueueDrain, QueueStart, Queues};
pub use read_back::{Lookup, PartitionRead, ReadBack};
pub use reads::{Read, Reads};
pub use run::{Recovery, Run, ValueName, crashed_since};
pub use sends::{ACKS_ALL, Send, SendOutcome, SendRef, Sends, Value};
pub use setup::{Keep, NodeInfo, Retention, Setup, TopicInfo};
pub use text::Seconds;
