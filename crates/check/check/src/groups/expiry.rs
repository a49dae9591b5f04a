//! When offsets and groups have expired. A history that cannot know it may have the sizes of its groups instead: then
//! an expiry counts as observed when the group was without members for `offsets.retention.minutes`.

use std::ops::{Range, RangeInclusive};
use std::time::Duration;

use history::topics::named;
use history::{CommitOutcome, GroupAct, GroupStep, Run};
use protocol::TopicPartition;
use protocol::run_time::Time;
use protocol::topics::OFFSETS_TOPIC;

use crate::groups::steps::facts_of;
use crate::reason::reasons;

reasons! {
    /// Used by `commit-durable`, `exactly-once`. Covers a response without an offset, or a duplicate of a record. The
    /// coordinator must have written the tombstone of that offset after the commit, and `offsets-expire` must have
    /// found it due. Tested by `retention_counts_from_commit`, `offsets_expire_in_rebalance`,
    /// `memberless_offsets_never_expire`, `memberless_offsets_dropped` and `id_expires_from_start`.
    pub(crate) EXPIRED: ByDesign = "offset-expired", "the committed offset had expired";
}

/// The times in which a group had no members.
fn absences(sizes: &[(u64, u32)]) -> Vec<Range<Time>> {
    let mut absences: Vec<Range<Time>> = Vec::new();
    for &(at_ns, members) in sizes {
        match absences.last_mut().filter(|last| last.end == Time::NEVER) {
            Some(present) if members > 0 => present.end = Time(at_ns),
            None if members == 0 => absences.push(Time(at_ns)..Time::NEVER),
            _ => {}
        }
    }
    absences
}

/// Whether an absence outlasts the retention of an offset within a time that begins with its commit. The retention
/// counts from the commit, and in a classic group from the departure of the last member.
fn outlasts(run: &Run<'_>, group: &str, absence: &Range<Time>, time: &RangeInclusive<Time>) -> bool {
    let Some(retention_ms) = run.setup.kept.get(OFFSETS_TOPIC).and_then(|kept| kept.ms) else { return false };
    let mut infos = run.history.loads.iter().filter_map(|load| load.group.as_ref());
    let is_modern = infos.any(|info| info.name == group && info.is_modern);
    let since = if is_modern { *time.start() } else { absence.start.max(*time.start()) };
    // Timestamps are whole milliseconds.
    let due = since + Duration::from_millis(retention_ms.saturating_sub(1));
    due.max(absence.start) <= absence.end.min(*time.end()).min(Time(run.ended_ns))
}

/// Whether the offset of a partition expired within a time that begins when its commit was sent.
pub(crate) fn has_expired(run: &Run<'_>, group: &str, partition: &TopicPartition, time: &RangeInclusive<Time>) -> bool {
    let facts = facts_of(run, group);
    let expiries = facts.expired.get(&named(partition)).map_or(&[][..], Vec::as_slice);
    let next = expiries.get(expiries.partition_point(|(at_ns, _)| Time(*at_ns) < *time.start()));
    next.is_some_and(|(at_ns, _)| time.contains(&Time(*at_ns)))
        || absences(&facts.sizes).iter().any(|absence| outlasts(run, group, absence, time))
}

/// When a group expired. It does so when it has neither members nor offsets.
pub(crate) fn removals(run: &Run<'_>, group: &str, steps: &[&GroupStep]) -> Vec<Time> {
    let facts = facts_of(run, group);
    let has_no_offsets = |absence: &Range<Time>| {
        let before = &steps[..steps.partition_point(|step| Time(step.at_ns) <= absence.start)];
        let committed_at = before.iter().rev().find_map(|step| match step.what {
            GroupAct::Committed { sent_ns, outcome: CommitOutcome::Done, .. } => Some(Time(sent_ns)),
            _ => None,
        });
        committed_at.is_none_or(|committed_at| outlasts(run, group, absence, &(committed_at..=Time::NEVER)))
    };
    let inferred = absences(&facts.sizes).into_iter().filter(has_no_offsets).map(|absence| absence.start);
    inferred.chain(facts.removed.iter().copied().map(Time)).collect()
}
