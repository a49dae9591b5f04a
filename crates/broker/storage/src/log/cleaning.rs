//! Determines the dirty part of a log, and plans its compaction.

use ::log::cleaning::{CleaningRules, Dirty, SegmentAge, dirty};
use protocol::{Offset, Timestamp};

use super::Log;
use crate::cleaning::CleaningPlan;
use crate::compaction_record::CompactionRecord;
use crate::names::Suffix;
use crate::rewrite::SourceSegment;
use crate::segment::Segment;

impl Log {
    /// What the previous process has recorded about its compactions, if the cleaner's checkpoint lists the log.
    pub const fn compaction_record(&self) -> Option<CompactionRecord> {
        self.compaction_record
    }

    /// Splits the log into its clean and its dirty part. `cleaned` is the first dirty offset after the previous
    /// compaction, and `stable` is the last stable offset. Records that are not durable yet are excluded.
    pub fn dirty(&self, cleaned: Option<Offset>, stable: Offset, now: Timestamp, rules: &CleaningRules) -> Dirty {
        // Compaction would turn a hole into an ordinary gap.
        let hole = self.segments.iter().find(|segment| segment.is_incomplete).map_or(stable, |segment| segment.base);
        self.dirty_below(cleaned, stable.min(hole).min(self.recovery_point), now, rules)
    }

    /// Like [`Self::dirty`], but includes all records below `bound` even if they are not durable, as Kafka's cleaner
    /// does.
    pub fn dirty_below(&self, cleaned: Option<Offset>, bound: Offset, now: Timestamp, rules: &CleaningRules) -> Dirty {
        let age = |segment: &Segment| SegmentAge {
            base: segment.base,
            end: segment.end,
            size: segment.size,
            first: segment.first_timestamp(),
            newest: segment.time_index.largest().map_or(Timestamp::NONE, |newest| newest.timestamp),
        };
        let ages: Vec<_> = self.segments.iter().map(age).collect();
        dirty(&ages, cleaned, self.log_start_offset, bound, now, rules)
    }

    /// Copies the state that a compaction up to the end of the dirty part needs.
    pub fn plan_cleaning(&self, dirty: &Dirty) -> CleaningPlan {
        let (_, closed) = self.segments.split_last().expect("there is a segment");
        let sources: Vec<_> = closed.iter().take_while(|it| it.end <= dirty.to).map(SourceSegment::of).collect();
        let start = sources.first().map_or(dirty.to, |first| first.sizes.base);
        CleaningPlan {
            keeps_markers: false,
            dropped_below: Offset::ZERO,
            staging: self.staging(Suffix::Cleaned),
            config: self.config.clone(),
            aborted: self.aborted.overlapping(start..dirty.to).copied().collect(),
            producers: self.producers.last(),
            epochs: self.epochs.clone(),
            from: dirty.from,
            sources,
        }
    }
}
