//! The crate's tests as one program, which builds and links much faster than one for each file.

mod cli;
mod determinism;
mod messages;
mod plants;
mod program;
