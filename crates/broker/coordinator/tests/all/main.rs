//! The crate's tests as one program, which builds and links much faster than one for each file.

mod groups;
mod share_partition;
mod share_state;
mod transactions;
