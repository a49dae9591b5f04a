//! What the clients of a load do with the records that they read, and how many of them there are. Times are in ns.

use world::Quantiles;

use crate::model::autoscale::Autoscale;
use crate::model::queue::Queue;
use crate::syntax::diagnostic::Spanned;

/// The default is clients that are always there, take no time, and commit by the clock.
#[derive(Debug, Clone, PartialEq, Eq, Default)]
pub struct Handling {
    /// `process`: the time for a record.
    pub time: Option<Quantiles>,
    /// The further steps of `process`: from which time on, counted from the first phase, each replaces `time`.
    pub later_times: Vec<(u64, Quantiles)>,
    /// `slow_record`: which records take another time, and that time.
    pub slow: Option<(SlowRecord, u64)>,
    /// `commit`, unless it is by the clock.
    pub commit: Option<CommitAt>,
    /// `members`: from which time on, counted from the first phase, the group has so many. Invariant: the times rise
    /// from 0.
    pub members: Vec<(u64, u32)>,
    /// `autoscale`. Invariant: a load has this or `members`, not both.
    pub autoscale: Option<Autoscale>,
    /// `threads`, if there are several.
    pub threads: Option<Threads>,
    pub poison: Option<Poison>,
    /// `startup`, if it is set: see [`Self::startup_time`].
    pub startup: Option<u64>,
    /// `reset`.
    pub reset: OffsetReset,
    /// Invariant: a load has this or a consumer group, not both.
    pub queue: Option<Queue>,
}

impl Handling {
    /// How long a process takes until it joins its group, if an autoscaler, a roll or a crash has started it.
    pub fn startup_time(&self) -> u64 {
        self.startup.unwrap_or(5_000_000_000)
    }

    /// The processing time of a record that is begun at this time, counted from the first phase.
    pub fn time_at(&self, at: u64) -> Option<&Quantiles> {
        let first = self.time.as_ref()?;
        Some(self.later_times.iter().rfind(|(from, _)| *from <= at).map_or(first, |(_, time)| time))
    }

    /// How many records a member works on at a time.
    pub fn thread_count(&self) -> u32 {
        self.threads.map_or(1, |threads| threads.count)
    }

    /// Whether anything happens between two polls.
    pub const fn works(&self) -> bool {
        self.time.is_some() || self.slow.is_some() || self.poison.is_some() || self.commit.is_some()
    }

    /// Whether a client, counted from 0, is a member at this time.
    pub fn has_member(&self, client: u16, at: u64) -> bool {
        let step = self.members.iter().rfind(|(from, _)| *from <= at);
        step.is_none_or(|(_, members)| u32::from(client) < *members)
    }
}

/// Which records are slow, or poisonous. They are so each time that they are read.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum SlowRecord {
    /// The first one that a client begins from this time on, counted from the first phase.
    At(u64),
    /// One of so many offsets of each partition.
    Every(u64),
}

/// A member commits once for each poll, and waits for the response.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum CommitAt {
    BeforeWork,
    AfterWork,
}

impl CommitAt {
    pub(crate) const WORDS: [(&'static str, Self); 2] =
        [("before work", Self::BeforeWork), ("after work", Self::AfterWork)];

    pub(crate) const fn word(self) -> &'static str {
        Self::WORDS[self as usize].0
    }
}

/// A member gives the records of a poll to a pool of threads, and polls again when all are done.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Threads {
    pub count: u32,
    pub order: ThreadOrder,
}

/// `order`: which records wait for each other.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum ThreadOrder {
    None,
    Key,
    Partition,
}

impl ThreadOrder {
    pub(crate) const WORDS: [(&'static str, Self); 3] =
        [("none", Self::None), ("key", Self::Key), ("partition", Self::Partition)];
}

/// `poison`: records at which every attempt fails, after the time for a record.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Poison {
    pub which: SlowRecord,
    /// Further attempts.
    pub retries: u32,
    /// The pause before each of them.
    pub backoff: u64,
    pub then: GiveUp,
    /// `restart_after`; `None` means the back-off of Kubernetes.
    pub restart_after: Option<u64>,
}

/// What a member does when the last attempt has failed.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum GiveUp {
    /// Its process ends without a word to the group.
    Crash,
    Skip,
    /// It writes the record to this topic, and waits for the acknowledgement.
    DeadLetter(Spanned<String>),
}

/// Kafka's `auto.offset.reset`.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default)]
pub enum OffsetReset {
    #[default]
    Earliest,
    Latest,
    /// The group begins at the start of the log. A position that is out of range crashes its member.
    None,
}

impl OffsetReset {
    pub(crate) const WORDS: [(&'static str, Self); 3] =
        [("earliest", Self::Earliest), ("latest", Self::Latest), ("none", Self::None)];
}
