//! When committed offsets may have expired: after their group was seen without members for `offsets.retention.minutes`.

use std::ops::Range;

use history::Run;
use protocol::topics::OFFSETS_TOPIC;

/// The times in which a group had no members.
fn absences(sizes: &[(u64, u32)]) -> Vec<Range<u64>> {
    let mut absences: Vec<Range<u64>> = Vec::new();
    for &(at_ns, members) in sizes {
        match absences.last_mut().filter(|last| last.end == u64::MAX) {
            Some(present) if members > 0 => present.end = at_ns,
            None if members == 0 => absences.push(at_ns..u64::MAX),
            _ => {}
        }
    }
    absences
}

/// Whether an offset whose commit was sent at `committed_ns` may have expired before `until_ns`. Its retention
/// counts from the commit, and in a classic group from the departure of the last member.
pub(crate) fn may_have_expired(run: &Run<'_>, group: &str, committed_ns: u64, until_ns: u64) -> bool {
    let Some(retention_ms) = run.setup.kept.get(OFFSETS_TOPIC).and_then(|kept| kept.ms) else { return false };
    let mut infos = run.history.loads.iter().filter_map(|load| load.group.as_ref());
    let is_modern = infos.any(|info| info.name == group && info.is_modern);
    let Some(facts) = run.group_facts.get(group) else { return false };
    absences(&facts.sizes).iter().any(|absence| {
        let since_ns = if is_modern { committed_ns } else { committed_ns.max(absence.start) };
        // Timestamps are whole milliseconds.
        let due_ns = since_ns.saturating_add(retention_ms.saturating_sub(1).saturating_mul(1_000_000));
        due_ns.max(absence.start) <= absence.end.min(until_ns).min(run.ended_ns)
    })
}
