//! The owners of partitions. A broker has a few shards (`wavetank.shards`). Each is one task with one inbox, and owns
//! the machines and logs of its partitions, one timer queue, and the fetchers of what it copies.
//!
//! [`Shards`] is the way to them: a request posts at most one message to each shard, and metadata comes through
//! [`Shards::subscriber`]. A partition responds at once and keeps watches; a shard keeps each waiting fetch.
//!
//! | file | has |
//! |---|---|
//! | `handle` | [`Shards`], for the rest of the process |
//! | `task` | the loop of a shard |
//! | `assignment` | partitions that the metadata assigns to this broker or takes from it |
//! | `directories`, `found`, `placement` | the log directories, their failures, and which one has a replica |
//! | `gate`, `missing` | replicas whose log is gone at startup: before and after a controller has recorded that |
//! | `moves`, `mover` | replicas on their way to another log directory |
//! | `admission`, `stopping`, `allowance` | when logs open and close: a few at a time, within the limit of open files |
//! | `dispatch`, `describe` | requests on the way to their partition |
//! | `keeping` | fetches until their responses are due |
//! | `backlog` | the rest of requests that are too large to be served at once |
//! | `tails` | the memory that the newest batches of all logs take |
//! | `throttles` | the rates at which replicas outside the ISR are copied |
//! | `upkeep` | what is due from time to time: retention, checkpoints |
//! | `conditions` | when some injected bugs act |
//! | `copying/` | what is copied from other brokers |
//! | `partition/` | one partition: its machine, its log, and the requests that wait for them |
//! | `cleaning/` | the compaction of logs |
//! | `repair/` | the search for corruption, and corrupt logs until they are whole again |
//! | `coordinator/` | the groups and transactional ids whose records are in a partition that this broker leads |
//! | `opening`, `checkpoint` | tasks that wait for the disk |
//! | `state`, `context` | the fields that these files work with |
//! | `mail`, `message`, `requests/` | the requests of the handlers, and the responses |
//!
//! Deliberately absent: locks on the state of a partition, a task for each partition, and any wait for a disk.

mod admission;
mod allowance;
mod assignment;
mod backlog;
mod checkpoint;
mod cleaning;
mod conditions;
mod context;
mod coordinator;
mod copying;
mod describe;
mod directories;
mod dispatch;
mod found;
mod gate;
mod handle;
mod hold;
mod keeping;
mod mail;
mod message;
mod missing;
mod mover;
mod moves;
mod opening;
mod partition;
mod placement;
pub(crate) mod produce_order;
mod repair;
pub(crate) mod requests;
pub(crate) mod rules;
mod sessions;
mod state;
mod stopping;
mod tails;
mod task;
mod throttles;
mod upkeep;
pub mod vitals;

pub use context::Lifecycle;
pub(crate) use directories::{Directory, announce_offline};
pub use directories::{FatalCallback, Storage};
pub use handle::{Settings, Shards};
pub use hold::hold_logs;
pub use message::{Opened, ShardMessage};
pub use protocol::topics::{OFFSETS_TOPIC, SHARE_GROUPS_TOPIC, TRANSACTIONS_TOPIC};
pub(crate) use requests::groups::{GroupReplyTo, GroupRequest};
pub use sessions::{SessionKey, Sessions};
