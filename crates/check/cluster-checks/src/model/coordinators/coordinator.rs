//! One coordinator, and the checks of its expirations (C-GRP-EXP for groups, C-TXN-EXP for transactional ids).
//!
//! The model replays the records that the coordinator reads and writes. Each tombstone for an offset, a group or a
//! transactional id needs a reason: the item was due to expire by the host's wall clock, its topic was deleted, or a
//! request deleted it. Conversely, an item that is due must be removed within a few check intervals.

use std::collections::VecDeque;
use std::sync::Arc;
use std::time::Duration;

use collections::{SortedMap, SortedSet};
use history::Seconds;
use history_checks::Tag;
use history_checks::{StoryLine, Tally, Violation};
use protocol::batch::Batch;
use protocol::messages::{GroupMetadataValue, OffsetCommitValue, TransactionLogValue};
use protocol::run_time::Time;
use protocol::{GroupState, Monotonic, Now, Offset, Str, TopicPartition, Uuid};

use crate::disk::coordinator_log::{LogRecord, read_batch_records};
use crate::event::StampedFact;
use crate::model::coordinators::codes::transaction_status::ONGOING;
use crate::model::coordinators::deletions::{DeletionOutcome, Deletions, RequestId};
use crate::model::coordinators::expiration::{Expiration, GroupExpiryState, expiration_of};
use crate::model::coordinators::requests::CoordinatorRequests;
use crate::model::coordinators::revocations::Revocations;
use crate::model::coordinators::table::{CoordinatorKey, KeyItem, RecordTable, StoredOffset, decode_value};

history_checks::rules! {
    EARLY = "offsets-expire/early", "{} expired too early", tags: [Critical, DataLoss];
    LATE = "offsets-expire/late", "{} did not expire when it was due", also_in: ["ids-expire"];
    ID_EARLY = "ids-expire/early", "{} expired too early";
}

history_checks::reasons! {
    /// Used by `offsets-expire`. Covers one batch of tombstones that are not due. This coordinator, in this epoch, must
    /// have answered the delete request with COORDINATOR_NOT_AVAILABLE, or the client must have closed the connection.
    /// No tombstone may have been written for that request before. Any other response to the request ends the
    /// exemption.
    TIMED_OUT: ByDesign = "deletion-timed-out", "a delete request timed out before its tombstones were written";
}

/// An item is overdue if it was due at the end of this many consecutive check intervals.
const OVERDUE_INTERVALS: u8 = 4;

/// An effect of a record that a coordinator has written.
pub enum RecordEffect {
    /// Any record of this group.
    Group(Str),
    /// Any record of this transactional id.
    Transaction(Str),
    /// The group's committed offset for this partition was removed for a valid reason.
    OffsetRemoved(Str, TopicPartition, Offset),
    /// The group was removed for a valid reason.
    GroupRemoved(Str),
    /// A tombstone of this group was not due, but a delete request that has no response yet asks for it.
    DeletedOnRequest(Str),
    /// This group has removed this member, which had not revoked its partitions within its rebalance timeout.
    MissedRevocation(Str, Str),
    /// An offset of this group, or this transactional id, was due and has expired.
    Expired(Str),
    /// The transactional id `id` has this producer id and epoch. `begins` tells whether the record begins a
    /// transaction.
    Producer { id: Str, producer: (i64, i16), begins: bool },
}

/// Whether a tombstone is justified by expiration or by a delete request.
enum Removal {
    /// The item was due to expire.
    Due,
    /// The item was not due, but a request deletes it.
    Requested,
    /// The item was not due, for this reason.
    Early(String),
}

/// One coordinator of one partition, from the first read of its log until it resigns.
pub struct Coordinator {
    partition: TopicPartition,
    /// How long an unused offset or transactional id is retained.
    lifetime_ms: i64,
    /// How often the coordinator looks for expired items.
    interval: Duration,
    table: RecordTable,
    /// Whether the coordinator has finished loading.
    pub is_serving: bool,
    /// The classic groups in a rebalance, and since when.
    rebalancing: SortedMap<Str, Time>,
    revocations: Revocations,
    /// The committed offsets whose topics the coordinator knows to be deleted.
    offsets_of_deleted_topics: SortedSet<CoordinatorKey>,
    /// By group: the delete requests that timed out here before their tombstones were written, oldest first.
    timed_out_deletions: SortedMap<Str, VecDeque<RequestId>>,
    /// The coordinator's wall clock when its timer last woke it, which is when it decides what to remove.
    pub woke_at_ms: i64,
    /// The earliest time that the wall clock has shown in the current check interval.
    earliest_ms: i64,
    interval_ends_at: Monotonic,
    /// For each key that is due: at the end of how many consecutive intervals it was due.
    overdue: SortedMap<CoordinatorKey, u8>,
}

