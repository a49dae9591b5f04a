//! The TOML document, the syntax of single values, and the diagnostics that point into the source text.

pub(crate) mod asked;
pub(crate) mod diagnostic;
pub(crate) mod document;
pub(crate) mod encoding;
pub(crate) mod formula;
pub(crate) mod permissions;
pub mod reach;
pub(crate) mod term;
pub(crate) mod toml_text;
pub(crate) mod tree;
pub mod units;
pub mod yaml;
