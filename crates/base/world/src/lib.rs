//! Simulated hosts with a network, disks, clocks and processes. One seed decides everything that happens in a world.
//!
//! [`World::run`] makes a world and runs a future beside it. [`World::add_host`] adds a host, and [`World::start`]
//! starts a process on it and returns the process's [`Env`](runtime::Env). A [`Fault`] begins with [`World::apply`] and
//! ends with [`World::heal`]. [`World::on_event`] subscribes to everything that happens. Two runs with one seed have
//! the same [`World::trace_hash`].
//!
//! A world has one list of future events and one clock. Time moves only when no task is ready, and then exactly to the
//! next event. If a library reads the clock, takes entropy or starts a thread without an `Env`, the world intercepts
//! that (`strays`). With [`World::run_paced`] time waits for something outside, which may also bring inputs.
//!
//! The world deliberately has no packets, kernels or real threads.

#![doc(hidden)]
#![allow(unexpected_cfgs, reason = "the users of madsim set `madsim`")]

mod cause_log;
#[doc(hidden)]
pub mod causes;
mod clock;
mod descriptors;
mod disk;
mod event;
mod executor;
mod facts;
mod fault;
mod hardware;
mod heap;
mod host;
mod ids;
mod inner;
mod inspect;
mod kernel;
mod net;
mod outside;
mod process;
mod released;
mod strays;
mod streams;
mod survey;
mod tape;
mod trace;
mod words;
mod world;

pub use crate::executor::{Panic, quietly, running_host};
pub use crate::{
    clock::ClockSetting,
    disk::{
        device::Damage,
        glob::Glob,
        image::DiskImage,
        loss::{FileLoss, Lose, PowerLoss},
        profile::DiskProfile,
        trouble::Which,
    },
    event::{Event, FactEvent},
    fault::{
        clock::ClockFault,
        disk::{DiskFault, Drive},
        forced::{ForceError, Respond, StandIn, StandInFor},
        network::{Link, MessageKind, Messages, NetworkFault, ResetOf},
        process::ProcessFault,
        refinement::{Chooser, Refinement},
        registry::{AnyFault, FaultState},
        vocabulary::{By, VOCABULARY, Word},
    },
    hardware::{
        cores::WorkDone,
        machine::Totals,
        profile::{CpuProfile, DriveProfile, MachineProfile, Price},
        quantiles::Quantiles,
        station::Account,
    },
    host::{End, Stop},
    ids::{FaultId, HostId},
    inner::Counters,
    kernel::Kernel,
    net::{buffers::SocketBuffers, carried::Carried, link::LinkProfile, state::TcpProfile},
    outside::PortState,
    released::{Fault, FaultReport},
    streams::{below, stream},
    tape::{SentFrame, Tape},
    trace::{CHECKPOINT_EVERY, Checkpoint, Recorded, TraceHash},
    world::{Config, Pace, Stalled, World},
};
#[doc(hidden)]
pub use protocol::run_time::Time;
#[doc(hidden)]
pub use survey::ListedFile;
