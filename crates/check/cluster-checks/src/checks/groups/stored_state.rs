//! C-GRP-FOLD: at the end of a run, the coordinators' responses match `__consumer_offsets` on disk.
//!
//! The check replays the log with its own code. It compares the result with the groups and offsets that the
//! coordinators described after all members had stopped. A partition that has not recovered may still have uncommitted
//! records then, so a response may also match only the committed part of the log.
//!
//! The simulator repeats the requests until nothing changes between the responses and its reading of the disks.

use collections::{SortedMap, SortedSet};
use history::{GroupAnswer, GroupEnd};
use history_checks::groups::steps::NO_GROUP;
use history_checks::{Judgement, Tally, Violation};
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

use crate::checker::{Checker, TallyVisitor};
use crate::disk::coordinator_log::{LogRecord, read_log_records};
use crate::disk::damage::{DAMAGED, has_damaged_log};
use crate::event::Stamped;
use crate::model::Model;
use crate::model::coordinators::table::{CoordinatorKey, KeyItem, RecordTable, decode_value};
use crate::run_end::RunEnd;

history_checks::rules! {
    LOG_UNREADABLE = "coordinator-state/log-unreadable", "cannot read a __consumer_offsets log", tags: [Critical];
    RECORD_UNREADABLE = "coordinator-state/record-unreadable", "cannot decode a __consumer_offsets record",
        tags: [Critical];
    RESPONSE_DIFFERS = "coordinator-state/response-differs",
        "a group coordinator's response does not match the state in __consumer_offsets";
}

history_checks::reasons! {
    /// Used by `coordinator-state`. Covers a response that omits all partitions of a deleted topic, and otherwise
    /// matches the log.
    DESCRIBED_TOPIC_DELETED: ByDesign = "described-topic-deleted", "a topic was deleted before the group was described";
}

type Partitions = SortedSet<(Uuid, i32)>;

/// Whether a record's value can be decoded with the schema that its key calls for.
fn is_readable(item: &KeyItem, bytes: &Bytes) -> bool {
    match item {
        KeyItem::Offset(_) => decode_value::<OffsetCommitValue>(bytes).is_some(),
        KeyItem::ClassicGroup => decode_value::<GroupMetadataValue>(bytes).is_some(),
        KeyItem::GroupEpoch => decode_value::<ConsumerGroupMetadataValue>(bytes).is_some(),
        KeyItem::TargetEpoch => decode_value::<ConsumerGroupTargetAssignmentMetadataValue>(bytes).is_some(),
        KeyItem::TargetAssignment(_) => decode_value::<ConsumerGroupTargetAssignmentMemberValue>(bytes).is_some(),
        KeyItem::CurrentAssignment(_) => decode_value::<ConsumerGroupCurrentMemberAssignmentValue>(bytes).is_some(),
        _ => true,
    }
}

/// Describes how the committed offsets in the log differ from the response. `None` if they are equal.
fn diff_offsets(table: &RecordTable, final_group: &GroupEnd) -> Option<String> {
    let described = final_group.offsets.as_ref()?;
    let group = Str::from(final_group.name.as_str());
    let stored = table.entries_of(&group).filter_map(|(item, bytes)| {
        let KeyItem::Offset(partition) = item else { return None };
        let read: OffsetCommitValue = decode_value(bytes)?;
        Some((partition.clone(), (Offset(read.offset), LeaderEpoch(read.leader_epoch))))
    });
    let stored: SortedMap<_, _> = stored.collect();
    let describe = |(partition, (offset, epoch)): (&TopicPartition, &(Offset, LeaderEpoch))| {
        format!("{partition} at {offset} in leader epoch {epoch}")
    };
    difference(stored.iter().map(describe), described.iter().map(describe))
}

/// Describes how the members in the log differ from the response. `None` if they are equal.
fn diff_members(table: &RecordTable, final_group: &GroupEnd) -> Option<String> {
    let group = Str::from(final_group.name.as_str());
    match &final_group.answer {
        GroupAnswer::Classic(described) => diff_classic_members(table, &group, described),
        GroupAnswer::Consumer(described) => diff_consumer_group(table, &group, described, &[]),
        GroupAnswer::None => None,
    }
}

