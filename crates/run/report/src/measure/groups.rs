//! Consumer groups: how far they are behind, how long their rebalances take, and how long partitions are stalled.

use cluster_checks::event::Stamped;
use collections::{SortedMap, StableSort};
use history::ReadBack;
use runtime::Observation;
use serde::{Deserialize, Serialize};

use crate::measure::consumption::{Consumption, Reader};
use crate::measure::input::Input;
use crate::measure::logs::Logs;

/// A consumer group during the loads.
#[derive(Clone, PartialEq, Eq, Debug, Default, Serialize, Deserialize)]
pub struct GroupRow {
    pub group: String,
    /// For each bin of 250 ms: its beginning in ns, and the acknowledged records that the group had still to read at
    /// its end.
    pub lag: Vec<(u64, u64)>,
    pub rebalances: Vec<Rebalance>,
    /// In order of the partitions.
    pub stalls: Vec<Stall>,
}

/// The period in which a group redistributed its partitions.
#[derive(Clone, PartialEq, Eq, Debug, Serialize, Deserialize)]
pub struct Rebalance {
    pub start_ns: u64,
    /// When the group became stable or empty, or another coordinator took over.
    pub end_ns: u64,
    /// The generation of a classic group, or the epoch of the group.
    pub generation: i32,
    pub members: u32,
}

/// The longest period in which records of a partition were waiting and the group read none of them.
#[derive(Clone, PartialEq, Eq, Debug, Serialize, Deserialize)]
pub struct Stall {
    pub partition: String,
    pub start_ns: u64,
    pub length_ns: u64,
}

impl GroupRow {
    pub fn lag_max(&self) -> u64 {
        self.lag.iter().map(|(_, records)| *records).max().unwrap_or(0)
    }

    /// The longest stall of all partitions.
    pub fn stall(&self) -> Option<&Stall> {
        self.stalls.iter().max_by_key(|stall| stall.length_ns)
    }
}

impl Rebalance {
    pub const fn length_ns(&self) -> u64 {
        self.end_ns - self.start_ns
    }
}

/// One row for each group. `milestones` must include the coordinators' group state changes.
pub fn groups(input: &Input<'_>, milestones: &[Stamped]) -> Vec<GroupRow> {
    let logs = Logs::of(input.history, &ReadBack::default());
    groups_of(input, &Consumption::of(input, &logs, &|_, _| false), milestones)
}

pub fn groups_of(input: &Input<'_>, consumption: &Consumption, milestones: &[Stamped]) -> Vec<GroupRow> {
    let readers: Vec<&Reader> = consumption.readers.iter().filter(|reader| reader.is_group).collect();
    readers.chunk_by(|one, other| one.name == other.name).map(|readers| group_row(input, milestones, readers)).collect()
}

/// Builds the row of one group. `readers` has one entry for each topic of the group.
fn group_row(input: &Input<'_>, milestones: &[Stamped], readers: &[&Reader]) -> GroupRow {
    let name = &readers[0].name;
    let lag = (0..input.bins()).map(|bin| (input.bin_start_ns(bin), readers.iter().map(|it| it.lag_in(bin)).sum()));
    // A recreated topic shares its stalls with the deleted topic of the same name.
    let mut longest = SortedMap::new();
    for (partition, gaps) in readers.iter().flat_map(|reader| &reader.stalls) {
        let partition = &input.history.partitions[*partition as usize];
        let none = || Stall { partition: partition.to_string(), start_ns: 0, length_ns: 0 };
        let stall = longest.entry(partition).or_insert_with(none);
        for gap in gaps {
            if gap.length_ns() > stall.length_ns {
                stall.start_ns = gap.from_ns;
                stall.length_ns = gap.length_ns();
            }
        }
    }
    GroupRow {
        group: name.clone(),
        lag: lag.collect(),
        rebalances: rebalances(milestones, name, input.end_ns),
        stalls: longest.into_values().collect(),
    }
}

/// A new state of a group, according to its coordinator or its members.
pub(super) struct GroupChange {
    /// Tells the groups of one name apart: in a run that was merged from shards, each shard has its own.
    pub instance: i32,
    /// Whether no rebalance is in progress.
    pub is_over: bool,
    pub generation: i32,
    pub members: u32,
}

impl GroupChange {
    /// `None` unless the event is a change of the group with this name.
    pub(super) fn of(event: &Stamped, name: &str) -> Option<Self> {
        match event.what {
            Observation::GroupState { ref partition, ref group, state, generation, members } if *group == *name => {
                Some(Self { instance: partition.partition, is_over: !state.is_rebalancing(), generation, members })
            }
            Observation::GroupSeen { ref group, shard, is_stable, generation, members } if *group == *name => {
                Some(Self { instance: shard, is_over: is_stable, generation, members })
            }
            _ => None,
        }
    }
}

/// The rebalances of a group in order of their start. One that is unfinished at `end_ns` has the generation -1.
pub(super) fn rebalances(milestones: &[Stamped], name: &str, end_ns: u64) -> Vec<Rebalance> {
    let mut found: Vec<Rebalance> = Vec::new();
    // The start and the coordinator of each rebalance in progress.
    let mut opened = SortedMap::new();
    for event in milestones.iter().filter(|event| event.at_ns <= end_ns) {
        let Some(GroupChange { instance, is_over, generation, members }) = GroupChange::of(event, name) else {
            continue;
        };
        let open: &mut Option<_> = opened.entry(instance).or_default();
        if let Some((start_ns, _)) = open.take_if(|(_, node)| is_over || *node != event.node) {
            found.push(Rebalance { start_ns, end_ns: event.at_ns, generation, members });
        }
        if !is_over && open.is_none() {
            *open = Some((event.at_ns, event.node));
        }
    }
    for (start_ns, _) in opened.into_values().flatten() {
        found.push(Rebalance { start_ns, end_ns, generation: -1, members: 0 });
    }
    found.stable_sort_by_key(|rebalance| rebalance.start_ns);
    found
}
