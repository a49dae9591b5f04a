//! The target assignment: what each member should own.

use std::sync::Arc;
use std::time::Duration;

use collections::{SortedMap, StableSort};
use metadata::TopicImage;
use protocol::messages::consumer_group_target_assignment_member_value::TopicPartition;
use protocol::messages::{
    ConsumerGroupMemberMetadataValue as Subscription, ConsumerGroupTargetAssignmentMemberValue as Target,
    ConsumerGroupTargetAssignmentMetadataValue as TargetEpoch,
};
use protocol::{Str, TopicIdPartition, Uuid};

use super::group::Group;
use super::index::regex;
use super::settings;
use crate::assignor::{Input, Member, range, uniform};
use crate::config::Assignor;
use crate::core::Core;
use crate::record::{MemberKey, Record, RegexKey};

impl Group {
    /// Computes a new target assignment if the group has changed. Changes within the assignment interval are assigned
    /// together: so the assignor runs once for many members that join.
    pub(crate) fn retarget(&mut self, core: &mut Core) {
        if !self.is_target_due(core) {
            return;
        }
        let epoch = self.epoch(core);
        instrument::sometimes!("consumer_group_assigned");
        self.report_future_assignment(core);
        let Problem { topics, input, targets: before } = self.input(core);
        let output = match self.assignor(core) {
            Assignor::Uniform => uniform(&input),
            Assignor::Range => range(&input),
        };
        for ((member, partitions), before) in input.members.iter().zip(output).zip(before) {
            let mut after: Vec<TopicPartition> = Vec::new();
            for (topic, partition) in partitions {
                let topic_id = topics[topic].id;
                if after.last().is_none_or(|last| last.topic_id != topic_id) {
                    after.push(TopicPartition { topic_id, ..Default::default() });
                }
                after.last_mut().expect("pushed if there was none").partitions.push(partition);
            }
            after.sort_unstable_by_key(|topic| topic.topic_id);
            if before.is_none_or(|before| before.topic_partitions != after) {
                self.write_target(core, &member.id, Some(Target { topic_partitions: after, ..Default::default() }));
            }
        }
        let value =
            TargetEpoch { assignment_epoch: epoch, assignment_timestamp: core.now.wall.0, ..Default::default() };
        core.write(Record::TargetEpoch(self.name.clone(), Some(value)));
    }

    pub(crate) fn is_target_due(&self, core: &Core) -> bool {
        self.target_epoch(core) < self.epoch(core) && self.may_assign(core)
    }

    /// Whether the last assignment is long enough ago. One in the future was made before a clock was set back, or by a
    /// broker whose clock is ahead, so it says nothing.
    fn may_assign(&self, core: &Core) -> bool {
        let last = core.state.target_epochs.get(&self.name).map_or(0, |record| record.assignment_timestamp);
        let interval = settings::assignment_interval(core, &self.name);
        let interval_ms = i64::try_from(interval.as_millis()).unwrap_or(i64::MAX);
        let now = core.now.wall.0;
        let is_future = core.now.wall.0 < last;
        last == 0 || is_future || interval == Duration::ZERO || now >= last.saturating_add(interval_ms)
    }

    /// A clock skew below the assignment interval would delay Kafka's assignment no more than the interval does.
    fn report_future_assignment(&self, core: &Core) {
        let last = core.state.target_epochs.get(&self.name).map_or(0, |record| record.assignment_timestamp);
        let Ok(ahead_ms) = u64::try_from(last.saturating_sub(core.now.wall.0)) else { return };
        let interval = settings::assignment_interval(core, &self.name);
        if !interval.is_zero() && Duration::from_millis(ahead_ms) > interval {
            instrument::guards::acted("future-assignment", &format_args!("group {}", self.name));
        }
    }

    /// The assignor for which most members ask, or the broker's first one.
    fn assignor(&self, core: &Core) -> Assignor {
        preferred(&core.config.consumer.assignors, &self.index.assignors)
    }

