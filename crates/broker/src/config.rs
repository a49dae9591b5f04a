//! The crate `config` under its path of earlier releases.

pub use ::config::*;