fn diff_classic_members(table: &RecordTable, group: &Str, described: &ClassicGroup) -> Option<String> {
    // During a rebalance, the members of the next generation are not in the log yet.
    if !matches!(described.group_state.as_str(), "Stable" | "Empty") {
        return None;
    }
    let stored: GroupMetadataValue = table.get(&CoordinatorKey::new(group, KeyItem::ClassicGroup)).unwrap_or_default();
    let describe = |id: &Str, instance: &Option<Str>, assignment: &Bytes| {
        let instance = instance.as_ref().map_or(String::new(), |instance| format!(" of instance {instance}"));
        format!("member {id}{instance} with the assignment {:08x}", fnv1a(assignment.iter().copied()))
    };
    difference(
        stored.members.iter().map(|it| describe(&it.member_id, &it.group_instance_id, &it.assignment)),
        described.members.iter().map(|it| describe(&it.member_id, &it.group_instance_id, &it.member_assignment)),
    )
}

/// Describes how a consumer group in the log differs from the response, ignoring the topics `ignored_topics` in the
/// log.
fn diff_consumer_group(
    table: &RecordTable,
    group: &Str,
    described: &ConsumerGroup,
    ignored_topics: &[Uuid],
) -> Option<String> {
    // Compare the epochs first. An epoch without a record counts as equal.
    let group_record = table.get::<ConsumerGroupMetadataValue>(&CoordinatorKey::new(group, KeyItem::GroupEpoch));
    let target_record =
        table.get::<ConsumerGroupTargetAssignmentMetadataValue>(&CoordinatorKey::new(group, KeyItem::TargetEpoch));
    let stored_epochs = (
        group_record.map_or(described.group_epoch, |it| it.epoch),
        target_record.map_or(described.assignment_epoch, |it| it.assignment_epoch),
    );
    let described_epochs = (described.group_epoch, described.assignment_epoch);
    if stored_epochs != described_epochs {
        let describe = |(group, target)| [format!("group epoch {group} and assignment epoch {target}")];
        return difference(describe(stored_epochs), describe(described_epochs));
    }

    // Then compare each member's epoch, its partitions (including those pending revocation) and its target assignment.
    let without_ignored =
        |all: Partitions| -> Partitions { all.into_iter().filter(|it| !ignored_topics.contains(&it.0)).collect() };
    let stored = table.entries_of(group).filter_map(|(item, bytes)| {
        let KeyItem::CurrentAssignment(member) = item else { return None };
        let current: ConsumerGroupCurrentMemberAssignmentValue = decode_value(bytes)?;
        let owned = current.assigned_partitions.iter().chain(&current.partitions_pending_revocation);
        let owned = partition_set(owned.map(|topic| (topic.topic_id, &topic.partitions)));
        let target: ConsumerGroupTargetAssignmentMemberValue =
            table.get(&CoordinatorKey::new(group, KeyItem::TargetAssignment(member.clone()))).unwrap_or_default();
        let target = partition_set(target.topic_partitions.iter().map(|topic| (topic.topic_id, &topic.partitions)));
        Some(describe_consumer(member, current.member_epoch, &without_ignored(owned), &without_ignored(target)))
    });
    let to_set =
        |list: &[DescribedPartitions]| partition_set(list.iter().map(|topic| (topic.topic_id, &topic.partitions)));
    let described = described.members.iter().map(|member| {
        let owned = to_set(&member.assignment.topic_partitions);
        let target = to_set(&member.target_assignment.topic_partitions);
        describe_consumer(&member.member_id, member.member_epoch, &owned, &target)
    });
    difference(stored, described)
}

fn describe_consumer(id: &Str, epoch: i32, owned: &Partitions, target: &Partitions) -> String {
    let list =
        |all: &Partitions| all.iter().map(|(topic, index)| format!("{topic}/{index}")).collect::<Vec<_>>().join(",");
    format!("member {id} in epoch {epoch} with {{{}}} and the target {{{}}}", list(owned), list(target))
}

/// Lists the items that only the log has, and those that only the response has. `None` if both have the same items.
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

fn partition_set<'a>(topics: impl Iterator<Item = (Uuid, &'a Vec<i32>)>) -> Partitions {
    topics.flat_map(|(id, partitions)| partitions.iter().map(move |partition| (id, *partition))).collect()
}

