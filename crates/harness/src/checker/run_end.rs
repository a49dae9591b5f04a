//! Everything that checkers may read once a run is over.

use std::collections::BTreeMap;
use std::fmt;
use std::sync::Arc;

use protocol::messages::consumer_group_describe_response::DescribedGroup as ConsumerGroup;
use protocol::messages::describe_groups_response::DescribedGroup as ClassicGroup;
use protocol::{Chunks, LeaderEpoch, NodeId, Offset, TopicPartition};
use world::Damage;

use crate::checker::crashes::Crashes;
use crate::checker::setup::Setup;
use crate::history::{History, ReadBack, Send};
use crate::topics::Topics;

/// Records that a node lost in a power failure: its log ended at `to` before the failure and at `from` after it.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct Loss {
    pub node: NodeId,
    pub partition: TopicPartition,
    /// The first lost offset.
    pub from: Offset,
    /// The end of the log before the failure.
    pub to: Offset,
    /// When the log was opened again.
    pub at_ns: u64,
}

/// Why a part of the cluster did not recover.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Debug)]
pub enum StuckClass {
    /// Fewer voters than a majority can act.
    NoQuorum,
    /// Every member of the last in-sync replicas is frozen or has lost its data.
    NoEligibleLeader,
    /// Bytes on a disk have changed where they are needed.
    RottenData,
    /// Links were full before the first fault, so the waiting time has no bound.
    Overload,
    /// None of the other classes.
    Bug,
}

impl fmt::Display for StuckClass {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(match self {
            Self::NoQuorum => "no quorum",
            Self::NoEligibleLeader => "no eligible leader",
            Self::RottenData => "rotten data",
            Self::Overload => "overload",
            Self::Bug => "bug",
        })
    }
}

/// A partition, or the cluster, that did not recover in time.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct Stuck {
    /// Whether only a core had been healed. `false` means the end of the run.
    pub in_core: bool,
    /// `None` means the cluster.
    pub partition: Option<TopicPartition>,
    pub class: StuckClass,
    /// Whether the fault budget or the scenario allows this.
    pub allowed: bool,
    /// The reason in a sentence.
    pub why: String,
}

/// How the phase ended in which only a core was healed.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct CoreEnd {
    pub healed_ns: u64,
    /// How long the recovery may take.
    pub bound_ns: u64,
    /// How long the recovery took; `None` if the core did not recover.
    pub took_ns: Option<u64>,
    pub stuck: Vec<Stuck>,
}

/// What the coordinator of a group answered in the end, after the group's members had ended.
#[derive(Clone, PartialEq, Debug)]
pub struct GroupEnd {
    pub name: String,
    pub asked_ns: u64,
    /// The committed offsets, with the epochs of the records before them. `None` if there was no answer.
    pub offsets: Option<BTreeMap<TopicPartition, (Offset, LeaderEpoch)>>,
    pub answer: GroupAnswer,
}

/// How a coordinator describes a group.
#[derive(Clone, PartialEq, Debug)]
pub enum GroupAnswer {
    Classic(ClassicGroup),
    Consumer(ConsumerGroup),
    /// There was no answer, or there is no such group.
    None,
}

/// The files of one host, as a process on it would read them.
#[derive(Clone, Debug)]
pub struct HostDisk {
    pub host: Arc<str>,
    pub node: NodeId,
    /// Content by path. The content is shared with the world, not copied.
    pub files: BTreeMap<String, Chunks>,
    /// Bytes that faults have changed although they had been written and synced.
    pub damage: Vec<Damage>,
}

/// Everything a checker may read once the run is over.
#[derive(Clone, Debug, Default)]
pub struct RunEnd {
    pub setup: Setup,
    /// The names of topics that were created again.
    pub topics: Topics,
    pub history: History,
    /// All partitions, read by a new consumer after everything has healed.
    pub read_back: ReadBack,
    /// Losses in power failures. They are legal only if the budget is [`Keep::Nothing`].
    pub losses: Vec<Loss>,
    pub crashes: Crashes,
    pub disks: Vec<HostDisk>,
    /// Nodes that cannot start again because a fault has damaged their disks. An operator would have to repair them.
    pub spoilt: Vec<NodeId>,
    /// When all faults had ended and all hosts were up.
    pub healed_ns: u64,
    /// How long after [`Self::healed_ns`] the cluster may take to make progress; it follows from the time-outs.
    pub progress_bound_ns: u64,
    /// How long an acknowledgement may take if the budget is [`Keep::Service`]: one change of the partition's leader
    /// and of the controller.
    pub service_bound_ns: u64,
    /// The recovery of the core, if the scenario heals a core first.
    pub core: Option<CoreEnd>,
    /// Partitions that had not recovered at the end.
    pub stuck: Vec<Stuck>,
    /// Whether links were full before the first fault, so that the time that requests wait has no bound.
    pub overloaded: bool,
    /// In order of their names.
    pub groups: Vec<GroupEnd>,
    /// When the members of all groups had ended.
    pub groups_ended_ns: u64,
    pub loads_ended_ns: u64,
    pub ended_ns: u64,
}

impl RunEnd {
    /// Whether a leader may have forgotten the producer of this send (`producer.id.expiration.ms`) before the last
    /// request with it arrived. A request on an abandoned connection may arrive long after the send has ended.
    pub fn may_have_expired(&self, send: &Send) -> bool {
        let age_ms = self.ended_ns.saturating_sub(send.intended_ns) / 1_000_000;
        self.setup.producers_expire_ms.is_some_and(|expire| self.setup.clocks_lie || age_ms >= expire)
    }
}
