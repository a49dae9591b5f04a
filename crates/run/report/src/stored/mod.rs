//! The format of `result.json`. The same types write and read the file, so the writer and the reader cannot disagree.
//!
//! The order of the fields is that of the keys. A key that an earlier release did not write is an `Option`.

pub(crate) mod delivery;
pub(crate) mod intervals;
pub(crate) mod measured;
pub(crate) mod read;
pub(crate) mod result;
pub(crate) mod usage;

#[cfg(test)]
mod tests;
