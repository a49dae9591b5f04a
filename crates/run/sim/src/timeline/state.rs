//! What the driver remembers about faults that are going on.

use std::collections::{BTreeMap, VecDeque};
use std::sync::{Arc, Mutex};
use std::time::Duration;

use client::Admin;
use collections::{SortedMap, SortedSet};
use history::ClientId;
use protocol::run_time::Time;
use protocol::{NodeId, TopicPartition};
use scenario::{InterruptedBy, Mistake};
use world::{DiskImage, FaultId};

use crate::watch::Resource;

/// What a fault has done to the world. It has the same index as in the timeline.
pub(super) struct AppliedFault {
    pub(super) ids: Vec<FaultId>,
    /// Clients that rest while the fault lasts: the indexes of the load and of the client.
    pub(super) resting: Vec<ClientId>,
    /// Those of its hosts that had no process when it began.
    pub(super) were_down: Vec<String>,
    /// Whether the fault counts for `max_concurrent`.
    pub(super) counted: bool,
    /// Whether the fault has no duration.
    pub(super) is_instant: bool,
}

/// Faults of processes that take a while.
#[derive(Default)]
pub(super) struct ProcessFaults {
    pub(super) rolls: Vec<Roll>,
    pub(super) armed: Vec<ArmedCrash>,
    pub(super) twins: Vec<Twin>,
    pub(super) bad_starts: Vec<BadStart>,
    pub(super) relocations: Vec<Relocation>,
    /// The hosts whose process has outlived its duplicate broker. It gives up if it learns that the duplicate broker
    /// had taken its id.
    pub(super) outlived: Vec<String>,
}

impl ProcessFaults {
    /// Whether any of them must be continued.
    pub(super) fn are_busy(&self) -> bool {
        !self.rolls.is_empty()
            || !self.armed.is_empty()
            || self.bad_starts.iter().any(|bad| bad.interruption == PendingInterruption::Stopping)
    }

    /// When the next bad start is interrupted, or the next client is relocated.
    pub(super) fn next_interruption(&self) -> Time {
        let mut next = self.relocations.iter().map(|relocation| relocation.at).min().unwrap_or(Time::NEVER);
        for bad in &self.bad_starts {
            if let PendingInterruption::Due(at, _) = bad.interruption {
                next = next.min(at);
            }
        }
        next
    }
}

/// A client that will leave a lost rack, unless the fault ends first.
pub(super) struct Relocation {
    /// The index of the fault.
    pub(super) index: usize,
    pub(super) host: String,
    pub(super) lost_rack: String,
    pub(super) at: Time,
    /// The world's fault that keeps this host off the network, if there is one.
    pub(super) network_fault: Option<FaultId>,
}

/// What a phase with `until = "settled"` has seen so far.
#[derive(Default)]
pub(super) struct Settling {
    pub(super) next_look: Time,
    /// When the cluster was last found to be still failing over.
    pub(super) unsettled_at: Time,
    /// The number of sends before the first one without an outcome.
    pub(super) resolved_sends: usize,
}

/// A rolling restart.
pub(super) struct Roll {
    /// The index of the fault.
    pub(super) index: usize,
    /// The hosts that are still to be restarted.
    pub(super) rest: VecDeque<String>,
    /// The time between a host that serves again and the next one.
    pub(super) pause: Duration,
    /// The broker with which traced nodes start again.
    pub(super) to: Option<scenario::Implementation>,
    /// Whether the roll waits while any partition is under-replicated.
    pub(super) in_sync: bool,
    pub(super) step: RollStep,
}

pub(super) enum RollStep {
    /// This host has been asked to stop.
    Stopping(String),
    /// This host was started again at this time.
    Starting(String, Time),
    /// This member of a load leaves its group.
    Leaving(ClientId),
    /// The process that takes its place is ready at this time.
    Replaced(ClientId, Time),
    /// That process waits for its first assignment.
    Joining(ClientId),
    /// The next host is due at this time.
    Resting(Time),
}

/// A host that will crash at an effect.
pub(super) struct ArmedCrash {
    pub(super) index: usize,
    pub(super) id: FaultId,
    pub(super) host: String,
    pub(super) restart_after: Option<Duration>,
    /// Since when the host is down.
    pub(super) down: Option<Time>,
}

/// A host that runs with an operator's mistake.
pub(super) struct BadStart {
    pub(super) index: usize,
    pub(super) host: String,
    pub(super) mistake: Mistake,
    /// The directories that it concerns, each with its content at the beginning of the fault.
    pub(super) saved: Vec<(String, DiskImage)>,
    pub(super) interruption: PendingInterruption,
    /// Whether the metadata named the broker's directories at the beginning of the fault.
    pub(super) had_directory_ids: bool,
}

