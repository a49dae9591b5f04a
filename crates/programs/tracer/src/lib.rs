//! Runs unchanged programs in simulated time, so that a seed repeats their run.
//!
//! The thread that owns the [`Tracer`] starts the programs under ptrace, with a seccomp filter that stops only the
//! system calls that wait, tell the time or return randomness. One traced thread runs at a time, until its call would
//! block, and the seed chooses the next one. When all threads are blocked, the clock jumps to the earliest deadline.
//!
//! Futexes, sleeps and timers are emulated. Sockets, pipes and epoll remain the kernel's: the tracer polls a copy of
//! the descriptor, and lets the call continue once it cannot block. Programs read the clock from a shared page, through
//! a replacement of the vDSO. The ids of processes follow from the seed too. Whatever the tracer cannot control is
//! counted as a [`Leak`].
//!
//! The caller can carry a program's TCP connections through a simulated network; see [`SocketRequest`]. A job on a
//! [`Machine`] has no other network, and may have a simulated disk; see [`DiskRequest`]. Its programs can skip a slow
//! start; see [`Checkpoint`]. The [`driver`] has what all callers need to start processes and to serve them.
//!
//! This needs Linux on x86-64, but no privileges. Elsewhere [`Tracer::new`] returns an error. Start reading at
//! `linux/tracer.rs`, and then at the table of system calls in `linux/calls/mod.rs`.
//!
//! The alternatives fall short. `LD_PRELOAD` misses Go and static executables. Namespaces, which Hermit needs, are
//! refused in containers. The notifications of seccomp are faster than ptrace, but cannot reach registers or signals.

#![cfg_attr(not(internal_docs), doc(hidden))]

mod disk;
pub mod driver;
mod interface;
#[cfg(all(target_os = "linux", target_arch = "x86_64"))]
mod linux;
mod socket;
mod sparse;
#[cfg(not(all(target_os = "linux", target_arch = "x86_64")))]
mod unsupported;

pub use disk::{DiskAnswer, DiskOperation, DiskRequest, DiskTicket};
pub use interface::{CHECKPOINT_PATH, Checkpoint, ClockError, Job, JobExit, Leak, Machine, Mount, Signal};
#[cfg(all(target_os = "linux", target_arch = "x86_64"))]
pub use linux::Tracer;
pub use socket::{ConnectionAttempt, Endpoint, Listener, SocketRequest};
pub use sparse::read_used_part;
#[cfg(not(all(target_os = "linux", target_arch = "x86_64")))]
pub use unsupported::Tracer;
