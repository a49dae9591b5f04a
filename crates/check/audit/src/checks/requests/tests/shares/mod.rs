//! Share groups.

mod data_losses;
mod drains;
mod guarantees;
mod steps;
