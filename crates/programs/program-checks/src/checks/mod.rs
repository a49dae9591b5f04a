//! The checks of a program's records and offsets. Each check adds its results to the program's `Findings`.

pub(crate) mod accepts;
pub(crate) mod acked;
pub(crate) mod commits;
pub(crate) mod copies;
pub(crate) mod crashes;
pub(crate) mod exits;
pub(crate) mod external;
pub(crate) mod external_effects;
pub(crate) mod external_inputs;
pub(crate) mod given_up;
pub(crate) mod guarantees;
pub(crate) mod inputs;
pub(crate) mod outputs;
pub(crate) mod positions;
pub(crate) mod reading;
pub(crate) mod retries;
pub(crate) mod undecodable;
