//! The crate's tests as one program, which builds and links much faster than one for each file.

mod chaos;
mod cluster;
mod node;
mod rules;
mod snapshots;
mod voters;
