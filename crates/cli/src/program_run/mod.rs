//! Runs programs of the user beside a simulated cluster, for `simctl test` and `simctl serve --control`.

mod attach;
pub mod clock;
mod files;
pub mod one;
mod ports;
mod silence;
pub mod state;
