//! Connects real programs to a simulated world, in which they appear as hosts.
//!
//! Each program instance has a simulated host that runs a relay. The relay opens a simulated connection for each real
//! connection, so faults affect the instance like any other client. Start reading at [`Bridge`], which connects the
//! relays to an [`Outside`]. The `Outside` owns the real sockets and processes, and paces simulated time by the wall
//! clock.
//!
//! Everything that enters the world is an [`Input`] with a timestamp. The same inputs produce the same run, so a
//! `journal` of the inputs can replay a run without its programs. The world never sees a real port:
//! [`Response::into_frame`] replaces the addresses in outgoing responses.

#![cfg_attr(not(internal_docs), doc(hidden))]

mod bridge;
mod environment;
mod instance;
mod interface;
mod journal;
mod relay;
mod response;

pub use bridge::{Bridge, BridgeEvent, Note};
pub use environment::{fill, number};
pub use instance::{Instance, Status};
pub use interface::{DependencyFault, Direction, Exit, Input, Output, Outside, Signal};
pub use journal::{JournalError, Recording, Replay, check_journal};
pub use response::Response;
pub use world::{PortState, Time};