/// One replica's copy of a partition of `__consumer_offsets`.
#[derive(Default)]
struct ReplicaLog {
    is_leader: bool,
    records: Vec<LogRecord>,
}

#[derive(Default)]
pub struct CoordinatorState {
    /// By group id: the partition of `__consumer_offsets` that stores the group.
    group_partitions: SortedMap<String, TopicPartition>,
    tally: Tally,
}

impl CoordinatorState {
    /// Whether the response matches the log except for topics that were deleted before the request. As in Kafka, a
    /// coordinator omits a topic that is not in its metadata, although the log keeps the topic's partitions until the
    /// member's next heartbeat.
    fn omits_only_deleted_topics(model: &Model, table: &RecordTable, final_group: &GroupEnd) -> bool {
        let GroupAnswer::Consumer(described) = &final_group.answer else { return false };
        let lists = described.members.iter().flat_map(|it| [&it.assignment, &it.target_assignment]);
        let described_topics: SortedSet<Uuid> =
            lists.flat_map(|it| &it.topic_partitions).map(|it| it.topic_id).collect();
        let deleted =
            model.topics_deleted_at.iter().filter(|(_, at)| **at <= Time(final_group.asked_ns)).map(|(id, _)| *id);
        let ignored_topics: Vec<Uuid> = deleted.filter(|id| !described_topics.contains(id)).collect();
        diff_consumer_group(table, &Str::from(final_group.name.as_str()), described, &ignored_topics).is_none()
    }

