//! Disks of simulated hosts, with a page cache above the durable content.
//!
//! A [`device::Device`] has a directory tree ([`names`]) and files. An operation changes the page cache when it is
//! submitted, and completes later. Operations on one file complete in order. When an fsync completes, everything that
//! was submitted before it becomes durable. The end of a process loses nothing. [`power`] has the effects of a power
//! loss, and [`active_fault`] those of faults on operations.
//!
//! Files share a queue and a bandwidth only if their host is on a machine with a drive (`hardware`).

pub(crate) mod access;
pub(crate) mod active_fault;
mod content;
pub(crate) mod device;
pub(crate) mod event;
mod file;
pub(crate) mod glob;
mod handle;
pub(crate) mod image;
pub(crate) mod loss;
mod names;
mod operation;
pub(crate) mod part;
mod power;
pub(crate) mod profile;
pub(crate) mod rot;
mod write;
