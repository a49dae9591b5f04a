//! Everything that the black-box checks read.

use std::borrow::Cow;
use std::fmt;

use collections::{SortedMap, SortedSet};
use protocol::{NodeId, Offset, TopicPartition};

use crate::clients::History;
use crate::coordinators::{GroupFacts, UpsetBy};
use crate::ending::{CoreEnd, GroupEnd, Loss, Stuck};
use crate::log_facts::LogFacts;
use crate::read_back::ReadBack;
use crate::sends::Value;
use crate::setup::Setup;

/// The history of a whole run, which the black-box checks evaluate.
///
/// Besides what clients saw it has the few facts about the cluster that exempt something, such as a loss in a power
/// failure. A run without such facts is checked more strictly.
#[derive(Clone, Debug, Default)]
pub struct Run<'a> {
    /// The topics, and the settings that guarantees depend on.
    pub setup: Setup,
    /// What clients sent and read.
    pub history: Cow<'a, History>,
    /// All partitions, read by a new consumer in the end.
    pub read_back: Cow<'a, ReadBack>,
    /// The indexes of the reads before which a consumer got a new position.
    pub seeks: SortedSet<usize>,
    /// By the number in [`Value::Of`]: what a file calls the value. Empty if that is the number itself.
    pub value_names: Vec<ValueName>,
    /// The same for the numbers in `Send::key`.
    pub key_names: Vec<ValueName>,
    /// What the coordinators returned in the end.
    pub groups: Vec<GroupEnd>,
    /// By the name of the group.
    pub group_facts: SortedMap<String, GroupFacts>,
    /// Partitions that took no records in the end, because their replicas were damaged.
    pub halted: Vec<TopicPartition>,
    /// The names of groups and transactional ids, each with the partition that has its records.
    pub homes: Vec<(String, TopicPartition)>,
    /// What was seen of logs and clocks.
    pub log_facts: Cow<'a, LogFacts>,
    /// Losses in power failures. They are legal only if the budget is `Keep::Nothing`.
    pub losses: Vec<Loss>,
    /// Each crash as node and time. The time is `u64::MAX` for a node whose disk failed: it stays crashed.
    pub crashes: Vec<(NodeId, u64)>,
    /// Nodes that cannot start again because a fault has damaged their disks.
    pub unbootable: Vec<NodeId>,
    /// `None` if no time was stated in which the cluster has to recover.
    pub recovery: Option<Recovery>,
    /// The recovery of the core, if a core was healed first.
    pub core: Option<CoreEnd>,
    /// Partitions that had not recovered at the end.
    pub stuck: Vec<Stuck>,
    /// Whether links were full before the first fault, so that the time that requests wait has no bound.
    pub overloaded: bool,
    /// When the members of all groups had ended.
    pub groups_ended_ns: u64,
    /// When the loads began no more operations.
    pub loads_ended_ns: u64,
    /// When the run ended.
    pub ended_ns: u64,
}

/// The times in which a cluster has to serve again.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct Recovery {
    /// When all faults had ended and all hosts were up.
    pub healed_ns: u64,
    /// How long after that the cluster may take to make progress.
    pub bound_ns: u64,
    /// How long an acknowledgement may take at any time if the budget is `Keep::Service`.
    pub service_bound_ns: u64,
}

impl Recovery {
    pub const fn new(healed_ns: u64, bound_ns: u64, service_bound_ns: u64) -> Self {
        Self { healed_ns, bound_ns, service_bound_ns }
    }
}

/// What a file calls a value.
#[derive(Clone, PartialEq, Eq, PartialOrd, Ord, Debug)]
pub enum ValueName {
    Number(u64),
    Text(Box<str>),
}

impl fmt::Display for ValueName {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Number(number) => write!(f, "{number}"),
            Self::Text(text) => write!(f, "{text:?}"),
        }
    }
}

impl Run<'_> {
    /// The same without borrowed parts.
    pub fn into_owned(self) -> Run<'static> {
        Run {
            history: Cow::Owned(self.history.into_owned()),
            read_back: Cow::Owned(self.read_back.into_owned()),
            log_facts: Cow::Owned(self.log_facts.into_owned()),
            setup: self.setup,
            seeks: self.seeks,
            value_names: self.value_names,
            key_names: self.key_names,
            groups: self.groups,
            group_facts: self.group_facts,
            halted: self.halted,
            homes: self.homes,
            losses: self.losses,
            crashes: self.crashes,
            unbootable: self.unbootable,
            recovery: self.recovery,
            core: self.core,
            stuck: self.stuck,
            overloaded: self.overloaded,
            groups_ended_ns: self.groups_ended_ns,
            loads_ended_ns: self.loads_ended_ns,
            ended_ns: self.ended_ns,
        }
    }

    /// By transaction: what has upset it. A late request cannot upset one that has its own epoch.
    pub fn upset_transactions(&self) -> Vec<Option<UpsetBy>> {
        let transactions = &self.history.transactions;
        let mut causes = vec![None; transactions.len()];
        let begun = transactions.iter().enumerate().map(|(index, it)| ((it.producer, it.began_ns), index));
        let begun: SortedMap<_, _> = if self.log_facts.upsets.is_empty() { SortedMap::new() } else { begun.collect() };
        for upset in &self.log_facts.upsets {
            if let Some((_, &index)) = begun.range((upset.producer, 0)..=(upset.producer, upset.at_ns)).next_back()
                && (upset.by == UpsetBy::Loss || !transactions[index].has_own_epoch)
            {
                causes[index] = causes[index].max(Some(upset.by));
            }
        }
        causes
    }

    /// What was found in the logs themselves: the records that were deleted, and then the final read-back.
    pub fn logs(&self) -> impl Iterator<Item = (&TopicPartition, &[(Offset, Value)])> {
        let deleted = self.log_facts.partitions.iter().map(|(partition, facts)| (partition, &facts.deleted[..]));
        deleted.chain(self.read_back.partitions.iter().map(|(partition, read)| (partition, &read.records[..])))
    }

    /// A value in a message.
    pub fn show(&self, value: Value) -> String {
        match value {
            Value::Of(id) => match self.value_names.get(id as usize) {
                Some(name) => format!("value {name}"),
                None => format!("value {id}"),
            },
            Value::Foreign => "a value that no workload produced".to_owned(),
        }
    }

    /// A key in a message.
    pub fn show_key(&self, key: u64) -> String {
        self.key_names.get(key as usize).map_or_else(|| format!("key {key}"), |name| format!("key {name}"))
    }

    /// The number of nodes that have crashed since this time.
    pub fn crashed_since(&self, at_ns: u64) -> usize {
        crashed_since(&self.crashes, at_ns)
    }

    /// Whether there was an overload, and it is not known which partitions it has reached.
    pub fn may_be_overloaded_anywhere(&self) -> bool {
        self.overloaded && !self.log_facts.are_complete
    }
}

/// The number of nodes in a list like [`Run::crashes`] that have crashed since this time.
pub fn crashed_since(crashes: &[(NodeId, u64)], at_ns: u64) -> usize {
    crashes.iter().filter(|(_, at)| *at >= at_ns).map(|(node, _)| *node).collect::<SortedSet<_>>().len()
}
