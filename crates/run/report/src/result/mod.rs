//! The result of a run.
//!
//! `parts` holds the values that the stages of `crate::conclusion` return, and `decided` adds the verdict. The other
//! modules define the parts and their rows.

pub(crate) mod anchors;
pub(crate) mod bound;
pub(crate) mod decided;
pub(crate) mod evaluation;
pub(crate) mod exemption;
pub(crate) mod findings;
pub(crate) mod identity;
pub(crate) mod idle;
pub(crate) mod kafka_risks;
pub(crate) mod loss_events;
pub(crate) mod measurements;
pub(crate) mod mechanism;
pub(crate) mod not_checked;
pub(crate) mod origins;
pub(crate) mod parts;
pub(crate) mod program_clock;
pub(crate) mod programs;
pub(crate) mod real_target;
pub(crate) mod reduction;
pub(crate) mod rows;
pub(crate) mod simulation_mode;
pub(crate) mod step_rank;
