//! A node's part in the KRaft quorum: drives the state machine `raft::Quorum` on the log `__cluster_metadata-0`.
//!
//! Every node runs this. The voters elect a leader and replicate the log, and the other nodes (brokers) follow as
//! observers. [`open`] reads the disk, and [`Opened::run`] starts the quorum task. The rest of the process calls the
//! task through a [`Handle`]. The controller and the metadata image receive events through [`callbacks`].
//!
//! | file | contents |
//! |---|---|
//! | [`callbacks`] | the events that the controller and the metadata image receive |
//! | `handle`, `message` | the interface to the quorum task, and its messages |
//! | `open`, `log_scan`, `election` | reading and validating the log and `quorum-state` at startup |
//! | `committed_offset` | the stored committed offset, by which a startup detects a shortened log |
//! | `driver/` | the quorum task, which feeds events to the state machine and executes its effects in order |
//! | `feed` | delivery of committed batches to the controller and the metadata image |
//! | `origin` | protection against controllers that start with an empty disk |
//! | `peers` | connections to the voters |
//! | `records`, `committed` | encoding and decoding the batches of the metadata log |
//! | `snapshots`, `writer` | snapshots in Kafka's format |
//! | `voters`, `change` | the voter set with its addresses, and changes to it |
//! | `wire/` | conversion between the state machine's messages and Kafka's requests and responses |

pub mod callbacks;
mod change;
mod committed;
mod committed_offset;
mod driver;
mod election;
mod feed;
mod handle;
mod log_scan;
mod message;
mod open;
mod origin;
mod peers;
mod records;
mod snapshots;
mod voters;
mod wire;
mod writer;

pub use callbacks::{ControllerCallback, ControllerEvent, ImageCallback, ImageEvent};
pub(crate) use change::{Change, ChangeError, ChangeRequest};
pub use committed::{CommittedBatch, ProposalId, State};
pub(crate) use driver::RoomIsComing;
pub use handle::{Ended, Handle, Status};
pub use log_scan::UnsupportedMetadata;
pub use open::{OpenError, Opened, open};
pub(crate) use records::decode_record;
pub(crate) use voters::{Entry, OwnEntry};
pub use wire::METADATA_TOPIC;
pub use writer::StateWriter;
