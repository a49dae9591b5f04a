//! Finds bugs in a user's program from its requests, the responses, and the records that leaders append to their logs.
//!
//! [`Traffic`] follows a run and keeps digests of records, never their bytes. Start reading at [`judge`], which runs
//! all checks on that traffic and may be called at any time.
//!
//! A violation requires harm that actually happened and that only the program can have caused. For example, a pipeline
//! commits an input offset and is killed before it writes the output, so the record is lost. Anything less is reported
//! as a warning, as a count, or as not checked.

#![cfg_attr(not(internal_docs), doc(hidden))]

mod activity;
mod bad_inputs;
pub mod catalog;
mod checks;
mod findings;
mod last_requests;
mod links;
mod live;
mod model;
mod pace;
mod progress;
mod recovery;
mod subject;
mod verdict;
mod versions;
mod view;
mod warnings;
mod words;

pub use live::Live;
pub use model::instances::StandstillCause;
pub use model::parts::identify_item;
pub use model::requests::is_routine;
pub use model::traffic::Traffic;
pub use progress::Standing;
pub use progress::group::HOPELESS_EXITS;
pub use progress::unread::MAX_METADATA_AGE;
pub use progress::watched::Wait;
pub use recovery::recovery;
pub use subject::Subject;
pub use verdict::{Verdict, count_missing_effects, judge};
pub use view::Ending;

#[cfg(test)]
mod tests;
