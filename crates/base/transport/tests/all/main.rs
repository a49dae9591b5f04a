//! The crate's tests as one program, which builds and links much faster than one for each file.

mod client;
mod common;
mod memory;
mod server;
