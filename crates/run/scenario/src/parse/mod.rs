//! Turns the text of a file and the options of a command into a scenario.
//!
//! `set` and `precedence` apply `--set` to the document, `families` repeats the tables with a `count`, and `include`
//! adds the files that the document names. `interpret` then calls the key tables in `reader`. `workload` translates an
//! OpenMessaging workload into the same kind of document.

pub(crate) mod client_properties;
mod cloud;
pub(crate) mod configs;
mod dotted_names;
pub(crate) mod families;
pub(crate) mod include;
pub(crate) mod interpret;
pub(crate) mod key;
mod omissions;
pub(crate) mod precedence;
pub(crate) mod presets;
pub(crate) mod property;
pub(crate) mod reader;
pub(crate) mod relevance;
pub(crate) mod schema;
pub(crate) mod set;
pub mod slo;
pub(crate) mod workload;
