//! What a running node keeps for TLS, SASL and quotas.

mod connections;
mod quotas;
pub mod stores;
pub mod users;

pub use connections::{admission, mute};
pub use quotas::{ClientQuotas, Quota, window};
