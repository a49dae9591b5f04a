//! The link of a broker to the active controller: registration, heartbeats, fencing, controlled shutdown, and requests
//! that only the controller can respond.
//!
//! The other parts of the broker use a [`Handle`]: shards change ISRs, handlers forward requests, and every part can
//! read the [`BrokerStatus`]. Five tasks do the work, each with its own connection, so that a slow request of one kind
//! does not delay the others: `lifecycle` (registration and heartbeats), `alter-partition`, `forwarding`,
//! `producer-ids` and `assign-directories`.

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
