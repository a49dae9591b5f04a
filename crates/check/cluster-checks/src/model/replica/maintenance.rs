//! The state of a replica's background work since its log was opened: flushing, rolling, compaction and expiry.

use std::cell::Cell;
use std::time::Duration;

use collections::SortedMap;
use protocol::run_time::Time;
use protocol::{NodeId, Offset};
use runtime::Observation;
use runtime::observation::ReplicaRole;

/// An active segment with records, as state snapshots have shown it.
#[derive(Clone, Copy)]
pub struct ObservedSegment {
    /// The segment's file id, the settings version, the last truncation and the leader epoch. If one of them changes,
    /// the observation starts over.
    pub identity: [i64; 4],
    /// When a state snapshot first showed the segment with this identity.
    pub since: Time,
    /// Whether every append that began under earlier settings must have completed. The next three fields have the
    /// values of the state snapshot in which that became true.
    pub is_settled: bool,
    pub size: i64,
    /// The log end offset.
    pub end: Offset,
    /// An upper bound for the timestamp of the segment's first batch.
    pub first_ms: i64,
}

/// A period in which all state snapshots have shown a replica with the same settings.
#[derive(Clone, Copy)]
pub struct SettingsPeriod {
    /// The settings version, the leader epoch, the number of replicas and the clock state. If one of them changes, a
    /// new period begins.
    pub identity: [i64; 4],
    pub since: Time,
    /// Whether every request that began under earlier settings must have completed.
    pub is_settled: bool,
    /// Whether every compaction that began under earlier settings must have completed.
    pub has_ended_cleaning: bool,
}

/// What a replica has done that its settings must permit. Except for compaction, only a leader's actions count.
#[derive(Clone, Copy, Default)]
pub struct ReplicaActions {
    pub has_compacted: bool,
    /// Whether the log start offset has moved without a DeleteRecords request, which means by retention.
    pub has_deleted_without_request: bool,
    /// The size in bytes of the largest batch that the leader accepted.
    pub largest_batch: i64,
    /// The lowest `min.insync.replicas` that the leader used when it moved its high watermark.
    pub lowest_min_isr: Option<usize>,
}

pub struct Maintenance {
    /// Whether the replica has reported a role since the log was opened.
    pub has_role: bool,
    /// When the high watermark last moved.
    pub high_watermark_at: Time,
    /// The log is certainly durable below this offset.
    pub durable_end: Offset,
    /// The records from this offset on are certainly not flushed.
    pub unflushed_from: Offset,
    /// The size of a leader's committed ISR.
    pub isr_size: usize,
    pub maximal_isr: Vec<NodeId>,
    /// When the log was opened, or last truncated.
    pub truncated_at: Time,
    /// The target of the last truncation since the log was opened.
    pub truncated_to: Option<Offset>,
    /// The metadata offset that the process had applied at the last append.
    pub metadata_at_append: Offset,
    /// Whether the cleaner has marked the log as uncleanable.
    pub has_cleaner_given_up: bool,
    /// Whether the broker has found the log corrupt, and has not repaired it yet.
    pub is_corrupt: bool,
    /// When `is_corrupt` last changed, or a segment was last repaired.
    pub repaired_at: Time,
    /// When a fault last corrupted a file of the log, including a file that a repair is writing.
    pub damaged_at: Time,
    /// The end offset of the last compaction since the log was opened.
    pub compacted_to: Offset,
    /// The longest time that a compaction of this log may take, as of the last state snapshot.
    pub max_compaction_time: Cell<Option<Duration>>,
    /// The producers that the replica certainly knows, each with the last offset of its last batch.
    pub producers: SortedMap<i64, Offset>,
    /// The producers that expired while appends were in flight, each with the offset after those appends.
    expired: SortedMap<i64, Offset>,
    pub active_segment: Cell<Option<ObservedSegment>>,
    pub settings_period: Cell<Option<SettingsPeriod>>,
    pub actions: Cell<ReplicaActions>,
}

impl Maintenance {
    pub fn new(at: Time) -> Self {
        Self {
            has_role: false,
            high_watermark_at: at,
            durable_end: Offset::ZERO,
            unflushed_from: Offset::ZERO,
            isr_size: 0,
            maximal_isr: Vec::new(),
            truncated_at: at,
            truncated_to: None,
            metadata_at_append: Offset::NONE,
            has_cleaner_given_up: false,
            is_corrupt: false,
            repaired_at: Time::ZERO,
            damaged_at: Time::ZERO,
            compacted_to: Offset::ZERO,
            max_compaction_time: Cell::new(None),
            producers: SortedMap::new(),
            expired: SortedMap::new(),
            active_segment: Cell::new(None),
            settings_period: Cell::new(None),
            actions: Cell::default(),
        }
    }

    /// Applies an event of the replica. Its process has applied the metadata up to the offset `metadata`.
    pub fn observe(&mut self, what: &Observation, at: Time, metadata: Offset) {
        match what {
            Observation::LogOpened { end, producers, .. } => {
                *self = Self::new(at);
                self.durable_end = *end;
                self.unflushed_from = *end;
                self.producers = producers.iter().flatten().map(|producer| (producer.id, Offset::NONE)).collect();
            }
            Observation::ReplicaRole { .. } => self.has_role = true,
            Observation::LogCleaned { end, .. } => {
                self.compacted_to = *end;
                self.actions.get_mut().has_compacted = true;
            }
            Observation::Isr { committed, maximal, .. } => {
                self.isr_size = committed.len();
                self.maximal_isr.clone_from(maximal);
            }
            Observation::Appended { last, producer, .. } => {
                self.metadata_at_append = metadata;
                if let Some(producer) = producer
                    && self.expired.get(&producer.id).is_none_or(|next| last >= next)
                {
                    self.producers.insert(producer.id, *last);
                }
            }
            Observation::Truncating { to, .. } => {
                self.durable_end = self.durable_end.min(*to);
                self.truncated_at = at;
            }
            Observation::Truncated { to, .. } => {
                self.durable_end = self.durable_end.min(*to);
                self.unflushed_from = *to;
                self.truncated_at = at;
                self.truncated_to = Some(*to);
                self.producers.clear();
            }
            Observation::LogFlushed { end, .. } => {
                self.durable_end = *end;
                self.unflushed_from = self.unflushed_from.max(*end);
            }
            Observation::HighWatermark { role, min_isr, .. } => {
                self.high_watermark_at = at;
                if *role == ReplicaRole::Leader {
                    let least = &mut self.actions.get_mut().lowest_min_isr;
                    *least = Some(least.unwrap_or(usize::MAX).min(*min_isr as usize));
                }
            }
            _ => {}
        }
    }

    /// Records that a producer expired when the log's next offset was `next`. `end` is the end of the completed
    /// appends.
    pub(crate) fn expire_producer(&mut self, id: i64, next: Offset, end: Offset) {
        self.producers.remove(&id);
        if next > end {
            self.expired.insert(id, next);
        }
    }
}
