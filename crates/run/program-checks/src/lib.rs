//! The judge of a user's program. It reads the program's requests and responses and what leaders write to their logs,
//! and names the program's mistakes.
//!
//! [`Traffic`] follows a run and keeps digests of records, never their bytes. [`judge`] may be called at any time. A
//! violation needs harm that happened and that only the program can have caused. All else is a warning, a count, or
//! listed as not judged.

#![doc(hidden)]

mod activity;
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
mod view;
mod warnings;
mod words;

pub use live::Live;
pub use model::requests::is_routine;
pub use model::traffic::Traffic;
pub use progress::Standing;
pub use progress::watched::Wait;
pub use recovery::recovery;
pub use subject::Subject;
pub use verdict::{Verdict, judge};
pub use view::Ending;

#[cfg(test)]
mod tests;
