//! The values that leaders have written for one key, in whichever epoch.

use std::collections::VecDeque;

use check::Reason;
use protocol::run_time::Time;
use protocol::{LeaderEpoch, Offset};

use crate::model::partition::lineage::{Stamp, View};
use crate::reasons::COMPACTED_AND_LOST;

/// The most versions that are kept.
const KEPT: usize = 128;

/// A version; its value is `None` in a tombstone.
pub type Version<T> = (Stamp, Option<T>);

/// What a key has in a log: a value and where it was written, or nothing.
pub type State<'a, T> = Option<(Stamp, &'a T)>;

/// Its methods return `None` if they need versions that are not known.
pub struct Versions<T> {
    /// In the order in which they were written.
    list: VecDeque<Version<T>>,
    is_cut: bool,
}

impl<T> Default for Versions<T> {
    fn default() -> Self {
        Self { list: VecDeque::new(), is_cut: false }
    }
}

impl<T> Versions<T> {
    pub fn push(&mut self, stamp: Stamp, value: Option<T>) {
        if self.list.len() == KEPT {
            self.list.pop_front();
            self.is_cut = true;
        }
        self.list.push_back((stamp, value));
    }

    /// The values in whichever log, the newest first.
    pub fn written(&self) -> impl Iterator<Item = &T> {
        self.list.iter().rev().filter_map(|(_, value)| value.as_ref())
    }

    /// When a leader of this epoch wrote the version at this offset.
    pub fn written_at(&self, offset: Offset, epoch: LeaderEpoch) -> Option<Time> {
        let mut stamps = self.list.iter().map(|(stamp, _)| stamp);
        stamps.find(|stamp| (stamp.offset, stamp.epoch) == (offset, epoch)).map(|stamp| stamp.at)
    }

    /// The versions in a log, the newest first. `None` stands for any number of unknown ones.
    pub fn held<'a>(&'a self, view: View<'_>) -> impl Iterator<Item = Option<&'a Version<T>>> {
        let known = self.list.iter().rev().filter_map(move |version| match view.holds(version.0) {
            Some(holds) => holds.then_some(Some(version)),
            None => Some(None),
        });
        known.chain((self.is_cut || !view.was_seen()).then_some(None))
    }

    /// Why a leader may lack its newest value that `counts`: compaction has removed it for a later one, which is lost.
    pub fn why_gone(&self, view: View<'_>, counts: impl Fn(&T) -> bool) -> Option<Reason> {
        let is_lost = |stamp: Stamp| view.holds(stamp) == Some(false);
        let is_later = |(stamp, value): &&Version<T>| is_lost(*stamp) || value.as_ref().is_some_and(|it| !counts(it));
        let later = self.list.iter().rev().take_while(is_later).count();
        let newest = |count: usize| self.list.iter().rev().take(count).map(|(stamp, _)| *stamp);
        let has_replaced = |lost: Stamp| newest(later + 1).any(|old| !is_lost(old) && view.may_lack(old.offset, lost));
        newest(later).any(|it| is_lost(it) && view.was_compacted(it) && has_replaced(it)).then_some(COMPACTED_AND_LOST)
    }

    /// Whether the leader's copy of a version stems from a replica that compacted it together with a later one.
    pub fn may_lack(&self, view: View<'_>, version: Stamp) -> bool {
        self.list.iter().rev().any(|(later, _)| later.offset > version.offset && view.may_lack(version.offset, *later))
    }

    /// The state in the part of a log below an offset.
    pub fn below(&self, view: View<'_>, end: Offset) -> Option<State<'_, T>> {
        match self.held(view).find(|version| version.is_none_or(|(stamp, _)| stamp.offset < end)) {
            Some(version) => version.map(state),
            None => Some(None),
        }
    }

    /// The newest state, committed or not.
    pub fn newest(&self, view: View<'_>) -> Option<State<'_, T>> {
        self.below(view, Offset(i64::MAX))
    }

    /// The newest value; `None` also if there is none.
    pub fn value(&self, view: View<'_>) -> Option<&T> {
        self.newest(view)?.map(|(_, value)| value)
    }

    /// The state below `from`, and all later ones.
    pub fn since(&self, view: View<'_>, from: Offset) -> Option<States<'_, T>> {
        let mut states = States { list: Vec::new(), committed: view.epoch.committed.max(from) };
        for version in self.held(view) {
            let version = version?;
            states.list.push(state(version));
            if version.0.offset < from {
                return Some(states);
            }
        }
        states.list.push(None);
        Some(states)
    }
}

fn state<T>((stamp, value): &Version<T>) -> State<'_, T> {
    value.as_ref().map(|value| (*stamp, value))
}

/// The states that a key had between a request and its response.
pub struct States<'a, T> {
    /// The newest first. Invariant: not empty.
    list: Vec<State<'a, T>>,
    committed: Offset,
}

impl<'a, T> States<'a, T> {
    pub fn newest(&self) -> Option<&'a T> {
        self.list[0].map(|(_, value)| value)
    }

    pub fn ever(&self, holds: impl Fn(&T) -> bool) -> bool {
        self.list.iter().flatten().any(|(_, value)| holds(value))
    }

    /// Whether the key had a value all the time, and the condition held for it.
    pub fn always(&self, holds: impl Fn(&T) -> bool) -> bool {
        self.list.iter().all(|state| state.is_some_and(|(_, value)| holds(value)))
    }

    /// Whether the condition holds for a value that is committed by now.
    pub fn committed(&self, holds: impl Fn(&T) -> bool) -> bool {
        self.list.iter().flatten().any(|(stamp, value)| stamp.offset < self.committed && holds(value))
    }
}
