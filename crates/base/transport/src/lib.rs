//! The client and server ends of a Kafka protocol connection.
//!
//! [`server::serve`] accepts connections and passes their requests, in order, to a [`server::Service`].
//! [`client::Connection`] sends requests and matches responses to them, and [`client::Channel`] maintains such a
//! connection to one node, reconnecting when necessary. A [`frame`] remains a list of shared buffers all the way from
//! the socket to the log and back, so records are never copied.
//!
//! Each end runs one task per connection, and no task per request. This crate does not interpret requests, except for
//! SASL requests.

#![cfg_attr(not(internal_docs), doc(hidden))]

pub mod client;
pub mod frame;
mod header;
pub mod http;
mod platform;
mod platform_error;
mod ranges;
pub mod server;

pub use frame::{FRAME_BYTES_MAX, FrameDecoder, FrameError};
pub use header::{HeaderError, RequestHeader};
pub use platform::{Download, Grant, Platform, Retries, Side};
pub use platform_error::{CommandError, DownloadError, ReadError};
pub use ranges::{ApiRanges, VersionRange};
