//! SASL at both ends of a connection: PLAIN (RFC 4616), SCRAM (RFC 5802) and OAUTHBEARER (RFC 7628).

mod client;
mod error;
mod exchange;
mod mechanism;
pub mod scram;
mod session;

pub use client::{Attempt, Login, ReplyError};
pub use error::AuthenticationError;
pub use exchange::Users;
pub use mechanism::Mechanism;
pub use session::{Offer, Session, Step};

#[cfg(test)]
pub(crate) mod tests;
