//! Decides which replicas move to which brokers.
//!
//! The goals are, in this order: the replicas of a partition are in different racks; each topic is spread evenly; all
//! topics together are spread evenly. Topics are balanced one by one, because their partitions differ in size. Unlike
//! `kafka-reassign-partitions --generate`, the plan leaves a replica where it is unless a goal needs it elsewhere.
//!
//! The method is a local search: it moves one replica at a time while that brings the placement closer to the goals.
//! Preferred leaders are balanced afterwards in the same way.

use collections::{SortedMap, SortedSet};
use protocol::{NodeId, Str, TopicPartition};

#[derive(Clone, Debug)]
pub enum Goal {
    /// These brokers join, and get no replicas.
    Join(Vec<NodeId>),
    /// These brokers get their share of the replicas.
    Fill(Vec<NodeId>),
    Drain(Vec<NodeId>),
    /// Without `to` and without a new replication factor, one replica of each partition moves.
    Topic {
        topic: Str,
        partition: Option<i32>,
        to: Vec<NodeId>,
        replicas: Option<usize>,
    },
}

impl Goal {
    /// The brokers that are named to get replicas. Empty if any broker may.
    pub(super) fn destinations(&self) -> &[NodeId] {
        match self {
            Self::Join(brokers) | Self::Fill(brokers) | Self::Topic { to: brokers, .. } => brokers,
            Self::Drain(_) => &[],
        }
    }

    pub(super) fn covers(&self, candidate: &TopicPartition) -> bool {
        match self {
            Self::Join(_) => false,
            Self::Fill(_) | Self::Drain(_) => true,
            Self::Topic { topic, partition, .. } => {
                *topic == candidate.topic && partition.is_none_or(|index| index == candidate.partition)
            }
        }
    }
}

/// The cluster before a reassignment.
#[derive(Default)]
pub(super) struct Layout {
    pub replicas: SortedMap<TopicPartition, Vec<NodeId>>,
    /// The brokers that run and are not drained.
    pub available: SortedSet<NodeId>,
    pub racks: SortedMap<NodeId, String>,
}

/// The old and new replicas of a partition, each with the preferred leader first.
#[derive(Clone, Debug)]
pub struct Move {
    pub partition: TopicPartition,
    pub from: Vec<NodeId>,
    pub to: Vec<NodeId>,
}

impl Move {
    /// The brokers that must copy the partition.
    pub(super) fn added(&self) -> impl Iterator<Item = &NodeId> {
        self.to.iter().filter(|id| !self.from.contains(id))
    }
}

/// The partitions that change. `None` if too few brokers are available.
pub(super) fn plan(layout: &Layout, goal: &Goal) -> Option<Vec<Move>> {
    if !goal.destinations().iter().all(|id| layout.available.contains(id)) {
        return None;
    }

    let covered = layout.replicas.iter().filter(|(partition, replicas)| goal.covers(partition) && !replicas.is_empty());
    let mut moves = Vec::new();
    let mut planner = Planner { layout, goal, replicas: Counts::default(), leaders: Counts::default() };
    for (partition, replicas) in covered {
        moves.push(Move { partition: partition.clone(), from: replicas.clone(), to: replicas.clone() });
        for id in replicas {
            planner.replicas.add(*id, 1);
        }
        planner.leaders.add(replicas[0], 1);
    }

    for topic in moves.chunk_by_mut(|one, next| one.partition.topic == next.partition.topic) {
        planner.replicas.begin_topic(topic.iter().flat_map(|it| &it.from));
        planner.leaders.begin_topic(topic.iter().map(|it| &it.from[0]));
        if !topic.iter_mut().all(|partition| planner.place(partition)) {
            return None;
        }
        planner.balance_replicas(topic);
        planner.balance_leaders(topic);
    }
    moves.retain(|it| it.from != it.to);
    Some(moves)
}

/// The replicas or leaders of one broker. Brokers are compared by the fields in this order.
#[derive(Clone, Copy, Default, PartialEq, Eq, PartialOrd, Ord)]
struct Count {
    in_topic: i64,
    in_cluster: i64,
}

#[derive(Default)]
struct Counts(SortedMap<NodeId, Count>);

impl Counts {
    fn of(&self, id: NodeId) -> Count {
        self.0.get(&id).copied().unwrap_or_default()
    }

    fn add(&mut self, id: NodeId, amount: i64) {
        let count = self.0.entry(id).or_default();
        count.in_topic += amount;
        count.in_cluster += amount;
    }

    fn transfer(&mut self, from: NodeId, to: NodeId) {
        self.add(from, -1);
        self.add(to, 1);
    }

