//! The simulated world as a target of the scenario runner, and the healing at the end.
//!
//! Only [`Driver`] starts and stops hosts and applies faults.

mod absent_members;
mod administrators;
mod admit;
mod apply;
mod bad_start;
mod cases;
mod commands;
mod directories;
mod driver;
mod freeze;
mod healing;
mod messages;
mod process;
mod properties;
mod reassignments;
mod relocation;
mod security;
mod settling;
mod state;
mod status;
mod target;
mod topics;
mod voters;

pub use driver::Driver;

#[cfg(test)]
mod tests;
