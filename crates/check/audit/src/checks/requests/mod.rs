//! Runs the rules of Kafka's protocols (docs/internals/checks.md), at the step that breaks them.
//!
//! The rules themselves are in the folders of their subjects. For example, when a broker writes a Fetch response,
//! `dispatch` pairs it with its request as an `Exchange`, and `partitions/fetch.rs` requires that the replica had the
//! returned high watermark at some moment between the two.
//!
//! | file | has |
//! |---|---|
//! | `dispatch` | which rule gets which event, fact or message |
//! | `exchange`, `parts`, `connections` | a request with its response |
//! | `write` | a record that a coordinator writes |
//! | `judge`, `ruling` | how a rule counts an item, reports a violation, or gives up |
//! | `unanswered` | the rule that every request gets a response in time |

pub(crate) mod connections;
pub(crate) mod dispatch;
pub(crate) mod exchange;
pub(crate) mod judge;
pub(crate) mod parts;
pub(crate) mod ruling;
#[cfg(test)]
mod tests;
pub(crate) mod unanswered;
pub(crate) mod write;
