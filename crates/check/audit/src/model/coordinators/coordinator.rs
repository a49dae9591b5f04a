//! C-GRP-EXP and C-TXN-EXP: what a coordinator removes was due by the clock of its host, and what is due is removed.
//!
//! The check folds what the coordinator has read and written. Each tombstone for an offset, a group or a transactional
//! id needs a reason: it was due, its topic was deleted, or a request asked for it.

use std::collections::VecDeque;
use std::sync::Arc;
use std::time::Duration;

use check::{StoryLine, Tally, Violation};
use collections::{SortedMap, SortedSet};
use history::Seconds;
use protocol::batch::Batch;
use protocol::messages::{GroupMetadataValue, OffsetCommitValue, TransactionLogValue};
use protocol::run_time::Time;
use protocol::{Monotonic, Now, Offset, Str, TopicPartition, Uuid};

use crate::disk::coordinator_log::{LogRecord, batch_records};
use crate::event::StampedFact;
use crate::model::coordinators::deletions::{Deletions, Ending, RequestId};
use crate::model::coordinators::due::{Due, Group, due};
use crate::model::coordinators::requests::Requests;
use crate::model::coordinators::revocations::Revocations;
use crate::model::coordinators::table::{Item, Key, StoredOffset, Table, value};

check::rules! {
    EARLY = "offsets-expire/early", "{} expired too early", tags: [Critical, DataLoss];
    LATE = "offsets-expire/late", "{} did not expire when it was due", also_in: ["ids-expire"];
    ID_EARLY = "ids-expire/early", "{} expired too early";
}

check::reasons! {
    /// Used by `offsets-expire`. Covers one batch of tombstones that are not due. This coordinator, in this epoch, must
    /// have answered the deletion with COORDINATOR_NOT_AVAILABLE, or the client must have closed the connection. No
    /// tombstone may have been written for that deletion before. Any other response to the deletion ends the reason.
    TIMED_OUT: ByDesign = "deletion-timed-out", "a delete request timed out before its tombstones were written";
}

/// Something is overdue if it was due at the ends of so many intervals in a row.
const INTERVALS: u8 = 4;

/// What a record has changed.
pub enum Change {
    /// Anything of a group.
    Group(Str),
    /// Anything of a transactional id.
    Transaction(Str),
    OffsetRemoved(Str, TopicPartition, Offset),
    GroupRemoved(Str),
    /// Something of this group is removed that was not due, since a request that has no response yet asks for that.
    DeletedOnRequest(Str),
    /// This member of this group is removed, and has not given up partitions for its rebalance timeout.
    MissedRevocation(Str, Str),
    /// An offset of this group, or this transactional id, was due and has expired.
    Expired(Str),
    /// The state of a transactional id has this producer and epoch, and a transaction may begin with it.
    Producer {
        id: Str,
        producer: (i64, i16),
        begins: bool,
    },
}

/// One coordinator, from the first read of its log to its end.
pub struct Coordinator {
    partition: TopicPartition,
    lifetime_ms: i64,
    interval: Duration,
    table: Table,
    pub serves: bool,
    /// The classic groups in a rebalance, and since when.
    rebalancing: SortedMap<Str, Time>,
    revocations: Revocations,
    /// The offsets of topics that it knows to be deleted.
    deleted: SortedSet<Key>,
    /// By group: the deletions that have timed out here before their tombstones were written, the oldest first.
    timed_out: SortedMap<Str, VecDeque<RequestId>>,
    /// Its wall clock when it last woke. It decides then what to remove.
    pub woke_ms: i64,
    /// The earliest time that its wall clock has shown in the present interval.
    earliest_ms: i64,
    interval_ends: Monotonic,
    /// At the ends of how many intervals in a row a key was due.
    overdue: SortedMap<Key, u8>,
}

pub(super) fn records(batch: &Batch) -> Vec<LogRecord> {
    let mut records = Vec::new();
    batch_records(&batch.bytes.clone().into_contiguous(), &mut records);
    records
}

impl Coordinator {
    pub fn new(partition: TopicPartition, lifetime: Duration, interval: Duration, now: Monotonic) -> Self {
        Self {
            partition,
            lifetime_ms: i64::try_from(lifetime.as_millis()).unwrap_or(i64::MAX),
            interval,
            table: Table::default(),
            serves: false,
            rebalancing: SortedMap::new(),
            revocations: Revocations::new(now),
            deleted: SortedSet::new(),
            timed_out: SortedMap::new(),
            woke_ms: i64::MIN,
            earliest_ms: i64::MAX,
            interval_ends: Monotonic::default(),
            overdue: SortedMap::new(),
        }
    }

    pub fn read(&mut self, batch: &Batch) {
        for record in records(batch) {
            self.table.take(&self.partition.topic, &record);
        }
    }

    /// The log has refused records. The groups begin again with what it has, and so does the interval.
    pub fn refused(&mut self, from: Offset) {
        self.table.revert(from.0);
        self.rebalancing.clear();
        self.overdue.clear();
        self.timed_out.clear();
    }

