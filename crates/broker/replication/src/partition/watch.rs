//! [`Watches`] holds the requests that wait for an offset of a partition, like Kafka's purgatory. A watch fires once
//! and is then removed, so nothing has to poll.

use collections::{SortedMap, SortedSet};
use protocol::Offset;
use smallvec::SmallVec;

use super::event::{Token, WatchKind};

/// The requests whose watches have fired. There is rarely more than one.
type Tokens = SmallVec<Token, 2>;

/// A request that waits for an offset.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Debug)]
struct Watch {
    kind: WatchKind,
    offset: Offset,
    token: Token,
}

/// The watches of a partition.
#[derive(Clone, Default, Debug)]
pub(super) struct Watches {
    /// Invariant: contains a watch if and only if `by_token` maps its token to its kind and offset.
    ordered: SortedSet<Watch>,
    by_token: SortedMap<Token, (WatchKind, Offset)>,
}

impl Watches {
    pub(super) fn add(&mut self, token: Token, kind: WatchKind, offset: Offset) {
        self.remove(token);
        self.by_token.insert(token, (kind, offset));
        self.ordered.insert(Watch { kind, offset, token });
    }

    pub(super) fn remove(&mut self, token: Token) {
        if let Some((kind, offset)) = self.by_token.remove(&token) {
            self.ordered.remove(&Watch { kind, offset, token });
        }
    }

    /// Removes and returns the requests that wait for `kind` to reach an offset of at most `reached`, lowest offset
    /// first.
    pub(super) fn take_reached(&mut self, kind: WatchKind, reached: Offset) -> Tokens {
        self.take_range(kind, Offset(i64::MIN), reached)
    }

    /// Removes and returns the requests that wait for `kind` to reach an offset above `offset`.
    pub(super) fn take_above(&mut self, kind: WatchKind, offset: Offset) -> Tokens {
        self.take_range(kind, offset.plus(1), Offset(i64::MAX))
    }

    /// Removes and returns all requests that wait for `kind`.
    pub(super) fn take_kind(&mut self, kind: WatchKind) -> Tokens {
        self.take_range(kind, Offset(i64::MIN), Offset(i64::MAX))
    }

    /// Whether any request waits for `kind`.
    pub(super) fn has_kind(&self, kind: WatchKind) -> bool {
        let first = Watch { kind, offset: Offset(i64::MIN), token: Token(0) };
        self.ordered.range(first..).next().is_some_and(|found| found.kind == kind)
    }

    pub(super) fn check_invariants(&self) {
        assert_eq!(self.ordered.len(), self.by_token.len(), "watches are not the same by offset and by token");
        for Watch { kind, offset, token } in &self.ordered {
            assert_eq!(self.by_token.get(token), Some(&(*kind, *offset)), "watch {token:?} is lost");
        }
    }

    fn take_range(&mut self, kind: WatchKind, from: Offset, to: Offset) -> Tokens {
        // Usually no watch is affected, which the first one already shows.
        if self.ordered.first().is_none_or(|first| (first.kind, first.offset) > (kind, to)) {
            return Tokens::new();
        }

        let first = Watch { kind, offset: from, token: Token(0) };
        let last = Watch { kind, offset: to, token: Token(u64::MAX) };
        let found: Tokens = self.ordered.range(first..=last).map(|watch| watch.token).collect();
        for token in found.iter() {
            self.remove(*token);
        }
        found
    }
}
