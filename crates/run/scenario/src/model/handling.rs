//! What the clients of a load do with the records that they read, and how many of them there are. Times are in ns.

use world::Quantiles;

/// The default is clients that are always there, take no time, and commit by the clock.
#[derive(Debug, Clone, PartialEq, Eq, Default)]
#[non_exhaustive]
pub struct Handling {
    /// `process`: the time for a record.
    pub time: Option<Quantiles>,
    /// `slow_record`: which records take another time, and that time.
    pub slow: Option<(SlowRecord, u64)>,
    /// `commit`, unless it is by the clock.
    pub commit: Option<CommitAt>,
    /// `members`: from which time on, counted from the first phase, the group has so many. Invariant: the times rise
    /// from 0.
    pub members: Vec<(u64, u32)>,
}

impl Handling {
    /// Whether anything happens between two polls.
    pub const fn works(&self) -> bool {
        self.time.is_some() || self.slow.is_some() || self.commit.is_some()
    }

    /// Whether a client, counted from 0, is a member at this time.
    pub fn has_member(&self, client: u16, at: u64) -> bool {
        let step = self.members.iter().rfind(|(from, _)| *from <= at);
        step.is_none_or(|(_, members)| u32::from(client) < *members)
    }
}

/// A record is slow each time that it is read.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
#[non_exhaustive]
pub enum SlowRecord {
    /// The first one that a client begins from this time on, counted from the first phase.
    At(u64),
    /// One of so many offsets of each partition.
    Every(u64),
}

/// A member commits once for each poll, and waits for the response.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
#[non_exhaustive]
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
