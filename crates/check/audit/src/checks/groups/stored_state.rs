//! C-GRP-FOLD: what coordinators answer is what their log says.
//!
//! The check folds the records of `__consumer_offsets` by rules of its own, and compares the result with the responses
//! of the coordinators after the members of all groups had ended. A partition that stays stuck may still have
//! uncommitted records then, which a response need not show.
//!
//! A run asks again until nothing has changed between the responses and its reading of the disks.

use check::groups::steps::NO_GROUP;
use check::{Judgement, Tally, Violation};
use collections::{SortedMap, SortedSet};
use history::{GroupAnswer, GroupEnd};
use protocol::hash::fnv1a;
use protocol::messages::consumer_group_describe_response::{
    DescribedGroup as ConsumerGroup, TopicPartitions as DescribedPartitions,
};
use protocol::messages::describe_groups_response::DescribedGroup as ClassicGroup;
use protocol::messages::{
    ConsumerGroupCurrentMemberAssignmentValue, ConsumerGroupMetadataValue, ConsumerGroupTargetAssignmentMemberValue,
    ConsumerGroupTargetAssignmentMetadataValue, GroupMetadataValue, OffsetCommitValue,
};
use protocol::run_time::Time;
use protocol::topics::OFFSETS_TOPIC;
use protocol::{Bytes, LeaderEpoch, Offset, Str, TopicPartition, Uuid};
use runtime::Observation;

use crate::checker::{Checker, Visit};
use crate::disk::coordinator_log::{LogRecord, records};
use crate::disk::damage::{DAMAGED, has_damaged_log};
use crate::event::Stamped;
use crate::model::Model;
use crate::model::coordinators::table::{Item, Key, Table, value};
use crate::run_end::RunEnd;

check::rules! {
    LOG_UNREADABLE = "coordinator-state/log-unreadable", "cannot read a __consumer_offsets log", tags: [Critical];
    RECORD_UNREADABLE = "coordinator-state/record-unreadable", "cannot decode a __consumer_offsets record",
        tags: [Critical];
    RESPONSE_DIFFERS = "coordinator-state/response-differs",
        "a group coordinator's response does not match the state in __consumer_offsets";
}

check::reasons! {
    /// Used by `coordinator-state`. Covers the partitions of a topic that one response does not name at all, if all
    /// else is equal.
    DESCRIBED_TOPIC_DELETED: ByDesign = "described-topic-deleted", "a topic was deleted before the group was described";
}

type Partitions = SortedSet<(Uuid, i32)>;

fn is_readable(item: &Item, bytes: &Bytes) -> bool {
    match item {
        Item::Offset(_) => value::<OffsetCommitValue>(bytes).is_some(),
        Item::Classic => value::<GroupMetadataValue>(bytes).is_some(),
        Item::Epoch => value::<ConsumerGroupMetadataValue>(bytes).is_some(),
        Item::TargetEpoch => value::<ConsumerGroupTargetAssignmentMetadataValue>(bytes).is_some(),
        Item::Target(_) => value::<ConsumerGroupTargetAssignmentMemberValue>(bytes).is_some(),
        Item::Assignment(_) => value::<ConsumerGroupCurrentMemberAssignmentValue>(bytes).is_some(),
        _ => true,
    }
}

/// How the offsets in the log differ from the response.
fn offsets_differ(table: &Table, end: &GroupEnd) -> Option<String> {
    let described = end.offsets.as_ref()?;
    let group = Str::from(end.name.as_str());
    let own = table.of(&group).filter_map(|(item, bytes)| {
        let Item::Offset(partition) = item else { return None };
        let read: OffsetCommitValue = value(bytes)?;
        Some((partition.clone(), (Offset(read.offset), LeaderEpoch(read.leader_epoch))))
    });
    let own: SortedMap<_, _> = own.collect();
    let shown = |(partition, (offset, epoch)): (&TopicPartition, &(Offset, LeaderEpoch))| {
        format!("{partition} at {offset} in leader epoch {epoch}")
    };
    difference(own.iter().map(shown), described.iter().map(shown))
}

/// How the members in the log differ from the response.
fn members_differ(table: &Table, end: &GroupEnd) -> Option<String> {
    let group = Str::from(end.name.as_str());
    match &end.answer {
        GroupAnswer::Classic(described) => classic_differs(table, &group, described),
        GroupAnswer::Consumer(described) => consumers_differ(table, &group, described, &[]),
        GroupAnswer::None => None,
    }
}

