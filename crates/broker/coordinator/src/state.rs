//! The replicated state of a coordinator: what the records of its partition say.
//!
//! There is one table for each type of record. [`State::replay`] is the only way in which it changes, so the state is
//! at every offset the fold of the log, also of a compacted one. All other state of a coordinator follows from it or is
//! lost with the leader.

use std::sync::Arc;

use instrument::inject;
use protocol::messages::{
    ConsumerGroupCurrentMemberAssignmentValue, ConsumerGroupMemberMetadataValue, ConsumerGroupMetadataValue,
    ConsumerGroupRegularExpressionValue, ConsumerGroupTargetAssignmentMemberValue,
    ConsumerGroupTargetAssignmentMetadataValue, GroupMetadataValue, OffsetCommitValue,
};
use protocol::{Offset, Str};
use timeline::TimelineMap;

use crate::record::{MemberKey, OffsetKey, Record, RegexKey};

/// A committed offset.
#[derive(Clone, PartialEq, Debug)]
pub struct Committed {
    pub value: OffsetCommitValue,
    /// The offset of its record in this log. Of two commits the later record counts, whenever its transaction ended.
    pub record: Offset,
}

/// The producer of a record that belongs to no transaction.
pub const NO_PRODUCER: i64 = -1;

/// See the module's documentation.
#[derive(Clone, Debug, Default)]
pub struct State {
    pub offsets: TimelineMap<OffsetKey, Committed>,
    /// Offsets in open transactions, by the id of their producer.
    pub undecided: TimelineMap<(i64, OffsetKey), Committed>,
    /// The same, by partition.
    pub undecided_partitions: TimelineMap<(OffsetKey, i64), ()>,
    pub classic: TimelineMap<Str, Arc<GroupMetadataValue>>,
    pub epochs: TimelineMap<Str, ConsumerGroupMetadataValue>,
    pub members: TimelineMap<MemberKey, Arc<ConsumerGroupMemberMetadataValue>>,
    pub target_epochs: TimelineMap<Str, ConsumerGroupTargetAssignmentMetadataValue>,
    pub targets: TimelineMap<MemberKey, Arc<ConsumerGroupTargetAssignmentMemberValue>>,
    pub assignments: TimelineMap<MemberKey, Arc<ConsumerGroupCurrentMemberAssignmentValue>>,
    pub regexes: TimelineMap<RegexKey, Arc<ConsumerGroupRegularExpressionValue>>,
}

/// Calls a method of every table.
macro_rules! each_table {
    ($state:ident.$method:ident($($argument:expr),*)) => {
        $state.offsets.$method($($argument),*);
        $state.undecided.$method($($argument),*);
        $state.undecided_partitions.$method($($argument),*);
        $state.classic.$method($($argument),*);
        $state.epochs.$method($($argument),*);
        $state.members.$method($($argument),*);
        $state.target_epochs.$method($($argument),*);
        $state.targets.$method($($argument),*);
        $state.assignments.$method($($argument),*);
        $state.regexes.$method($($argument),*);
    };
}

impl State {
    /// Applies the record at the offset `at`. `producer` is the producer of its transaction, or [`NO_PRODUCER`].
    pub fn replay(&mut self, at: Offset, producer: i64, record: Record) {
        match record {
            Record::Offset(key, Some(value)) if producer != NO_PRODUCER => {
                self.undecided_partitions.insert(at, (key.clone(), producer), ());
                self.undecided.insert(at, (producer, key), Committed { value, record: at });
            }
            Record::Offset(key, Some(value)) => self.offsets.insert(at, key, Committed { value, record: at }),
            Record::Offset(key, None) => {
                for producer in self.producers_of(&key) {
                    self.undecided_partitions.remove(at, (key.clone(), producer));
                    self.undecided.remove(at, (producer, key.clone()));
                }
                self.offsets.remove(at, key);
            }
            Record::Classic(group, value) => set(&mut self.classic, at, group, value.map(Arc::new)),
            Record::Epoch(group, value) => set(&mut self.epochs, at, group, value),
            Record::TopicsRemoved(_) => {}
            Record::Member(key, value) => set(&mut self.members, at, key, value.map(Arc::new)),
            Record::TargetEpoch(group, value) => set(&mut self.target_epochs, at, group, value),
            Record::Target(key, value) => set(&mut self.targets, at, key, value.map(Arc::new)),
            Record::Assignment(key, value) => set(&mut self.assignments, at, key, value.map(Arc::new)),
            Record::Regex(key, value) => set(&mut self.regexes, at, key, value.map(Arc::new)),
        }
    }

