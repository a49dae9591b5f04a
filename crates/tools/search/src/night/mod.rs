//! A sweep that is judged against a file of known alarms.
//!
//! [`known`] has the entries of that file, which [`read`] reads, each with its [`ceiling`]. [`book`] sorts the runs
//! that did not pass into new and known ones, [`trend`] keeps the counts of past nights, and [`show`] puts both into
//! words.

pub mod book;
pub mod ceiling;
pub mod known;
pub mod read;
pub mod show;
#[cfg(test)]
mod tests;
pub mod trend;
