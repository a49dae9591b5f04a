//! Startup and shutdown of a node: opening its directories, starting its tasks in order, and opening its listeners.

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
