//! What the messages, records and log lines of a run say, in a form that stories and `simctl replay` can search.
//!
//! A [`Recorder`] listens to a run and leaves a [`Transcript`]. That is slow, so only a run that is played again has
//! one. [`Content`] is read with a table of all messages, and holds neither secrets nor the values of records.

#![doc(hidden)]

mod cleaning;
mod content;
mod entries;
mod layout;
mod log;
mod read;
mod recorder;
#[cfg(test)]
mod tests;

pub use content::{BatchSpan, Content, Part, words};
pub use entries::{Cleaning, Exchange, LogLine, Message, Moment, Panic, Sent, Transcript, Written};
pub use recorder::Recorder;