/// What is left to do of the interruption of a bad start.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum PendingInterruption {
    None,
    Due(Time, InterruptedBy),
    /// The process has been asked to stop.
    Stopping,
}

/// A second process with the id of a host.
pub(super) struct Twin {
    pub(super) index: usize,
    pub(super) host: String,
    pub(super) started: bool,
}

/// Changes to topics that are going on.
#[derive(Default)]
pub(super) struct TopicJobs {
    pub(super) admin: Option<Arc<Admin>>,
    /// The client that repeats requests.
    pub(super) second_admin: Option<Arc<Admin>>,
    /// By fault: when its requests are sent again.
    pub(super) repeat_after: SortedMap<usize, Duration>,
    /// The replicas that each partition had when its last reassignment was requested.
    pub(super) former_replicas: SortedMap<TopicPartition, Vec<NodeId>>,
    /// In order.
    pub(super) jobs: Vec<Job>,
    /// By fault: the topic, and the order that undoes the change when the fault ends.
    pub(super) undo: SortedMap<usize, (String, JobKind)>,
    /// By fault: the properties that it sets.
    pub(super) altered: SortedMap<usize, BTreeMap<String, String>>,
    /// By fault: the hosts that are added to the voters again when it ends.
    pub(super) removed_voters: SortedMap<usize, Vec<String>>,
    /// The topics that are deleted for good, or will be when their jobs are done.
    pub(super) given_up: SortedSet<String>,
    /// By the subject of the jobs.
    pub(super) former: SortedMap<String, FormerProperties>,
    /// Whether each change of properties has ended, and no other will begin.
    pub(super) are_faults_over: bool,
}

/// The values that the faults of a topic or a broker have found. `None` stands for no value of its own.
#[derive(Clone)]
pub(super) struct FormerProperties {
    pub(super) resource: Resource,
    pub(super) values: BTreeMap<String, Option<String>>,
}

impl TopicJobs {
    /// Whether any job is not done yet.
    pub(super) fn are_busy(&self) -> bool {
        !self.jobs.is_empty()
    }
}

/// One order of an administrator.
#[derive(Clone, Debug)]
pub(super) enum JobKind {
    Create,
    /// With this number of partitions and replicas.
    CreateNew(u32, u32),
    Delete,
    Recreate,
    Alter(BTreeMap<String, Option<String>>),
    /// Of one broker, or the default of all.
    AlterBrokers(Option<NodeId>, BTreeMap<String, Option<String>>),
    /// Keeps this number of records in each partition.
    DeleteRecords(u32),
    Elect {
        unclean: bool,
    },
    Reassign {
        replicas: Option<u32>,
        cancel_after: Option<Duration>,
        back: bool,
    },
    AddPartitions(u32),
    Move(load::directories::Moves),
    /// To this level.
    Upgrade(i16),
    /// An unclean election in this partition.
    AcceptLoss(i32),
    /// Puts the replicas of a partition into this order, and elects the first one.
    PreferLeader(i32, Vec<NodeId>),
    AddVoter,
    RemoveVoter,
    Access(load::access::Change),
}

pub(super) struct Job {
    /// The index of the fault. `None` for an order that undoes one.
    pub(super) index: Option<usize>,
    /// The topic, the feature of an upgrade, the broker, or the user or right that changes.
    pub(super) topic: String,
    pub(super) order: JobKind,
    /// The result, once the job has begun.
    pub(super) begun: Option<Arc<Mutex<JobState>>>,
}

/// What has become of a job that has begun.
#[derive(Default)]
pub(super) enum JobState {
    #[default]
    Running,
    Done,
    /// For good.
    Refused(JobRefusal),
}

#[derive(Debug, thiserror::Error)]
pub(super) enum JobRefusal {
    #[error("there is no host for an administrator")]
    NoAdministrator,
    #[error("there is no such topic now")]
    NoTopic,
    #[error("the topic is deleted for good")]
    GivenUp,
    #[error("a new partition might have no replica on a sound disk")]
    NoSoundDisk,
    #[error("too few brokers may have a replica now")]
    TooFewBrokers,
    #[error("no partition has former replicas to which it may return")]
    NoFormerReplicas,
    #[error("the host is no controller")]
    NoController,
    #[error("the host is a voter already")]
    AlreadyVoter,
    #[error("the host is no voter")]
    NoVoter,
    #[error("the fault budget needs this voter")]
    NeededVoter,
    #[error(transparent)]
    ByCluster(client::AdminError),
}

/// A phase that tries cases on a program.
pub(super) struct CasePhase {
    pub waiting: VecDeque<scenario::Case>,
    pub trial: Option<program_cases::Trial>,
}
