//! Records what clients were told to be committed.

use std::ops::RangeBounds;

use collections::SortedMap;
use protocol::run_time::Time;
use protocol::{LeaderEpoch, Offset};

/// By leader epoch: times and ends, both rising.
#[derive(Default, Debug)]
pub struct ReportedEnds(SortedMap<LeaderEpoch, Vec<(Time, Offset)>>);

/// An end that a leader has returned.
#[derive(Clone, Copy)]
pub(crate) struct ShownEnd {
    pub epoch: LeaderEpoch,
    pub at: Time,
    pub end: Offset,
}

impl ReportedEnds {
    /// A client is told that everything below `end` is committed.
    pub fn note(&mut self, epoch: LeaderEpoch, at_ns: u64, end: Offset) {
        let ends = self.0.entry(epoch).or_default();
        if ends.last().is_none_or(|(_, known)| *known < end) {
            ends.push((Time(at_ns), end));
        }
    }

    /// The highest end that leaders of these epochs had returned by this time.
    pub(crate) fn highest(&self, epochs: impl RangeBounds<LeaderEpoch>, by: Time) -> Option<ShownEnd> {
        let shown = self.0.range(epochs).filter_map(|(epoch, ends)| {
            let count = ends.partition_point(|(at, _)| *at <= by);
            ends[..count].last().map(|(at, end)| ShownEnd { epoch: *epoch, at: *at, end: *end })
        });
        shown.max_by_key(|it| it.end)
    }
}
