//! Decides when the logs of a shard open: a few at a time, and only with a descriptor for each.
//!
//! A log for which there is no descriptor, or no room on the disk, is postponed. Its partition is offline on this
//! broker until another attempt succeeds.

use std::collections::VecDeque;
use std::fmt::Display;
use std::sync::atomic::Ordering;

use collections::SortedMap;
use protocol::{Monotonic, TopicIdPartition, TopicPartition, Uuid};
use tokio::sync::OwnedSemaphorePermit;

use super::allowance::Allowance;
use super::directories::Directories;
use super::message::owner;
use super::opening::{Opening, RETRY};
use crate::quorum::METADATA_TOPIC;
use crate::throttle::Throttle;

/// The logs of one shard that are not open yet, and the descriptors of all.
pub struct Admission {
    allowance: Allowance,
    /// For each log directory, the logs of the last process that were neither opened nor removed since.
    stored: Vec<SortedMap<TopicPartition, Stored>>,
    /// The descriptor of each log, by the number of its opening.
    descriptors: SortedMap<u64, OwnedSemaphorePermit>,
    queue: VecDeque<Opening>,
    running: usize,
    postponed: VecDeque<(TopicIdPartition, TopicPartition)>,
    /// When the next postponed log is tried.
    pub retry_at: Monotonic,
    warning: Throttle,
}

struct Stored {
    topic_id: Option<Uuid>,
    /// Whether that process has closed the log.
    is_clean: bool,
    /// It is taken before any shard runs, so that no new log displaces one that was served.
    descriptor: Option<OwnedSemaphorePermit>,
}

impl Admission {
    /// For the shard `index` of `count`.
    pub fn new(allowance: Allowance, directories: &Directories, index: usize, count: usize) -> Self {
        let is_own =
            |name: &TopicPartition| name.topic != METADATA_TOPIC && owner(&name.topic, name.partition, count) == index;
        let mut stored = Vec::new();
        for directory in &directories.all {
            let startup = &directory.storage.startup;
            let is_clean = startup.clean.is_some();
            let mut logs = SortedMap::new();
            for found in startup.partitions.iter().filter(|found| is_own(&found.partition)) {
                let log = Stored { topic_id: found.topic_id, is_clean, descriptor: allowance.descriptor() };
                logs.insert(found.partition.clone(), log);
            }
            if !is_clean {
                allowance.unrecovered.fetch_add(logs.len(), Ordering::Relaxed);
            }
            stored.push(logs);
        }
        Self {
            allowance,
            stored,
            descriptors: SortedMap::new(),
            queue: VecDeque::new(),
            running: 0,
            postponed: VecDeque::new(),
            retry_at: Monotonic::NEVER,
            warning: Throttle::default(),
        }
    }

    /// Whether the last process has left a log of this name and topic.
    pub fn is_stored(&self, name: &TopicPartition, directory: usize, topic_id: Uuid) -> bool {
        self.stored[directory].get(name).is_some_and(|stored| stored.topic_id == Some(topic_id))
    }

    /// Notes that the directory of this name is no longer as the last process has left it.
    pub fn taken_over(&mut self, name: &TopicPartition, directory: usize) {
        if self.stored[directory].remove(name).is_some_and(|stored| !stored.is_clean) {
            self.allowance.unrecovered.fetch_sub(1, Ordering::Relaxed);
        }
    }

    /// Forgets the logs of a directory that has failed. It gets no mark of a clean stop anyway.
    pub fn give_up(&mut self, directory: usize) {
        let unrecovered = std::mem::take(&mut self.stored[directory]).values().filter(|it| !it.is_clean).count();
        self.allowance.unrecovered.fetch_sub(unrecovered, Ordering::Relaxed);
    }

    /// Queues an opening. Returns `false` if there is no descriptor for the log.
    pub fn admit(&mut self, opening: Opening) -> bool {
        let kept =
            self.stored[opening.place.directory].get_mut(&opening.name).and_then(|stored| stored.descriptor.take());
        let Some(descriptor) = kept.or_else(|| self.allowance.descriptor()) else { return false };
        self.descriptors.insert(opening.opening, descriptor);
        self.queue.push_back(opening);
        true
    }

    /// The next opening that may start. [`Self::ended`] must follow.
    pub fn next_opening(&mut self) -> Option<Opening> {
        if self.running == self.allowance.at_once {
            return None;
        }
        let opening = self.queue.pop_front()?;
        self.running += 1;
        Some(opening)
    }

    pub const fn ended(&mut self) {
        self.running -= 1;
    }

    /// Whether no opening is under way or queued.
    pub fn is_idle(&self) -> bool {
        self.running == 0 && self.queue.is_empty()
    }

    /// Returns the descriptor of a log that was not opened, or is gone.
    pub fn release(&mut self, opening: u64) {
        self.descriptors.remove(&opening);
    }

    /// Notes a log for another attempt.
    pub fn postpone(&mut self, now: Monotonic, id: TopicIdPartition, name: TopicPartition, why: impl Display) {
        if self.warning.allows(now) {
            let others = self.postponed.len();
            tracing::error!(partition = %name, others, "this partition is offline until resources are free; the others are served: {why}");
        }
        self.postponed.push_back((id, name));
        self.retry_at = self.retry_at.min(now + RETRY);
    }

    /// Takes the postponed log that has waited longest.
    pub fn next_postponed(&mut self, now: Monotonic) -> Option<(TopicIdPartition, TopicPartition)> {
        let next = self.postponed.pop_front();
        self.retry_at = if self.postponed.is_empty() { Monotonic::NEVER } else { now + RETRY };
        next
    }

    /// Gives up the openings that have not started, and returns them.
    pub fn stop(&mut self) -> VecDeque<Opening> {
        self.postponed.clear();
        self.retry_at = Monotonic::NEVER;
        std::mem::take(&mut self.queue)
    }
}