    /// Reads each partition of `__consumer_offsets` from its leader's disk. If the leader's log is corrupt, this reads
    /// the longest log of another replica.
    fn read_logs(&mut self, model: &Model, run: &RunEnd) -> SortedMap<TopicPartition, ReplicaLog> {
        let mut logs: SortedMap<TopicPartition, ReplicaLog> = SortedMap::new();
        for disk in &run.disks {
            let parsed = model.parsed_disks.get_or_parse(disk, &run.setup, model.is_outside);
            // Corruption does not count if it is in a segment that compaction has replaced since.
            let replaced = parsed.damaged.iter().filter(|log| !has_damaged_log(disk, &log.partition));
            for log in parsed.intact.iter().chain(replaced).filter(|log| log.partition.topic == OFFSETS_TOPIC) {
                match read_log_records(&disk.files, log) {
                    Ok(records) => {
                        let found = ReplicaLog { is_leader: model.leader(&log.partition) == Some(disk.node), records };
                        let rank = |log: &ReplicaLog| (log.is_leader, log.records.last().map(|it| it.offset));
                        let best = logs.entry(log.partition.clone()).or_default();
                        if rank(&found) > rank(best) {
                            *best = found;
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
    fn tallies(&self, _: &Model, visit: TallyVisitor<'_>) {
        visit("C-GRP-FOLD", &self.tally);
    }

    fn observe(&mut self, _: &Model, event: &Stamped) {
        if let Observation::GroupState { partition, group, .. } = &event.what {
            self.group_partitions.insert(group.to_string(), partition.clone());
        }
    }

    fn finish(&mut self, model: &Model, run: &RunEnd) -> Vec<Judgement> {
        let logs = self.read_logs(model, run);

        // Replay all records into `table`, and only the committed records into `committed`.
        let mut table = RecordTable::default();
        let mut committed = RecordTable::default();
        for (partition, record) in
            logs.iter().flat_map(|(partition, log)| log.records.iter().map(move |it| (partition, it)))
        {
            let key = if record.is_control { None } else { CoordinatorKey::parse(OFFSETS_TOPIC, record) };
            let is_readable = key.zip(record.value.as_ref()).is_none_or(|(key, bytes)| is_readable(&key.item, bytes));
            if table.apply(OFFSETS_TOPIC, record).is_none() || !is_readable {
                self.tally.record_violation(|| {
                    Violation::of(RECORD_UNREADABLE).with_place("record", (partition, Offset(record.offset)))
                });
            }
            if model.committed_log(partition).is_some_and(|log| Offset(record.offset) < log.committed_end.0) {
                committed.apply(OFFSETS_TOPIC, record);
            }
        }

        // A response may match either table.
        for final_group in run
            .groups
            .iter()
            .filter(|final_group| final_group.offsets.is_some() || final_group.answer != GroupAnswer::None)
        {
            let mut members = diff_members(&table, final_group);
            if members.is_some() && diff_members(&committed, final_group).is_none() {
                instrument::sometimes!("group_described_before_commit");
                members = None;
            }
            let deleted =
                Self::omits_only_deleted_topics(model, &table, final_group).then_some(DESCRIBED_TOPIC_DELETED);
            let offsets =
                if diff_offsets(&committed, final_group).is_some() { diff_offsets(&table, final_group) } else { None };
            let offsets = offsets.map(|difference| (difference, None));
            let Some((difference, exemption)) = offsets.or(members.map(|difference| (difference, deleted))) else {
                self.tally.checked += 1;
                continue;
            };

            // If the coordinator's own log is corrupt, its state may differ from the replica that was read instead.
            let is_damaged = self.group_partitions.get(&final_group.name).is_some_and(|partition| {
                let leader = model.leader(partition);
                let is_damaged =
                    run.disks.iter().any(|disk| Some(disk.node) == leader && has_damaged_log(disk, partition));
                is_damaged && logs.get(partition).is_none_or(|log| !log.is_leader)
            });
            self.tally.count_violation(exemption.or(is_damaged.then_some(DAMAGED)), || {
                Violation::of(RESPONSE_DIFFERS)
                    .about_group(&final_group.name)
                    .with("group", final_group.name.as_str())
                    .with("difference", difference)
            });
        }
        vec![self.tally.take_judgement(NO_GROUP)]
    }
}

#[cfg(test)]
mod tests {
    use protocol::{NodeId, versioned};

    use super::*;
    use crate::disk::coordinator_log::NO_PRODUCER;

    /// Whether a response is exempted for omitting deleted topics.
    ///
    /// In the log, the member has epoch 3, partition 0 of topic 1, and partitions 0 and 1 of topic 2. `deletions` has
    /// each deleted topic with the time in ns. The response is requested at 200 ns, and has `topics` and
    /// `member_epoch`.
    fn is_exempted(deletions: &[(u64, u64)], topics: &[(u64, &[i32])], member_epoch: i32) -> bool {
        let id = |topic: u64| Uuid::from_halves(7, topic);
        let mut stored = ConsumerGroupCurrentMemberAssignmentValue { member_epoch: 3, ..Default::default() };
        stored.assigned_partitions.resize_with(2, Default::default);
        for (it, (topic, partitions)) in stored.assigned_partitions.iter_mut().zip([(1, vec![0]), (2, vec![0, 1])]) {
            it.topic_id = id(topic);
            it.partitions = partitions;
        }
        let key = Bytes::from_static(b"\0\x08\0\x07billing\0\x01a");
        let value = versioned::write(&stored, 0).ok();
        let record = LogRecord { offset: 0, producer: NO_PRODUCER, is_control: false, key, value };
        let mut table = RecordTable::default();
        table.apply(OFFSETS_TOPIC, &record).unwrap();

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
        let final_group = GroupEnd { name: "billing".to_owned(), asked_ns: 200, offsets: None, answer };
        CoordinatorState::omits_only_deleted_topics(&model, &table, &final_group)
    }

    #[test]
    fn a_described_group_may_omit_a_deleted_topic_but_must_match_the_log_otherwise() {
        assert!(is_exempted(&[(2, 200)], &[(1, &[0])], 3));
        assert!(is_exempted(&[(2, 200), (2, 300)], &[(1, &[0])], 3), "the deletion is reported again");
        assert!(is_exempted(&[(2, 100), (1, 200)], &[(1, &[0])], 3), "the coordinator knows only of the first");
        assert!(!is_exempted(&[(2, 201)], &[(1, &[0])], 3), "the topic was deleted after the request");
        assert!(!is_exempted(&[(3, 200)], &[(1, &[0])], 3), "another topic of that name was deleted");
        assert!(!is_exempted(&[(2, 200)], &[], 3), "a topic that exists is missing too");
        assert!(!is_exempted(&[(2, 200)], &[(1, &[0]), (2, &[0])], 3), "only a part of the deleted topic is missing");
        assert!(!is_exempted(&[(2, 200)], &[(1, &[0])], 4), "the epoch differs too");
    }
}
