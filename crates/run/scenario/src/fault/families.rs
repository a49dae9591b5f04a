//! The arguments of the faults in the first releases, with an enum for each family.

use std::collections::BTreeMap;
use std::slice;

use runtime::{EffectPoint, Side};
use world::{Lose, Which};

use crate::fault::message::MessageTerm;
use crate::syntax::diagnostic::Spanned;
use crate::syntax::term::{LinkTerm, NodeTerm};
use crate::syntax::units::show_duration;

/// What a fault acts on.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum Target<'a> {
    Hosts(&'a [Spanned<NodeTerm>]),
    Link(&'a Spanned<LinkTerm>),
    /// The fault acts on other faults or on a topic.
    Nobody,
}

/// What happens to links.
#[derive(Clone, PartialEq, Eq, Debug)]
pub enum NetworkAction {
    /// A link carries nothing.
    Cut(Spanned<LinkTerm>),
    /// A host is cut off from all others.
    Isolate(Spanned<NodeTerm>),
    /// A link gets slower.
    SlowLink {
        link: Spanned<LinkTerm>,
        /// The new latency, in ns.
        latency: Option<u64>,
        /// The new jitter, in ns.
        jitter: Option<u64>,
        /// The new bandwidth, in Mbit/s.
        mbit_s: Option<u64>,
    },
    /// A link loses a share of its packets.
    Loss {
        link: Spanned<LinkTerm>,
        /// Parts per million.
        share: u32,
    },
    /// A link is cut and restored in turn.
    Flap {
        link: Spanned<LinkTerm>,
        /// How long each state lasts, in ns.
        every: u64,
    },
    /// A share of what a link carries arrives late.
    DelayMessages {
        link: Spanned<LinkTerm>,
        /// Parts per million.
        share: u32,
        /// The delay, in ns.
        by: u64,
    },
    /// Both ends of every connection on a link get an RST. With `->` only connections that were opened in this
    /// direction.
    ResetLink(Spanned<LinkTerm>),
    /// Both ends of every connection of a host get an RST.
    ResetHosts(Vec<Spanned<NodeTerm>>),
    /// Hosts accept no new connections.
    RefuseConnections(Vec<Spanned<NodeTerm>>),
    /// Hosts are cut off one after the other, and come back in another order. This needs a duration.
    Swizzle(Vec<Spanned<NodeTerm>>),
    /// Processes accept connections and requests but never answer.
    Hang(Vec<Spanned<NodeTerm>>),
    /// Messages arrive late.
    LateMessage {
        of: MessageTerm,
        /// Only one of them, counted from 1.
        nth: Option<u64>,
        /// The delay, in ns.
        by: u64,
    },
    /// Messages are lost together with their connections.
    LostMessage {
        of: MessageTerm,
        /// Only one of them, counted from 1.
        nth: Option<u64>,
    },
}

impl NetworkAction {
    pub(crate) fn target(&self) -> Target<'_> {
        match self {
            Self::Cut(link)
            | Self::SlowLink { link, .. }
            | Self::Loss { link, .. }
            | Self::Flap { link, .. }
            | Self::DelayMessages { link, .. }
            | Self::ResetLink(link) => Target::Link(link),
            Self::LateMessage { of, .. } | Self::LostMessage { of, .. } => Target::Link(&of.link),
            Self::Isolate(host) => Target::Hosts(slice::from_ref(host)),
            Self::ResetHosts(hosts) | Self::RefuseConnections(hosts) | Self::Swizzle(hosts) | Self::Hang(hosts) => {
                Target::Hosts(hosts)
            }
        }
    }
}

