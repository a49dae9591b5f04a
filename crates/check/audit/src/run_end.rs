//! Everything that checkers may read once a run is over.

use std::borrow::Cow;
use std::collections::BTreeMap;
use std::sync::Arc;

use collections::SortedSet;
use history::{CoreEnd, GroupEnd, History, Loss, ReadBack, Recovery, Run, Setup, Stuck};
use protocol::topics::METADATA_TOPIC;
use protocol::{Chunks, NodeId, TopicPartition};
use runtime::Damage;

use crate::crashes::Crashes;
use crate::topics::Topics;

/// The files of one host, as a process on it would read them.
#[derive(Clone, Debug)]
pub struct HostDisk {
    pub host: Arc<str>,
    pub node: NodeId,
    /// Content by path. The content is shared with the world, not copied.
    pub files: BTreeMap<String, Chunks>,
    /// Bytes that faults have changed although they had been written and fsynced.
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
    /// Losses in power failures. They are legal only if the budget is `Keep::Nothing`.
    pub losses: Vec<Loss>,
    pub crashes: Crashes,
    pub disks: Vec<HostDisk>,
    /// Nodes that cannot start again because a fault has damaged their disks. An operator would have to repair them.
    pub spoilt: Vec<NodeId>,
    /// When all faults had ended and all hosts were up.
    pub healed_ns: u64,
    /// How long after [`Self::healed_ns`] the cluster may take to make progress; it follows from the timeouts.
    pub progress_bound_ns: u64,
    /// How long an acknowledgement may take if the budget is `Keep::Service`: one change of the partition's leader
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
    /// Names the partitions that an overload has reached. The other facts must have been gathered.
    pub fn set_overloaded(&mut self, partitions: SortedSet<TopicPartition>) {
        self.crashes.log_facts.overloaded = partitions;
    }

    /// What the black-box checks may read, without the facts about groups.
    pub fn black_box(&self) -> Run<'_> {
        let mut run = Run::default();
        run.setup.clone_from(&self.setup);
        run.history = Cow::Borrowed(&self.history);
        run.read_back = Cow::Borrowed(&self.read_back);
        run.groups.clone_from(&self.groups);
        run.losses.clone_from(&self.losses);
        run.crashes.clone_from(&self.crashes.last);
        run.log_facts = Cow::Borrowed(&self.crashes.log_facts);
        run.unbootable.clone_from(&self.spoilt);
        run.recovery = Some(Recovery::new(self.healed_ns, self.progress_bound_ns, self.service_bound_ns));
        run.core.clone_from(&self.core);
        run.stuck.clone_from(&self.stuck);
        run.overloaded = self.overloaded;
        run.groups_ended_ns = self.groups_ended_ns;
        run.loads_ended_ns = self.loads_ended_ns;
        run.ended_ns = self.ended_ns;
        run
    }
}

/// Whether this is the path of the metadata log's directory.
pub(crate) fn is_metadata_dir(dir: &str) -> bool {
    dir.rsplit('/').next().and_then(|name| name.strip_prefix(METADATA_TOPIC)) == Some("-0")
}
