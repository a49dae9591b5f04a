//! Both ends of a connection with Kafka's protocol.
//!
//! [`server::serve`] accepts connections and passes each request to a [`server::Service`], in order.
//! [`client::Connection`] sends requests and matches their responses, and [`client::Channel`] keeps such a connection
//! to one node alive. A frame is a rope of pieces from the socket to the log and back ([`frame`]), so that records are
//! never copied.
//!
//! Each end has one task for each connection and none for a request. This crate does not know what requests mean,
//! except those of SASL.

#![doc(hidden)]

pub mod client;
pub mod frame;
pub mod header;
mod platform;
mod platform_error;
mod ranges;
pub mod server;

pub use frame::{FRAME_BYTES_MAX, FrameDecoder, FrameError};
pub use header::{HeaderError, RequestHeader};
pub use platform::{Download, Grant, Platform, Retries, Side};
pub use platform_error::{CommandError, DownloadError, ReadError};
pub use ranges::{ApiRanges, VersionRange};
