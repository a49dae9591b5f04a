//! C-GRP-FOLD: what coordinators answer is what their log says.
//!
//! The check folds the records of `__consumer_offsets` by rules of its own, and compares the result with the responses
//! of the coordinators after the members of all groups had ended. So the log had nothing uncommitted then.
//!
//! The disks are read after the last response. If that one is slow, the sessions of a group that was described before
//! it end meanwhile. Then only the offsets of that group can be compared.

use std::collections::{BTreeMap, BTreeSet};

use check::groups::steps::NO_GROUP;
use check::{Excused, Judgement, Tally, Violation};
use history::{GroupAnswer, GroupEnd};
use protocol::messages::consumer_group_describe_response::TopicPartitions as DescribedPartitions;
use protocol::messages::{
    ConsumerGroupCurrentMemberAssignmentValue, ConsumerGroupMetadataValue, ConsumerGroupTargetAssignmentMemberValue,
    ConsumerGroupTargetAssignmentMetadataValue, GroupMetadataValue, Message, OffsetCommitValue,
};
use protocol::topics::OFFSETS_TOPIC;
use protocol::{Bytes, Decoder, LeaderEpoch, Offset, Str, TopicPartition, Uuid};
use runtime::Observation;

use crate::checker::Checker;
use crate::disk::reader;
use crate::event::Stamped;
use crate::groups::log::{LogRecord, NO_PRODUCER, records};
use crate::run_end::RunEnd;

/// An offset, with the place of its record in the log.
type Place = (i64, (Offset, LeaderEpoch));
type Partitions = BTreeSet<(Uuid, i32)>;

/// What the log says.
#[derive(Default)]
struct Fold {
    offsets: BTreeMap<(Str, TopicPartition), Place>,
    /// By producer: what its open transaction will commit.
    undecided: BTreeMap<i64, BTreeMap<(Str, TopicPartition), Place>>,
    classic: BTreeMap<Str, GroupMetadataValue>,
    epochs: BTreeMap<Str, i32>,
    target_epochs: BTreeMap<Str, i32>,
    targets: BTreeMap<(Str, Str), Partitions>,
    /// Epoch and partitions of each member, with those that it is giving up.
    members: BTreeMap<(Str, Str), (i32, Partitions)>,
}

fn value<M: Message>(bytes: Bytes) -> Option<M> {
    let mut input = Decoder::from(bytes);
    let version = input.i16().ok()?;
    M::decode(&mut input, version).ok()
}

impl Fold {
    /// Takes the next record. `None` if it cannot be read.
    fn take(&mut self, record: LogRecord) -> Option<()> {
        let mut key = Decoder::from(record.key);
        let kind = key.i16().ok()?;
        if record.is_control {
            return self.end_transaction(record.producer, key.i16().ok()? == 1);
        }
        let text = |key: &mut Decoder| key.string(false).ok();
        match kind {
            0 | 1 => {
                let group = text(&mut key)?;
                let topic = text(&mut key)?;
                let key = (group, TopicPartition::new(topic, key.i32().ok()?));
                match record.value {
                    None => {
                        self.offsets.remove(&key);
                        for offsets in self.undecided.values_mut() {
                            offsets.remove(&key);
                        }
                    }
                    Some(bytes) => {
                        let read: OffsetCommitValue = value(bytes)?;
                        let place = (record.offset, (Offset(read.offset), LeaderEpoch(read.leader_epoch)));
                        let table = match record.producer {
                            NO_PRODUCER => &mut self.offsets,
                            producer => self.undecided.entry(producer).or_default(),
                        };
                        table.insert(key, place);
                    }
                }
            }
            2 => set(&mut self.classic, text(&mut key)?, record.value, value)?,
            3 => set(&mut self.epochs, text(&mut key)?, record.value, |bytes| {
                value(bytes).map(|read: ConsumerGroupMetadataValue| read.epoch)
            })?,
            6 => set(&mut self.target_epochs, text(&mut key)?, record.value, |bytes| {
                value(bytes).map(|read: ConsumerGroupTargetAssignmentMetadataValue| read.assignment_epoch)
            })?,
            7 => {
                let member = (text(&mut key)?, text(&mut key)?);
                set(&mut self.targets, member, record.value, |bytes| {
                    let read: ConsumerGroupTargetAssignmentMemberValue = value(bytes)?;
                    Some(listed(read.topic_partitions.iter().map(|topic| (topic.topic_id, &topic.partitions))))
                })?;
            }
            8 => {
                let member = (text(&mut key)?, text(&mut key)?);
                set(&mut self.members, member, record.value, |bytes| {
                    let read: ConsumerGroupCurrentMemberAssignmentValue = value(bytes)?;
                    let all = read.assigned_partitions.iter().chain(&read.partitions_pending_revocation);
                    Some((read.member_epoch, listed(all.map(|topic| (topic.topic_id, &topic.partitions)))))
                })?;
            }
            _ => {}
        }
        Some(())
    }

