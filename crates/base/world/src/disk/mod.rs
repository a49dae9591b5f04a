//! Disks of simulated hosts, with a page cache above the durable content.
//!
//! A [`device::Device`] has [`names`] and files. An operation changes the page cache when it is submitted, and
//! completes later. Operations on one file complete in order. An fsync makes durable what was submitted before it, at
//! the moment when it completes. The end of a process loses nothing. [`power`] has the effects of a power loss, and
//! [`trouble`] those of faults on operations.
//!
//! Files share a queue and a bandwidth only if their host is on a machine with a drive (`hardware`).

pub(crate) mod access;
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
pub(crate) mod trouble;
mod write;
