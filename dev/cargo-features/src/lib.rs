//! A crate without code, whose manifest fixes the features of shared libraries.
//!
//! Cargo gives a library the features that the selected packages ask for. simctl and the tests of every crate depend on
//! this crate, so tests run with the features of the shipped program, and `cargo test -p NAME`, `cargo test` and
//! `cargo test --workspace` share one build. `wavetank-broker` does not depend on it, and so has no injected bugs.
