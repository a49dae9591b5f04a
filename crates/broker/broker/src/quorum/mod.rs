//! The metadata quorum of one node: drives `raft::Quorum` on the log `__cluster_metadata-0`.
//!
//! Every node runs one. Voters elect a leader and replicate the log; other nodes (brokers) follow as observers.
//! [`open`] reads the disk, and [`Opened::run`] starts the task. The rest of the process uses a [`Handle`]. The
//! controller and the image receive events through the callbacks of [`host`].
//!
//! | file | has |
//! |---|---|
//! | [`host`] | the contract with the controller and the image |
//! | `handle`, `message` | the interface to the task, and its messages |
//! | `open`, `survey`, `election` | what the disk contains at the start |
//! | `driver/` | the task: events into the machine, effects out, in order |
//! | `feed` | passes committed batches on |
//! | `origin` | guards against controllers with empty disks |
//! | `peers` | connections to the voters |
//! | `records`, `committed` | batches of the metadata log |
//! | `snapshots`, `writer` | snapshots in Kafka's format |
//! | `voters`, `change` | the voters and their addresses; a change of them |
//! | `wire/` | the quorum's messages in Kafka's format |

mod change;
mod committed;
mod driver;
mod election;
mod feed;
mod handle;
pub mod host;
mod message;
mod open;
mod origin;
mod peers;
mod reach;
mod records;
mod snapshots;
mod survey;
mod voters;
mod wire;
mod writer;

pub(crate) use change::{Change, ChangeError, ChangeOrder};
pub use committed::{CommittedBatch, ProposalId, State};
pub(crate) use driver::RoomIsComing;
pub use handle::{Ended, Handle, Status};
pub use host::{HostCallback, HostEvent, ImageCallback, ImageEvent};
pub use open::{OpenError, Opened, open};
pub use records::decode_record;
pub use survey::Unknown;
pub(crate) use voters::{Entry, OwnEntry};
pub use wire::METADATA_TOPIC;
pub use writer::StateWriter;