fn classic_differs(table: &Table, group: &Str, described: &ClassicGroup) -> Option<String> {
    // The members of a rebalance are not in the log yet.
    if !matches!(described.group_state.as_str(), "Stable" | "Empty") {
        return None;
    }
    let own: GroupMetadataValue = table.get(&Key::new(group, Item::Classic)).unwrap_or_default();
    let shown = |id: &Str, instance: &Option<Str>, assignment: &Bytes| {
        let instance = instance.as_ref().map_or(String::new(), |instance| format!(" of instance {instance}"));
        format!("member {id}{instance} with the assignment {:08x}", fnv1a(assignment.iter().copied()))
    };
    difference(
        own.members.iter().map(|it| shown(&it.member_id, &it.group_instance_id, &it.assignment)),
        described.members.iter().map(|it| shown(&it.member_id, &it.group_instance_id, &it.member_assignment)),
    )
}

/// The partitions that the log has of the topics `left_out` are not expected.
fn consumers_differ(table: &Table, group: &Str, described: &ConsumerGroup, left_out: &[Uuid]) -> Option<String> {
    let epoch = table.get(&Key::new(group, Item::Epoch)).map(|it: ConsumerGroupMetadataValue| it.epoch);
    let target = table.get::<ConsumerGroupTargetAssignmentMetadataValue>(&Key::new(group, Item::TargetEpoch));
    let epochs = (epoch, target.map(|it| it.assignment_epoch));
    let reported = (described.group_epoch, described.assignment_epoch);
    if epochs.0.is_some_and(|epoch| epoch != reported.0) || epochs.1.is_some_and(|epoch| epoch != reported.1) {
        let shown = |(group, target)| [format!("group epoch {group} and assignment epoch {target}")];
        return difference(shown((epochs.0.unwrap_or(reported.0), epochs.1.unwrap_or(reported.1))), shown(reported));
    }
    let expected = |all: Partitions| -> Partitions { all.into_iter().filter(|it| !left_out.contains(&it.0)).collect() };
    // Epoch and partitions of each member, with those that it is giving up, and its target.
    let own = table.of(group).filter_map(|(item, bytes)| {
        let Item::Assignment(member) = item else { return None };
        let read: ConsumerGroupCurrentMemberAssignmentValue = value(bytes)?;
        let all = read.assigned_partitions.iter().chain(&read.partitions_pending_revocation);
        let target: ConsumerGroupTargetAssignmentMemberValue =
            table.get(&Key::new(group, Item::Target(member.clone()))).unwrap_or_default();
        let target = listed(target.topic_partitions.iter().map(|topic| (topic.topic_id, &topic.partitions)));
        let own = listed(all.map(|topic| (topic.topic_id, &topic.partitions)));
        Some((member.clone(), (read.member_epoch, expected(own), expected(target))))
    });
    let of = |list: &[DescribedPartitions]| listed(list.iter().map(|topic| (topic.topic_id, &topic.partitions)));
    let described = described.members.iter().map(|it| {
        let own = &it.assignment.topic_partitions;
        let target = &it.target_assignment.topic_partitions;
        (it.member_id.clone(), (it.member_epoch, of(own), of(target)))
    });
    let shown = |(id, (epoch, own, target)): (Str, (i32, Partitions, Partitions))| {
        let list =
            |all: Partitions| all.iter().map(|(topic, index)| format!("{topic}/{index}")).collect::<Vec<_>>().join(",");
        format!("member {id} in epoch {epoch} with {{{}}} and the target {{{}}}", list(own), list(target))
    };
    difference(own.map(shown), described.map(shown))
}

/// What only the log or only the coordinator's response has; `None` if they have the same.
fn difference(log: impl IntoIterator<Item = String>, response: impl IntoIterator<Item = String>) -> Option<String> {
    let log = SortedSet::from_iter(log);
    let response = SortedSet::from_iter(response);
    let only = |one: &SortedSet<String>, other| {
        let items: Vec<&str> = one.difference(other).map(String::as_str).collect();
        if items.is_empty() { "nothing".to_owned() } else { items.join(", ") }
    };
    (log != response).then(|| {
        format!("only the log has {}; only the coordinator has {}", only(&log, &response), only(&response, &log))
    })
}

