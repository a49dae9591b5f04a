//! Commands to a run while its phases pass: faults, waits for events, new clients, the state of the cluster.
//!
//! They come from outside as JSON, which a journal repeats, or from a [`Function`] inside the world by a [`Control`].
//! The driver carries them out (`timeline/commands.rs`). A run that cannot get commands has none of this.

pub(crate) mod export;
mod group_states;
mod handle;
pub(crate) mod log;
mod messages;
mod offsets;
mod open;
pub(crate) mod queue;
mod recent;
pub(crate) mod waits;

pub(crate) use handle::OnStart;
pub use handle::{Control, Function, Host};
pub use messages::{
    Error, ErrorKind, Event, Fault, FaultState, GroupStatus, HostState, HostStatus, PartitionStatus, Request, Response,
    Since, Status,
};
pub use open::{add_open_phase, is_open};
pub use recent::Second;
