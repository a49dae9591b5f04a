//! How the leader of a classic group shares out partitions.
//!
//! All assignors depend only on what the members say and on the numbers of partitions, so every leader that knows
//! these assigns the same.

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
    /// Members give up everything in a rebalance, and get back what they had as far as that is fair.
    Sticky,
    /// Members keep what they have as far as that is fair, and only give up what another one gets (KIP-429).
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

/// A member, as it describes itself to the leader.
#[derive(Clone, Debug, Default)]
pub(super) struct Subscriber {
    pub(super) id: Str,
    /// The name of a static member.
    pub(super) instance: Option<Str>,
    pub(super) topics: Vec<Str>,
    /// What it had when it joined.
    pub(super) owned: Vec<TopicPartition>,
    /// The generation in which it got that.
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
        ClassicAssignor::Range => range(members, counts),
        ClassicAssignor::RoundRobin => round_robin(members, counts),
        ClassicAssignor::Sticky => sticky(members, counts),
        ClassicAssignor::CooperativeSticky => without_moving(members, sticky(members, counts)),
    };
    for (partition, owner) in owners {
        assignment.get_mut(&members[owner].id).expect("every member is there").insert(partition);
    }
    assignment
}

/// The index of each partition's owner.
type Owners = SortedMap<TopicPartition, usize>;

/// The indexes of the members. Static members come first, by their names, so that they get the same partitions again
/// under another id.
fn in_order(members: &[Subscriber]) -> Vec<usize> {
    let mut order: Vec<usize> = (0..members.len()).collect();
    order.stable_sort_by_key(|index| {
        let member = &members[*index];
        (member.instance.is_none(), member.instance.clone().unwrap_or_else(|| member.id.clone()))
    });
    order
}

/// Gives each partition to the next member that subscribes to its topic.
fn round_robin(members: &[Subscriber], counts: &SortedMap<Str, i32>) -> Owners {
    let mut turns = in_order(members).into_iter().cycle();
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
fn range(members: &[Subscriber], counts: &SortedMap<Str, i32>) -> Owners {
    let order = in_order(members);
    let mut owners = Owners::new();
    for (topic, count) in counts {
        let readers: Vec<usize> =
            order.iter().copied().filter(|index| members[*index].topics.contains(topic)).collect();
        let Ok(number) = i32::try_from(readers.len()) else { continue };
        let mut next = 0;
        for (place, reader) in (0..number).zip(readers) {
            let share = count / number + i32::from(place < count % number);
            owners.extend((next..next + share).map(|index| (TopicPartition::new(topic.clone(), index), reader)));
            next += share;
        }
    }
    owners
}

/// The numbers of partitions that members have, and for each topic its subscribers in the order of these numbers.
struct Loads<'a> {
    members: &'a [Subscriber],
    of: Vec<usize>,
    readers: SortedMap<&'a Str, SortedSet<(usize, usize)>>,
}

impl<'a> Loads<'a> {
    fn new(members: &'a [Subscriber]) -> Self {
        let mut readers: SortedMap<&Str, SortedSet<(usize, usize)>> = SortedMap::new();
        for (index, member) in members.iter().enumerate() {
            for topic in &member.topics {
                readers.entry(topic).or_default().insert((0, index));
            }
        }
        Self { members, of: vec![0; members.len()], readers }
    }

    fn change(&mut self, member: usize, by: isize) {
        let before = self.of[member];
        let after = self.of[member].saturating_add_signed(by);
        self.of[member] = after;
        for topic in &self.members[member].topics {
            let readers = self.readers.get_mut(topic).expect("made from the same topics");
            readers.remove(&(before, member));
            readers.insert((after, member));
        }
    }

    /// The subscriber of a topic that has the fewest partitions.
    fn least(&self, topic: &Str) -> Option<usize> {
        self.readers.get(topic)?.first().map(|(_, member)| *member)
    }
}