fn listed<'a>(topics: impl Iterator<Item = (Uuid, &'a Vec<i32>)>) -> Partitions {
    topics.flat_map(|(id, partitions)| partitions.iter().map(move |partition| (id, *partition))).collect()
}

#[derive(Default)]
pub struct CoordinatorState {
    /// By group: the partition that has its records.
    homes: SortedMap<String, TopicPartition>,
    tally: Tally,
}

impl CoordinatorState {
    /// Whether the response equals the log without the topics that were deleted before it was asked for. As in Kafka,
    /// a coordinator describes no topic that its metadata lack, although the log has it until the member's heartbeat.
    fn lacks_only_deleted(model: &Model, table: &Table, end: &GroupEnd) -> bool {
        let GroupAnswer::Consumer(described) = &end.answer else { return false };
        let lists = described.members.iter().flat_map(|it| [&it.assignment, &it.target_assignment]);
        let named: SortedSet<Uuid> = lists.flat_map(|it| &it.topic_partitions).map(|it| it.topic_id).collect();
        let deleted = model.deleted.iter().filter(|(_, at)| **at <= Time(end.asked_ns)).map(|(id, _)| *id);
        let left_out: Vec<Uuid> = deleted.filter(|id| !named.contains(id)).collect();
        consumers_differ(table, &Str::from(end.name.as_str()), described, &left_out).is_none()
    }

    /// The records of each partition, and whether they are its leader's. If that log is damaged, they are those of the
    /// longest other one.
    fn logs(&mut self, model: &Model, run: &RunEnd) -> SortedMap<TopicPartition, (bool, Vec<LogRecord>)> {
        let mut logs: SortedMap<TopicPartition, (bool, Vec<LogRecord>)> = SortedMap::new();
        for disk in &run.disks {
            let parsed = model.parsed_disks.get(disk, &run.setup);
            for log in parsed.sound.iter().filter(|log| log.partition.topic == OFFSETS_TOPIC) {
                match records(&disk.files, log) {
                    Ok(found) => {
                        let found = (model.leader(&log.partition) == Some(disk.node), found);
                        let rank =
                            |(leads, records): &(bool, Vec<LogRecord>)| (*leads, records.last().map(|it| it.offset));
                        let known = logs.entry(log.partition.clone()).or_default();
                        if rank(&found) > rank(known) {
                            *known = found;
                        }
                    }
                    Err(why) => {
                        self.tally.record_violation(|| Violation::of(LOG_UNREADABLE).with("where", why.to_string()));
                    }
                }
            }
        }
        logs
    }
}

impl Checker for CoordinatorState {
    fn tallies(&self, _: &Model, visit: Visit<'_>) {
        visit("C-GRP-FOLD", &self.tally);
    }

    fn observe(&mut self, _: &Model, event: &Stamped) {
        if let Observation::GroupState { partition, group, .. } = &event.what {
            self.homes.insert(group.to_string(), partition.clone());
        }
    }

    fn finish(&mut self, model: &Model, run: &RunEnd) -> Vec<Judgement> {
        let logs = self.logs(model, run);
        let mut table = Table::default();
        let mut committed = Table::default();
        for (partition, record) in
            logs.iter().flat_map(|(it, (_, records))| records.iter().map(move |record| (it, record)))
        {
            let key = if record.is_control { None } else { Key::read(OFFSETS_TOPIC, record) };
            let is_readable = key.zip(record.value.as_ref()).is_none_or(|(key, bytes)| is_readable(&key.item, bytes));
            if table.take(OFFSETS_TOPIC, record).is_none() || !is_readable {
                self.tally.record_violation(|| {
                    Violation::of(RECORD_UNREADABLE).with_place("record", (partition, Offset(record.offset)))
                });
            }
            if model.committed_log(partition).is_some_and(|log| Offset(record.offset) < log.committed_end.0) {
                committed.take(OFFSETS_TOPIC, record);
            }
        }
        for end in run.groups.iter().filter(|end| end.offsets.is_some() || end.answer != GroupAnswer::None) {
            let mut members = members_differ(&table, end);
            if members.is_some() && members_differ(&committed, end).is_none() {
                instrument::sometimes!("group_described_before_commit");
                members = None;
            }
            let deleted = Self::lacks_only_deleted(model, &table, end).then_some(DESCRIBED_TOPIC_DELETED);
            let offsets = if offsets_differ(&committed, end).is_some() { offsets_differ(&table, end) } else { None };
            let offsets = offsets.map(|difference| (difference, None));
            let Some((difference, exemption)) = offsets.or(members.map(|difference| (difference, deleted))) else {
                self.tally.judged += 1;
                continue;
            };
            let is_damaged = self.homes.get(&end.name).is_some_and(|partition| {
                let leader = model.leader(partition);
                let is_damaged =
                    run.disks.iter().any(|disk| Some(disk.node) == leader && has_damaged_log(disk, partition));
                is_damaged && logs.get(partition).is_none_or(|(leads, _)| !leads)
            });
            self.tally.count_violation(exemption.or(is_damaged.then_some(DAMAGED)), || {
                Violation::of(RESPONSE_DIFFERS).with("group", end.name.as_str()).with("difference", difference)
            });
        }
        vec![self.tally.verdict(NO_GROUP)]
    }
}

