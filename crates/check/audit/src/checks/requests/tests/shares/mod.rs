//! Share groups.

mod data_losses;
mod drains;
mod promises;
mod steps;
