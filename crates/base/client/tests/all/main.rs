//! The crate's tests as one program, which builds and links much faster than one for each file.

mod cluster;
mod consumer;
mod fake;
mod group;
mod idempotent;
mod like_java;
mod murmur2;
mod producer;
