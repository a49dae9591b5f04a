//! What a cleaning needs to know of a log.

use ::log::cleaning::{CleaningRules, Dirty, SegmentAge, dirty};
use protocol::{Offset, Timestamp};

use super::Log;
use crate::cleaning::CleaningPlan;
use crate::names::Mark;
use crate::rewrite::Source;
use crate::segment::Segment;

impl Log {
    /// The clean and the dirty part of the log. `cleaned` is the first dirty offset after the last cleaning, `stable`
    /// the last stable offset. Nothing that is not durable is cleaned.
    pub fn dirty(&self, cleaned: Option<Offset>, stable: Offset, now: Timestamp, rules: &CleaningRules) -> Dirty {
        self.dirty_below(cleaned, stable.min(self.recovery_point), now, rules)
    }

    /// Like [`Self::dirty`] for all records below `bound`, durable or not. Kafka's cleaner would take this part.
    pub fn dirty_below(&self, cleaned: Option<Offset>, bound: Offset, now: Timestamp, rules: &CleaningRules) -> Dirty {
        let age = |segment: &Segment| SegmentAge {
            base: segment.base,
            end: segment.end,
            size: segment.size,
            first: segment.first_timestamp(),
            newest: segment.time.largest().map_or(Timestamp::NONE, |newest| newest.timestamp),
        };
        let ages: Vec<_> = self.segments.iter().map(age).collect();
        dirty(&ages, cleaned, self.log_start_offset, bound, now, rules)
    }

    /// What a cleaning of the log up to the end of its dirty part must know.
    pub fn plan_cleaning(&self, dirty: &Dirty) -> CleaningPlan {
        let (_, finished) = self.segments.split_last().expect("there is a segment");
        let sources: Vec<_> = finished.iter().take_while(|it| it.end <= dirty.to).map(Source::of).collect();
        let start = sources.first().map_or(dirty.to, |first| first.sizes.base);
        CleaningPlan {
            keeps_markers: false,
            staging: self.staging(Mark::Cleaned),
            config: self.config.clone(),
            aborted: self.aborted.overlapping(start..dirty.to).copied().collect(),
            producers: self.producers.last(),
            epochs: self.epochs.clone(),
            from: dirty.from,
            sources,
        }
    }
}
