//! The clock of the programs, and everything that depends on it: how they start, run and connect.

mod handshakes;
mod interface;
mod simulated;
mod wall;

pub use handshakes::Accepted;
pub use interface::{Clock, Step};
pub use simulated::SimulatedClock;
pub use wall::WallClock;
