//! Values that follow from a scenario, such as the properties of each node and the time bounds of recovery.

mod added_partitions;
pub mod buffers;
pub mod codecs;
pub mod cost;
pub(crate) mod effective;
pub mod hardware;
pub(crate) mod index;
mod membership;
pub mod node;
pub mod offered;
pub(crate) mod omissions;
mod placement;
pub mod queues;
pub(crate) mod racks;
pub(crate) mod requirements;
pub(crate) mod scaling;
pub(crate) mod scope;
pub(crate) mod secure;
pub mod setup;
pub(crate) mod threads;
pub mod timers;
pub mod traced;
