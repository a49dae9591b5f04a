//! A crate without code, whose manifest turns on simctl's feature `end-to-end`.
//!
//! simctl is a default member of the workspace, so that plain `cargo build` builds it. Its tests are too slow for plain
//! `cargo test`, so they require that feature. This crate is not a default member: only `--workspace` selects it.
