//! Why a check does not count an item as judged.

/// What a [`Reason`] says of its items.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Debug)]
#[non_exhaustive]
pub enum ReasonKind {
    /// Kafka does this on purpose, so it is a part of the promise: compaction, deletion, expiry.
    ByDesign,
    /// The item breaks the promise, and an observed event allows that.
    Excuse,
    /// The check cannot know whether the item keeps the promise.
    Unjudged,
    /// The same, and the item may be harm, like a record that is gone. Its run does not pass.
    Doubtful,
}

/// A reason for which items are set aside. A plain sentence converts to an excuse.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Debug)]
#[non_exhaustive]
pub struct Reason {
    /// The end of a sentence.
    pub why: &'static str,
    pub kind: ReasonKind,
}

impl Reason {
    pub const fn by_design(why: &'static str) -> Self {
        Self { why, kind: ReasonKind::ByDesign }
    }

    pub const fn excuse(why: &'static str) -> Self {
        Self { why, kind: ReasonKind::Excuse }
    }

    pub const fn unjudged(why: &'static str) -> Self {
        Self { why, kind: ReasonKind::Unjudged }
    }

    pub const fn doubtful(why: &'static str) -> Self {
        Self { why, kind: ReasonKind::Doubtful }
    }

    /// Whether the check says nothing about such an item.
    pub const fn leaves_unjudged(self) -> bool {
        matches!(self.kind, ReasonKind::Unjudged | ReasonKind::Doubtful)
    }

    pub const fn prevents_pass(self) -> bool {
        matches!(self.kind, ReasonKind::Doubtful)
    }
}

impl From<&'static str> for Reason {
    fn from(why: &'static str) -> Self {
        Self::excuse(why)
    }
}

impl PartialEq<&str> for Reason {
    fn eq(&self, why: &&str) -> bool {
        self.why == *why
    }
}
