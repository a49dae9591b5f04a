//! The assignors with which the leader of a classic group distributes partitions.
//!
//! They depend only on the subscriptions and the partition counts, so every leader computes the same assignment.

use collections::{SortedMap, SortedSet, StableSort};
use protocol::{Str, TopicPartition};

use crate::config::Assignor;

/// The assignors of Java's consumer. [`Assignor`] has only two of them.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum ClassicAssignor {
    /// Each member gets a range of each topic's partitions.
    Range,
    /// The partitions of all topics are dealt out to the members in turn.
    RoundRobin,
    /// Members revoke everything in a rebalance, and get their partitions back as far as the balance allows.
    Sticky,
    /// Members keep their partitions as far as the balance allows, and revoke only those that move (KIP-429).
    CooperativeSticky,
}

impl ClassicAssignor {
    /// The name that members send.
    pub(super) const fn name(self) -> &'static str {
        match self {
            Self::Range => "range",
            Self::RoundRobin => "roundrobin",
            Self::Sticky => "sticky",
            Self::CooperativeSticky => "cooperative-sticky",
        }
    }
}

impl From<Assignor> for ClassicAssignor {
    fn from(assignor: Assignor) -> Self {
        match assignor {
            Assignor::Range => Self::Range,
            Assignor::CooperativeSticky => Self::CooperativeSticky,
        }
    }
}

/// A member's subscription.
#[derive(Clone, Debug, Default)]
pub(super) struct Subscriber {
    pub(super) id: Str,
    /// The `group.instance.id` of a static member.
    pub(super) instance: Option<Str>,
    pub(super) topics: Vec<Str>,
    /// The partitions that the member owned when it joined.
    pub(super) owned: Vec<TopicPartition>,
    /// The generation in which those partitions were assigned.
    pub(super) generation: i32,
}

/// The partitions of each member.
pub(super) type Assignment = SortedMap<Str, SortedSet<TopicPartition>>;

/// Assigns all partitions of the topics that exist. `counts` has the number of partitions of each.
pub(super) fn assign(assignor: ClassicAssignor, members: &[Subscriber], counts: &SortedMap<Str, i32>) -> Assignment {
    let mut assignment = Assignment::new();
    for member in members {
        assignment.insert(member.id.clone(), SortedSet::new());
    }
    let owners = match assignor {
        ClassicAssignor::Range => assign_range(members, counts),
        ClassicAssignor::RoundRobin => assign_round_robin(members, counts),
        ClassicAssignor::Sticky => assign_sticky(members, counts),
        ClassicAssignor::CooperativeSticky => withhold_moving_partitions(members, assign_sticky(members, counts)),
    };
    for (partition, owner) in owners {
        assignment.get_mut(&members[owner].id).expect("every member is there").insert(partition);
    }
    assignment
}

/// The index of each partition's owner.
type Owners = SortedMap<TopicPartition, usize>;

/// The indexes of the members in assignment order. Static members come first, sorted by instance id, so that they get
/// the same partitions after a restart changes their member id.
fn sorted_members(members: &[Subscriber]) -> Vec<usize> {
    let mut order: Vec<usize> = (0..members.len()).collect();
    order.stable_sort_by_key(|index| {
        let member = &members[*index];
        (member.instance.is_none(), member.instance.clone().unwrap_or_else(|| member.id.clone()))
    });
    order
}

/// Gives each partition to the next member that subscribes to its topic.
fn assign_round_robin(members: &[Subscriber], counts: &SortedMap<Str, i32>) -> Owners {
    let mut turns = sorted_members(members).into_iter().cycle();
    let mut owners = Owners::new();
    for (topic, count) in counts {
        for index in 0..*count {
            if let Some(owner) = turns.by_ref().take(members.len()).find(|it| members[*it].topics.contains(topic)) {
                owners.insert(TopicPartition::new(topic.clone(), index), owner);
            }
        }
    }
    owners
}

/// Gives the subscribers of a topic ranges of its partitions.
fn assign_range(members: &[Subscriber], counts: &SortedMap<Str, i32>) -> Owners {
    let order = sorted_members(members);
    let mut owners = Owners::new();
    for (topic, count) in counts {
        let subscribers: Vec<usize> =
            order.iter().copied().filter(|index| members[*index].topics.contains(topic)).collect();
        let Ok(number) = i32::try_from(subscribers.len()) else { continue };
        let mut next = 0;
        for (place, subscriber) in (0..number).zip(subscribers) {
            let share = count / number + i32::from(place < count % number);
            owners.extend((next..next + share).map(|index| (TopicPartition::new(topic.clone(), index), subscriber)));
            next += share;
        }
    }
    owners
}

