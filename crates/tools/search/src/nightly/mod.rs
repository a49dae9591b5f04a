//! A sweep that is checked against a file of known failures.
//!
//! [`known`] has the entries of that file, which [`read`] reads, each with its [`ceiling`]. [`past_sweeps`] sorts the
//! runs that did not pass into new and known ones, [`trend`] keeps the counts of past nightly sweeps, and [`show`] puts
//! both into words.

pub mod ceiling;
pub mod known;
pub mod past_sweeps;
pub mod read;
pub mod show;
#[cfg(test)]
mod tests;
pub mod trend;
