//! Gives unique names to topics that are deleted and recreated under the same name.
//!
//! A recreated topic is a different topic with a different id, and no guarantee about the old topic holds for the new
//! one. But checkers, histories and failure timelines identify partitions by topic name. Therefore [`Topics`] renames
//! the second topic called `orders` to `orders~2` before a checker sees its events (Kafka allows no `~` in names).
//!
//! This *checker name* is unique within a run. [`name_of`] converts it back to the *client name*, which clients,
//! controllers and directories use. The scenario runner also uses client names, and calls [`Topics::present`] to skip
//! the events of deleted topics.

pub(crate) mod disks;
#[cfg(test)]
mod tests;

use std::sync::Arc;

use collections::SortedMap;
use history::hosts::partition_of_file;
use history::topics::{GENERATION_SEPARATOR, name_of};
use protocol::{Offset, Str, TopicPartition, Uuid};
use runtime::{Observation, SpinGuard, SpinLock};

use crate::event::{Stamped, StampedFact, partition_of, partition_of_mut};

/// The names of a run's topics. Clones share one state.
#[derive(Clone, Default, Debug)]
pub struct Topics(Arc<SpinLock<TopicNames>>);

#[derive(Default, Debug)]
struct TopicNames {
    /// The ids of all topics that have had each client name, in the order in which they were first seen.
    ids_by_name: SortedMap<Str, Vec<Uuid>>,
    /// For each client name: the offset of the last metadata record about it, and the id of the topic that has it now.
    current: SortedMap<Str, (Offset, Option<Uuid>)>,
    /// The checker name of each replica's topic, by host and partition, where it differs from the client name.
    renamed_replicas: SortedMap<(Arc<str>, TopicPartition), Str>,
    /// Whether a topic has ever been deleted or recreated. Until then there is nothing to rename.
    has_name_changed: bool,
}

/// An event as the scenario runner sees it. The runner knows only the current topic of each name.
#[derive(Clone, PartialEq, Eq, Debug)]
pub enum PresentEvent {
    /// The event can be used as it is.
    Unchanged,
    /// A copy of the event with the client name of its topic.
    Renamed(Box<Stamped>),
    /// The event is about a topic that does not exist any more.
    Deleted,
}

impl TopicNames {
    fn checker_name(&mut self, name: &Str, id: Uuid) -> Str {
        if id.is_zero() {
            return name.clone();
        }
        if !self.ids_by_name.contains_key(name) {
            self.ids_by_name.insert(name.clone(), Vec::new());
        }
        let seen = self.ids_by_name.get_mut(name).expect("just made");
        let index = seen.iter().position(|known| *known == id).unwrap_or_else(|| {
            seen.push(id);
            seen.len() - 1
        });
        if index == 0 {
            return name.clone();
        }
        self.has_name_changed = true;
        Str::from(format!("{name}{GENERATION_SEPARATOR}{}", index + 1))
    }

    /// Applies the metadata record at `offset`, which gives a name to the topic `id`, or deletes the topic if `id` is
    /// `None`. Returns the name if it referred to something else before.
    fn assign_name(&mut self, name: Str, offset: Offset, id: Option<Uuid>) -> Option<Str> {
        let Some((at, known)) = self.current.get_mut(&name) else {
            self.current.insert(name, (offset, id));
            return None;
        };
        // Every controller reports what it commits, and a restarted controller reports old records again.
        if offset < *at {
            return None;
        }
        *at = offset;
        let has_changed = std::mem::replace(known, id) != id;
        self.has_name_changed |= has_changed;
        has_changed.then_some(name)
    }

    /// Gives the partition of an event, or the path of a disk fault, the checker name of that host's replica.
    fn rename_partition(&mut self, event: &mut Stamped) {
        let host = Arc::clone(&event.host);
        if let Observation::DiskFault { path, .. } = &mut event.what {
            if let Some(partition) = partition_of_file(path)
                && let Some(checker_name) = self.renamed_replicas.get(&(host, partition.clone()))
            {
                *path = path.replacen(&*partition.topic, checker_name, 1);
            }
        } else if let Some(partition) = partition_of_mut(&mut event.what)
            && let Some(checker_name) = self.renamed_replicas.get(&(host, partition.clone()))
        {
            partition.topic = checker_name.clone();
        }
    }
}

