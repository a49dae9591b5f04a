//! Puts the replicas of a real topic on the simulated brokers.
//!
//! If there are fewer simulated brokers than real ones, each replica stays in its rack.

use collections::{SortedSet, StableSort};

use super::hosts::Hosts;
use super::observed::{Observed, Topic};

pub struct Placement {
    /// The value of `assignment`.
    pub text: String,
    /// Whether it has every combination of brokers that a real partition has.
    pub is_complete: bool,
}

/// The placement of a topic that keeps this many partitions. `None` if a rack has too few simulated brokers for it.
pub fn of(topic: &Topic, partitions: usize, observed: &Observed, hosts: &Hosts) -> Option<Placement> {
    let is_reduced = partitions < topic.assignment.len();
    let mut real = Vec::from_iter(&topic.assignment);
    if is_reduced {
        real.sort_by_cached_key(|replicas| std::cmp::Reverse(most_in_one_rack(replicas, observed)));
    }

    let mut combinations = SortedSet::new();
    let mut lists = Vec::new();
    for replicas in real {
        let mut numbers = Vec::new();
        for id in replicas.get(..topic.replicas as usize)? {
            numbers.push(*hosts.stand_ins.get(id)?.iter().find(|number| !numbers.contains(*number))?);
        }
        let text = Vec::from_iter(numbers.iter().map(usize::to_string)).join(":");
        numbers.stable_sort();
        lists.push((text, combinations.insert(numbers)));
    }
    if is_reduced {
        lists.stable_sort_by_key(|(_, is_new)| !*is_new);
    }

    let text = Vec::from_iter(lists.into_iter().take(partitions).map(|(text, _)| text)).join(",");
    (!text.is_empty()).then_some(Placement { text, is_complete: combinations.len() <= partitions })
}

/// The most replicas of a partition that the loss of one rack takes.
pub(crate) fn most_in_one_rack(replicas: &[i32], observed: &Observed) -> usize {
    let rack_of = |id: &i32| {
        let index = observed.brokers.binary_search_by_key(id, |broker| broker.id).ok()?;
        observed.brokers[index].rack.as_ref()
    };
    let racks = Vec::from_iter(replicas.iter().filter_map(rack_of));
    racks.iter().map(|rack| racks.iter().filter(|other| *other == rack).count()).max().unwrap_or(1)
}
