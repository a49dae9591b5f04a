//! Every fault on a running cluster, with a small scenario for each.
//!
//! A test asserts three things: the fault had an effect ([`Run::hits`]), clients or the cluster noticed it as they
//! should, and all guarantees held. What a fault does to a single stream, file or clock is tested in `world`.

mod capacity;
mod clock;
mod directories;
mod disk;
mod events;
mod focus;
mod forced;
mod held;
mod limits;
mod loads;
mod metrics;
mod network;
mod process;
mod security;
mod support;
mod topics;
mod two_phases;
mod work;
