//! Tells topics apart that had one name after each other.
//!
//! A topic that is created again under its name is another topic with another id, and no guarantee about the old one
//! holds for the new one. Checkers, histories and failure timelines identify partitions by topic names. Therefore
//! [`Topics`] renames the second topic of a name to `orders~2` before a checker sees an event of it (Kafka allows no
//! `~` in names), so checkers need not know ids. [`name_of`] gives the name that clients, controllers and directories
//! use. The runner uses those names, too, and asks [`Topics::present`] which topic has the name at present.

pub(crate) mod renamed;
#[cfg(test)]
mod tests;

use std::sync::Arc;

use collections::SortedMap;
use history::hosts::partition_of_file;
use history::topics::{GENERATION_SEPARATOR, name_of};
use protocol::{Offset, Str, TopicPartition, Uuid};
use runtime::{Observation, SpinGuard, SpinLock};

use crate::event::{Stamped, StampedFact, partition_of, partition_of_mut};

/// The topics of a run. Clones share one state.
#[derive(Clone, Default, Debug)]
pub struct Topics(Arc<SpinLock<TopicNames>>);

#[derive(Default, Debug)]
struct TopicNames {
    /// The topics of each name, in the order in which they were first seen.
    seen: SortedMap<Str, Vec<Uuid>>,
    /// The topic that has the name now, if there is one, and the offset of the metadata record that says so.
    now: SortedMap<Str, (Offset, Option<Uuid>)>,
    /// The names of a host's replicas that differ from the name that clients use.
    replicas: SortedMap<(Arc<str>, TopicPartition), Str>,
    /// Whether a name has ever passed to another topic. Until then there is nothing to rename.
    moved: bool,
}

/// An event as the runner sees it, which knows only the present topic of each name.
#[derive(Clone, PartialEq, Eq, Debug)]
pub enum PresentEvent {
    /// The event needs no other name.
    Unchanged,
    /// The event with the name that clients use.
    Renamed(Box<Stamped>),
    /// The event is about a topic that does not exist any more.
    Deleted,
}

impl TopicNames {
    fn checker_name(&mut self, name: &Str, id: Uuid) -> Str {
        if id.is_zero() {
            return name.clone();
        }
        if !self.seen.contains_key(name) {
            self.seen.insert(name.clone(), Vec::new());
        }
        let seen = self.seen.get_mut(name).expect("just made");
        let place = seen.iter().position(|known| *known == id).unwrap_or_else(|| {
            seen.push(id);
            seen.len() - 1
        });
        if place == 0 {
            return name.clone();
        }
        self.moved = true;
        Str::from(format!("{name}{GENERATION_SEPARATOR}{}", place + 1))
    }

    /// Applies a metadata record that gives a name to a topic, or takes it away. Returns the name if that replaced an
    /// earlier meaning.
    fn stands_for(&mut self, name: Str, offset: Offset, id: Option<Uuid>) -> Option<Str> {
        let Some((at, known)) = self.now.get_mut(&name) else {
            self.now.insert(name, (offset, id));
            return None;
        };
        // Every controller reports what it commits, and a restarted one reports its whole past again.
        if offset < *at {
            return None;
        }
        *at = offset;
        let news = std::mem::replace(known, id) != id;
        self.moved |= news;
        news.then_some(name)
    }

    /// Renames the partition of an event.
    fn rename(&mut self, event: &mut Stamped) {
        let host = Arc::clone(&event.host);
        if let Observation::DiskFault { path, .. } = &mut event.what {
            if let Some(partition) = partition_of_file(path)
                && let Some(called) = self.replicas.get(&(host, partition.clone()))
            {
                *path = path.replacen(&*partition.topic, called, 1);
            }
        } else if let Some(partition) = partition_of_mut(&mut event.what)
            && let Some(called) = self.replicas.get(&(host, partition.clone()))
        {
            partition.topic = called.clone();
        }
    }
}

impl Topics {
    fn lock(&self) -> SpinGuard<'_, TopicNames> {
        self.0.lock()
    }

    /// Whether a name has ever passed to another topic.
    pub fn has_moved(&self) -> bool {
        self.lock().moved
    }

    /// Renames the partition of a fact to the name that checkers use. Messages keep the names that clients use.
    pub fn rename_fact(&self, fact: &mut StampedFact) {
        if let Some(partition) = fact.what.partition_mut()
            && let Some(called) = self.lock().replicas.get(&(Arc::clone(&fact.host), partition.clone()))
        {
            partition.topic = called.clone();
        }
    }

    /// The name that checkers use for the topic of this id.
    pub fn checker_name(&self, name: &Str, id: Uuid) -> Str {
        self.lock().checker_name(name, id)
    }

    /// Renames the partition of an event, if it is about one, to the name that checkers use. Returns a name that from
    /// now on belongs to another topic, or to none.
    pub fn rename(&self, event: &mut Stamped) -> Option<Str> {
        let mut state = self.lock();
        match &mut event.what {
            Observation::PartitionCommitted { partition, topic_id, offset, .. } => {
                let name = partition.topic.clone();
                partition.topic = state.checker_name(&name, *topic_id);
                state.stands_for(name, *offset, Some(*topic_id))
            }
            Observation::TopicDeleted { topic, topic_id, offset } => {
                let name = topic.clone();
                *topic = state.checker_name(&name, *topic_id);
                // A snapshot is reported at once, so the next topic of the name may come first.
                let still = state.now.get(&name).is_none_or(|(_, known)| *known == Some(*topic_id));
                if still { state.stands_for(name, *offset, None) } else { None }
            }
            Observation::ReplicaAssigned { partition, topic_id } => {
                let called = state.checker_name(&partition.topic, *topic_id);
                let key = (Arc::clone(&event.host), partition.clone());
                if called == partition.topic {
                    state.replicas.remove(&key);
                } else {
                    partition.topic = called.clone();
                    state.replicas.insert(key, called);
                }
                None
            }
            _ => {
                if state.moved {
                    state.rename(event);
                }
                None
            }
        }
    }

    /// The event as the runner should see it.
    pub fn present(&self, event: &Stamped) -> PresentEvent {
        let mut state = self.lock();
        if !state.moved {
            return PresentEvent::Unchanged;
        }
        let Some(partition) = partition_of(&event.what) else { return PresentEvent::Unchanged };
        let name = Str::from(name_of(&partition.topic));
        let Some((_, Some(id))) = state.now.get(&name).copied() else { return PresentEvent::Deleted };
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
        self.lock().now.get(name)?.1
    }

    /// The name that checkers use for the topic that has this name now.
    pub fn present_name(&self, name: &str) -> Str {
        let mut state = self.lock();
        let name = Str::from(name);
        match state.now.get(&name).copied() {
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