/// What happens to processes and machines.
#[derive(Clone, PartialEq, Eq, Debug)]
pub enum ProcessAction {
    /// Processes exit: sockets close, and the page cache stays.
    Kill(Vec<Spanned<NodeTerm>>),
    /// Processes are asked to stop, and stop cleanly.
    Stop(Vec<Spanned<NodeTerm>>),
    /// Processes freeze.
    Pause(Vec<Spanned<NodeTerm>>),
    /// Hosts lose power: they are silent, and unsynced data is lost or torn.
    PowerOff {
        hosts: Vec<Spanned<NodeTerm>>,
        /// What becomes of unsynced data.
        lose: Lose,
        /// The number of bytes that a drive writes atomically. An interrupted write tears between two such units.
        torn_write: Option<u64>,
    },
    /// Each host in turn is stopped cleanly, started again, and waited for until it serves.
    Roll {
        /// In their order.
        hosts: Vec<Spanned<NodeTerm>>,
        /// The time before the next host, in ns.
        pause: u64,
    },
    /// Processes end between two effects of a machine, as if they were killed. The fault is cancelled if that has not
    /// happened within its duration (`for`).
    CrashAt {
        hosts: Vec<Spanned<NodeTerm>>,
        effect: EffectPoint,
        /// Before or after the effect.
        side: Side,
        /// How many such effects there must be, counted from the beginning of the fault.
        nth: u32,
    },
    /// Processes are killed, and their hosts come back with empty disks.
    Wipe(Vec<Spanned<NodeTerm>>),
    /// A second process with the same id runs on another host with a copy of the disk.
    Twin(Vec<Spanned<NodeTerm>>),
}

impl ProcessAction {
    pub(crate) fn target(&self) -> Target<'_> {
        match self {
            Self::Kill(hosts)
            | Self::Stop(hosts)
            | Self::Pause(hosts)
            | Self::Wipe(hosts)
            | Self::Twin(hosts)
            | Self::PowerOff { hosts, .. }
            | Self::Roll { hosts, .. }
            | Self::CrashAt { hosts, .. } => Target::Hosts(hosts),
        }
    }

    /// Whether the fault has no effect at its beginning and continues by itself: hosts stop and start when their time
    /// comes.
    pub const fn goes_on(&self) -> bool {
        matches!(self, Self::Roll { .. } | Self::CrashAt { .. })
    }
}

/// What happens to disks.
#[derive(Clone, PartialEq, Eq, Debug)]
pub enum DiskAction {
    /// Operations of a disk take longer.
    Slow { host: Spanned<NodeTerm>, read: Option<Slower>, write: Option<Slower>, fsync: Option<Slower> },
    /// Operations do not complete.
    Stall(Spanned<NodeTerm>),
    /// Reads fail with EIO.
    ReadError(Spanned<NodeTerm>, Which),
    /// Writes fail with EIO.
    WriteError(Spanned<NodeTerm>, Which),
    /// An fsync fails with EIO once, and the data that it covered is lost.
    SyncError(Spanned<NodeTerm>, Which),
    /// Fsyncs succeed and do nothing.
    SyncLie(Spanned<NodeTerm>),
    /// This number of further bytes can be written, then writes fail with ENOSPC.
    Full(Spanned<NodeTerm>, u64),
    /// Writes write only a part.
    ShortWrite(Spanned<NodeTerm>, Which),
    /// Names that were not fsynced are lost at a power failure.
    LostRename(Spanned<NodeTerm>),
    /// Sectors on the disk change.
    BitRot {
        host: Spanned<NodeTerm>,
        /// The affected files, as a glob.
        files: String,
        /// The probability of each sector, in parts per million.
        share: u32,
    },
    /// A sector of a write goes to another place.
    MisdirectedWrite(Spanned<NodeTerm>, Which),
    /// Data that was appended without an fsync is zero after a power failure.
    ZeroTail(Spanned<NodeTerm>),
}

