//! How far the wall clocks of some hosts have moved against true time.

use collections::{SortedMap, StableSort};
use history::hosts::node_id;
use protocol::NodeId;
use protocol::run_time::{Time, nanos};

/// From `at` on a clock is `ahead_ns` ahead, and gains `drift_ppm`.
#[derive(Clone, Copy, Default)]
pub struct Setting {
    pub at: Time,
    pub ahead_ns: i64,
    pub drift_ppm: i64,
}

#[derive(Default)]
pub struct WallClocks(SortedMap<NodeId, Vec<Setting>>);

impl WallClocks {
    pub fn set(&mut self, host: &str, setting: Setting) {
        self.0.entry(node_id(host)).or_default().push(setting);
    }

    /// Whether a reading of one of these clocks was `by_ns` further ahead than an earlier reading of one of them, or
    /// further behind if that is negative. Each node comes with the time in which its clock may have been read.
    pub fn have_moved(&self, nodes: impl Iterator<Item = (NodeId, (Time, Time))>, by_ns: i64) -> bool {
        let mut errors: Vec<_> = nodes.flat_map(|(node, during)| self.errors(node, during)).collect();
        errors.stable_sort_by_key(|(at, _)| *at);
        let mut least = i128::MAX;
        errors.into_iter().map(|(_, error)| error * i128::from(by_ns.signum())).any(|error| {
            least = least.min(error);
            error - least >= i128::from(by_ns).abs().max(1)
        })
    }

    /// The time and the clock's error at both ends of each setting, in order.
    fn errors(&self, node: NodeId, (from, to): (Time, Time)) -> Vec<(Time, i128)> {
        let settings = || self.0.get(&node).into_iter().flatten().copied();
        let ends = settings().map(|next| next.at).chain([Time::NEVER]);
        let mut errors = Vec::new();
        for (it, ends_at) in std::iter::once(Setting::default()).chain(settings()).zip(ends) {
            let gained = |at: Time| i128::from(nanos(at - it.at)) * i128::from(it.drift_ppm) / 1_000_000;
            let first = it.at.max(from);
            let last = ends_at.min(to);
            if first <= last {
                errors.extend([first, last].map(|at| (at, i128::from(it.ahead_ns) + gained(at))));
            }
        }
        errors
    }
}
