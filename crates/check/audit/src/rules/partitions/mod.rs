//! The rules of partitions: what their replicas answer, append and write to checkpoints.

pub mod aborted;
pub mod checkpoints;
pub mod cleaner;
pub mod fetch;
pub mod isr;
pub mod offsets;
pub mod produce;
pub mod roles;
pub mod sessions;
