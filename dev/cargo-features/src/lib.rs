//! A dev-dependency of every crate, without code: its manifest asks for each feature that any crate's tests need.
//!
//! Cargo gives a library the features that the chosen packages ask for. Without this crate, `cargo test -p NAME` and
//! `cargo test --workspace` would each build their own copy of everything. Programs do not depend on it, so a released
//! broker has no planted bugs.
