//! The end of a connection that sends requests.
//!
//! [`Connection`] is one connection. Requests leave in the order of the calls, responses are matched by their order and
//! their correlation ids, and a request that is not answered in time ends the connection. [`Channel`] is a lasting way
//! to one node, which makes a new connection when the old one has ended. Both have a call that waits for the response
//! and one that takes a callback ([`Connection::submit`], [`Channel::submit`]), for drivers that keep no future for
//! each request.

mod channel;
mod connection;
mod driver;
mod error;
mod login;
mod login_error;
mod meter;
mod negotiate;
mod options;
mod request;
mod throttle;
mod timers;
mod translation;

pub use channel::{Channel, ChannelOptions};
pub use connection::Connection;
pub use error::{Reason, RpcError};
pub use login::sasl_login;
pub use login_error::TokenError;
pub use meter::{Meter, Meters, install_meters};
pub use options::ClientOptions;
pub use request::{EncodedRequest, Response};
pub use timers::ChannelTimers;
pub use translation::Translation;
