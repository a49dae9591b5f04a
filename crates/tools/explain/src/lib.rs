//! Explains a run. `played` makes it with its evidence, `diagnosis` finds the first wrong step and tells its story,
//! `waits` names what an outage, a record or a rebalance waited for, and `way` lists the steps of one record.

#![doc(hidden)]

pub mod diagnosis;
pub mod focus;
pub mod halving;
pub mod journal;
pub mod played;
pub mod proof;
pub mod setting;
pub mod waits;
pub mod way;