    /// Of two offsets the one with the later record counts, whenever its transaction ended.
    fn end_transaction(&mut self, producer: i64, committed: bool) -> Option<()> {
        for (key, place) in self.undecided.remove(&producer).unwrap_or_default() {
            if committed && self.offsets.get(&key).is_none_or(|present| present.0 < place.0) {
                self.offsets.insert(key, place);
            }
        }
        Some(())
    }

    /// What differs between the log and the responses about a group. `has_shrunk` says that the coordinator removed
    /// a member after its response.
    fn difference(&self, end: &GroupEnd, has_shrunk: bool) -> Option<String> {
        let group = Str::from(end.name.as_str());
        if let Some(described) = &end.offsets {
            let own = self.offsets.iter().filter(|((name, _), _)| *name == group);
            let own: BTreeMap<_, _> = own.map(|((_, partition), (_, offset))| (partition.clone(), *offset)).collect();
            if own != *described {
                return Some(format!("the log has the offsets {own:?}, the coordinator answered {described:?}"));
            }
        }
        if has_shrunk {
            return None;
        }
        match &end.answer {
            GroupAnswer::Classic(described) => {
                let own = self.classic.get(&group);
                // The members of a rebalance are not in the log yet.
                if !matches!(described.group_state.as_str(), "Stable" | "Empty") {
                    return None;
                }
                let own = own.iter().flat_map(|group| &group.members);
                let own: BTreeSet<_> = own.map(|it| (&it.member_id, &it.group_instance_id, &it.assignment)).collect();
                let described = described.members.iter();
                let described: BTreeSet<_> =
                    described.map(|it| (&it.member_id, &it.group_instance_id, &it.member_assignment)).collect();
                (own != described).then(|| format!("the log has the members {own:?}, the coordinator {described:?}"))
            }
            GroupAnswer::Consumer(described) => {
                let epochs = (self.epochs.get(&group).copied(), self.target_epochs.get(&group).copied());
                let reported = (described.group_epoch, described.assignment_epoch);
                if epochs.0.is_some_and(|epoch| epoch != reported.0)
                    || epochs.1.is_some_and(|epoch| epoch != reported.1)
                {
                    return Some(format!("the log has the epochs {epochs:?}, the coordinator answered {reported:?}"));
                }
                let own = self.members.iter().filter(|((name, _), _)| *name == group);
                let own: BTreeMap<_, _> = own
                    .map(|(key, (epoch, partitions))| {
                        let target = self.targets.get(key).cloned().unwrap_or_default();
                        (key.1.clone(), (*epoch, partitions.clone(), target))
                    })
                    .collect();
                let of =
                    |list: &[DescribedPartitions]| listed(list.iter().map(|topic| (topic.topic_id, &topic.partitions)));
                let described = described.members.iter().map(|it| {
                    let own = &it.assignment.topic_partitions;
                    let target = &it.target_assignment.topic_partitions;
                    (it.member_id.clone(), (it.member_epoch, of(own), of(target)))
                });
                let described: BTreeMap<_, _> = described.collect();
                (own != described).then(|| format!("the log has the members {own:?}, the coordinator {described:?}"))
            }
            GroupAnswer::None => None,
        }
    }
}

