//! What is known about the cluster at the end of a run: losses, partitions that did not recover, the groups.

use std::collections::BTreeMap;
use std::fmt;

use protocol::messages::consumer_group_describe_response::DescribedGroup as ConsumerGroup;
use protocol::messages::describe_groups_response::DescribedGroup as ClassicGroup;
use protocol::{LeaderEpoch, NodeId, Offset, TopicPartition};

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

/// What the coordinator of a group returned in the end, after the group's members had ended.
#[derive(Clone, PartialEq, Debug)]
pub struct GroupEnd {
    pub name: String,
    pub asked_ns: u64,
    /// The committed offsets, with the epochs of the records before them. `None` if there was no response.
    pub offsets: Option<BTreeMap<TopicPartition, (Offset, LeaderEpoch)>>,
    pub answer: GroupAnswer,
}

/// How a coordinator describes a group.
#[derive(Clone, PartialEq, Debug)]
pub enum GroupAnswer {
    Classic(ClassicGroup),
    Consumer(ConsumerGroup),
    /// There was no response, or there is no such group.
    None,
}
