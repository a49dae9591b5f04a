//! The tracer for Linux on x86-64.

#![expect(clippy::disallowed_types, clippy::disallowed_methods, reason = "real processes need real files and clocks")]

mod affinity;
mod busy;
mod calls;
mod checkpoint;
mod clock;
mod descriptor;
mod filter;
mod ids;
mod launch;
mod network;
mod proc;
mod readiness;
mod scheduler;
mod sys;
mod system;
mod timers;
mod tracer;
mod turn;
mod view;
mod watchdog;

pub use tracer::Tracer;
