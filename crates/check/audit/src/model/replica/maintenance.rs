//! The state of a replica's background work since its log was opened: flushing, rolling, compaction and expiry.

use std::cell::Cell;
use std::time::Duration;

use collections::SortedMap;
use protocol::run_time::Time;
use protocol::{NodeId, Offset};
use runtime::Observation;
use runtime::observation::ReplicaRole;

/// An active segment with records, as a state snapshot has shown it.
#[derive(Clone, Copy)]
pub struct SeenSegment {
    /// Its file, and all else whose change lets the observation begin again.
    pub identity: [i64; 4],
    /// When it was first seen.
    pub since: Time,
    /// Whether no append with other settings can be under way. The next three are as they were then.
    pub is_settled: bool,
    pub size: i64,
    /// The end of the log.
    pub end: Offset,
    /// Its first batch has no larger timestamp.
    pub first_ms: i64,
}

/// Since when the state snapshots have shown a replica with the same settings.
#[derive(Clone, Copy)]
pub struct Watched {
    /// The settings, and all else whose change lets the observation begin again.
    pub identity: [i64; 4],
    pub since: Time,
    /// Whether no request with other settings can be under way.
    pub is_settled: bool,
    /// The same for a compaction.
    pub has_ended_cleaning: bool,
}

/// What a replica has done that its settings must allow. All but the first are acts of a leader.
#[derive(Clone, Copy, Default)]
pub struct Acts {
    pub has_compacted: bool,
    pub has_deleted_unasked: bool,
    /// In bytes.
    pub largest_batch: i64,
    pub least_min_isr: Option<usize>,
}

pub struct Maintenance {
    /// Whether the replica has reported a role since the log was opened.
    pub has_role: bool,
    /// When the high watermark last moved.
    pub high_watermark_at: Time,
    /// The log is certainly durable below.
    pub durable: Offset,
    /// The records from here on are certainly not flushed.
    pub unflushed: Offset,
    /// The size of a leader's committed ISR.
    pub in_sync: usize,
    pub maximal_isr: Vec<NodeId>,
    /// When it was opened, or last cut.
    pub cut_at: Time,
    /// Where it was last cut since it was opened.
    pub cut_to: Option<Offset>,
    /// The offset of the metadata that its process had at the last append.
    pub metadata_at_append: Offset,
    pub has_cleaner_given_up: bool,
    /// Whether its broker has found the log corrupt, and has not repaired it yet.
    pub is_corrupt: bool,
    /// When that last changed, or a segment was last repaired.
    pub repaired_at: Time,
    /// When a fault last changed one of its files, which may be those that a repair is writing.
    pub damaged_at: Time,
    /// Where its last compaction ended, since it was opened.
    pub cleaned_to: Offset,
    /// The longest time that its compaction takes, as of the last state snapshot.
    pub cleaning: Cell<Option<Duration>>,
    /// The producers that it certainly knows, each with the last offset of its last batch.
    pub producers: SortedMap<i64, Offset>,
    /// Producers that expired while appends were under way, with the offset behind these.
    expired: SortedMap<i64, Offset>,
    pub active: Cell<Option<SeenSegment>>,
    pub watched: Cell<Option<Watched>>,
    pub acts: Cell<Acts>,
}

impl Maintenance {
    pub fn new(at: Time) -> Self {
        Self {
            has_role: false,
            high_watermark_at: at,
            durable: Offset::ZERO,
            unflushed: Offset::ZERO,
            in_sync: 0,
            maximal_isr: Vec::new(),
            cut_at: at,
            cut_to: None,
            metadata_at_append: Offset::NONE,
            has_cleaner_given_up: false,
            is_corrupt: false,
            repaired_at: Time::ZERO,
            damaged_at: Time::ZERO,
            cleaned_to: Offset::ZERO,
            cleaning: Cell::new(None),
            producers: SortedMap::new(),
            expired: SortedMap::new(),
            active: Cell::new(None),
            watched: Cell::new(None),
            acts: Cell::default(),
        }
    }

    /// `metadata` is the offset up to which its process has applied them.
    pub fn observe(&mut self, what: &Observation, at: Time, metadata: Offset) {
        match what {
            Observation::LogOpened { end, producers, .. } => {
                *self = Self::new(at);
                self.durable = *end;
                self.unflushed = *end;
                self.producers = producers.iter().map(|producer| (producer.id, Offset::NONE)).collect();
            }
            Observation::ReplicaRole { .. } => self.has_role = true,
            Observation::LogCleaned { end, .. } => {
                self.cleaned_to = *end;
                self.acts.get_mut().has_compacted = true;
            }
            Observation::Isr { committed, maximal, .. } => {
                self.in_sync = committed.len();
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
                self.durable = self.durable.min(*to);
                self.cut_at = at;
            }
            Observation::Truncated { to, .. } => {
                self.durable = self.durable.min(*to);
                self.unflushed = *to;
                self.cut_at = at;
                self.cut_to = Some(*to);
                self.producers.clear();
            }
            Observation::LogFlushed { end, .. } => {
                self.durable = *end;
                self.unflushed = self.unflushed.max(*end);
            }
            Observation::HighWatermark { role, min_isr, .. } => {
                self.high_watermark_at = at;
                if *role == ReplicaRole::Leader {
                    let least = &mut self.acts.get_mut().least_min_isr;
                    *least = Some(least.unwrap_or(usize::MAX).min(*min_isr as usize));
                }
            }
            _ => {}
        }
    }

    /// `end` is the end of the completed appends.
    pub fn expire_producer(&mut self, id: i64, next: Offset, end: Offset) {
        self.producers.remove(&id);
        if next > end {
            self.expired.insert(id, next);
        }
    }
}
