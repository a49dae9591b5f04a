//! Faults, named as in the table in `docs/internals/simulator.md`.
//!
//! [`registry::AnyFault`] has a variant and a file for each family of faults. `apply` begins and ends them. The effect
//! of a fault on an operation is in the code of that operation: `net`, `disk`, `clock`, `process`.

mod apply;
pub(crate) mod basic;
pub(crate) mod clock;
pub(crate) mod disk;
pub(crate) mod forced;
pub(crate) mod network;
pub(crate) mod process;
pub(crate) mod refinement;
pub(crate) mod registry;
pub(crate) mod vocabulary;
