//! A scenario as the first releases had it, in types that cannot grow. The crate `harness` offers them under their
//! released paths; nothing else uses them.
//!
//! Each type converts from and to today's type of the same name. What a scenario has beyond these types is not shown
//! to a program, and is not lost when the program hands the scenario back: see [`Costs`].

mod chaos;
mod expect;
mod fault;
mod group;
mod hardware;
mod load;
mod newer;
mod scenario;
#[cfg(test)]
mod tests;

pub use self::scenario::{Plan, Reading, Scenario};
pub use chaos::{Chaos, ChaosWord};
pub use expect::{Expect, Metric, Slo};
pub use fault::{Action, FaultLine};
pub use group::{Group, GroupAssignor};
pub use hardware::{Costs, Hardware};
pub use load::{Load, Work};
