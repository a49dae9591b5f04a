//! `uniform` for members with different subscriptions.
//!
//! Members keep what they have. What is free goes to the subscriber with the fewest partitions, topic by topic,
//! beginning with those that have the most partitions for each subscriber. Then each topic moves partitions from its
//! subscribers with the most to those with the fewest, until nothing is left to improve or the rounds are over.

use std::cmp::Reverse;
use std::collections::BinaryHeap;

use collections::{SortedMap, SortedSet, StableSort};

use super::input::{Input, Output, Subscribers};

/// The most rounds in which all topics are balanced. Where topics share all their subscribers, one is enough.
const ROUNDS: usize = 16;
/// No member.
const NO_OWNER: usize = usize::MAX;

/// See the module's documentation.
pub(super) fn mixed(input: &Input) -> Output {
    let subscribers = input.subscribers((0..input.members.len()).collect());
    let mut topics = input.subscribed();
    topics.stable_sort_by(|a, b| {
        let size = |topic: &usize| (input.topics[*topic], subscribers.of(*topic).len());
        let (partitions_a, members_a) = size(a);
        let (partitions_b, members_b) = size(b);
        // The quotients, without division.
        let by_share = (partitions_b * members_a).cmp(&(partitions_a * members_b));
        by_share.then(members_a.cmp(&members_b)).then(a.cmp(b))
    });
    let mut plan = Plan::new(input, &topics, subscribers);
    for topic in topics.iter() {
        plan.fill(*topic);
    }
    for _ in 0..ROUNDS {
        // Every topic gets its turn in every round.
        let moved = topics.iter().filter(|topic| plan.balance(**topic)).count();
        if moved == 0 {
            break;
        }
    }
    plan.output(&topics)
}

struct Plan {
    subscribers: Subscribers,
    /// The owner of each partition, by topic.
    owners: Vec<Vec<usize>>,
    /// The owners before this assignment.
    before: Vec<Vec<usize>>,
    /// The number of partitions that each member has.
    loads: Vec<usize>,
}

impl Plan {
    fn new(input: &Input, topics: &[usize], subscribers: Subscribers) -> Self {
        let mut owners = vec![Vec::new(); input.topics.len()];
        for topic in topics {
            owners[*topic] = vec![NO_OWNER; input.topics[*topic]];
        }
        let mut loads = vec![0; input.members.len()];
        for (number, member) in input.members.iter().enumerate() {
            let subscription = &input.subscriptions[member.subscription];
            for (topic, partition) in &member.owned {
                if subscription.binary_search(topic).is_ok()
                    && let Some(owner) = owners[*topic].get_mut(*partition as usize).filter(|it| **it == NO_OWNER)
                {
                    *owner = number;
                    loads[number] += 1;
                }
            }
        }
        Self { subscribers, before: owners.clone(), owners, loads }
    }

    /// Gives the free partitions of a topic to those with the fewest.
    fn fill(&mut self, topic: usize) {
        if !self.owners[topic].contains(&NO_OWNER) {
            return;
        }
        let loads = &mut self.loads;
        let members = self.subscribers.of(topic).iter();
        let mut least: BinaryHeap<_> = members.map(|member| Reverse((loads[*member], *member))).collect();
        for owner in self.owners[topic].iter_mut().filter(|owner| **owner == NO_OWNER) {
            let Reverse((load, member)) = least.pop().expect("a topic in this list has a subscriber");
            *owner = member;
            loads[member] = load + 1;
            least.push(Reverse((load + 1, member)));
        }
    }

    /// Moves partitions of a topic from those with the most to those with the fewest. Returns whether one moved.
    fn balance(&mut self, topic: usize) -> bool {
        let members = self.subscribers.of(topic);
        let loads = members.iter().map(|member| self.loads[*member]);
        let least = loads.clone().min().unwrap_or(0);
        let most = loads.max().unwrap_or(0);
        if most <= least + 1 {
            return false;
        }
        let mut all: SortedSet<(usize, usize)> = members.iter().map(|member| (self.loads[*member], *member)).collect();
        // What each member has of this topic. The last ones move first: those that it did not have before.
        let mut held: SortedMap<usize, Vec<usize>> = SortedMap::new();
        for is_new in [false, true] {
            for (partition, owner) in self.owners[topic].iter().enumerate() {
                if (self.before[topic][partition] != *owner) == is_new {
                    held.entry(*owner).or_default().push(partition);
                }
            }
        }
        let mut givers: SortedSet<(usize, usize)> = held.keys().map(|member| (self.loads[*member], *member)).collect();
        let mut moved = false;
        while let (Some((high, from)), Some((low, to))) = (givers.last().copied(), all.first().copied())
            && high > low + 1
        {
            let partition = held.get_mut(&from).and_then(Vec::pop).expect("a giver has a partition of this topic");
            self.owners[topic][partition] = to;
            givers.remove(&(high, from));
            all.remove(&(high, from));
            all.insert((high - 1, from));
            if !held[&from].is_empty() {
                givers.insert((high - 1, from));
            }
            givers.remove(&(low, to));
            all.remove(&(low, to));
            all.insert((low + 1, to));
            held.entry(to).or_default().push(partition);
            givers.insert((low + 1, to));
            self.loads[from] = high - 1;
            self.loads[to] = low + 1;
            moved = true;
        }
        moved
    }

    fn output(&self, topics: &[usize]) -> Output {
        let mut output = vec![Vec::new(); self.loads.len()];
        for topic in topics {
            for (partition, owner) in self.owners[*topic].iter().enumerate() {
                output[*owner].push((*topic, partition as i32));
            }
        }
        for partitions in output.iter_mut() {
            partitions.sort_unstable();
        }
        output
    }
}