    fn input(&self, core: &Core) -> Problem {
        let existing = self.index.topics.keys().filter_map(|name| core.image.topic_named(name));
        let topics: Vec<Arc<TopicImage>> = existing.cloned().collect();
        let by_id: SortedMap<Uuid, usize> =
            topics.iter().enumerate().map(|(number, topic)| (topic.id, number)).collect();
        let mut subscriptions =
            Subscriptions { topics: &topics, by_text: SortedMap::new(), by_topics: SortedMap::new() };
        let mut input =
            Input { topics: topics.iter().map(|topic| topic.partitions.len()).collect(), ..Input::default() };
        let mut targets = Vec::with_capacity(self.index.members);
        let first = MemberKey::first(self.name.clone());
        for (key, member) in core.state.members.range(first..).take_while(|(key, _)| key.group == self.name) {
            let target = core.state.targets.get(key);
            let mut owned = Vec::new();
            for topic in target.iter().flat_map(|target| &target.topic_partitions) {
                if let Some(number) = by_id.get(&topic.topic_id) {
                    owned.extend(topic.partitions.iter().map(|partition| (*number, *partition)));
                }
            }
            input.members.push(Member {
                id: key.member.clone(),
                instance: member.instance_id.clone(),
                subscription: subscriptions.number(core, &self.name, member),
                owned,
            });
            targets.push(target.cloned());
        }
        let mut lists: Vec<(Vec<usize>, usize)> = subscriptions.by_topics.into_iter().collect();
        lists.sort_unstable_by_key(|(_, number)| *number);
        input.subscriptions = lists.into_iter().map(|(list, _)| list).collect();
        Problem { topics, input, targets }
    }
}

/// What the assignor works with.
struct Problem {
    /// The existing topics of the group, by their numbers in `input`.
    topics: Vec<Arc<TopicImage>>,
    input: Input,
    /// The targets until now, in the order of the members in `input`.
    targets: Vec<Option<Arc<Target>>>,
}

/// The partitions that a target assignment gives a member; none without one.
pub fn targeted(target: Option<&Arc<Target>>) -> impl Iterator<Item = TopicIdPartition> {
    target.into_iter().flat_map(|target| &target.topic_partitions).flat_map(|topic| {
        let id = |partition: &i32| TopicIdPartition { topic_id: topic.topic_id, partition: *partition };
        topic.partitions.iter().map(id)
    })
}

/// The subscriptions that differ. Most members of a group have the same one, which is resolved once.
struct Subscriptions<'a> {
    topics: &'a [Arc<TopicImage>],
    by_text: SortedMap<(&'a [Str], Option<&'a Str>), usize>,
    by_topics: SortedMap<Vec<usize>, usize>,
}

impl<'a> Subscriptions<'a> {
    /// The number of a member's subscription.
    fn number(&mut self, core: &'a Core, group: &Str, member: &'a Subscription) -> usize {
        let text = (member.subscribed_topic_names.as_slice(), regex(member));
        if let Some(number) = self.by_text.get(&text) {
            return *number;
        }
        let key = |regex: &Str| RegexKey { group: group.clone(), regex: regex.clone() };
        let resolved = text.1.and_then(|regex| core.state.regexes.get(&key(regex)));
        let names = text.0.iter().chain(resolved.iter().flat_map(|resolved| &resolved.topics));
        let find = |name: &Str| self.topics.binary_search_by(|topic| topic.name.cmp(name)).ok();
        let mut list: Vec<usize> = names.filter_map(find).collect();
        list.stable_sort();
        list.dedup();
        let next = self.by_topics.len();
        let number = *self.by_topics.entry(list).or_insert(next);
        self.by_text.insert(text, number);
        number
    }
}

/// The assignor with the most votes. The order of the configuration decides among equals.
pub fn preferred(configured: &[Assignor], votes: &SortedMap<Str, usize>) -> Assignor {
    let count = |assignor: &Assignor| votes.get(assignor.name()).copied().unwrap_or(0);
    // Of several with the most votes, `max_by_key` returns the last.
    configured.iter().rev().max_by_key(|assignor| count(assignor)).copied().unwrap_or(Assignor::Uniform)
}
