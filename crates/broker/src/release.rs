//! `config::release` under its path of earlier releases.

pub use ::config::release::*;
