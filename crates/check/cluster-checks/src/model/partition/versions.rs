//! The values that leaders have written for one key, in all leader epochs.
//!
//! A key is, for example, a producer id or a group's committed offset. Different leaders may have written different
//! versions of it, so most lookups take the log of one epoch and consider only the versions in that log.

use std::collections::VecDeque;

use history_checks::Reason;
use protocol::run_time::Time;
use protocol::{LeaderEpoch, Offset};

use crate::model::partition::lineage::{LogView, WriteStamp};
use crate::reasons::COMPACTED_AND_LOST;

/// The maximum number of versions that are kept. Older ones are dropped.
const MAX_VERSIONS: usize = 128;

/// One write of the key: its position, and its value or `None` for a tombstone.
pub type Version<T> = (WriteStamp, Option<T>);

/// The state of a key in one log: its value and where that was written, or `None` if the key is absent.
pub type KeyState<'a, T> = Option<(WriteStamp, &'a T)>;

/// All writes of one key. A lookup returns `None` if its answer depends on versions that are not known.
pub struct Versions<T> {
    /// The versions, oldest first.
    list: VecDeque<Version<T>>,
    has_dropped_versions: bool,
}

impl<T> Default for Versions<T> {
    fn default() -> Self {
        Self { list: VecDeque::new(), has_dropped_versions: false }
    }
}

impl<T> Versions<T> {
    pub fn push(&mut self, stamp: WriteStamp, value: Option<T>) {
        if self.list.len() == MAX_VERSIONS {
            self.list.pop_front();
            self.has_dropped_versions = true;
        }
        self.list.push_back((stamp, value));
    }

    /// The values that any leader has written, newest first.
    pub(crate) fn all_values(&self) -> impl Iterator<Item = &T> {
        self.list.iter().rev().filter_map(|(_, value)| value.as_ref())
    }

    /// When a leader of this epoch wrote the version at this offset.
    pub fn written_at(&self, offset: Offset, epoch: LeaderEpoch) -> Option<Time> {
        let mut stamps = self.list.iter().map(|(stamp, _)| stamp);
        stamps.find(|stamp| (stamp.offset, stamp.epoch) == (offset, epoch)).map(|stamp| stamp.at)
    }

    /// The versions in one log, newest first. An item `None` stands for any number of unknown versions.
    pub fn in_log<'a>(&'a self, view: LogView<'_>) -> impl Iterator<Item = Option<&'a Version<T>>> {
        let known = self.list.iter().rev().filter_map(move |version| match view.holds(version.0) {
            Some(holds) => holds.then_some(Some(version)),
            None => Some(None),
        });
        known.chain((self.has_dropped_versions || !view.is_fully_observed()).then_some(None))
    }

    /// The exemption for a leader that lacks the newest value for which `is_relevant` is true. It applies if compaction
    /// has removed that value in favour of a later version, and an election has then lost the later version.
    pub(crate) fn compaction_loss_reason(&self, view: LogView<'_>, is_relevant: impl Fn(&T) -> bool) -> Option<Reason> {
        let is_lost = |stamp: WriteStamp| view.holds(stamp) == Some(false);
        let is_skipped =
            |(stamp, value): &&Version<T>| is_lost(*stamp) || value.as_ref().is_some_and(|it| !is_relevant(it));
        let newest = |count: usize| self.list.iter().rev().take(count).map(|(stamp, _)| *stamp);

        // The relevant value is the next one after the `later` newest versions.
        let later = self.list.iter().rev().take_while(is_skipped).count();
        let has_replaced = |lost: WriteStamp| {
            newest(later + 1).any(|old| !is_lost(old) && view.may_lack_by_compaction(old.offset, lost))
        };
        let is_exempt = newest(later).any(|stamp| is_lost(stamp) && view.was_compacted(stamp) && has_replaced(stamp));
        is_exempt.then_some(COMPACTED_AND_LOST)
    }

    /// Whether the leader may lack `version`, because it or a replica that it fetched from compacted the version while
    /// having a later one.
    pub(crate) fn may_lack_by_compaction(&self, view: LogView<'_>, version: WriteStamp) -> bool {
        let mut stamps = self.list.iter().rev().map(|(stamp, _)| stamp);
        stamps.any(|later| later.offset > version.offset && view.may_lack_by_compaction(version.offset, *later))
    }

    /// The key's state in the part of a log below `end`.
    pub(crate) fn state_below(&self, view: LogView<'_>, end: Offset) -> Option<KeyState<'_, T>> {
        match self.in_log(view).find(|version| version.is_none_or(|(stamp, _)| stamp.offset < end)) {
            Some(version) => version.map(state),
            None => Some(None),
        }
    }

    /// The key's newest state in a log, committed or not.
    pub(crate) fn newest_state(&self, view: LogView<'_>) -> Option<KeyState<'_, T>> {
        self.state_below(view, Offset(i64::MAX))
    }

    /// The key's newest value in a log; `None` if the key is absent or its state is unknown.
    pub(crate) fn newest_value(&self, view: LogView<'_>) -> Option<&T> {
        self.newest_state(view)?.map(|(_, value)| value)
    }

    /// The key's state just below the offset `from`, and all its later states.
    pub(crate) fn states_since(&self, view: LogView<'_>, from: Offset) -> Option<KeyStates<'_, T>> {
        let mut states = KeyStates { list: Vec::new(), committed: view.epoch.high_watermark.max(from) };
        for version in self.in_log(view) {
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

fn state<T>((stamp, value): &Version<T>) -> KeyState<'_, T> {
    value.as_ref().map(|value| (*stamp, value))
}

/// The states that a key had between a request and its response.
pub struct KeyStates<'a, T> {
    /// The states, newest first. Invariant: the list is not empty.
    list: Vec<KeyState<'a, T>>,
    /// The versions below this offset are committed.
    committed: Offset,
}

impl<'a, T> KeyStates<'a, T> {
    pub fn newest(&self) -> Option<&'a T> {
        self.newest_version().map(|(_, value)| value)
    }

    pub(crate) fn newest_version(&self) -> KeyState<'a, T> {
        self.list[0]
    }

    /// Whether the condition holds for at least one of the values.
    pub fn any(&self, holds: impl Fn(&T) -> bool) -> bool {
        self.list.iter().flatten().any(|(_, value)| holds(value))
    }

    /// Whether the key had a value in every state, and the condition holds for all these values.
    pub fn all(&self, holds: impl Fn(&T) -> bool) -> bool {
        self.list.iter().all(|state| state.is_some_and(|(_, value)| holds(value)))
    }

    /// Whether the condition holds for a value that is committed by now.
    pub(crate) fn any_committed(&self, holds: impl Fn(&T) -> bool) -> bool {
        self.list.iter().flatten().any(|(stamp, value)| stamp.offset < self.committed && holds(value))
    }
}