/// Members keep what they have unless another subscriber has at least two partitions fewer.
fn sticky(members: &[Subscriber], counts: &SortedMap<Str, i32>) -> Owners {
    let mut loads = Loads::new(members);
    let mut owners = Owners::new();
    let exists = |partition: &TopicPartition| counts.get(&partition.topic).is_some_and(|it| partition.partition < *it);
    // What a member had in an older generation may have another owner since.
    let mut newest_first: Vec<usize> = (0..members.len()).collect();
    newest_first.stable_sort_by_key(|index| std::cmp::Reverse(members[*index].generation));
    for index in newest_first {
        let member = &members[index];
        for partition in member.owned.iter().filter(|it| exists(it) && member.topics.contains(&it.topic)) {
            if !owners.contains_key(partition) {
                owners.insert(partition.clone(), index);
                loads.change(index, 1);
            }
        }
    }
    let all =
        counts.iter().flat_map(|(topic, count)| (0..*count).map(|index| TopicPartition::new(topic.clone(), index)));
    let free: Vec<TopicPartition> = all.filter(|partition| !owners.contains_key(partition)).collect();
    for partition in free {
        if let Some(member) = loads.least(&partition.topic) {
            loads.change(member, 1);
            owners.insert(partition, member);
        }
    }
    // Each move makes the loads more equal, so this ends.
    let mut moved = true;
    while std::mem::take(&mut moved) {
        for (partition, owner) in &mut owners {
            let least = loads.least(&partition.topic).expect("its owner subscribes to it");
            if loads.of[*owner] >= loads.of[least] + 2 {
                loads.change(*owner, -1);
                loads.change(least, 1);
                *owner = least;
                moved = true;
            }
        }
    }
    owners
}

/// Withholds a partition that moves until its old owner has given it up and joins again.
fn without_moving(members: &[Subscriber], mut owners: Owners) -> Owners {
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
    fn a_partition_that_moves_is_withheld_once() {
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
    fn round_robin_goes_on_with_the_next_member_in_the_next_topic() {
        let members = [member("a", &["t"], &[]), member("b", &["t", "u"], &[]), member("c", &["t", "u", "v"], &[])];
        let assignment = assign(ClassicAssignor::RoundRobin, &members, &counts(&[("t", 1), ("u", 2), ("v", 3)]));
        assert_eq!(shown(&assignment), ["a: t/0", "b: u/0", "c: u/1 v/0 v/1 v/2"]);
    }

    #[test]
    fn sticky_moves_a_partition_at_once() {
        let members = [member("a", &["t"], &[("t", 0), ("t", 1), ("t", 2), ("t", 3)]), member("b", &["t"], &[])];
        let assignment = assign(ClassicAssignor::Sticky, &members, &counts(&[("t", 4)]));
        assert_eq!(shown(&assignment), ["a: t/2 t/3", "b: t/0 t/1"]);
    }

    #[test]
    fn the_newer_claim_counts() {
        let mut members = [member("a", &["t"], &[("t", 0)]), member("b", &["t"], &[("t", 0)])];
        members[1].generation = 2;
        let assignment = assign(ClassicAssignor::CooperativeSticky, &members, &counts(&[("t", 1)]));
        assert_eq!(shown(&assignment), ["a: ", "b: "], "withheld until the older claim is given up");
    }

    proptest! {
        /// Whatever the members had, a few rounds give each partition one subscriber, and nobody could take one from
        /// another member that has two more. Two are enough unless the members read different topics.
        #[test]
        fn a_few_rounds_assign_everything_fairly(
            sizes in prop::collection::vec(0..12, 3),
            subscribed in prop::collection::vec(1..8usize, 1..6),
            had in prop::collection::vec((0..3usize, 0..12, 0..6usize), 0..30),
        ) {
            let topics = ["t", "u", "v"];
            let counts: SortedMap<Str, i32> = topics.iter().zip(&sizes).map(|(topic, size)| (Str::from(*topic), *size)).collect();
            let mut members: Vec<Subscriber> = subscribed.iter().enumerate().map(|(index, bits)| {
                let own: Vec<&str> = topics.iter().enumerate().filter(|(at, _)| bits & (1 << at) != 0).map(|(_, it)| *it).collect();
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
                let readers: Vec<&Subscriber> = members.iter().filter(|it| it.topics.contains(topic)).collect();
                for index in 0..*count {
                    let partition = TopicPartition::new(topic.clone(), index);
                    let owners: Vec<&Subscriber> = members.iter().filter(|it| it.owned.contains(&partition)).collect();
                    prop_assert_eq!(owners.len(), usize::from(!readers.is_empty()), "{} of {:?}", partition, members);
                    let least = readers.iter().map(|it| it.owned.len()).min().unwrap_or(0);
                    prop_assert!(owners.iter().all(|it| it.topics.contains(topic) && it.owned.len() < least + 2));
                }
            }
        }
    }
}
