//! When committed offsets may have expired: after their group was seen without members for `offsets.retention.minutes`.

use std::collections::BTreeMap;
use std::ops::Range;

use runtime::Observation;

use crate::checker::groups::steps::OFFSETS_TOPIC;
use crate::checker::run_end::RunEnd;
use crate::event::Stamped;

/// The times in which each group had no members, as its coordinators reported them.
#[derive(Default, Debug)]
pub struct Absences(BTreeMap<String, Vec<Range<u64>>>);

impl Absences {
    pub fn observe(&mut self, event: &Stamped) {
        let Observation::GroupState { group, members, .. } = &event.what else { return };
        let absences = self.0.entry(group.to_string()).or_default();
        match absences.last_mut().filter(|last| last.end == u64::MAX) {
            Some(present) if *members > 0 => present.end = event.at_ns,
            None if *members == 0 => absences.push(event.at_ns..u64::MAX),
            _ => {}
        }
    }

    /// Whether an offset whose commit was sent at `committed_ns` may have expired before `until_ns`. Its retention
    /// counts from the commit, and in a classic group from the departure of the last member.
    pub fn may_have_expired(&self, run: &RunEnd, group: &str, committed_ns: u64, until_ns: u64) -> bool {
        let Some(retention_ms) = run.setup.kept.get(OFFSETS_TOPIC).and_then(|kept| kept.ms) else { return false };
        let mut infos = run.history.loads.iter().filter_map(|load| load.group.as_ref());
        let is_modern = infos.any(|info| info.name == group && info.is_modern);
        self.0.get(group).into_iter().flatten().any(|absence| {
            let since_ns = if is_modern { committed_ns } else { committed_ns.max(absence.start) };
            // Timestamps are whole milliseconds.
            let due_ns = since_ns.saturating_add(retention_ms.saturating_sub(1).saturating_mul(1_000_000));
            due_ns.max(absence.start) <= absence.end.min(until_ns).min(run.ended_ns)
        })
    }
}
