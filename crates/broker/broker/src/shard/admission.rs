//! Decides when the logs of a shard are opened: a few at a time, and only if a file descriptor is available for each.
//!
//! If there is no descriptor or the disk is full, the log is postponed. Its partition is offline on this broker until a
//! retry succeeds.

use std::collections::VecDeque;
use std::fmt::Display;
use std::sync::atomic::Ordering;

use collections::SortedMap;
use protocol::{Monotonic, TopicIdPartition, TopicPartition, Uuid};
use tokio::sync::OwnedSemaphorePermit;

use super::directories::Directories;
use super::file_limits::FileLimits;
use super::message::owner;
use super::opening::{Opening, RETRY_BACKOFF};
use crate::quorum::METADATA_TOPIC;
use crate::warning_rate_limiter::WarningRateLimiter;

/// The logs of one shard that wait to be opened, and the file descriptors reserved for all its logs.
pub struct Admission {
    file_limits: FileLimits,
    /// For each log directory, the logs found at startup that have been neither opened nor removed.
    stored: Vec<SortedMap<TopicPartition, StoredLog>>,
    /// The descriptor of each log, by [`Opening::opening`].
    descriptors: SortedMap<u64, OwnedSemaphorePermit>,
    queue: VecDeque<Opening>,
    running: usize,
    postponed: VecDeque<(TopicIdPartition, TopicPartition)>,
    /// When the next postponed log is tried.
    pub retry_at: Monotonic,
    warning: WarningRateLimiter,
}

struct StoredLog {
    topic_id: Option<Uuid>,
    /// Whether the previous process shut down cleanly.
    is_clean: bool,
    /// Reserved before any shard runs, so that a new log cannot take the descriptor of an existing one.
    descriptor: Option<OwnedSemaphorePermit>,
}

impl Admission {
    /// Reserves descriptors for the existing logs of the shard `index` of `count`.
    pub fn new(file_limits: FileLimits, directories: &Directories, index: usize, count: usize) -> Self {
        let is_own =
            |name: &TopicPartition| name.topic != METADATA_TOPIC && owner(&name.topic, name.partition, count) == index;
        let mut stored = Vec::new();
        for directory in &directories.all {
            let startup = &directory.storage.startup;
            let is_clean = startup.clean.is_some();
            let mut logs = SortedMap::new();
            for found in startup.partitions.iter().filter(|found| is_own(&found.partition)) {
                let log =
                    StoredLog { topic_id: found.topic_id, is_clean, descriptor: file_limits.reserve_descriptor() };
                logs.insert(found.partition.clone(), log);
            }
            if !is_clean {
                file_limits.unrecovered.fetch_add(logs.len(), Ordering::Relaxed);
            }
            stored.push(logs);
        }

        Self {
            file_limits,
            stored,
            descriptors: SortedMap::new(),
            queue: VecDeque::new(),
            running: 0,
            postponed: VecDeque::new(),
            retry_at: Monotonic::NEVER,
            warning: WarningRateLimiter::default(),
        }
    }

    /// Whether a log with this name and topic id was found at startup.
    pub fn is_stored(&self, name: &TopicPartition, directory: usize, topic_id: Uuid) -> bool {
        self.stored[directory].get(name).is_some_and(|stored| stored.topic_id == Some(topic_id))
    }

    /// Forgets a log found at startup, once it has been opened or removed and so needs no recovery.
    pub(crate) fn forget_stored_log(&mut self, name: &TopicPartition, directory: usize) {
        if self.stored[directory].remove(name).is_some_and(|stored| !stored.is_clean) {
            self.file_limits.unrecovered.fetch_sub(1, Ordering::Relaxed);
        }
    }

    /// Forgets the logs of a failed directory. It gets no clean shutdown marker, so they need not count as unrecovered.
    pub(crate) fn forget_directory(&mut self, directory: usize) {
        let unrecovered = std::mem::take(&mut self.stored[directory]).values().filter(|it| !it.is_clean).count();
        self.file_limits.unrecovered.fetch_sub(unrecovered, Ordering::Relaxed);
    }

    /// Queues a log to be opened. Returns `false` if no descriptor is available for it.
    pub fn admit(&mut self, opening: Opening) -> bool {
        let reserved =
            self.stored[opening.place.directory].get_mut(&opening.name).and_then(|stored| stored.descriptor.take());
        let Some(descriptor) = reserved.or_else(|| self.file_limits.reserve_descriptor()) else { return false };
        self.descriptors.insert(opening.opening, descriptor);
        self.queue.push_back(opening);
        true
    }

    /// Takes the next log to open, if the concurrency limit allows it. [`Self::finish_opening`] must follow.
    pub fn next_opening(&mut self) -> Option<Opening> {
        if self.running == self.file_limits.max_concurrent {
            return None;
        }
        let opening = self.queue.pop_front()?;
        self.running += 1;
        Some(opening)
    }

    pub const fn finish_opening(&mut self) {
        self.running -= 1;
    }

    /// Whether no log is being opened or queued.
    pub fn is_idle(&self) -> bool {
        self.running == 0 && self.queue.is_empty()
    }

    /// Releases the descriptor of a log that was not opened, or is no longer hosted.
    pub fn release(&mut self, opening: u64) {
        self.descriptors.remove(&opening);
    }

    /// Schedules a retry for a log that could not be opened.
    pub(crate) fn postpone(&mut self, now: Monotonic, id: TopicIdPartition, name: TopicPartition, why: impl Display) {
        if self.warning.allows(now) {
            let others = self.postponed.len();
            tracing::error!(partition = %name, others, "this partition is offline until resources are free; the others are served: {why}");
        }
        self.postponed.push_back((id, name));
        self.retry_at = self.retry_at.min(now + RETRY_BACKOFF);
    }

    /// Takes the postponed log that has waited longest.
    pub(crate) fn next_postponed(&mut self, now: Monotonic) -> Option<(TopicIdPartition, TopicPartition)> {
        let next = self.postponed.pop_front();
        self.retry_at = if self.postponed.is_empty() { Monotonic::NEVER } else { now + RETRY_BACKOFF };
        next
    }

    /// Cancels all retries, and returns the queued logs, which will not be opened.
    pub fn stop(&mut self) -> VecDeque<Opening> {
        self.postponed.clear();
        self.retry_at = Monotonic::NEVER;
        std::mem::take(&mut self.queue)
    }
}
