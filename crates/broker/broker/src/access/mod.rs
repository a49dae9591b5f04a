//! A node's runtime state for access control: TLS certificates, SASL users, connection limits and client quotas.

mod connections;
mod quotas;
pub mod stores;
pub mod users;

pub(crate) use connections::{admission, mute_connection};
pub use quotas::{ClientQuotas, Quota, window};