fn listed<'a>(topics: impl Iterator<Item = (Uuid, &'a Vec<i32>)>) -> Partitions {
    topics.flat_map(|(id, partitions)| partitions.iter().map(move |partition| (id, *partition))).collect()
}

/// Applies a record to a table: a new value, or none.
fn set<K: Ord, V>(
    table: &mut BTreeMap<K, V>,
    key: K,
    bytes: Option<Bytes>,
    read: impl Fn(Bytes) -> Option<V>,
) -> Option<()> {
    match bytes {
        Some(bytes) => drop(table.insert(key, read(bytes)?)),
        None => drop(table.remove(&key)),
    }
    Some(())
}

#[derive(Default)]
pub struct CoordinatorState {
    /// By group: the time of its last report, and its members then.
    reported: BTreeMap<String, (u64, u32)>,
    excused: u64,
}

impl CoordinatorState {
    /// Whether the group was reported, after it was asked for, with fewer members than the response has.
    fn has_shrunk(&self, end: &GroupEnd) -> bool {
        let described = match &end.answer {
            GroupAnswer::Classic(group) => group.members.len(),
            GroupAnswer::Consumer(group) => group.members.len(),
            GroupAnswer::None => 0,
        };
        self.reported
            .get(&end.name)
            .is_some_and(|&(at_ns, members)| at_ns > end.asked_ns && (members as usize) < described)
    }
}

impl Checker for CoordinatorState {
    fn id(&self) -> &'static str {
        "C-GRP-FOLD"
    }

    fn excused(&self) -> Excused {
        Excused::from([("a member was removed after the group was described", self.excused)])
    }

    fn observe(&mut self, event: &Stamped) {
        if let Observation::GroupState { group, members, .. } = &event.what {
            self.reported.insert(group.to_string(), (event.at_ns, *members));
        }
    }

    fn finish(&mut self, run: &RunEnd) -> Judgement {
        // The longest log of each partition: in the end all replicas agree, unless one is damaged.
        let mut logs: BTreeMap<TopicPartition, Vec<LogRecord>> = BTreeMap::new();
        let mut tally = Tally::default();
        for disk in run.disks.iter().filter(|disk| disk.damage.is_empty()) {
            let own = disk.files.iter().filter(|(path, _)| path.contains(OFFSETS_TOPIC));
            let files = own.map(|(path, content)| (path.clone(), content.clone())).collect();
            for log in reader::logs(&files, &run.setup).into_iter().filter(|log| log.partition.topic == OFFSETS_TOPIC) {
                match records(&files, &log) {
                    Ok(found) => {
                        let known = logs.entry(log.partition).or_default();
                        if found.last().map(|record| record.offset) > known.last().map(|record| record.offset) {
                            *known = found;
                        }
                    }
                    Err(why) => tally.breach(|| Violation::new("the log of groups cannot be read").with("where", why)),
                }
            }
        }
        let mut fold = Fold::default();
        for (partition, records) in logs {
            for record in records {
                let offset = record.offset;
                if fold.take(record).is_none() {
                    tally.breach(|| {
                        let mut violation = Violation::new("a record of groups cannot be read")
                            .with("record", format!("{partition} offset {offset}"));
                        violation.partition = Some(partition.clone());
                        violation
                    });
                }
            }
        }
        for end in run.groups.iter().filter(|end| end.offsets.is_some() || end.answer != GroupAnswer::None) {
            tally.judged += 1;
            let difference = fold.difference(end, self.has_shrunk(end));
            self.excused += u64::from(difference.is_none() && fold.difference(end, false).is_some());
            if let Some(difference) = difference {
                tally.breach(|| {
                    Violation::new("a coordinator's response differs from its log")
                        .with("group", end.name.as_str())
                        .with("difference", difference)
                });
            }
        }
        tally.verdict(NO_GROUP)
    }
}
