//! Which part of a log can be cleaned, and whether it is worth it (Kafka: `LogCleanerManager`).

use instrument::inject;
use protocol::{Offset, Timestamp};

/// When a log is cleaned.
#[derive(Clone, Copy, PartialEq, Debug)]
pub struct CleaningRules {
    /// `min.compaction.lag.ms`: how long a record stays at least.
    pub min_lag_ms: i64,
    /// `max.compaction.lag.ms`: after how long a record is cleaned whatever the dirty share is.
    pub max_lag_ms: i64,
    /// `min.cleanable.dirty.ratio`: from which dirty share on a log is cleaned.
    pub min_dirty_ratio: f64,
    /// `delete.retention.ms`: how long tombstones stay after they have become clean.
    pub delete_retention_ms: i64,
}

impl Default for CleaningRules {
    fn default() -> Self {
        Self { min_lag_ms: 0, max_lag_ms: i64::MAX, min_dirty_ratio: 0.5, delete_retention_ms: 86_400_000 }
    }
}

/// What decides about the cleaning of a segment.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct SegmentAge {
    pub base: Offset,
    /// The base offset of the next segment.
    pub end: Offset,
    pub size: u64,
    /// The timestamp of its first batch; [`Timestamp::NONE`] without one.
    pub first: Timestamp,
    /// The largest timestamp of its records; [`Timestamp::NONE`] without one.
    pub newest: Timestamp,
}

/// The parts of a log, as a cleaning sees them.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct Dirty {
    /// The first dirty offset.
    pub from: Offset,
    /// The first offset that must not be cleaned, where a segment begins.
    pub to: Offset,
    /// The size of the segments that begin below `from`.
    pub clean_bytes: u64,
    /// The size of the segments with offsets between `from` and `to`.
    pub dirty_bytes: u64,
    /// For how long the oldest dirty record has been due by `max.compaction.lag.ms`; 0 if none is.
    pub overdue_ms: i64,
}

impl Dirty {
    /// The dirty share of what can be cleaned.
    pub fn ratio(&self) -> f64 {
        let total = self.clean_bytes + self.dirty_bytes;
        if total == 0 { 0.0 } else { self.dirty_bytes as f64 / total as f64 }
    }

    /// Whether the log should be cleaned now.
    pub fn is_due(&self, rules: &CleaningRules) -> bool {
        self.dirty_bytes > 0 && (self.overdue_ms > 0 || self.ratio() > rules.min_dirty_ratio)
    }
}

