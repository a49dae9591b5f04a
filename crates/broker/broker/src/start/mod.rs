//! The start of a node: what it opens and in which order, its listeners, and its end.

mod broker;
mod builder;
mod directories;
mod error;
mod identity;
mod listeners;
mod ownership;
mod reserve;
mod subscribers;

pub use broker::Broker;
pub use error::{StartError, StopError};
pub use identity::{Identity, IdentityError};
