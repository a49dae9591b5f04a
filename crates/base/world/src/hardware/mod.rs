//! Hardware that takes time: the cores, the drive and the network card of a machine.
//!
//! A host has these costs once it is placed on a machine, which it may share with other hosts. Without a machine, its
//! CPU work takes no time and its disks have no bandwidth limit. Every resource is modelled as a queue in front of
//! servers ([`station`]), and records its usage in an account.
//!
//! Threads wait for cores, and tasks wait for threads. Waking a thread costs several times as much as a poll. A single
//! task queue for all cores would therefore miss the fact that requests get cheaper under load.

mod codecs;
pub(crate) mod cores;
mod data_scale;
pub(crate) mod demand;
pub(crate) mod drive;
mod hiccups;
pub(crate) mod lane;
pub(crate) mod machine;
mod placement;
pub(crate) mod pools;
pub(crate) mod profile;
pub(crate) mod quantiles;
mod schedule;
pub(crate) mod station;
