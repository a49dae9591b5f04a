//! Runs shell and Python programs under the tracer.

#![cfg(all(target_os = "linux", target_arch = "x86_64"))]
#![expect(clippy::disallowed_types, clippy::disallowed_methods, reason = "the tests are the world outside")]

mod checkpoints;
mod disks;
mod leaks;
mod machines;
mod network;
mod processes;
mod support;
mod time;
