//! The building blocks for declaring scenario keys.
//!
//! A key is declared once, in a `keys!` table:
//!
//! ```text
//! /// How long a record waits for others to share its batch.
//! "linger": duration() => field!(produce_mut()?.linger), default("5ms"), swarm;
//! ```
//!
//! The doc comment is the help text. `duration()` is the key's `Format`, and `field!` is the `Place` of its value. The
//! options that follow are methods of `Key`. A `Table` uses its declarations to read a file, to write the resolved
//! scenario, to apply the values that `[swarm]` generates, and to describe its keys in the manual.

pub(crate) mod choice;
pub(crate) mod context;
pub(crate) mod declaration;
pub(crate) mod format;
pub(crate) mod kafka;
pub(crate) mod table;