/// The parts of a log. `segments` are all of its segments, in order; the last one is never cleaned. `cleaned` is the
/// first dirty offset after the last cleaning. Nothing is cleaned from `bound` on: the last stable offset, below which
/// everything is committed and decided, or the recovery point, if that is lower. A record must be durable before an
/// older one of the same key goes.
pub fn dirty(
    segments: &[SegmentAge],
    cleaned: Option<Offset>,
    log_start: Offset,
    bound: Offset,
    now: Timestamp,
    rules: &CleaningRules,
) -> Dirty {
    let (active, finished) = segments.split_last().expect("a log has a segment");
    // The log was cut or removed below or above the place that the last cleaning had reached.
    let from = cleaned.filter(|cleaned| (log_start..=active.end).contains(cleaned)).unwrap_or(log_start);
    inject!(cleaner_start_in_active, assert!(from <= active.base, "the dirty part ends before it begins"));
    inject!(cleaned_offset_below_start if cleaned.is_some(), {
        assert!(cleaned >= Some(segments[0].base), "the dirty part begins before the first segment");
    });
    let later = || finished.iter().filter(|segment| segment.end > from);
    let is_young = |segment: &&SegmentAge| segment.newest.0 > now.0.saturating_sub(rules.min_lag_ms);
    let young = if rules.min_lag_ms > 0 { later().find(is_young) } else { None };
    let bound = young.map_or(bound, |young| bound.min(young.base));
    let whole = finished.iter().take_while(|segment| segment.end <= bound);
    let to = whole.last().map_or(segments[0].base, |last| last.end).max(from);
    let sum = |which: &dyn Fn(&SegmentAge) -> bool| -> u64 {
        finished.iter().filter(|segment| which(segment)).map(|segment| segment.size).sum()
    };
    let oldest = later().map(|segment| segment.first.0).filter(|first| *first > 0).min();
    let due = now.0.saturating_sub(rules.max_lag_ms.max(0));
    Dirty {
        from,
        to,
        clean_bytes: sum(&|segment| segment.base < from),
        dirty_bytes: sum(&|segment| segment.end > from && segment.end <= to),
        overdue_ms: oldest.map_or(0, |oldest| due.saturating_sub(oldest).max(0)),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const NOW: Timestamp = Timestamp(1_000_000);

    /// Segments of ten offsets and 100 bytes, with the ages of their newest records.
    fn segments(ages: &[i64]) -> Vec<SegmentAge> {
        let segment = |(number, age): (usize, &i64)| SegmentAge {
            base: Offset(10 * number as i64),
            end: Offset(10 * number as i64 + 10),
            size: 100,
            first: Timestamp(NOW.0 - age - 5),
            newest: Timestamp(NOW.0 - age),
        };
        ages.iter().enumerate().map(segment).collect()
    }

    fn parts(ages: &[i64], cleaned: Option<i64>, bound: i64, rules: CleaningRules) -> Dirty {
        dirty(&segments(ages), cleaned.map(Offset), Offset(0), Offset(bound), NOW, &rules)
    }

    fn range(dirty: Dirty) -> (i64, i64) {
        (dirty.from.0, dirty.to.0)
    }

    #[test]
    fn only_finished_segments_below_the_bound_are_cleaned() {
        let rules = CleaningRules::default();
        let of = |cleaned, bound| range(parts(&[9, 8, 7, 6], cleaned, bound, rules));
        assert_eq!(of(None, 40), (0, 30), "not the last one");
        assert_eq!(of(None, 29), (0, 20), "a segment that reaches above the high watermark stays whole");
        assert_eq!(of(Some(15), 40), (15, 30), "the last cleaning had no room for more keys");
        assert_eq!(of(Some(20), 15), (20, 20), "the bound went back");
        assert_eq!(of(Some(41), 40), (0, 30), "the log was cut below what was clean");
        assert_eq!(of(None, 0), (0, 0));
    }

    #[test]
    fn young_records_are_left_alone() {
        let rules = CleaningRules { min_lag_ms: 100, ..CleaningRules::default() };
        assert_eq!(range(parts(&[900, 99, 900, 0], None, 40, rules)), (0, 10));
        assert_eq!(range(parts(&[900, 100, 900, 0], None, 40, rules)), (0, 30));
        assert_eq!(range(parts(&[99, 900, 900, 0], Some(10), 40, rules)), (10, 30), "clean ones do not count");
    }

    #[test]
    fn a_log_is_cleaned_for_its_dirty_share_or_its_age() {
        let rules = CleaningRules { min_dirty_ratio: 0.5, max_lag_ms: 500, ..CleaningRules::default() };
        let due = |ages: &[i64], cleaned| parts(ages, Some(cleaned), 99, rules).is_due(&rules);
        assert!(due(&[9, 9, 9, 0], 10), "two thirds are dirty");
        assert!(!due(&[9, 9, 0], 10), "a half is not more than a half");
        assert!(!due(&[9, 9, 9, 0], 30), "nothing is dirty");
        assert!(due(&[900, 496, 0], 10), "its first record is older than 500 ms");
        assert!(!due(&[900, 495, 0], 10), "the older ones are clean");
        assert!(!parts(&[900, 900, 0], Some(10), 99, CleaningRules::default()).is_due(&CleaningRules::default()));
    }

    #[test]
    fn a_log_that_begins_later_is_dirty_from_there() {
        let rules = CleaningRules::default();
        let found = dirty(&segments(&[9, 9, 9]), Some(Offset(3)), Offset(12), Offset(30), NOW, &rules);
        assert_eq!((range(found), found.clean_bytes, found.dirty_bytes), ((12, 20), 200, 100));
    }
}
