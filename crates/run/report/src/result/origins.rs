//! Remembers which part of a reduced run gave each record its latency, so that an explanation uses the same part.

use std::ops::Range;

use collections::SortedMap;

use crate::measure::Latency;
use crate::measure::bottleneck::Bottleneck;
use crate::measure::samples::Path;

/// The origins of the latencies of all loads. Empty for a run without full-size windows.
#[derive(Clone, PartialEq, Eq, Debug, Default)]
pub struct LatencyOrigins {
    /// By the name of the producing load, and then by path.
    pub(crate) loads: SortedMap<String, SortedMap<Path, PathOrigins>>,
}

/// The origins of the latencies of one load on one path.
#[derive(Clone, PartialEq, Eq, Debug, Default)]
pub(crate) struct PathOrigins {
    /// From which scheduled send time on the records have the latencies of which window, in order of time. Records
    /// without a window keep their own latency. The first record of each phase has an entry.
    pub changes: Vec<(u64, Option<u16>)>,
    /// By the window's index.
    pub windows: Vec<Option<WindowLatency>>,
}

/// What a full-size window showed of one load.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct WindowLatency {
    /// See [`crate::WindowRow::state`].
    pub state: String,
    pub latency: Latency,
    pub bottleneck: Option<Bottleneck>,
}

impl LatencyOrigins {
    /// Whether a window replaced the latency of the record that `load` scheduled at `at_ns`. The waits of such a record
    /// are artifacts of the scale. With a `reader`, this is about the end-to-end latency.
    pub fn is_replaced(&self, load: &str, reader: Option<&str>, at_ns: u64) -> bool {
        let Some(origins) = self.get(load, reader) else { return false };
        let earlier = &origins.changes[..origins.changes.partition_point(|(from_ns, _)| *from_ns <= at_ns)];
        earlier.last().is_some_and(|(_, window)| window.is_some())
    }

    /// The windows that replaced the latencies of records that `load` scheduled in the `time` of a phase. Each comes
    /// with a part of that time for which it did, so a window may be listed several times.
    pub fn windows_within(
        &self,
        load: &str,
        reader: Option<&str>,
        time: &Range<u64>,
    ) -> Vec<(Range<u64>, &WindowLatency)> {
        let Some(origins) = self.get(load, reader) else { return Vec::new() };

        let mut windows = Vec::new();
        let mut end_ns = time.end;
        for (from_ns, index) in origins.changes.iter().rev().filter(|(from_ns, _)| time.contains(from_ns)) {
            let window = index.and_then(|index| origins.windows.get(usize::from(index))?.as_ref());
            windows.extend(window.map(|window| (*from_ns..end_ns, window)));
            end_ns = *from_ns;
        }
        windows.reverse();
        windows
    }

    fn get(&self, load: &str, reader: Option<&str>) -> Option<&PathOrigins> {
        let path = reader.map_or(Path::Produce, |reader| Path::Reader(reader.to_owned()));
        self.loads.get(load)?.get(&path)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_record_has_the_origin_of_the_last_change_before_it() {
        let window = |state: &str| WindowLatency { state: state.into(), latency: Latency::default(), bottleneck: None };
        let path = PathOrigins {
            changes: vec![(10, Some(0)), (20, None), (30, Some(1))],
            windows: vec![Some(window("before")), Some(window("after"))],
        };
        let mut origins = LatencyOrigins::default();
        origins.loads.entry("shop".to_owned()).or_default().insert(Path::Produce, path);

        assert_eq!([10, 19, 20, 35].map(|at_ns| origins.is_replaced("shop", None, at_ns)), [true, true, false, true]);
        assert!(!origins.is_replaced("shop", Some("billing"), 10) && !origins.is_replaced("other", None, 10));

        let states = |time| {
            let windows = origins.windows_within("shop", None, &time);
            Vec::from_iter(windows.into_iter().map(|(time, window)| (time, window.state.as_str())))
        };
        assert_eq!(states(10..40), [(10..20, "before"), (30..40, "after")]);
        assert!(states(20..30).is_empty());
    }
}
