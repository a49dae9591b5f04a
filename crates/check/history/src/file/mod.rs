//! A history as a file of JSON lines, which a program in any language can write. docs/reference/history.md has the
//! format.

mod error;
mod fields;
mod read;
mod words;
mod write;

pub use error::ReadError;
pub use read::read;
pub use write::write;

#[cfg(test)]
mod tests;
