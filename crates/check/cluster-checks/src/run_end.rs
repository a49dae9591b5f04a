//! Everything that checkers may read once a run is over.

use std::borrow::Cow;

use collections::SortedSet;
use history::{CoreEnd, GroupEnd, History, Loss, LossyElection, ReadBack, Recovery, Rollback, Run, Setup, Stuck};
use protocol::{NodeId, TopicPartition};

use crate::crashes::Crashes;
use crate::host_disk::HostDisk;
use crate::topics::Topics;

/// Everything a checker may read once the run is over.
#[derive(Clone, Debug, Default)]
pub struct RunEnd {
    pub setup: Setup,
    /// The unique names of topics that were deleted and recreated.
    pub topics: Topics,
    pub history: History,
    /// The content of all partitions, read by a new consumer after all faults have ended.
    pub read_back: ReadBack,
    /// The records that power failures have lost. Such losses are permitted only with the fault budget `Keep::Nothing`.
    pub losses: Vec<Loss>,
    pub crashes: Crashes,
    pub disks: Vec<HostDisk>,
    /// Nodes that cannot start again because a fault has damaged their disks. An operator would have to repair them.
    pub spoilt: Vec<NodeId>,
    /// When all faults had ended and all hosts were up.
    pub healed_ns: u64,
    /// How long after [`Self::healed_ns`] the cluster may take to make progress. The bound follows from the configured
    /// timeouts.
    pub progress_bound_ns: u64,
    /// How long an acknowledgement may take with the fault budget `Keep::Service`: the time for one change of the
    /// partition's leader and one change of the controller.
    pub service_bound_ns: u64,
    /// How the core recovered, if the scenario has one. The core is a minimal set of nodes that is healed first.
    pub core: Option<CoreEnd>,
    /// Partitions that had not recovered at the end.
    pub stuck: Vec<Stuck>,
    /// Whether network links were saturated before the first fault, so that requests may wait without bound.
    pub overloaded: bool,
    /// The final state of each consumer group, in name order.
    pub groups: Vec<GroupEnd>,
    /// What each group may have lost in an election, if no auditor has seen its coordinator.
    pub rollbacks: Vec<(String, Rollback)>,
    /// When the members of all groups had ended.
    pub groups_ended_ns: u64,
    /// When all workloads had ended.
    pub loads_ended_ns: u64,
    pub ended_ns: u64,
}

impl RunEnd {
    /// Records the partitions that an overload has affected. Call this after `Auditor::gather_facts`, which replaces
    /// all log facts.
    pub fn set_overloaded(&mut self, partitions: SortedSet<TopicPartition>) {
        self.crashes.log_facts.overloaded = partitions;
    }

    /// Records the elections that may have lost committed records, if no auditor has seen them.
    pub fn set_lossy_elections(&mut self, partition: &TopicPartition, elections: Vec<LossyElection>) {
        self.crashes.log_facts.of_mut(partition).elections = elections;
    }

    /// Records that such an election may have lost markers or states of transactions that were written after this
    /// time. Nobody has seen whose they were, so this concerns every transactional id.
    pub fn exempt_transactions_after(&mut self, lost_from_ns: u64) {
        // The marker of a transaction may be written after its client has begun the next one.
        const EARLIER_TRANSACTIONS: usize = 2;

        let mut earlier = collections::SortedMap::<_, usize>::new();
        for transaction in self.history.transactions.iter().rev() {
            let count = earlier.entry(&transaction.id).or_default();
            *count += usize::from(transaction.began_ns <= lost_from_ns);
            if *count <= EARLIER_TRANSACTIONS {
                let upset = history::Upset::new(transaction.producer, transaction.began_ns, history::UpsetBy::Loss);
                self.crashes.log_facts.upsets.push(upset);
            }
        }
        self.crashes.log_facts.upsets.reverse();
    }

    /// The input of the black-box checks, without the facts about groups.
    pub fn black_box(&self) -> Run<'_> {
        let mut run = Run::default();
        run.setup.clone_from(&self.setup);
        run.history = Cow::Borrowed(&self.history);
        run.read_back = Cow::Borrowed(&self.read_back);
        run.groups.clone_from(&self.groups);
        run.losses.clone_from(&self.losses);
        run.crashes.clone_from(&self.crashes.last_by_node);
        run.log_facts = Cow::Borrowed(&self.crashes.log_facts);
        run.unbootable.clone_from(&self.spoilt);
        run.recovery = Some(Recovery::new(self.healed_ns, self.progress_bound_ns, self.service_bound_ns));
        run.core.clone_from(&self.core);
        run.stuck.clone_from(&self.stuck);
        run.overloaded = self.overloaded;
        run.groups_ended_ns = self.groups_ended_ns;
        run.loads_ended_ns = self.loads_ended_ns;
        run.ended_ns = self.ended_ns;
        for (group, rollback) in &self.rollbacks {
            run.group_facts.entry(group.clone()).or_default().rollbacks.push(*rollback);
        }
        run
    }
}

impl Topics {
    /// Gives checker names to the topics, read-back results, stuck partitions and disks at the end of a run.
    pub fn rename_end(&self, run: &mut RunEnd) {
        if !self.has_moved() {
            return;
        }
        let rename =
            |partition: &TopicPartition| TopicPartition::new(self.present_name(&partition.topic), partition.partition);
        for topic in &mut run.setup.topics {
            topic.name = self.present_name(&topic.name).to_string();
        }
        for view in [&mut run.read_back.partitions, &mut run.read_back.committed] {
            *view = std::mem::take(view).into_iter().map(|(partition, read)| (rename(&partition), read)).collect();
        }
        for stuck in &mut run.stuck {
            stuck.partition = stuck.partition.as_ref().map(rename);
        }
        for disk in &mut run.disks {
            if let Some(renamed) = self.rename_disk(disk) {
                *disk = renamed;
            }
        }
    }
}
