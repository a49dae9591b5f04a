//! A broker's communication with the active controller: registration, heartbeats, fencing, controlled shutdown, and the
//! requests that only the controller can answer.
//!
//! The rest of the broker uses a [`Handle`]: shards request ISR changes, handlers forward requests, and all of them can
//! read the [`BrokerStatus`]. Five tasks do the work: `lifecycle` (registration and heartbeats), `alter-partition`,
//! `forwarding`, `producer-ids` and `assign-directories`. Each has its own connection, so that a slow request of one
//! kind does not delay the others.

mod alter_partition;
mod assignments;
pub mod channel;
pub(crate) mod controller_registration;
mod forwarding;
mod handle;
pub(crate) mod membership;
mod missing_features;
mod producer_ids;
mod registration;
mod status;

pub use alter_partition::IsrChange;
pub use channel::{ChannelError, ControllerChannel, ControllerOptions};
pub(crate) use forwarding::replication_property;
pub use handle::{Handle, start};
pub use registration::{OnFatal, Start};
pub use status::{BrokerState, BrokerStatus};
