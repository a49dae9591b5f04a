//! The shards, which own the partitions of a broker (`wavetank.shards`). Each shard is one task with one inbox. It owns
//! the replication state machines and logs of its partitions, one timer queue, and their replica fetchers.
//!
//! The rest of the broker uses [`Shards`]: a request sends at most one message to each shard, and metadata arrives
//! through [`Shards::subscriber`]. A partition replies to a fetch at once, and sets a watch if it has too few bytes.
//! The shard keeps the delayed fetch, as Kafka's purgatory does.
//!
//! | file | contents |
//! |---|---|
//! | `handle` | [`Shards`], for the rest of the process |
//! | `task` | the event loop of a shard |
//! | `assignment` | partitions that the metadata assigns to this broker or removes from it |
//! | `directories`, `found`, `placement` | the log directories, their failures, and which one has a replica |
//! | `gate`, `missing` | replicas whose log is gone at startup: before and after a controller has recorded that |
//! | `moves`, `mover` | moves of replicas between log directories |
//! | `admission`, `stopping`, `file_limits` | opening and closing logs, a few at a time and within the file limit |
//! | `dispatch`, `describe` | the routing of requests to partitions |
//! | `delayed_fetches` | delayed fetches |
//! | `backlog` | the remaining partitions of requests that are too large to serve at once |
//! | `tails` | the memory limit for the cached newest batches of all logs |
//! | `throttles` | replication quotas |
//! | `upkeep` | periodic work: retention, producer expiration, checkpoints |
//! | `conditions` | the conditions that trigger some injected bugs |
//! | `copying/` | replica fetchers |
//! | `partition/` | one partition: its state machine, its log, and the requests that wait for them |
//! | `cleaning/` | log compaction |
//! | `repair/` | the detection and repair of corrupt logs |
//! | `coordinator/` | the groups and transactional ids whose records are in a partition that this broker leads |
//! | `opening`, `checkpoint` | tasks that wait for the disk |
//! | `state`, `context` | the fields that these files work with |
//! | `message`, `requests/` | the requests of the handlers, and the responses |
//!
//! By design, the state of a partition needs no lock, a partition has no task of its own, and a shard never waits for a
//! disk.

mod admission;
mod assignment;
mod backlog;
mod checkpoint;
mod cleaning;
mod conditions;
mod context;
mod coordinator;
mod copying;
mod delayed_fetches;
mod describe;
mod directories;
mod dispatch;
mod file_limits;
mod found;
mod gate;
mod handle;
mod hold;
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
pub(crate) use message::ShardMessage;
pub use protocol::topics::{OFFSETS_TOPIC, SHARE_GROUPS_TOPIC, TRANSACTIONS_TOPIC};
pub(crate) use requests::groups::{GroupReplyTo, GroupRequest};
pub use sessions::{SessionKey, Sessions};
