//! Formats numbers, times, columns and shell commands, and escapes text for CSV and markup.

pub mod columns;
pub(crate) mod command;
pub(crate) mod csv;
pub(crate) mod format;
pub mod markup;
pub mod times;
