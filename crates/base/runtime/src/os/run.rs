//! Runs a program on the operating system: starts its runtime, and ends what is left when it returns.

use std::future::Future;
use std::path::PathBuf;
use std::pin::Pin;
use std::time::Duration;

use tokio::runtime::Builder;

use super::process::Process;
use crate::env::Env;

/// The most threads for calls that may block: fsyncs, reads that miss the page cache, name look-ups.
const BLOCKING_THREADS_MAX: usize = 32;

/// After how many polls of tasks a busy thread looks at sockets and timers. Each poll may take a whole
/// [`Turn`](crate::Turn).
const POLLS_BETWEEN_EVENTS: u32 = 15;

/// How long [`run`] waits at its end for calls that still block.
const SHUTDOWN_WAIT: Duration = Duration::from_secs(5);

impl Env {
    /// Starts a process on the operating system; see [`Process::new`].
    pub fn os(root: impl Into<PathBuf>, seed: Option<u64>) -> Self {
        Self::Os(Process::new(root, seed))
    }

    /// Whether connections send from files, without reading them: see [`RawDisk::part`](crate::RawDisk::part).
    pub const fn sends_from_files(&self) -> bool {
        cfg!(target_os = "linux") && matches!(self, Self::Os(_))
    }
}

/// Builds a runtime, runs `main` on it, and ends every task that is left when `main` returns. Disks are directories
/// below `root`. Random numbers come from the system's entropy unless there is a seed.
///
/// # Panics
/// If the runtime cannot be built (no threads or descriptors left), or if called inside another runtime.
pub fn run<F, Fut>(root: impl Into<PathBuf>, seed: Option<u64>, main: F) -> Fut::Output
where
    F: FnOnce(Env) -> Fut,
    Fut: Future,
{
    let root = root.into();
    let mut output = None;
    run_boxed(Box::pin(async { output = Some(main(Env::os(root, seed)).await) }));
    output.expect("the future has ended")
}

/// Runs any future; the compiler makes this once.
fn run_boxed(main: Pin<Box<dyn Future<Output = ()> + '_>>) {
    take_all_descriptors();
    spare_address_space();
    let runtime = Builder::new_multi_thread()
        .enable_all()
        .max_blocking_threads(BLOCKING_THREADS_MAX)
        .event_interval(POLLS_BETWEEN_EVENTS)
        .thread_name("wavetank")
        .build()
        .expect("threads and descriptors for a runtime");
    runtime.block_on(main);
    runtime.shutdown_timeout(SHUTDOWN_WAIT);
}

/// glibc reserves 64 MiB of addresses for each thread, up to eight times for each core, even if the program has another
/// allocator. Under a limit of the address space (`ulimit -v`) that would leave no room, so the threads share one heap.
#[cfg(all(target_os = "linux", target_env = "gnu"))]
#[expect(unsafe_code, reason = "the C library has no other way to set this once the program runs")]
fn spare_address_space() {
    if rustix::process::getrlimit(rustix::process::Resource::As).current.is_some() {
        // SAFETY: the call takes two numbers, and changes a setting of the allocator under the allocator's own lock.
        unsafe { libc::mallopt(libc::M_ARENA_MAX, 1) };
    }
}

#[cfg(not(all(target_os = "linux", target_env = "gnu")))]
fn spare_address_space() {}

/// Raises the soft limit of open files to the hard one, as Java does, because every connection and every segment needs
/// a descriptor.
#[cfg(unix)]
fn take_all_descriptors() {
    use rustix::process::{Resource, getrlimit, setrlimit};
    let mut limit = getrlimit(Resource::Nofile);
    limit.current = limit.maximum;
    // If the system refuses, the process continues with the old limit.
    let _ = setrlimit(Resource::Nofile, limit);
}

#[cfg(not(unix))]
fn take_all_descriptors() {}

/// The number of files and connections that this process may have open.
pub fn descriptors_max() -> usize {
    #[cfg(unix)]
    let limit = rustix::process::getrlimit(rustix::process::Resource::Nofile).current;
    #[cfg(not(unix))]
    let limit: Option<u64> = None;
    limit.and_then(|limit| usize::try_from(limit).ok()).unwrap_or(usize::MAX)
}
