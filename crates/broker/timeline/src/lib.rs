//! Maps that remember their committed state.
//!
//! A machine that replicates its state through a log works with the records that it has written, responds to clients
//! with those that are committed, and reverts the others when it loses the log. [`TimelineMap`] and [`TimelineValue`]
//! hold such state. Each write carries the offset of its record. [`TimelineMap::get`] reads the newest state,
//! [`TimelineMap::get_committed`] the state as of the last committed offset; [`TimelineMap::commit`] moves that offset,
//! and [`TimelineMap::revert`] forgets what is above an offset.
//!
//! ```text
//!   offset      3        5        6        9
//!   key a     a = 1             a = 2    removed
//!                       ^ committed               get(a) = none, get_committed(a) = 1
//! ```
//!
//! A map costs a plain B-tree plus one journal entry for each uncommitted write. Deliberately absent: snapshots at
//! other offsets below the committed one, which have no use, and interior mutability.

#![doc(hidden)]

mod map;
mod value;

pub use map::TimelineMap;
pub use value::TimelineValue;