/// Reads the records of a batch, up to the first record that is malformed.
pub(super) fn read_records(batch: &Batch) -> Vec<LogRecord> {
    let mut records = Vec::new();
    read_batch_records(&batch.bytes.clone().into_contiguous(), &mut records);
    records
}

impl Coordinator {
    pub fn new(partition: TopicPartition, lifetime: Duration, interval: Duration, now: Monotonic) -> Self {
        Self {
            partition,
            lifetime_ms: i64::try_from(lifetime.as_millis()).unwrap_or(i64::MAX),
            interval,
            table: RecordTable::default(),
            is_serving: false,
            rebalancing: SortedMap::new(),
            revocations: Revocations::new(now),
            offsets_of_deleted_topics: SortedSet::new(),
            timed_out_deletions: SortedMap::new(),
            woke_at_ms: i64::MIN,
            earliest_ms: i64::MAX,
            interval_ends_at: Monotonic::default(),
            overdue: SortedMap::new(),
        }
    }

    pub(crate) fn load_batch(&mut self, batch: &Batch) {
        for record in read_records(batch) {
            self.table.apply(&self.partition.topic, &record);
        }
    }

    /// Undoes the records from `from` on, which the log has rejected. The coordinator restarts its groups from what the
    /// log has, so rebalances, overdue counts and timed-out deletions are forgotten.
    pub(crate) fn revert_from(&mut self, from: Offset) {
        self.table.revert(from.0);
        self.rebalancing.clear();
        self.overdue.clear();
        self.timed_out_deletions.clear();
    }

    /// Records how a delete request ended. A request whose tombstones are still unwritten explains one later batch of
    /// tombstones, unless a response withdraws it.
    pub(crate) fn record_deletion_end(&mut self, group: Str, request: RequestId, ending: DeletionOutcome) {
        let deletions = self.timed_out_deletions.entry(group).or_default();
        match ending {
            DeletionOutcome::Unwritten => deletions.push_back(request),
            DeletionOutcome::Withdrawn => deletions.retain(|it| *it != request),
        }
    }

    pub(crate) fn classic_record(&self, group: &Str) -> Option<GroupMetadataValue> {
        self.table.get(&CoordinatorKey::new(group, KeyItem::ClassicGroup))
    }

    pub(crate) fn record_group_state(&mut self, group: &Str, state: GroupState, at: Time) {
        if matches!(state, GroupState::PreparingRebalance | GroupState::CompletingRebalance) {
            self.rebalancing.entry(group.clone()).or_insert(at);
        } else {
            self.rebalancing.remove(group);
        }
    }

    /// Records which committed offsets belong to these deleted topics. An offset without a topic id belongs to any
    /// topic of its name.
    pub(crate) fn record_deleted_topics(&mut self, topics: &[(Uuid, Str)]) {
        for StoredOffset { key, partition, bytes } in self.table.offsets() {
            let topic_id = decode_value::<OffsetCommitValue>(bytes).map_or(Uuid::ZERO, |offset| offset.topic_id);
            if topics.iter().any(|(id, name)| *name == partition.topic && (topic_id.is_zero() || topic_id == *id)) {
                self.offsets_of_deleted_topics.insert(key.clone());
            }
        }
    }

    /// The expiration state of a group at a time. A rebalance that began in that very instant does not count, because
    /// it may have begun after the coordinator's decision.
    fn group(&self, name: &Str, at: Time) -> GroupExpiryState {
        GroupExpiryState::from_table(&self.table, name, self.rebalancing.get(name).is_some_and(|since| *since < at))
    }

