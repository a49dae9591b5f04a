//! Takes from the events what the black-box checks need to know of groups: their sizes, their coordinators, and when a
//! power failure took one back to an earlier generation.

use std::collections::{BTreeMap, BTreeSet};
use std::ops::{Range, RangeInclusive};

use history::{GroupFacts, Loss, Rollback};
use protocol::topics::OFFSETS_TOPIC;
use protocol::{NodeId, Offset, Str, TopicPartition};
use runtime::Observation;
use runtime::observation::ReplicaRole;

use crate::event::Stamped;

#[derive(Default)]
pub(crate) struct Witness {
    coordinators: BTreeMap<TopicPartition, Coordinators>,
    groups: BTreeMap<Str, Group>,
}

/// Who has led a partition of the groups' records.
#[derive(Default)]
struct Coordinators {
    elections: Vec<Election>,
    /// The nodes that believe that they lead it.
    leading: BTreeSet<NodeId>,
    /// The times in which there was more than one, in order.
    rivalries: Vec<Range<u64>>,
}

/// A node became the leader, with a log that ended at `end`.
struct Election {
    node: NodeId,
    end: Offset,
    at_ns: u64,
}

struct Group {
    /// The partition with its records.
    partition: TopicPartition,
    sizes: Vec<(u64, u32)>,
    generation: i32,
    /// The times of two reports of which the second had a lower generation.
    steps_back: Vec<RangeInclusive<u64>>,
}

impl Coordinators {
    fn take(&mut self, event: &Stamped, leads: bool) {
        let were_two = self.leading.len() > 1;
        if leads {
            self.leading.insert(event.node);
        } else {
            self.leading.remove(&event.node);
        }
        match (self.leading.len() > 1, self.rivalries.last_mut().filter(|_| were_two)) {
            (true, None) => self.rivalries.push(event.at_ns..u64::MAX),
            (false, Some(rivalry)) => rivalry.end = event.at_ns,
            _ => {}
        }
    }
}

impl Group {
    /// The rollback if the elected node lacked records that it had lost, and the group went back with it.
    fn rollback(&self, election: &Election, losses: &[Loss]) -> Option<Rollback> {
        let step_back = self.steps_back.iter().find(|between| between.contains(&election.at_ns))?;
        let own = losses.iter().filter(|loss| loss.node == election.node && loss.partition == self.partition);
        let lacking = own.filter(|loss| loss.at_ns <= election.at_ns && election.end < loss.to);
        Some(Rollback::new(lacking.map(|loss| loss.at_ns).max()?, election.at_ns, *step_back.end()))
    }
}

impl Witness {
    pub fn observe(&mut self, event: &Stamped) {
        let at_ns = event.at_ns;
        match &event.what {
            Observation::ReplicaRole { partition, role, log_end_offset, .. } if partition.topic == OFFSETS_TOPIC => {
                let coordinators = self.coordinators.entry(partition.clone()).or_default();
                let leads = *role == ReplicaRole::Leader;
                coordinators.take(event, leads);
                coordinators.elections.extend(leads.then_some(Election {
                    node: event.node,
                    end: *log_end_offset,
                    at_ns,
                }));
            }
            Observation::ProcessEnded { .. } => self.coordinators.values_mut().for_each(|it| it.take(event, false)),
            Observation::GroupState { partition, group, generation, members, .. } => {
                let generation = *generation;
                let new =
                    || Group { partition: partition.clone(), sizes: Vec::new(), generation, steps_back: Vec::new() };
                let group = self.groups.entry(group.clone()).or_insert_with(new);
                if let Some((before_ns, _)) = group.sizes.last().filter(|_| generation < group.generation) {
                    group.steps_back.push(*before_ns..=at_ns);
                }
                group.generation = generation;
                group.sizes.push((at_ns, *members));
            }
            _ => {}
        }
    }

    pub fn facts(&self, losses: &[Loss]) -> BTreeMap<String, GroupFacts> {
        let of = |group: &Group| {
            let mut facts = GroupFacts::default();
            facts.sizes.clone_from(&group.sizes);
            if let Some(Coordinators { elections, rivalries, .. }) = self.coordinators.get(&group.partition) {
                facts.new_coordinators = elections.iter().map(|election| election.at_ns).collect();
                facts.two_coordinators.clone_from(rivalries);
                facts.rollbacks = elections.iter().filter_map(|election| group.rollback(election, losses)).collect();
            }
            facts
        };
        self.groups.iter().map(|(name, group)| (name.to_string(), of(group))).collect()
    }
}
