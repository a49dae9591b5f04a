//! Takes an open log to another disk (KIP-113).
//!
//! The log does not notice. Its files are copied while it works, and again from where they have changed. For the last
//! bytes its operations are held, and then they go on with the copy. So a leader keeps all that it knows, and indexes,
//! producers and compaction need no rules of their own.

mod copy;
mod disk;

pub use copy::{CopyError, LogCopy};
pub use disk::MovableDisk;
