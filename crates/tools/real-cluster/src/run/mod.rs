//! Plays a plan on a real cluster: our own processes, or one that others run.
//!
//! `play` has the stages. The clients are those of simulated runs. `observer` asks the cluster for what simulated
//! nodes would report, and `fault_mechanism` says who carries out a fault: the `Machines`, the `Proxy`, the clients
//! themselves, or an administrator (`changes`).
//!
//! Leaders, ISRs and the controller are as one broker reports them, and rebalances are as the members saw them. After
//! the faults end, the brokers get a minute to serve again, and the recovery deadline counts from when they all do. A
//! deleted topic exempts its records only if the run itself requested the deletion.
//!
//! A run without faults has acknowledged too little if, after its first quarter, less than 95 % of the records are
//! acknowledged and more than 500 ms of traffic is missing.

mod arrivals;
mod broker_usage;
mod budget;
mod changes;
mod clients;
mod cluster_view;
mod ending;
mod error;
mod fault_mechanism;
mod finished;
mod kills;
mod links;
mod machines;
mod names;
mod observer;
mod old_shards;
mod other_topics;
mod premises;
mod proxy;
mod saved;
mod settings;
mod share;
mod site;
mod stages;
mod survey;
mod target;
mod undo;
mod watch;

pub(crate) use cluster_view::VISIBLE_GOALS;
pub use error::{RunError, StopReason};
pub(crate) use fault_mechanism::check_plan;
pub use fault_mechanism::{Abilities, FaultMechanism, UnsupportedFault, UnsupportedPlan};
pub(crate) use finished::gaps;
pub use finished::{Evidence, Finished};
pub(crate) use machines::Machines;
pub use machines::{CpuTime, MachinesError, Node, Step};
pub(crate) use names::PREFIX;
pub use names::{Names, ShareError};
pub(crate) use proxy::Proxy;
pub(crate) use settings::{
    MIN_ISR, NEWEST_LOOKUP_FROM, RETENTION_BYTES, Settings, TIMESTAMP_TYPE, TOPIC_KEYS, UNCLEAN,
};
pub use share::Share;
pub(crate) use site::Site;
pub use site::WatchOptions;
pub(crate) use stages::play;
pub use survey::{Survey, SurveyError};
pub(crate) use survey::{admin, connect, survey};
