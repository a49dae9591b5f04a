//! The runtime interface: everything that a broker or a client may ask of the machine on which it runs.
//!
//! An [`Env`] represents one process, from its start to its exit. It provides the clock, timers, network, disks, tasks
//! and random numbers, and accepts reports of what happened. [`Env::Os`] runs on the operating system ([`os`]).
//! [`Env::Sim`] runs on any implementation of [`Host`], which in this project is the crate `world`. Code that uses an
//! `Env` cannot tell the two apart, so the simulator tests the same code that serves real clients. Start reading at
//! [`Env`].
//!
//! Three types cross the interface: [`Chunks`] carries bytes, [`Inbox`] carries messages between tasks, and
//! [`Observation`] describes an event.
//!
//! There is deliberately no generic parameter for the kind of machine, and no global current world. An `Env` is the
//! only way to reach a clock, a socket, a file or entropy.

#![cfg_attr(not(internal_docs), doc(hidden))]
#![warn(missing_docs)]

mod alarm;
pub mod cause;
mod coordinator;
pub mod credentials;
mod damage;
mod disk;
pub mod effect;
mod env;
mod fact;
mod fatal;
mod host;
mod inbox;
mod locals;
mod net;
pub mod observation;
pub mod os;
mod packed;
mod serials;
mod share;
pub mod surprise;
mod sync;
mod task;
mod threads;
mod timer;
pub mod tls;
mod turn;
mod wire;
mod work;

pub use alarm::{Alarm, Elapsed};
pub use coordinator::CoordinatorStep;
pub use damage::{Damage, DiskFaultKind};
pub use disk::{Completion, DirEntry, Disk, DiskOp, DiskOutput, DiskResult, DiskSpace, OpenFile, OpenMode, RawDisk};
pub use effect::{EffectPoint, Side};
pub use env::Env;
pub use fact::{Fact, Hindrance};
pub use fatal::{ExitCause, FatalError};
pub use host::{BoxFuture, Host, TimerId};
pub use inbox::{Closed, Full, Inbox, Post, inbox};
pub use locals::Locals;
pub use net::{Address, Connection, Listener, RawListener, RawReader, RawWriter, ReadHalf, WriteHalf};
pub use observation::{Observation, ProcessEnd};
pub use packed::Packed;
pub use protocol::{Chunk, Chunks};
pub use serials::Serials;
pub use share::{ShareLimits, ShareStep};
pub use sync::lock;
#[doc(hidden)]
pub use sync::{SpinGuard, SpinLock};
pub use task::{Task, TaskHandle};
pub use threads::{ThreadPools, WorkPlace};
pub use timer::Sleep;
pub use turn::Turn;
pub use wire::{Frame, Outgoing, Route, WireMessage};
pub use work::Work;