/// The number of partitions per member, and each topic's subscribers sorted by `(partition count, member index)`.
struct MemberLoads<'a> {
    members: &'a [Subscriber],
    counts: Vec<usize>,
    subscribers: SortedMap<&'a Str, SortedSet<(usize, usize)>>,
}

impl<'a> MemberLoads<'a> {
    fn new(members: &'a [Subscriber]) -> Self {
        let mut subscribers: SortedMap<&Str, SortedSet<(usize, usize)>> = SortedMap::new();
        for (index, member) in members.iter().enumerate() {
            for topic in &member.topics {
                subscribers.entry(topic).or_default().insert((0, index));
            }
        }
        Self { members, counts: vec![0; members.len()], subscribers }
    }

    fn adjust(&mut self, member: usize, by: isize) {
        let before = self.counts[member];
        let after = self.counts[member].saturating_add_signed(by);
        self.counts[member] = after;
        for topic in &self.members[member].topics {
            let subscribers = self.subscribers.get_mut(topic).expect("made from the same topics");
            subscribers.remove(&(before, member));
            subscribers.insert((after, member));
        }
    }

    /// The subscriber of a topic that has the fewest partitions.
    fn least_loaded(&self, topic: &Str) -> Option<usize> {
        self.subscribers.get(topic)?.first().map(|(_, member)| *member)
    }
}

/// Members keep their partitions unless another subscriber has at least two partitions fewer.
fn assign_sticky(members: &[Subscriber], counts: &SortedMap<Str, i32>) -> Owners {
    let mut loads = MemberLoads::new(members);
    let mut owners = Owners::new();
    let exists = |partition: &TopicPartition| counts.get(&partition.topic).is_some_and(|it| partition.partition < *it);

    // Keep the existing owners. If two members claim a partition, the claim from the newer generation wins.
    let mut newest_first: Vec<usize> = (0..members.len()).collect();
    newest_first.stable_sort_by_key(|index| std::cmp::Reverse(members[*index].generation));
    for index in newest_first {
        let member = &members[index];
        for partition in member.owned.iter().filter(|it| exists(it) && member.topics.contains(&it.topic)) {
            if !owners.contains_key(partition) {
                owners.insert(partition.clone(), index);
                loads.adjust(index, 1);
            }
        }
    }

    // Give each unowned partition to the least loaded subscriber.
    let all =
        counts.iter().flat_map(|(topic, count)| (0..*count).map(|index| TopicPartition::new(topic.clone(), index)));
    let free: Vec<TopicPartition> = all.filter(|partition| !owners.contains_key(partition)).collect();
    for partition in free {
        if let Some(member) = loads.least_loaded(&partition.topic) {
            loads.adjust(member, 1);
            owners.insert(partition, member);
        }
    }

    // Rebalance. The loop terminates because each move makes the loads more equal.
    let mut moved = true;
    while std::mem::take(&mut moved) {
        for (partition, owner) in &mut owners {
            let least = loads.least_loaded(&partition.topic).expect("its owner subscribes to it");
            if loads.counts[*owner] >= loads.counts[least] + 2 {
                loads.adjust(*owner, -1);
                loads.adjust(least, 1);
                *owner = least;
                moved = true;
            }
        }
    }
    owners
}

/// Leaves a moving partition unassigned until its previous owner has revoked it and rejoined.
fn withhold_moving_partitions(members: &[Subscriber], mut owners: Owners) -> Owners {
    let claims: SortedSet<(&TopicPartition, usize)> =
        members.iter().enumerate().flat_map(|(index, member)| member.owned.iter().map(move |it| (it, index))).collect();
    owners.retain(|partition, owner| {
        let mut claims = claims.range((partition, 0)..=(partition, usize::MAX));
        claims.all(|(_, claimant)| claimant == owner)
    });
    owners
}

#[cfg(test)]
mod tests {
    use super::*;
    use proptest::prelude::*;

    fn member(id: &str, topics: &[&str], owned: &[(&str, i32)]) -> Subscriber {
        Subscriber {
            id: id.into(),
            topics: topics.iter().map(|topic| Str::from(*topic)).collect(),
            owned: owned.iter().map(|(topic, index)| TopicPartition::new(*topic, *index)).collect(),
            ..Default::default()
        }
    }

    fn counts(list: &[(&str, i32)]) -> SortedMap<Str, i32> {
        list.iter().map(|(topic, count)| (Str::from(*topic), *count)).collect()
    }

    fn shown(assignment: &Assignment) -> Vec<String> {
        let line = |(id, partitions): (&Str, &SortedSet<TopicPartition>)| {
            let partitions: Vec<String> = partitions.iter().map(ToString::to_string).collect();
            format!("{id}: {}", partitions.join(" "))
        };
        assignment.iter().map(line).collect()
    }

