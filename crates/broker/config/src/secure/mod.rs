//! The properties of TLS, SASL and the authorizer, for nodes and for clients.
//!
//! They are read apart from [`Config`](crate::Config), which is printed and compared, and so has no secret.

mod bearer;
mod classes;
mod client;
mod listener;
mod modules;
mod names;
mod node;
mod protocol;
mod tokens;

pub use bearer::{Bearer, KeysError};
pub use client::credentials;
pub use listener::ListenerSecurity;
pub use names::{AUTHORIZER, FIRST_USERS, JAAS_FILE, NAMES, acts_on, is_of_stores, without_prefix};
pub use node::{Authorizer, NodeSecurity, config_of};
pub use protocol::Protocol;