    /// An unwritten deletion explains one later batch of tombstones, until it is withdrawn.
    pub fn deletion_ended(&mut self, group: Str, request: RequestId, ending: Ending) {
        let deletions = self.timed_out.entry(group).or_default();
        match ending {
            Ending::Unwritten => deletions.push_back(request),
            Ending::Withdrawn => deletions.retain(|it| *it != request),
        }
    }

    pub fn classic_record(&self, group: &Str) -> Option<GroupMetadataValue> {
        self.table.get(&Key::new(group, Item::Classic))
    }

    pub fn group_entered(&mut self, group: &Str, state: &str, at: Time) {
        if matches!(state, "PreparingRebalance" | "CompletingRebalance") {
            self.rebalancing.entry(group.clone()).or_insert(at);
        } else {
            self.rebalancing.remove(group);
        }
    }

    /// An offset without the id of its topic belongs to any topic of that name.
    pub fn topics_deleted(&mut self, topics: &[(Uuid, Str)]) {
        for StoredOffset { key, partition, bytes } in self.table.offsets() {
            let of = value::<OffsetCommitValue>(bytes).map_or(Uuid::ZERO, |offset| offset.topic_id);
            if topics.iter().any(|(id, name)| *name == partition.topic && (of.is_zero() || of == *id)) {
                self.deleted.insert(key.clone());
            }
        }
    }

    /// A rebalance that began at this very time may have begun after the coordinator decided.
    fn group(&self, name: &Str, at: Time) -> Group {
        Group::of(&self.table, name, self.rebalancing.get(name).is_some_and(|since| *since < at))
    }

    /// Takes a batch that the coordinator appends, and checks its tombstones.
    pub fn wrote(&mut self, (base, batch): (Offset, &Batch), step: &Step<'_>, tally: &mut Tally) -> Vec<Change> {
        let mut changes = Vec::new();
        let mut removed_groups = Vec::new();
        let mut deleted_late = SortedSet::new();
        for mut record in records(batch) {
            record.offset += base.0 - batch.header.base_offset.0;
            if !record.is_control
                && let Some(key) = Key::read(&self.partition.topic, &record)
            {
                self.changes(&key, &record, &mut changes);
                let missed = self.revocations.wrote(&self.table, &key, &record, step.now.mono);
                changes.extend(missed.map(|member| Change::MissedRevocation(key.name.clone(), member)));
                if matches!(key.item, Item::Offset(_)) {
                    self.overdue.remove(&key);
                } else {
                    let own = self.overdue.range(Key::new(&key.name, Item::Classic)..=Key::new(&key.name, Item::Other));
                    for key in Vec::from_iter(own.map(|(key, _)| key.clone())) {
                        self.overdue.remove(&key);
                    }
                }
                let mut early = self.early(&key, &record, step);
                let is_due = early == Some(None);
                if matches!(early, Some(Some(_))) {
                    if step.deletions.is_open(&step.fact.host, &key.name) {
                        early = Some(None);
                        changes.push(Change::DeletedOnRequest(key.name.clone()));
                    } else if self.timed_out.get(&key.name).is_some_and(|deletions| !deletions.is_empty()) {
                        early = Some(None);
                        deleted_late.insert(key.name.clone());
                    }
                }
                match (&key.item, early) {
                    (_, None) => {}
                    (Item::Classic | Item::Epoch, Some(early)) => removed_groups.push((key, early)),
                    (item, Some(early)) => {
                        if let (Item::Offset(partition), None) = (item, &early) {
                            let offset = self.table.get(&key).map_or(-1, |it: OffsetCommitValue| it.offset);
                            changes.push(Change::OffsetRemoved(key.name.clone(), partition.clone(), Offset(offset)));
                        }
                        if is_due {
                            if step.deletions.is_open(&step.fact.host, &key.name) {
                                instrument::sometimes!("expiry_during_deletion_request");
                            }
                            changes.push(Change::Expired(key.name.clone()));
                        }
                        self.check_removal(&key, early, step, tally);
                    }
                }
            }
            self.table.take(&self.partition.topic, &record);
        }
        for group in deleted_late {
            self.timed_out.entry(group).or_default().pop_front();
            tally.exempt(1, TIMED_OUT);
        }
        for (key, early) in removed_groups {
            changes.extend(early.is_none().then(|| Change::GroupRemoved(key.name.clone())));
            // A group that changes its protocol has the other kind of record in the same batch.
            if !self.group(&key.name, step.fact.at()).exists {
                self.check_removal(&key, early, step, tally);
            }
        }
        changes
    }