    /// A replica that was away for longer than `delete.retention.ms` has missed tombstones, so its log may have a group
    /// in both protocols. The later record counts.
    pub(crate) fn end_other_protocol(&mut self, at: Offset, record: &Record) {
        match record {
            Record::Classic(group, Some(_)) if self.is_consumer(group) => {
                let first = MemberKey::first(group.clone());
                let is_own = |key: &MemberKey| key.group == *group;
                remove_from(&mut self.members, at, &first, is_own);
                remove_from(&mut self.targets, at, &first, is_own);
                remove_from(&mut self.assignments, at, &first, is_own);
                let first = RegexKey { group: group.clone(), regex: Str::EMPTY };
                remove_from(&mut self.regexes, at, &first, |key| key.group == *group);
                self.epochs.remove(at, group.clone());
                self.target_epochs.remove(at, group.clone());
            }
            Record::Epoch(group, Some(_)) | Record::Member(MemberKey { group, .. }, Some(_))
                if self.classic.contains_key(group) =>
            {
                self.classic.remove(at, group.clone());
            }
            _ => {}
        }
    }

    /// Applies the marker at the offset `at`, which ends a producer's transaction.
    pub fn end_transaction(&mut self, at: Offset, producer: i64, committed: bool) {
        let keys: Vec<OffsetKey> = self
            .undecided
            .range((producer, OffsetKey::first(Str::EMPTY))..)
            .take_while(|((of, _), _)| *of == producer)
            .map(|((_, key), _)| key.clone())
            .collect();
        for key in keys {
            let offset = self.undecided.get(&(producer, key.clone())).cloned().expect("found just now");
            self.undecided.remove(at, (producer, key.clone()));
            self.undecided_partitions.remove(at, (key.clone(), producer));

            // An offset that was committed outside the transaction, but later in the log, stays.
            let mut is_newest = self.offsets.get(&key).is_none_or(|present| offset.record > present.record);
            inject!(txn_commit_order, is_newest = true);
            let mut takes_effect = committed && is_newest;
            inject!(aborted_offsets_kept(&key.topic), takes_effect = is_newest);
            inject!(memberless_offsets_dropped, {
                takes_effect &= self.classic.contains_key(&key.group) || self.is_consumer(&key.group);
            });
            if takes_effect {
                self.offsets.insert(at, key, offset);
            }
        }
    }

    /// The producers with an undecided offset for a partition.
    fn producers_of(&self, key: &OffsetKey) -> Vec<i64> {
        let range = (key.clone(), i64::MIN)..=(key.clone(), i64::MAX);
        self.undecided_partitions.range(range).map(|((_, producer), ())| *producer).collect()
    }

    /// Whether an open transaction has an offset for the partition.
    pub fn is_undecided(&self, key: &OffsetKey) -> bool {
        if self.undecided.is_empty() {
            return false;
        }
        !self.producers_of(key).is_empty()
    }

    /// Whether the group has offsets, in open transactions too.
    pub fn has_offsets(&self, group: &Str) -> bool {
        let first = OffsetKey::first(group.clone());
        let undecided = self.undecided_partitions.range((first.clone(), i64::MIN)..).next();
        undecided.is_some_and(|((key, _), ())| key.group == *group)
            || self.offsets.range(first..).next().is_some_and(|(key, _)| key.group == *group)
    }

    /// Whether there is a consumer group of this name. One whose topics never changed has members but no epoch.
    pub fn is_consumer(&self, group: &Str) -> bool {
        let member = || self.members.range(MemberKey::first(group.clone())..).next();
        self.epochs.contains_key(group) || member().is_some_and(|(key, _)| key.group == *group)
    }

    /// The same as of what is committed.
    pub(crate) fn is_consumer_committed(&self, group: &Str) -> bool {
        let member = || self.members.range_committed(MemberKey::first(group.clone())..).next();
        self.epochs.get_committed(group).is_some() || member().is_some_and(|(key, _)| key.group == *group)
    }

    /// Makes everything up to the record at `offset` final.
    pub fn commit(&mut self, offset: Offset) {
        each_table!(self.commit(offset));
    }

    /// Forgets the records behind the one at `to`.
    pub fn revert(&mut self, to: Offset) {
        each_table!(self.revert(to));
    }

    pub fn check_invariants(&self) {
        each_table!(self.check_invariants());
        assert_eq!(self.undecided.len(), self.undecided_partitions.len(), "two lists of undecided offsets");
        for (producer, key) in self.undecided.iter().map(|(key, _)| key) {
            assert!(self.undecided_partitions.contains_key(&(key.clone(), *producer)), "{key:?} is missing");
        }
    }
}

impl OffsetKey {
    /// The key before all keys of a group.
    pub fn first(group: Str) -> Self {
        Self { group, topic: Str::EMPTY, partition: i32::MIN }
    }
}

pub fn set<K: Ord + Clone, V>(table: &mut TimelineMap<K, V>, at: Offset, key: K, value: Option<V>) {
    match value {
        Some(value) => table.insert(at, key, value),
        None => table.remove(at, key),
    }
}

/// Removes the keys from `first` on, for as long as they meet a condition.
fn remove_from<K: Ord + Clone, V>(table: &mut TimelineMap<K, V>, at: Offset, first: &K, goes: impl Fn(&K) -> bool) {
    let keys: Vec<K> = table.range(first..).map(|(key, _)| key.clone()).take_while(goes).collect();
    for key in keys {
        table.remove(at, key);
    }
}
