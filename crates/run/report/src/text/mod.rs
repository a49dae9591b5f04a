//! Formats numbers, times, paragraphs, tables and shell commands, and escapes text for CSV and markup.

pub mod columns;
pub(crate) mod command;
pub(crate) mod csv;
pub mod families;
pub(crate) mod format;
pub mod layout;
pub mod markup;
pub(crate) mod style;
pub mod times;
