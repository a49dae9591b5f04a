//! Wavetank as a Rust library. You can run a [`Scenario`], [`Test`] your own code in a scenario,
//! [explain](Scenario::explain) and [shrink](Scenario::shrink) a failing run, or check a [`History`]. You can also
//! start a [`Broker`] and your own clients, in a simulated [`World`](world::World) or on the operating system.
//!
//! This example runs a scenario with seed 42, and asserts that the run passed:
//!
//! ```
//! let scenario = wavetank::Scenario::parse(
//!     r#"
//!     schema = 2
//!     name = "quiet"
//!     about = "One broker takes records for a second."
//!     cluster.brokers = 1
//!     topics.orders = {}
//!     load.writers = { produce = "orders", rate = "100/s" }
//!     timeline.phases = [{ name = "steady", for = "1s" }]
//!     expect.safety = "all"
//!     "#,
//!     &[],
//! )?;
//! let report = scenario.run(42)?;
//! assert!(report.passed(), "{report}");
//! # Ok::<(), wavetank::Error>(())
//! ```
//!
//! docs/guides/rust.md has an example of each use. It also describes a side effect of linking this crate: on Linux, the
//! crate replaces some functions of the C library.

#![warn(missing_docs)]
#![allow(unexpected_cfgs, reason = "the users of madsim set `madsim`")]

mod beside;
mod error;
mod explanation;
mod histories;
mod node;
mod runs;
mod shrunk;
mod test;

#[doc(hidden)]
pub use beside::Beside;
pub use error::Error;
pub use explanation::{Explanation, StoryStep};
pub use histories::History;
pub use node::Broker;
pub use runs::{Report, Scenario};
pub use shrunk::Shrunk;
#[cfg(all(madsim, feature = "madsim"))]
pub use test::madsim;
pub use test::{Exit, Process, Test};

#[doc(inline)]
pub use {
    history::file::ReadError as HistoryError,
    history_checks::{Finding, Findings, Judgement, Violation},
    protocol::Monotonic,
    report::Verdict,
    report::measure::{Latency, PhaseRow},
    runtime::os::run as run_on_os,
    runtime::{Address, Env, Host, Task},
};

/// The types that only the methods of [`Host`] and the less usual ones of [`Env`] name.
#[doc(hidden)]
pub mod host {
    pub use protocol::batch::Codec;
    pub use protocol::{Chunk, Chunks, Now};
    pub use rand_chacha::ChaCha8Rng;
    pub use runtime::{
        Address, BoxFuture, Completion, Connection, CoordinatorStep, Damage, DirEntry, Disk, DiskOp, DiskOutput,
        DiskResult, DiskSpace, EffectPoint, Elapsed, Env, Fact, Frame, Hindrance, Host, Listener, Locals, Observation,
        OpenFile, OpenMode, Outgoing, ProcessEnd, RawDisk, RawListener, RawReader, RawWriter, ReadHalf, Route, Serials,
        ShareLimits, ShareStep, Side, Sleep, Task, TaskHandle, ThreadPools, TimerId, Turn, WireMessage, Work,
        WorkPlace, WriteHalf,
    };

    /// What an [`Observation`] holds.
    pub mod observation {
        pub use protocol::GroupState;
        pub use runtime::observation::{Observation, ProcessEnd, ProducerBatch, ProducerEnd, QuorumRole, ReplicaRole};
        pub use runtime::{DiskFaultKind, ExitCause, FatalError};
    }

    /// What an [`Env`] of the operating system holds.
    pub mod os {
        pub use runtime::os::Process;
    }

    /// What a [`Fact`] about an unexpected response holds.
    pub mod surprise {
        pub use runtime::surprise::{Breach, Exchange, Excuse, Subject, Surprise};
    }
}

// The parts of a `Violation`.
#[doc(hidden)]
pub use history_checks::{Event, StoryLine, clue::Clue};

/// Kafka's clients. They run on any [`Env`].
pub mod client {
    #[doc(inline)]
    pub use {
        ::client::{
            Acks, Admin, AdminError, Assignor, AutoOffsetReset, ClientConfig, Commit, CommitOutcome, Consumer,
            ConsumerEvent, Delivered, GroupConsumer, GroupEvent, GroupProtocol, IsolationLevel, ListedOffset,
            Membership, Metadata, NewTopic, OffsetSpec, Outcome, Partitioner, Producer, ProducerRecord, SendError,
            Start, TransactionError, TransactionalProducer,
        },
        protocol::batch::{Codec, Record, RecordHeader},
        protocol::{Bytes, ErrorCode, NodeId, Offset, Str, Timestamp, TopicPartition},
    };
    // What the methods above take and return, for a program that must name it.
    #[doc(hidden)]
    pub use {
        ::client::{
            Cluster, ClusterDescription, ClusterError, ConfigError, ConsumerCounters, Delivery, PartitionMetadata,
            ProducerCounters, TopicMetadata,
        },
        protocol::{LeaderEpoch, Uuid, messages},
    };
}

/// Simulated hosts with a network, disks and clocks, and their faults.
pub mod world {
    #[doc(inline)]
    pub use ::world::{
        ClockFault, DiskFault, Drive, End, Fault, FaultId, Glob, HostId, Link, Lose, Messages, NetworkFault,
        ProcessFault, ResetOf, Stop, Which, World,
    };
    // What the methods above take and return, for a program that must name it.
    #[doc(hidden)]
    pub use {
        ::world::{
            Account, AnyFault, Checkpoint, ClockSetting, Config, Counters, CpuProfile, Damage, DiskProfile,
            DriveProfile, Event, FaultState, LinkProfile, MachineProfile, MessageKind, Price, Quantiles, Recorded,
            SentFrame, Stalled, Tape, TcpProfile, Time, Totals, TraceHash, WorkDone,
        },
        protocol::Chunks,
    };
}

/// The examples of the manual run as tests.
#[cfg(doctest)]
#[doc = include_str!("../../../docs/guides/rust.md")]
#[doc = include_str!("../EXAMPLES.md")]
struct Manual;