    #[test]
    fn ranges_are_contiguous_and_static_members_come_first() {
        let mut members = vec![member("a", &["t", "u"], &[]), member("b", &["t"], &[]), member("z", &["t", "u"], &[])];
        members[2].instance = Some("one".into());
        let assignment = assign(ClassicAssignor::Range, &members, &counts(&[("t", 5), ("u", 3)]));
        assert_eq!(shown(&assignment), ["a: t/2 t/3 u/2", "b: t/4", "z: t/0 t/1 u/0 u/1"]);
    }

    #[test]
    fn cooperative_sticky_withholds_a_moving_partition_for_one_rebalance() {
        let owned = [("t", 0), ("t", 1), ("t", 2), ("t", 3)];
        let members = [member("a", &["t"], &owned), member("b", &["t"], &[])];
        let counts = counts(&[("t", 4)]);
        let first = assign(ClassicAssignor::CooperativeSticky, &members, &counts);
        assert_eq!(shown(&first), ["a: t/2 t/3", "b: "]);
        let members = [member("a", &["t"], &owned[2..]), member("b", &["t"], &[])];
        let second = assign(ClassicAssignor::CooperativeSticky, &members, &counts);
        assert_eq!(shown(&second), ["a: t/2 t/3", "b: t/0 t/1"]);
    }

    #[test]
    fn round_robin_continues_its_rotation_across_topics() {
        let members = [member("a", &["t"], &[]), member("b", &["t", "u"], &[]), member("c", &["t", "u", "v"], &[])];
        let assignment = assign(ClassicAssignor::RoundRobin, &members, &counts(&[("t", 1), ("u", 2), ("v", 3)]));
        assert_eq!(shown(&assignment), ["a: t/0", "b: u/0", "c: u/1 v/0 v/1 v/2"]);
    }

    #[test]
    fn eager_sticky_moves_a_partition_in_one_rebalance() {
        let members = [member("a", &["t"], &[("t", 0), ("t", 1), ("t", 2), ("t", 3)]), member("b", &["t"], &[])];
        let assignment = assign(ClassicAssignor::Sticky, &members, &counts(&[("t", 4)]));
        assert_eq!(shown(&assignment), ["a: t/2 t/3", "b: t/0 t/1"]);
    }

    #[test]
    fn partition_claimed_by_two_members_is_withheld() {
        let mut members = [member("a", &["t"], &[("t", 0)]), member("b", &["t"], &[("t", 0)])];
        members[1].generation = 2;
        let assignment = assign(ClassicAssignor::CooperativeSticky, &members, &counts(&[("t", 1)]));
        assert_eq!(shown(&assignment), ["a: ", "b: "], "withheld until the older claim is given up");
    }

    proptest! {
        /// From any initial ownership, a few rebalances give each partition one owner, which has at most one partition
        /// more than any other subscriber. Two rebalances suffice unless the subscriptions differ.
        #[test]
        fn cooperative_rebalances_converge_to_a_complete_balanced_assignment(
            sizes in prop::collection::vec(0..12, 3),
            subscribed in prop::collection::vec(1..8usize, 1..6),
            had in prop::collection::vec((0..3usize, 0..12, 0..6usize), 0..30),
        ) {
            let topics = ["t", "u", "v"];
            let counts: SortedMap<Str, i32> =
                topics.iter().zip(&sizes).map(|(topic, size)| (Str::from(*topic), *size)).collect();
            let mut members: Vec<Subscriber> = subscribed.iter().enumerate().map(|(index, bits)| {
                let own: Vec<&str> =
                    topics.iter().enumerate().filter(|(at, _)| bits & (1 << at) != 0).map(|(_, it)| *it).collect();
                member(&format!("m{index}"), &own, &[])
            }).collect();
            let number = members.len();
            for (topic, index, owner) in had {
                members[owner % number].owned.push(TopicPartition::new(topics[topic], index));
            }
            for _ in 0..5 {
                let assignment = assign(ClassicAssignor::CooperativeSticky, &members, &counts);
                for member in &mut members {
                    member.owned = assignment[&member.id].iter().cloned().collect();
                }
            }
            for (topic, count) in &counts {
                let subscribers: Vec<&Subscriber> = members.iter().filter(|it| it.topics.contains(topic)).collect();
                for index in 0..*count {
                    let partition = TopicPartition::new(topic.clone(), index);
                    let owners: Vec<&Subscriber> = members.iter().filter(|it| it.owned.contains(&partition)).collect();
                    let expected = usize::from(!subscribers.is_empty());
                    prop_assert_eq!(owners.len(), expected, "{} of {:?}", partition, members);
                    let least = subscribers.iter().map(|it| it.owned.len()).min().unwrap_or(0);
                    prop_assert!(owners.iter().all(|it| it.topics.contains(topic) && it.owned.len() < least + 2));
                }
            }
        }
    }
}
