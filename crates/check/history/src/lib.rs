//! What clients sent and read in a run, on any cluster.
//!
//! [`Run`] is all that the black-box checks read. It has the [`History`] of the clients, the final [`ReadBack`] and the
//! [`Setup`] of the cluster. The module [`file`](mod@file) writes and reads it as JSON lines (docs/history.md).
//!
//! This crate knows no broker, no event and no disk.

#![doc(hidden)]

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
pub mod released;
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
pub use sends::{Send, SendOutcome, SendRef, Sends, Value};
pub use setup::{Keep, NodeInfo, Retention, Setup, TopicInfo};
pub use text::{Seconds, counted, grouped};