#[cfg(test)]
mod tests {
    use protocol::{NodeId, versioned};

    use super::*;
    use crate::disk::coordinator_log::NO_PRODUCER;

    /// The member has partition 0 of topic 1 and partitions 0 and 1 of topic 2. The group is asked for at 200 ns.
    fn is_exempted(deletions: &[(u64, u64)], topics: &[(u64, &[i32])], member_epoch: i32) -> bool {
        let id = |topic: u64| Uuid::from_halves(7, topic);
        let mut own = ConsumerGroupCurrentMemberAssignmentValue { member_epoch: 3, ..Default::default() };
        own.assigned_partitions.resize_with(2, Default::default);
        for (it, (topic, partitions)) in own.assigned_partitions.iter_mut().zip([(1, vec![0]), (2, vec![0, 1])]) {
            it.topic_id = id(topic);
            it.partitions = partitions;
        }
        let key = Bytes::from_static(b"\0\x08\0\x07billing\0\x01a");
        let value = versioned::write(&own, 0).ok();
        let record = LogRecord { offset: 0, producer: NO_PRODUCER, is_control: false, key, value };
        let mut table = Table::default();
        table.take(OFFSETS_TOPIC, &record).unwrap();

        let mut model = Model::default();
        for &(topic, at_ns) in deletions {
            let what = Observation::TopicDeleted { topic: "orders".into(), topic_id: id(topic), offset: Offset(9) };
            model.observe(&Stamped { id: 1, at_ns, host: "b1".into(), node: NodeId(1), cause: 0, what }, |_| {});
        }
        let mut group = ConsumerGroup { members: vec![Default::default()], ..Default::default() };
        let member = &mut group.members[0];
        member.member_id = "a".into();
        member.member_epoch = member_epoch;
        for &(topic, partitions) in topics {
            let topic_id = id(topic);
            let partitions = partitions.to_vec();
            member.assignment.topic_partitions.push(DescribedPartitions { topic_id, partitions, ..Default::default() });
        }
        let answer = GroupAnswer::Consumer(group);
        let end = GroupEnd { name: "billing".to_owned(), asked_ns: 200, offsets: None, answer };
        CoordinatorState::lacks_only_deleted(&model, &table, &end)
    }

    #[test]
    fn a_response_may_lack_a_deleted_topic_and_nothing_else() {
        assert!(is_exempted(&[(2, 200)], &[(1, &[0])], 3));
        assert!(is_exempted(&[(2, 200), (2, 300)], &[(1, &[0])], 3), "the deletion is reported again");
        assert!(is_exempted(&[(2, 100), (1, 200)], &[(1, &[0])], 3), "the coordinator knows only of the first");
        assert!(!is_exempted(&[(2, 201)], &[(1, &[0])], 3), "it was deleted later");
        assert!(!is_exempted(&[(3, 200)], &[(1, &[0])], 3), "another topic of that name was deleted");
        assert!(!is_exempted(&[(2, 200)], &[], 3), "a topic that exists is missing too");
        assert!(!is_exempted(&[(2, 200)], &[(1, &[0]), (2, &[0])], 3), "only a part of it is missing");
        assert!(!is_exempted(&[(2, 200)], &[(1, &[0])], 4), "the epoch differs too");
    }
}
