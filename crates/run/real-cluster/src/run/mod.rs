//! Plays a plan on a real cluster: our own processes, or one that others run.
//!
//! [`play`] has the stages. The clients are those of simulated runs. `observer` asks the cluster for what simulated
//! nodes would report, and `means` says who carries out a fault: the [`Machines`], the [`Proxy`], the clients
//! themselves, or an administrator (`changes`).

mod changes;
mod clients;
mod ending;
mod finished;
mod links;
mod machines;
mod means;
mod names;
mod observer;
mod proxy;
mod saved;
mod seen;
mod share;
mod site;
mod stages;
mod survey;
mod target;

pub(crate) use finished::gaps;
pub use finished::{Evidence, Finished};
pub use load::generator::obstacle as obstacle_of_generator;
pub use machines::{Machines, Node, Step};
pub use means::{Abilities, Means, obstacle};
pub use names::Names;
pub use proxy::Proxy;
pub use seen::VISIBLE_GOALS;
pub use share::Share;
pub use site::Site;
pub use stages::play;
pub use survey::{Survey, admin, survey};