impl DiskAction {
    pub(crate) fn target(&self) -> Target<'_> {
        match self {
            Self::Slow { host, .. }
            | Self::Stall(host)
            | Self::ReadError(host, _)
            | Self::WriteError(host, _)
            | Self::SyncError(host, _)
            | Self::SyncLie(host)
            | Self::Full(host, _)
            | Self::ShortWrite(host, _)
            | Self::LostRename(host)
            | Self::BitRot { host, .. }
            | Self::MisdirectedWrite(host, _)
            | Self::ZeroTail(host) => Target::Hosts(slice::from_ref(host)),
        }
    }
}

/// What happens to clocks.
#[derive(Clone, PartialEq, Eq, Debug)]
pub enum ClockAction {
    /// Wall clocks are wrong for a while.
    Offset {
        hosts: Vec<Spanned<NodeTerm>>,
        /// How far they are ahead, in ns.
        by: i64,
    },
    /// Both clocks of the hosts run too fast or too slowly.
    Drift {
        hosts: Vec<Spanned<NodeTerm>>,
        /// How much faster, in parts per million.
        ppm: i64,
    },
    /// Wall clocks are set to another time.
    Jump {
        hosts: Vec<Spanned<NodeTerm>>,
        /// How far forward, in ns.
        by: i64,
    },
    /// Wall clocks stand still.
    Freeze(Vec<Spanned<NodeTerm>>),
}

impl ClockAction {
    pub(crate) fn target(&self) -> Target<'_> {
        match self {
            Self::Offset { hosts, .. } | Self::Drift { hosts, .. } | Self::Jump { hosts, .. } | Self::Freeze(hosts) => {
                Target::Hosts(hosts)
            }
        }
    }
}

/// What clients do.
#[derive(Clone, PartialEq, Eq, Debug)]
pub enum ClientAction {
    /// Clients stop their work for a while. A member leaves its group meanwhile.
    Rest(Vec<Spanned<NodeTerm>>),
}

/// How slow an operation is.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum Slower {
    /// This many times slower, in thousandths.
    Times(u64),
    /// It takes this time, in ns.
    Takes(u64),
}

impl std::fmt::Display for Slower {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        match *self {
            Self::Takes(nanos) => f.write_str(&show_duration(nanos)),
            Self::Times(thousandths) if thousandths.is_multiple_of(1_000) => write!(f, "x{}", thousandths / 1_000),
            Self::Times(thousandths) => write!(f, "x{}.{:03}", thousandths / 1_000, thousandths % 1_000),
        }
    }
}

/// What happens to a topic.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct TopicAction {
    pub topic: Spanned<String>,
    pub order: TopicOrder,
}

/// What an administrator does.
#[derive(Clone, PartialEq, Eq, Debug)]
pub enum TopicOrder {
    /// Creates a topic that is not in `[topics]`, and deletes it at the end.
    Create {
        partitions: u32,
        /// The replicas of each partition.
        replicas: u32,
    },
    /// Deletes a topic, and creates it again at the end.
    Delete,
    /// Deletes a topic and creates it again at once.
    Recreate,
    /// Sets properties, and restores them at the end.
    AlterConfig(BTreeMap<String, String>),
    /// Deletes all records of each partition except the last ones.
    DeleteRecords {
        /// How many records stay in each partition.
        leave: u32,
    },
    /// Makes the preferred replicas the leaders.
    ElectLeaders,
    /// Gives the partitions other replicas, in the same number, while they serve.
    Reassign,
    /// Like [`Self::Reassign`], with at least one of these.
    ReassignWith {
        /// Another number of replicas.
        replicas: Option<u32>,
        /// After so many ns the reassignment is cancelled.
        cancel_after: Option<u64>,
    },
    /// Adds so many partitions.
    AddPartitions(u32),
}

impl TopicOrder {
    /// A reassignment with the values of its keys.
    pub(crate) const fn reassign(replicas: Option<u32>, cancel_after: Option<u64>) -> Self {
        if replicas.is_none() && cancel_after.is_none() {
            Self::Reassign
        } else {
            Self::ReassignWith { replicas, cancel_after }
        }
    }
}
