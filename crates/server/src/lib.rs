//! Runs a node as an operating system process. This crate implements both `wavetank-broker` and `simctl serve`.
//!
//! ```text
//! Arguments ─► properties (files, --set) ─► Settings ─► node: lock, Broker::start, signals, Broker::stop
//!          └─► --brokers N ─► cluster: N processes of this program, one node each
//! ```
//!
//! Start reading at [`serve`], which executes the command line ([`Arguments`]) and returns the exit code. [`problem`]
//! shows configuration errors with their source lines. Everything that a simulated broker also does belongs in the
//! crate `broker`.

#![cfg_attr(not(internal_docs), doc(hidden))]

mod arguments;
mod check;
mod cluster;
mod console;
mod logging;
pub mod metrics;
mod node;
pub mod problems;
mod program;
pub mod properties;
mod secrets;
pub mod settle;
mod throwaway;

#[doc(hidden)]
pub use arguments::host_and_port;
pub use arguments::{Arguments, LogFormat, Program, SecurityArguments, parse_arguments};
pub use program::{serve, serve_with};
pub use secrets::{ClientFileError, client_credentials, client_property_names};
