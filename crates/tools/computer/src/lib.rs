//! What the tools need from the computer on which they run: folders, the clock and the memory, signals, threads, and
//! the facts of their own build.

#![doc(hidden)]

pub mod exit;
pub mod folder;
pub mod interrupt;
pub mod lock;
pub mod machine;
pub mod pool;
pub mod program;
pub mod room;
pub mod shipped;
