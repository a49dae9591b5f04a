//! The rules of the metadata quorum, and of the controller that its leader hosts.

pub mod controller;
pub mod following;
pub mod raft;
pub mod sessions;