    fn changes(&self, key: &Key, record: &LogRecord, changes: &mut Vec<Change>) {
        const ONGOING: i8 = 1;
        if key.item != Item::Transaction {
            return changes.push(Change::Group(key.name.clone()));
        }
        changes.push(Change::Transaction(key.name.clone()));
        let before: Option<TransactionLogValue> = self.table.get(key);
        let was_open = before.as_ref().is_some_and(|before| before.transaction_status == ONGOING);
        if let Some(state) = record.value.as_ref().and_then(value).or(before) {
            let begins = state.transaction_status == ONGOING && !was_open;
            let producer = (state.producer_id, state.producer_epoch);
            changes.push(Change::Producer { id: key.name.clone(), producer, begins });
        }
    }

    /// For a record that makes something expire or deletes it on request: why it is not due, if it is not.
    fn early(&mut self, key: &Key, record: &LogRecord, step: &Step<'_>) -> Option<Option<String>> {
        if record.value.is_some() || self.deleted.remove(key) {
            return None;
        }
        let due = due(&self.table, &self.group(&key.name, step.fact.at()), key, self.lifetime_ms)?;
        let now_ms = step.now.wall.0.max(self.woke_ms);
        Some(match due {
            Due::At(due_ms) => (now_ms < due_ms)
                .then(|| format!("expiration was due {} ms later by the coordinator's clock", due_ms - now_ms)),
            Due::Stays(why) => Some(why.to_owned()),
        })
    }

    fn check_removal(&self, key: &Key, early: Option<String>, step: &Step<'_>, tally: &mut Tally) {
        tally.judged += 1;
        if let Some(why) = early {
            let rule = if key.item == Item::Transaction { ID_EARLY } else { EARLY };
            let violation = Violation::of(rule).naming(kind(key));
            tally.record_violation(|| {
                let mut violation = self.described(violation, key, step);
                let StampedFact { after, at_ns, host, .. } = step.fact;
                let text = format!("writes the tombstone of {}, but {why}", kind(key));
                violation.story.push(StoryLine { id: *after, at_ns: *at_ns, host: Arc::clone(host), text });
                violation.first_wrong = Some(*after);
                violation.with("but", why)
            });
        }
    }

    /// Looks once in an interval for what the coordinator should have removed. It may skip one look, since it may be
    /// held up, and it may not have written yet what it has just decided.
    pub fn look(&mut self, step: &Step<'_>, tally: &mut Tally) {
        self.earliest_ms = self.earliest_ms.min(step.now.wall.0);
        if !self.serves || step.now.mono < self.interval_ends {
            return;
        }
        self.interval_ends = step.now.mono + self.interval;
        let earliest_ms = std::mem::replace(&mut self.earliest_ms, step.now.wall.0);
        let before = std::mem::take(&mut self.overdue);
        let keys: Vec<&Key> = self.table.keys().collect();
        for keys in keys.chunk_by(|one, two| one.name == two.name) {
            let mut group = self.group(&keys[0].name, Time::NEVER);
            // A client that has got its id and has not joined with it yet keeps its group.
            let is_joined = step.requests.is_joining(&keys[0].name, step.fact.at());
            group.is_rebalancing |= is_joined && !keys.iter().any(|key| matches!(key.item, Item::Offset(_)));
            for &key in keys {
                let Some(due) = due(&self.table, &group, key, self.lifetime_ms) else { continue };
                tally.judged += 1;
                // As in Kafka, a transactional id does not change while its last record is not committed.
                let is_changing = key.item == Item::Transaction && self.table.offset(key) >= Some(step.high_watermark);
                if !is_changing && matches!(due, Due::At(due_ms) if due_ms <= earliest_ms) {
                    let intervals = before.get(key).map_or(1, |intervals| intervals.saturating_add(1));
                    self.overdue.insert(key.clone(), intervals);
                    if intervals == INTERVALS {
                        let violation = Violation::of(LATE).naming(kind(key));
                        let since = format!("for {} check intervals of {}ms", INTERVALS - 1, self.interval.as_millis());
                        tally.record_violation(|| self.described(violation, key, step).with("due", since));
                    }
                }
            }
        }
    }

    fn described(&self, violation: Violation, key: &Key, step: &Step<'_>) -> Violation {
        let violation = match &key.item {
            Item::Transaction => violation.with("transactional id", &*key.name),
            Item::Offset(partition) => violation.with("offset", format!("{partition} of group {}", key.name)),
            _ => violation.with("group", &*key.name),
        };
        let violation = violation
            .with("coordinator", format!("{} at {}", step.fact.host, Seconds(step.fact.at_ns)))
            .about_times([step.fact.at_ns]);
        Violation { at_ns: Some(step.fact.at_ns), partition: Some(self.partition.clone()), ..violation }
    }
}

/// The circumstances of a coordinator's step.
pub struct Step<'a> {
    pub fact: &'a StampedFact,
    pub now: Now,
    /// That of its replica.
    pub high_watermark: Offset,
    pub requests: &'a Requests,
    pub deletions: &'a Deletions,
}

const fn kind(key: &Key) -> &'static str {
    match key.item {
        Item::Transaction => "a transactional id",
        Item::Offset(_) => "a committed offset",
        _ => "a group",
    }
}
