//! The operating system's side of the runtime interface: tokio's multi-threaded runtime, real sockets, real
//! directories.
//!
//! [`run`] starts a runtime and passes the program its [`Env`](crate::Env). [`Process`] is one start of a process.
//! Connections write lists of pieces with vectored writes. A disk keeps the operations on one file in order, writes to
//! the page cache at once, tries to read without blocking, and leaves operations that may block to a small pool of
//! threads.
//!
//! Only this module of the project may use a clock, a socket, a file or entropy directly. Only [`PreciseTimer`] is
//! finer than tokio's millisecond. Observations are dropped.

mod apart;
mod blocks;
mod clock;
mod disk;
mod inside;
mod lock;
mod net;
mod own_thread;
mod part;
mod precise;
pub(crate) mod process;
mod run;
mod signal;
pub(crate) mod timer;
mod usage;

pub use disk::read_part;
pub use lock::{DirLock, LockError};
pub use net::host_name;
pub use own_thread::OwnThread;
pub use part::Part;
pub use precise::PreciseTimer;
pub use process::{Process, TaskPanic};
pub use run::{descriptors_max, run};
pub use signal::{StopSignals, ask_to_end};
pub use timer::Sleep;
pub use usage::Usage;
