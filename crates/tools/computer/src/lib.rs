//! What the tools need from the computer on which they run: folders, the clock and the memory, signals, threads, and
//! the facts of their own build. `estimate` says what a run will take of it, and `times` and `columns` format its text.

#![doc(hidden)]

pub mod columns;
pub mod estimate;
pub mod exit;
pub mod folder;
pub mod interrupt;
pub mod lock;
pub mod machine;
mod pace;
pub mod pool;
pub mod program;
pub mod room;
pub mod shipped;
pub mod times;
