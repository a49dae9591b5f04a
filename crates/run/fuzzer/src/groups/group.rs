//! What the members of one group and its administrator share.

use std::sync::Mutex;
use std::time::Duration;

use collections::SortedSet;
use protocol::Str;
use protocol::run_time::Time;
use runtime::lock;
use scenario::timers;

use super::model::GroupModel;
use crate::caller::Caller;
use crate::offsets::Offsets;
use crate::topics::Topic;
use crate::verdict::default;

/// The ends of expressions of RE2, each with whether it matches `a` and `b`, the ends of the topics' names.
const PATTERNS: &[(&str, [bool; 2])] = &[
    ("[ab]", [true, true]),
    ("(a|b)", [true, true]),
    (r"\w", [true, true]),
    ("[[:alpha:]]{1,2}", [true, true]),
    (r"\p{Ll}", [true, true]),
    ("(?P<last>.)", [true, true]),
    (r"(?s:\D)\b", [true, true]),
    (r"[^\s[:^lower:]]+", [true, true]),
    ("[^b]", [true, false]),
    (r"\x61\n?", [true, false]),
    (r"\141\.*", [true, false]),
    (r"[a-a\d\-]{1}", [true, false]),
    ("(?i)B", [false, true]),
    ("(?:b)+?$", [false, true]),
    (r"\x{62}\z", [false, true]),
    ("a{0}b?b{1,}", [false, true]),
    ("c*", [false, false]),
    (r"\PL", [false, false]),
];

/// What a member asks for.
#[derive(Clone, Default)]
pub struct Subscription {
    pub names: Vec<Str>,
    pub pattern: Option<Str>,
    /// The existing topics that both stand for.
    pub topics: SortedSet<Str>,
}

pub struct Group {
    pub name: Str,
    /// When it got its name.
    pub since: Time,
    pub topics: Vec<Topic>,
    model: Mutex<GroupModel>,
    /// Whoever sends a request about offsets takes them out meanwhile.
    offsets: Mutex<Option<Offsets>>,
    /// The timeouts of a member lie between this time and its double.
    pub timeout: Duration,
    /// The session of the members of KIP-848.
    pub session: Duration,
    /// Whether a member has subscribed by a pattern.
    pub has_had_pattern: Mutex<bool>,
}

impl Group {
    /// Each topic comes with its number of partitions.
    pub fn new(caller: &Caller, topics: &[(Topic, i32)]) -> Self {
        let offsets = Offsets::new(caller, topics.to_vec());
        let mut model = GroupModel::default();
        model.partitions = topics.iter().map(|(topic, count)| (topic.name.clone(), *count)).collect();
        Self {
            name: offsets.group.clone(),
            since: caller.now(),
            topics: topics.iter().map(|(topic, _)| topic.clone()).collect(),
            model: Mutex::new(model),
            offsets: Mutex::new(Some(offsets)),
            timeout: Duration::from_nanos(timers::ms(caller.scenario(), "group.min.session.timeout.ms"))
                .max(Duration::from_millis(600)),
            session: Duration::from_nanos(timers::ms(caller.scenario(), "group.consumer.session.timeout.ms")),
            has_had_pattern: default(),
        }
    }

    /// A new group with the same topics, which may have grown.
    pub fn successor(&self, caller: &Caller, topics: &[(Topic, i32)]) -> Self {
        let known = self.model(|model| (model.partitions.clone(), model.is_growing));
        let next = Self::new(caller, topics);
        next.model(|model| (model.partitions, model.is_growing) = known);
        next
    }

    pub fn model<R>(&self, f: impl FnOnce(&mut GroupModel) -> R) -> R {
        f(&mut lock(&self.model))
    }

    /// The numbers of partitions that a leader would assign now.
    pub fn counts(&self) -> Vec<i32> {
        self.model(|model| model.partitions.values().copied().collect())
    }

    pub(crate) fn take_offsets(&self) -> Option<Offsets> {
        lock(&self.offsets).take()
    }

    pub(crate) fn put_offsets(&self, offsets: Offsets) {
        *lock(&self.offsets) = Some(offsets);
    }

    /// The longest timeout of a member.
    pub fn longest(&self) -> Duration {
        2 * self.timeout
    }

    /// How long a member may stay of which nobody knows: a classic one waits for a join, a sync and its session.
    pub(crate) fn unknown_member_hold(&self) -> Duration {
        (3 * self.longest()).max(self.session + self.timeout)
    }

    pub fn subscription(&self, caller: &mut Caller, by_pattern: bool) -> Subscription {
        let of =
            |which: [bool; 2]| self.topics.iter().zip(which).filter(|(_, has)| *has).map(|(it, _)| it.name.clone());
        let both = [true, true];
        let which = caller.pick(&[both, both, both, [true, false], [false, true], [false, false]]);
        let mut names: Vec<Str> = Vec::new();
        for name in of(which) {
            if !by_pattern || caller.one_in(3) {
                names.push(name);
            }
        }
        let mut topics: SortedSet<Str> = names.iter().cloned().collect();
        names.extend(caller.one_in(6).then(|| Topic::unknown().name));
        let pattern = by_pattern.then(|| {
            let (end, matches) = caller.pick(PATTERNS);
            topics.extend(of(matches));
            format!(r"^\Q{}\E{end}", caller.name("")).into()
        });
        Subscription { names, pattern, topics }
    }
}
