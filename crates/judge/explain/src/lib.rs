//! Explains a run. `played` makes it with its evidence, `symptom` says what went wrong, `diagnosis` finds the first
//! wrong step and tells its story, and `way` follows one record from wait to wait.

#![doc(hidden)]

pub mod diagnosis;
pub mod focus;
pub mod journal;
pub mod played;
pub mod symptom;
pub mod way;
