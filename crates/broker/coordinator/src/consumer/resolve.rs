//! Which topics the regular expressions of a group match.
//!
//! All expressions of a group are resolved together, at most every ten seconds: so topics that appear together cause
//! one rebalance. The result is an operation of its own, behind the heartbeat that asked for it. What is too much work
//! for one turn goes on after a pause, in turns with the other groups.

use std::collections::VecDeque;
use std::sync::Arc;

use collections::SortedMap;
use instrument::Scale;
use protocol::messages::ConsumerGroupRegularExpressionValue as Resolved;
use protocol::{Str, Timestamp};

use super::group::Group;
use super::topics::Topics;
use crate::alarms::Alarm;
use crate::core::Core;
use crate::pattern::{Alphabet, PAUSE, Pattern, TURN};
use crate::record::RegexKey;
use crate::viewer::Viewer;

/// The shortest time between two resolutions, in milliseconds.
const AT_MOST_EVERY: i64 = 10_000;

/// The resolution of one group's expressions.
#[derive(Clone, Debug)]
pub struct Resolution {
    pub group: Str,
    /// The names of all topics, and the offset of that metadata.
    names: Arc<Vec<Str>>,
    version: i64,
    /// The expressions that are left, the one at hand first.
    left: VecDeque<Str>,
    /// The number of names on which the one at hand was tried.
    tried: usize,
    matched: SortedMap<Str, Vec<Str>>,
    /// Expressions that are compiled already.
    compiled: SortedMap<Str, Pattern>,
    /// The member whose heartbeat began it, if ACLs apply to that.
    viewer: Option<Viewer>,
}

impl Resolution {
    /// `compiled` is the expression of a heartbeat, if that was compiled to check it.
    pub fn new(
        core: &Core,
        group: &Group,
        topics: &mut Topics,
        compiled: Option<(Str, Pattern)>,
        viewer: Option<Viewer>,
    ) -> Self {
        Self {
            group: group.name.clone(),
            names: topics.names(&core.image),
            version: core.image.offset().0,
            left: group.index.regexes.keys().cloned().collect(),
            tried: 0,
            matched: SortedMap::new(),
            compiled: compiled.into_iter().collect(),
            viewer,
        }
    }

    /// Works for one turn. Returns whether all expressions are resolved.
    fn advance(&mut self) -> bool {
        let mut budget = Scale::PieceBytes.limit(TURN);
        while let Some(regex) = self.left.front() {
            if budget == 0 {
                return false;
            }
            let matched = self.matched.entry(regex.clone()).or_default();
            // One that another version accepted may be unknown here. It matches nothing.
            let pattern = self.compiled.remove(regex).or_else(|| Pattern::new(regex, &Alphabet::of_topics()).ok());
            let cost = pattern.as_ref().map_or(TURN, |pattern| pattern.cost);
            if let Some(mut pattern) = pattern {
                for name in &self.names[self.tried..] {
                    let Some(matches) = pattern.matches(name, &mut budget) else {
                        self.compiled.insert(regex.clone(), pattern);
                        return false;
                    };
                    matched.extend(matches.then(|| name.clone()));
                    self.tried += 1;
                }
            }
            budget = budget.saturating_sub(cost);
            self.left.pop_front();
            self.tried = 0;
        }
        true
    }
}

/// The resolutions that need more turns.
#[derive(Clone, Debug, Default)]
pub struct Resolver {
    /// Invariant: an alarm is set if there is one. Only the first keeps compiled expressions, which may be large.
    waiting: VecDeque<Resolution>,
}

impl Resolver {
    pub(crate) fn is_resolving(&self, group: &Str) -> bool {
        self.waiting.iter().any(|resolution| resolution.group == *group)
    }

    /// Gives a resolution its first turn, and returns it if that was enough.
    pub fn begin(&mut self, core: &mut Core, mut resolution: Resolution) -> Option<Resolution> {
        if resolution.advance() {
            return Some(resolution);
        }
        if self.waiting.is_empty() {
            core.alarm(core.now.mono + PAUSE, Alarm::Resolve);
        }
        self.queue(resolution);
        None
    }

    /// Gives the first resolution a turn, and returns it if it is complete.
    pub fn resume(&mut self, core: &mut Core) -> Option<Resolution> {
        let mut first = self.waiting.pop_front()?;
        let before = (first.left.len(), first.tried);
        let mut complete = None;
        if first.advance() {
            complete = Some(first);
        } else if before == (first.left.len(), first.tried) {
            // It is in the middle of a name, with which it would have to begin again.
            self.waiting.push_front(first);
        } else {
            self.queue(first);
        }
        if !self.waiting.is_empty() {
            core.alarm(core.now.mono + PAUSE, Alarm::Resolve);
        }
        complete
    }

    fn queue(&mut self, mut resolution: Resolution) {
        if !self.waiting.is_empty() {
            resolution.compiled.clear();
        }
        self.waiting.push_back(resolution);
    }
}

impl Group {
    /// When the expressions of the group were resolved, and the offset of that metadata.
    pub(crate) fn resolved_at(&self, core: &Core) -> Option<(Timestamp, i64)> {
        let first = RegexKey { group: self.name.clone(), regex: Str::EMPTY };
        let (key, resolved) = core.state.regexes.range(first..).next()?;
        (key.group == self.name).then_some((Timestamp(resolved.timestamp), resolved.version))
    }

    /// Whether it is time to resolve the expressions, the last time being `before`. `is_new`: one has just come.
    pub(crate) fn must_resolve(
        &self,
        core: &Core,
        topics: &Topics,
        before: Option<(Timestamp, i64)>,
        is_new: bool,
    ) -> bool {
        if self.index.regexes.is_empty() {
            return false;
        }
        let Some((at, version)) = before else { return true };
        let passed = core.now.wall.0.saturating_sub(at.0);
        let interval = i64::try_from(core.config.consumer.regex_refresh.as_millis()).unwrap_or(i64::MAX);
        let is_resolved = |regex: &Str| self.resolved(core, regex).is_some();
        let has_reason = || {
            is_new || version < topics.created_at || passed > interval || !self.index.regexes.keys().all(is_resolved)
        };
        passed > Scale::UpkeepMs.limit(AT_MOST_EVERY) && has_reason()
    }

    /// Writes the topics of the expressions that the group still has. Another result begins a new epoch of the group.
    pub fn resolve(&mut self, core: &mut Core, topics: &mut Topics, resolution: Resolution) {
        instrument::sometimes!("topic_regex_resolved");
        let Resolution { mut matched, version, viewer, .. } = resolution;
        matched.retain(|regex, _| self.index.regexes.contains_key(regex));
        let mut has_changed = false;
        for (regex, mut names) in matched {
            names.retain(|name| viewer.as_ref().is_none_or(|viewer| viewer.sees(&core.image, name)));
            has_changed |= self.resolved(core, &regex).map_or(!names.is_empty(), |before| before.topics != names);
            let timestamp = core.now.wall.0;
            self.write_regex(core, &regex, Some(Resolved { topics: names, version, timestamp, ..Default::default() }));
        }
        self.renew(core, topics, has_changed);
    }
}