    fn begin_topic<'a>(&mut self, brokers: impl Iterator<Item = &'a NodeId>) {
        for count in self.0.values_mut() {
            count.in_topic = 0;
        }
        for id in brokers {
            self.0.entry(*id).or_default().in_topic += 1;
        }
    }

    /// Above zero if a transfer makes the two brokers more even.
    fn gain(&self, from: NodeId, to: NodeId) -> Count {
        let [from, to] = [from, to].map(|id| self.of(id));
        Count { in_topic: from.in_topic - to.in_topic - 1, in_cluster: from.in_cluster - to.in_cluster - 1 }
    }
}

struct Planner<'a> {
    layout: &'a Layout,
    goal: &'a Goal,
    replicas: Counts,
    leaders: Counts,
}

impl Planner<'_> {
    /// Whether the goal lets a broker have a replica of a partition whose old replicas are `from`.
    fn allows(&self, from: &[NodeId], id: NodeId) -> bool {
        match self.goal {
            Goal::Join(added) | Goal::Fill(added) => from.contains(&id) || added.contains(&id),
            Goal::Drain(drained) => !drained.contains(&id),
            Goal::Topic { to, .. } if !to.is_empty() => to.contains(&id),
            Goal::Topic { replicas: Some(count), .. } if *count != from.len() => true,
            Goal::Topic { .. } => id != from[0] || self.layout.available.iter().all(|other| from.contains(other)),
        }
    }

    /// The brokers that could get another replica of a partition.
    fn candidates(&self, partition: &Move) -> Vec<NodeId> {
        let available = self.layout.available.iter().copied();
        available.filter(|id| !partition.to.contains(id) && self.allows(&partition.from, *id)).collect()
    }

    /// How many of `replicas`, apart from `leaving`, are in the rack of the broker `id`.
    fn in_rack_of(&self, id: NodeId, replicas: &[NodeId], leaving: NodeId) -> i64 {
        let racks = &self.layout.racks;
        let Some(rack) = racks.get(&id) else { return 0 };
        replicas.iter().filter(|other| **other != leaving && racks.get(*other) == Some(rack)).count() as i64
    }

    /// Gives a partition the right number of replicas on allowed brokers. Returns whether that is possible.
    fn place(&mut self, partition: &mut Move) -> bool {
        let factor = match self.goal {
            Goal::Topic { replicas: Some(count), .. } => *count,
            _ => partition.from.len(),
        };
        for id in &partition.from {
            self.replicas.add(*id, -1);
        }

        let cost = |id: NodeId, replicas: &[NodeId]| (self.in_rack_of(id, replicas, id), self.replicas.of(id));
        partition.to.retain(|id| self.allows(&partition.from, *id));
        while partition.to.len() > factor {
            let is_down = |id: &NodeId| !self.layout.available.contains(id);
            let worst = partition.to.iter().copied().max_by_key(|id| (is_down(id), cost(*id, &partition.to)));
            partition.to.retain(|id| Some(*id) != worst);
        }
        while partition.to.len() < factor {
            let best = self.candidates(partition).into_iter().min_by_key(|id| cost(*id, &partition.to));
            let Some(best) = best else { return false };
            partition.to.push(best);
        }

        for id in &partition.to {
            self.replicas.add(*id, 1);
        }
        true
    }

    fn balance_replicas(&mut self, topic: &mut [Move]) {
        let total: usize = topic.iter().map(|it| it.to.len()).sum();
        let fair_share = total.div_ceil(self.layout.available.len().max(1)) as i64;

        // Brokers above their fair share give first. Otherwise the first brokers would give too much.
        for kept in [fair_share, 0] {
            let mut has_improved = true;
            while std::mem::take(&mut has_improved) {
                for partition in &mut *topic {
                    has_improved |= self.improve(partition, kept);
                }
            }
        }
    }

    /// Makes the best move of one replica from a broker that has more than `kept`. Returns whether there was one.
    fn improve(&mut self, partition: &mut Move, kept: i64) -> bool {
        let candidates = self.candidates(partition);
        let mut best_gain = (0, Count::default());
        let mut best = None;
        for (index, &from) in partition.to.iter().enumerate() {
            // Only named destinations justify copying a replica that could stay.
            let stays = self.goal.destinations().is_empty() && partition.from.contains(&from);
            if stays || self.replicas.of(from).in_topic <= kept {
                continue;
            }
            for &to in &candidates {
                let rack_gain = self.in_rack_of(from, &partition.to, from) - self.in_rack_of(to, &partition.to, from);
                let gain = (rack_gain, self.replicas.gain(from, to));
                if gain > best_gain {
                    best_gain = gain;
                    best = Some((index, to));
                }
            }
        }

        let Some((index, to)) = best else { return false };
        self.replicas.transfer(partition.to[index], to);
        partition.to[index] = to;
        true
    }

    fn balance_leaders(&mut self, topic: &mut [Move]) {
        // A single partition gets its replicas in the order that the user wrote.
        if let Goal::Topic { partition: Some(_), to, .. } = self.goal
            && !to.is_empty()
        {
            topic[0].to = to.iter().copied().filter(|id| topic[0].to.contains(id)).collect();
            return;
        }

        for partition in &*topic {
            self.leaders.transfer(partition.from[0], partition.to[0]);
        }
        let mut has_improved = topic.iter().any(|it| it.from != it.to);
        while std::mem::take(&mut has_improved) {
            for Move { to, .. } in &mut *topic {
                let followers = (1..to.len()).filter(|index| self.layout.available.contains(&to[*index]));
                if let Some(index) = followers.min_by_key(|index| self.leaders.of(to[*index]))
                    && self.leaders.gain(to[0], to[index]) > Count::default()
                {
                    self.leaders.transfer(to[0], to[index]);
                    to.swap(0, index);
                    has_improved = true;
                }
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Topics that are striped over the first `used` of `brokers` brokers.
    fn striped(topics: i32, partitions: i32, factor: i32, used: i32, brokers: i32) -> Layout {
        let mut layout = Layout { available: (0..brokers).map(NodeId).collect(), ..Layout::default() };
        for index in 0..topics * partitions {
            let partition = TopicPartition::new(format!("t{}", index / partitions), index % partitions);
            layout.replicas.insert(partition, (index..index + factor).map(|id| NodeId(id % used)).collect());
        }
        layout
    }

    /// Returns the number of copied replicas.
    fn apply(layout: &mut Layout, goal: &Goal) -> usize {
        let moves = plan(layout, goal).unwrap();
        layout.replicas.extend(moves.iter().map(|it| (it.partition.clone(), it.to.clone())));
        moves.iter().flat_map(Move::added).count()
    }

    /// For each broker, how often it is among the `first` replicas of a partition.
    fn counts(layout: &Layout, first: usize) -> Vec<usize> {
        let count = |id| layout.replicas.values().filter(|replicas| replicas[..first].contains(id)).count();
        layout.available.iter().map(count).collect()
    }

    #[test]
    fn adding_and_draining_balance_the_cluster_with_the_fewest_copies() {
        for (topics, partitions) in [(1, 24), (24, 1), (2, 12)] {
            let mut layout = striped(topics, partitions, 3, 3, 4);
            assert_eq!(apply(&mut layout, &Goal::Fill(vec![NodeId(3)])), 18);
            assert_eq!(counts(&layout, 3), [18; 4]);
            assert!(counts(&layout, 1).iter().all(|leaders| (5..=7).contains(leaders)));

            assert_eq!(apply(&mut layout, &Goal::Drain(vec![NodeId(0)])), 18);
            assert_eq!(counts(&layout, 3), [0, 24, 24, 24]);
            assert!(plan(&layout, &Goal::Drain(vec![NodeId(0), NodeId(1)])).is_none());
        }
    }

    #[test]
    fn racks_come_before_balance() {
        let mut layout = striped(1, 12, 3, 3, 5);
        layout.racks = (0..5).map(|id| (NodeId(id), format!("rack-{}", id % 3))).collect();
        apply(&mut layout, &Goal::Fill(vec![NodeId(3), NodeId(4)]));
        assert_eq!(counts(&layout, 3), [6, 6, 12, 6, 6]);
        apply(&mut layout, &Goal::Drain(vec![NodeId(0)]));
        assert_eq!(counts(&layout, 3), [0, 6, 12, 12, 6]);
    }

    #[test]
    fn a_topic_or_a_partition_moves_to_the_named_brokers() {
        let to = [4, 3, 2].map(NodeId).to_vec();
        let goal = |partition, replicas| Goal::Topic { topic: "t0".into(), partition, to: to.clone(), replicas };
        let mut layout = striped(1, 12, 3, 3, 5);
        let moves = plan(&layout, &goal(Some(5), None)).unwrap();
        assert_eq!((moves.len(), &moves[0].to), (1, &to));

        apply(&mut layout, &goal(None, Some(2)));
        assert_eq!(counts(&layout, 2), [0, 0, 8, 8, 8]);
    }
}
