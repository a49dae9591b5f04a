//! The rules of groups, judged against the records that coordinators write to `__consumer_offsets`.

pub(crate) mod assignment;
pub mod classic;
pub mod consumer;
pub mod generation;
pub mod join_phase;
pub mod member_ids;
pub mod offsets;
pub mod records;
pub mod state;
