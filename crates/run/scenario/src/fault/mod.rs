//! The faults of a scenario.
//!
//! A line such as `{ at = "5s", loss = "b1 | b2", share = "5%", for = "2s" }` becomes a [`FaultLine`]. Its [`Action`]
//! holds the target and the arguments, and its [`FaultKind`] leads to the fault's one definition in [`catalog`]. The
//! reader, the lints, random plans, the fault budget, real clusters and the manual all use that definition.
//!
//! Host terms such as `leader(orders/0)` are resolved only when the fault is injected.

mod action;
mod arguments;
pub(crate) mod catalog;
mod content;
mod details;
mod error_codes;
mod families;
mod field;
mod keys;
mod line;
mod message;
pub(crate) mod origin;
mod traits;
mod trigger;
mod until;

pub use action::{Action, FaultKind};
pub use arguments::{
    BrokerConfig, DirectoryFault, ELR_FEATURE, ForcedError, Heal, Mistake, Reassignment, ReassignmentGoal,
    SecurityFault, Upgrade, VoterFault, VoterOrder,
};
pub use content::Content;
pub(crate) use content::WITH_PARTITIONS;
pub(crate) use details::Detail;
pub use details::{Details, Implementation, InterruptedBy, Interruption};
pub(crate) use error_codes::Senders;
pub use error_codes::{can_retry, forced_errors};
pub use families::{
    ClientAction, ClockAction, DiskAction, NetworkAction, ProcessAction, Slower, Target, TopicAction, TopicOrder,
};
pub use field::{FileFormat, StoredField};
pub use line::{At, FaultLine, is_here, read, words};
pub use message::MessageTerm;
pub use traits::{BudgetEffect, Harm, Support, TargetKind, Traits};
pub(crate) use traits::{Clients, NeedsProcess, Precondition, StopsProcess};
pub(crate) use trigger::event;
pub use trigger::{Trigger, TriggerEvent};
pub use until::{Awaited, Until};
