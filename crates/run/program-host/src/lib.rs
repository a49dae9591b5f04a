//! Real programs as hosts of a simulated world.
//!
//! Each instance of a program has a host in the world. Its process there is a relay: for each real connection it opens
//! a simulated one, so faults strike the instance like any other client. The [`Bridge`] joins the relays to an
//! [`Outside`], which has the real sockets and processes, and holds the world's time to the wall clock.
//!
//! Everything that comes in is an [`Input`] with an instant. The same inputs give the same run. The world never sees a
//! real port: [`Response::into_frame`] replaces addresses on the way out.

#![doc(hidden)]

mod bridge;
mod environment;
mod instance;
mod journal;
mod relay;
mod response;
mod seam;

pub use bridge::{Bridge, Happening, Note};
pub use environment::{fill, number};
pub use instance::{Instance, Status};
pub use journal::{JournalError, Recording, Replay, check_journal};
pub use response::Response;
pub use seam::{Exit, Input, Output, Outside, Signal};
pub use world::{PortState, Time};