impl Topics {
    fn lock(&self) -> SpinGuard<'_, TopicNames> {
        self.0.lock()
    }

    /// Whether a topic has ever been deleted or recreated.
    pub fn has_moved(&self) -> bool {
        self.lock().has_name_changed
    }

    /// Renames the partition of a fact to the name that checkers use. Messages keep the names that clients use.
    pub fn rename_fact(&self, fact: &mut StampedFact) {
        if let Some(partition) = fact.what.partition_mut()
            && let Some(checker_name) = self.lock().renamed_replicas.get(&(Arc::clone(&fact.host), partition.clone()))
        {
            partition.topic = checker_name.clone();
        }
    }

    /// The name that checkers use for the topic of this id.
    pub fn checker_name(&self, name: &Str, id: Uuid) -> Str {
        self.lock().checker_name(name, id)
    }

    /// Renames the partition of an event, if it has one, to the name that checkers use. If the event deletes or
    /// recreates a topic, returns the topic's client name.
    pub fn rename(&self, event: &mut Stamped) -> Option<Str> {
        let mut state = self.lock();
        match &mut event.what {
            Observation::PartitionCommitted { partition, topic_id, offset, .. } => {
                let name = partition.topic.clone();
                partition.topic = state.checker_name(&name, *topic_id);
                state.assign_name(name, *offset, Some(*topic_id))
            }
            Observation::TopicDeleted { topic, topic_id, offset } => {
                let name = topic.clone();
                *topic = state.checker_name(&name, *topic_id);
                // All changes in a metadata snapshot are reported together, so the recreation may come before the
                // deletion.
                let had_name = state.current.get(&name).is_none_or(|(_, known)| *known == Some(*topic_id));
                if had_name { state.assign_name(name, *offset, None) } else { None }
            }
            Observation::ReplicaAssigned { partition, topic_id } => {
                let checker_name = state.checker_name(&partition.topic, *topic_id);
                let key = (Arc::clone(&event.host), partition.clone());
                if checker_name == partition.topic {
                    state.renamed_replicas.remove(&key);
                } else {
                    partition.topic = checker_name.clone();
                    state.renamed_replicas.insert(key, checker_name);
                }
                None
            }
            _ => {
                if state.has_name_changed {
                    state.rename_partition(event);
                }
                None
            }
        }
    }

    /// Converts an event with checker names into the event that the scenario runner should see.
    pub fn present(&self, event: &Stamped) -> PresentEvent {
        let mut state = self.lock();
        if !state.has_name_changed {
            return PresentEvent::Unchanged;
        }

        let Some(partition) = partition_of(&event.what) else { return PresentEvent::Unchanged };
        let name = Str::from(name_of(&partition.topic));
        let Some((_, Some(id))) = state.current.get(&name).copied() else { return PresentEvent::Deleted };
        if state.checker_name(&name, id) != partition.topic {
            return PresentEvent::Deleted;
        }

        if name == partition.topic {
            return PresentEvent::Unchanged;
        }
        let mut event = event.clone();
        if let Some(partition) = partition_of_mut(&mut event.what) {
            partition.topic = name;
        }
        PresentEvent::Renamed(Box::new(event))
    }

    /// The id of the topic that has this name now.
    pub fn id(&self, name: &str) -> Option<Uuid> {
        self.lock().current.get(name)?.1
    }

    /// The name that checkers use for the topic that has this name now.
    pub fn present_name(&self, name: &str) -> Str {
        let mut state = self.lock();
        let name = Str::from(name);
        match state.current.get(&name).copied() {
            Some((_, Some(id))) => state.checker_name(&name, id),
            _ => name,
        }
    }
}

impl history::topics::TopicNames for Topics {
    fn name_in_history(&self, name: &Str, id: Uuid) -> Str {
        self.checker_name(name, id)
    }
}