    /// Applies a batch that the coordinator appends at the offset `base`, and checks the batch's tombstones.
    pub(crate) fn apply_written_batch(
        &mut self,
        (base, batch): (Offset, &Batch),
        step: &StepContext<'_>,
        tally: &mut Tally,
    ) -> Vec<RecordEffect> {
        let mut changes = Vec::new();
        let mut removed_groups = Vec::new();
        let mut deleted_late = SortedSet::new();
        for mut record in read_records(batch) {
            record.offset += base.0 - batch.header.base_offset.0;
            if !record.is_control
                && let Some(key) = CoordinatorKey::parse(&self.partition.topic, &record)
            {
                self.add_basic_changes(&key, &record, &mut changes);
                let missed = self.revocations.observe_record(&self.table, &key, &record, step.now.mono);
                changes.extend(missed.map(|member| RecordEffect::MissedRevocation(key.name.clone(), member)));
                self.reset_overdue(&key);

                if let Some(mut removal) = self.classify_tombstone(&key, &record, step) {
                    // A delete request justifies a tombstone that is not due, even if the request has timed out.
                    if matches!(removal, Removal::Early(_)) {
                        if step.deletions.expects_tombstones(&step.fact.host, &key.name) {
                            removal = Removal::Requested;
                            changes.push(RecordEffect::DeletedOnRequest(key.name.clone()));
                        } else if self.timed_out_deletions.get(&key.name).is_some_and(|deletions| !deletions.is_empty())
                        {
                            removal = Removal::Requested;
                            deleted_late.insert(key.name.clone());
                        }
                    }

                    if matches!(key.item, KeyItem::ClassicGroup | KeyItem::GroupEpoch) {
                        removed_groups.push((key, removal));
                    } else {
                        self.add_removal_changes(&key, &removal, step, &mut changes);
                        self.check_removal(&key, removal, step, tally);
                    }
                }
            }
            self.table.apply(&self.partition.topic, &record);
        }

        for group in deleted_late {
            self.timed_out_deletions.entry(group).or_default().pop_front();
            tally.exempt(1, TIMED_OUT);
        }

        // A group's tombstone is checked only after the whole batch: a group that changes its protocol gets a tombstone
        // and a record of the other kind in the same batch, and still exists.
        for (key, removal) in removed_groups {
            if !matches!(removal, Removal::Early(_)) {
                changes.push(RecordEffect::GroupRemoved(key.name.clone()));
            }
            if !self.group(&key.name, step.fact.at()).exists {
                self.check_removal(&key, removal, step, tally);
            }
        }
        changes
    }

    /// Adds the changes that any record has: its group, or its transactional id and producer.
    fn add_basic_changes(&self, key: &CoordinatorKey, record: &LogRecord, changes: &mut Vec<RecordEffect>) {
        if key.item != KeyItem::Transaction {
            return changes.push(RecordEffect::Group(key.name.clone()));
        }
        changes.push(RecordEffect::Transaction(key.name.clone()));
        let before: Option<TransactionLogValue> = self.table.get(key);
        let was_open = before.as_ref().is_some_and(|before| before.transaction_status == ONGOING);
        if let Some(state) = record.value.as_ref().and_then(decode_value).or(before) {
            let begins = state.transaction_status == ONGOING && !was_open;
            let producer = (state.producer_id, state.producer_epoch);
            changes.push(RecordEffect::Producer { id: key.name.clone(), producer, begins });
        }
    }

    /// Adds the changes of a tombstone for a committed offset or a transactional id.
    fn add_removal_changes(
        &self,
        key: &CoordinatorKey,
        removal: &Removal,
        step: &StepContext<'_>,
        changes: &mut Vec<RecordEffect>,
    ) {
        if let (KeyItem::Offset(partition), Removal::Due | Removal::Requested) = (&key.item, removal) {
            let offset = self.table.get(key).map_or(-1, |it: OffsetCommitValue| it.offset);
            changes.push(RecordEffect::OffsetRemoved(key.name.clone(), partition.clone(), Offset(offset)));
        }
        if matches!(removal, Removal::Due) {
            if step.deletions.expects_tombstones(&step.fact.host, &key.name) {
                instrument::sometimes!("expiry_during_deletion_request");
            }
            changes.push(RecordEffect::Expired(key.name.clone()));
        }
    }

    /// Restarts the overdue counts that a new record affects. An offset affects only itself; any other record affects
    /// all keys of its group or transactional id.
    fn reset_overdue(&mut self, key: &CoordinatorKey) {
        if matches!(key.item, KeyItem::Offset(_)) {
            self.overdue.remove(key);
            return;
        }
        let of_name = self.overdue.range(
            CoordinatorKey::new(&key.name, KeyItem::ClassicGroup)..=CoordinatorKey::new(&key.name, KeyItem::Other),
        );
        for key in Vec::from_iter(of_name.map(|(key, _)| key.clone())) {
            self.overdue.remove(&key);
        }
    }

    /// Decides whether a tombstone is due or early. Returns `None` if the record needs no check: it is not a tombstone,
    /// its topic was deleted, or its key does not expire.
    fn classify_tombstone(
        &mut self,
        key: &CoordinatorKey,
        record: &LogRecord,
        step: &StepContext<'_>,
    ) -> Option<Removal> {
        if record.value.is_some() || self.offsets_of_deleted_topics.remove(key) {
            return None;
        }
        let due = expiration_of(&self.table, &self.group(&key.name, step.fact.at()), key, self.lifetime_ms)?;
        let now_ms = step.now.wall.0.max(self.woke_at_ms);
        Some(match due {
            Expiration::At(due_ms) if due_ms <= now_ms => Removal::Due,
            Expiration::At(due_ms) => {
                Removal::Early(format!("expiration was due {} ms later by the coordinator's clock", due_ms - now_ms))
            }
            Expiration::Retained(why) => Removal::Early(why.to_owned()),
        })
    }

