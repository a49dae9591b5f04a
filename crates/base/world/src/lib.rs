//! A deterministic simulator of hosts, with their network, disks, clocks and processes. One seed determines everything
//! that happens in a simulated world.
//!
//! Start reading at [`World::run`], which creates a world and runs a future that controls it. A typical test adds hosts
//! with [`World::add_host`] and starts a process on each with [`World::start`], which returns the process's
//! [`Env`](runtime::Env). The test then injects a [`Fault`] with [`World::apply`] and ends it with [`World::heal`].
//! [`World::on_event`] subscribes to all events. Two runs with the same seed have the same [`World::trace_hash`].
//!
//! A world has one event queue and one clock. Time advances only when no task is ready, and then jumps exactly to the
//! next event. If a library reads the clock, takes entropy or starts a thread without an `Env`, the world intercepts
//! the call (`libc_interception`). With [`World::run_paced`], an external source paces the clock and may also supply
//! inputs.
//!
//! The world deliberately has no packets, kernels or real threads.
//!
//! Some terms recur in this crate:
//!
//! - *True time* is the world's own clock, in ns since the start of the run. The clocks of a host may differ from it.
//! - A *start number* counts the processes that were started on a host, and so identifies one of them.
//! - A *flight* is a piece of a TCP stream that travels as a unit, from its departure to its arrival.
//! - A *hit* is one effect of a fault, such as a lost flight or a failed write. Hits show whether a fault mattered.

#![cfg_attr(not(internal_docs), doc(hidden))]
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
mod libc_interception;
mod net;
mod outside;
mod process;
mod streams;
mod survey;
mod tape;
mod trace;
mod words;
mod world;

pub use crate::executor::{Panic, quietly, running_host};
pub use crate::{
    clock::ClockSetting,
    disk::rot::{Locator, StoredFile},
    disk::{
        active_fault::Which,
        device::Damage,
        glob::Glob,
        image::DiskImage,
        loss::{FileLoss, Lose, PowerLoss},
        profile::DiskProfile,
    },
    event::{Event, FactEvent},
    fault::{
        basic::Fault,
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
        demand::{Demand, Facility},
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
    streams::{below, stream},
    tape::{SentFrame, Tape},
    trace::{CHECKPOINT_EVERY, Checkpoint, Recorded, TraceHash},
    world::{Config, Pace, Stalled, World},
};
#[doc(hidden)]
pub use protocol::run_time::Time;
#[doc(hidden)]
pub use survey::ListedFile;
