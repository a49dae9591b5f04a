//! A node as a program. `wavetank-broker` and `simctl serve` are both this crate.
//!
//! ```text
//! Arguments ─► properties (files, --set) ─► Settings ─► node: lock, Broker::start, signals, Broker::stop
//!          └─► --brokers N ─► cluster: N processes of this program, one node each
//! ```
//!
//! [`Arguments`] is the command line, and [`serve`] carries it out and returns the exit code. [`problem`] shows errors
//! of a configuration at their lines. Deliberately absent: everything that a simulated broker does as well, which is in
//! `broker`.

#![doc(hidden)]

mod arguments;
mod check;
mod cluster;
mod console;
pub mod http;
#[doc(hidden)]
pub mod input;
mod logging;
pub mod metrics;
mod node;
pub mod paths;
pub mod problems;
mod program;
pub mod properties;
mod released;
mod secrets;
mod settle;
mod throwaway;

/// The settings of a node, from its file and its command line.
pub mod settings {
    pub use crate::released::{advertised, read};
    pub use crate::settle::*;
}

pub use arguments::{Arguments, LogFormat, Program, SecurityArguments, parse_arguments};
pub use problem::secret;
pub use program::{serve, serve_with};
pub use secrets::{ClientFileError, client_credentials, client_property_names};