    fn check_removal(&self, key: &CoordinatorKey, removal: Removal, step: &StepContext<'_>, tally: &mut Tally) {
        tally.checked += 1;
        let Removal::Early(why) = removal else { return };

        let rule = if key.item == KeyItem::Transaction { ID_EARLY } else { EARLY };
        let violation = Violation::of(rule).naming(describe_kind(key));
        tally.record_violation(|| {
            let mut violation = self.add_evidence(violation, key, step);
            let StampedFact { after, at_ns, host, .. } = step.fact;
            let text = format!("writes the tombstone of {}, but {why}", describe_kind(key));
            violation.story.push(StoryLine { id: *after, at_ns: *at_ns, host: Arc::clone(host), text });
            violation.first_wrong = Some(*after);
            violation.with("but", why)
        });
    }

    /// Looks for items that the coordinator should have removed, once in each check interval. An item must be due in
    /// several consecutive intervals, because the coordinator may be delayed, or may not yet have written what it has
    /// just decided.
    pub(crate) fn check_overdue(&mut self, step: &StepContext<'_>, tally: &mut Tally) {
        self.earliest_ms = self.earliest_ms.min(step.now.wall.0);
        if !self.is_serving || step.now.mono < self.interval_ends_at {
            return;
        }
        self.interval_ends_at = step.now.mono + self.interval;
        let earliest_ms = std::mem::replace(&mut self.earliest_ms, step.now.wall.0);
        let previously_overdue = std::mem::take(&mut self.overdue);

        let keys: Vec<&CoordinatorKey> = self.table.keys().collect();
        for keys in keys.chunk_by(|one, two| one.name == two.name) {
            let mut group = self.group(&keys[0].name, Time::NEVER);
            // A client that has got its member id, and has not joined with it yet, keeps its group from expiring.
            let is_joining = step.requests.is_joining(&keys[0].name, step.fact.at());
            group.is_rebalancing |= is_joining && !keys.iter().any(|key| matches!(key.item, KeyItem::Offset(_)));

            for &key in keys {
                let Some(due) = expiration_of(&self.table, &group, key, self.lifetime_ms) else { continue };
                tally.checked += 1;
                // As in Kafka, a transactional id does not change while its last record is not committed.
                let is_changing =
                    key.item == KeyItem::Transaction && self.table.offset(key) >= Some(step.high_watermark);
                if !is_changing && matches!(due, Expiration::At(due_ms) if due_ms <= earliest_ms) {
                    let intervals = previously_overdue.get(key).map_or(1, |intervals| intervals.saturating_add(1));
                    self.overdue.insert(key.clone(), intervals);
                    if intervals == OVERDUE_INTERVALS {
                        let violation = Violation::of(LATE).naming(describe_kind(key));
                        let since =
                            format!("for {} check intervals of {}ms", OVERDUE_INTERVALS - 1, self.interval.as_millis());
                        tally.record_violation(|| self.add_evidence(violation, key, step).with("due", since));
                    }
                }
            }
        }
    }

    fn add_evidence(&self, violation: Violation, key: &CoordinatorKey, step: &StepContext<'_>) -> Violation {
        let violation = match &key.item {
            KeyItem::Transaction => violation.about_transactional_id(&key.name).with("transactional id", &*key.name),
            KeyItem::Offset(partition) => {
                violation.tagged(Tag::Offsets).with("offset", format!("{partition} of group {}", key.name))
            }
            _ => violation.about_group(&key.name).with("group", &*key.name),
        };
        let violation = violation
            .with("coordinator", format!("{} at {}", step.fact.host, Seconds(step.fact.at_ns)))
            .about_times([step.fact.at_ns]);
        Violation { at_ns: Some(step.fact.at_ns), partition: Some(self.partition.clone()), ..violation }
    }
}

/// What the checks need to know about the moment of a coordinator's step.
pub struct StepContext<'a> {
    pub fact: &'a StampedFact,
    pub now: Now,
    /// The high watermark of the coordinator's replica.
    pub high_watermark: Offset,
    pub requests: &'a CoordinatorRequests,
    pub deletions: &'a Deletions,
}

const fn describe_kind(key: &CoordinatorKey) -> &'static str {
    match key.item {
        KeyItem::Transaction => "a transactional id",
        KeyItem::Offset(_) => "a committed offset",
        _ => "a group",
    }
}
