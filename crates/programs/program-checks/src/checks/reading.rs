//! Collects the records that a consumer group has declared as processed: those from its first position up to its
//! committed offset.

use std::ops::Range;

use collections::{SortedMap, StableSort};
use history_checks::StoryLine;
use protocol::run_time::Time;
use report::GroupProtocol;
use wording::counted;

use crate::findings::Findings;
use crate::model::fetches::FetchedRange;
use crate::model::groups::{Group, Share};
use crate::model::logs::LogId;
use crate::subject::Subject;
use crate::view::{Effective, ProgramView, StoredRecord};
use crate::words::shown;

/// The progress of one consumer group in one partition.
pub(crate) struct Reading<'a> {
    /// The name of the group.
    pub name: &'a str,
    pub group: &'a Group,
    pub log: LogId,
    /// The offsets from the group's first position up to its committed offset.
    pub span: Range<i64>,
    /// If the group reset its position before its first commit, because it had no committed offset, the offset at which
    /// it resumed. Otherwise its first position.
    pub reset_to: i64,
    /// The commits whose offset was higher than that of all earlier commits.
    peaks: Vec<Effective<'a>>,
    /// The offsets of `span` that no member has fetched, in ascending order.
    gaps: Vec<Range<i64>>,
    /// The visible records in `span`, except those that the cluster may have removed before they were read.
    pub records: Vec<StoredRecord<'a>>,
}

impl<'a> Reading<'a> {
    /// The first commit that moved past this offset, which must be in `span`.
    pub fn passing(&self, offset: i64) -> Effective<'a> {
        assert!(offset < self.span.end, "a commit has passed the offset");
        self.peaks[self.peaks.partition_point(|commit| commit.offset <= offset)]
    }

    /// Whether only this program uses the group, and it is the group in which the program reads its inputs.
    pub fn is_exclusive_to(&self, subject: &Subject) -> bool {
        self.group.programs.len() == 1 && subject.group.as_ref().is_none_or(|group| group == self.name)
    }

    /// The range of unfetched offsets that contains this offset, if no member fetched the offset.
    pub fn gap_with(&self, offset: i64) -> Option<&Range<i64>> {
        self.gaps.get(self.gaps.partition_point(|gap| gap.end <= offset)).filter(|gap| gap.contains(&offset))
    }

    /// The lines of a failure timeline for what happened after a commit past `offset`: the end of the committing
    /// process, and the next process that resumed above the offset.
    pub fn what_followed(
        &self,
        view: ProgramView<'_>,
        commit: Effective<'_>,
        offset: i64,
    ) -> impl Iterator<Item = StoryLine> {
        let end = commit.committer.and_then(|it| view.instances.end_of(it.by));
        end.into_iter().chain(self.goes_on(view, commit.at, offset))
    }

    /// The line of a failure timeline for the first process that started to fetch above `offset` after the time `at`.
    pub fn goes_on(&self, view: ProgramView<'_>, at: Time, offset: i64) -> Option<StoryLine> {
        let mut later = view.fetched(self.log)?.between(at, Time::NEVER);
        let next = later.find(|stretch| stretch.offsets.start > offset)?;
        Some(view.by(next.at, next.by, format!("resumes at {}", next.offsets.start)))
    }
}

/// Collects the progress of the program's groups in each partition. Partitions that cannot be checked are noted in
/// `findings`.
pub(crate) fn readings<'a>(view: ProgramView<'a>, findings: &mut Findings) -> Vec<Reading<'a>> {
    let mut readings = Vec::new();
    for (name, group) in view.traffic.groups.of(view.index) {
        for (log, share) in &group.shares {
            if share.commits.is_empty() {
                continue;
            }
            if group.has_others {
                findings.unchecked(
                    "skipped",
                    format!("the group {} has members other than the programs under test", shown(name)),
                );
            } else if view.has_lost(*log) {
                findings.unchecked("skipped", format!("{} has lost committed records", view.logs[*log].name()));
            } else if let Some(lossy_partition) = view.lossy_partition(&[]) {
                findings.unchecked("skipped", format!("{lossy_partition} has lost committed records"));
            } else {
                readings.extend(reading(view, findings, (name, group), *log, share));
            }
        }
    }
    readings
}

/// Whether this commit restarts the group's progress, because it deletes the offset or an administrator made it.
fn starts_over(group: &Group, commit: &Effective<'_>) -> bool {
    let Some(committer) = commit.committer else { return true };
    let is_own = committer.member.is_some() || committer.is_transactional || group.protocol == GroupProtocol::Manual;
    commit.offset < 0 || !is_own
}

/// Collects the progress of one group in one partition. Returns `None` if the group's members made no commit, or never
/// fetched the partition.
fn reading<'a>(
    view: ProgramView<'a>,
    findings: &mut Findings,
    (name, group): (&'a str, &'a Group),
    log: LogId,
    share: &'a Share,
) -> Option<Reading<'a>> {
    let all = view.effective(share);
    let commits = all.rsplit(|commit| starts_over(group, commit)).find(|commits| !commits.is_empty())?;
    let first = commits[0];
    let last = commits[commits.len() - 1];

    let mut stretches: Vec<&FetchedRange> = Vec::new();
    for program in &group.programs {
        if let Some(fetched) = view.traffic.fetches.all.get(&(*program, log)) {
            stretches.extend(&fetched.stretches);
        }
    }
    stretches.stable_sort_by_key(|stretch| stretch.at);
    let earliest = *stretches.first()?;

    // A consumer may seek before its first commit. So start at the fetched range that led to that commit, and ignore
    // the others.
    let mut reached_from = None;
    for FetchedRange { at, offsets, .. } in &stretches {
        if *at <= first.at && (offsets.start..=offsets.end).contains(&first.offset) {
            reached_from = reached_from.max(Some(offsets.start));
        }
    }
    let reset_to = reached_from.unwrap_or(first.offset);
    let was_reset = commits.len() == all.len() && share.unset_at.iter().any(|it| (earliest.at..first.at).contains(it));
    let span = if was_reset { earliest.offsets.start.min(reset_to) } else { reset_to }..last.offset;

    let mut peaks: Vec<Effective<'a>> = Vec::new();
    for commit in commits {
        if peaks.last().is_none_or(|peak| peak.offset < commit.offset) {
            peaks.push(*commit);
        }
    }
    assert!(peaks.last().is_some_and(|peak| peak.offset >= span.end), "a commit passes each offset of the span");
    let gaps = gaps(&mut stretches, &span);
    let mut reading = Reading { name, group, log, span, reset_to, peaks, gaps, records: Vec::new() };
    reading.records = required(view, findings, &reading);
    Some(reading)
}

/// The parts of `span` that none of the fetched ranges covers.
fn gaps(stretches: &mut [&FetchedRange], span: &Range<i64>) -> Vec<Range<i64>> {
    stretches.stable_sort_by_key(|stretch| stretch.offsets.start);
    let mut gaps = Vec::new();
    let mut next = span.start;
    for FetchedRange { offsets, .. } in stretches.iter() {
        let gap = next..offsets.start.min(span.end);
        if !gap.is_empty() {
            gaps.push(gap);
        }
        next = next.max(offsets.end);
    }
    if next < span.end {
        gaps.push(next..span.end);
    }
    gaps
}

/// The records of the span that the group must have received. Records that retention, DeleteRecords or compaction may
/// have removed first are left out.
fn required<'a>(view: ProgramView<'a>, findings: &mut Findings, reading: &Reading<'a>) -> Vec<StoredRecord<'a>> {
    let log = &view.traffic.logs[reading.log];
    let mut last_of_key = SortedMap::new();
    if log.cleaned > 0 {
        for record in view.visible(reading.log) {
            last_of_key.insert(view.records[record.id].key, record.offset);
        }
    }
    let mut required = Vec::new();
    let mut deleted_before_read = 0;
    for record in view.visible(reading.log).filter(|record| reading.span.contains(&record.offset)) {
        let digest = &view.records[record.id];
        // If the log start offset has moved past a consumer, `auto.offset.reset` decides where the consumer resumes.
        let commit = reading.passing(record.offset);
        let log_start = log.start_at(commit.at);
        let is_skipped = reading.gap_with(record.offset).is_some_and(|gap| gap.start < log_start);
        // An earlier process may have fetched the record without processing it.
        let is_out_of_reach = || {
            let mut stretches = view.fetched(reading.log).into_iter().flat_map(|fetched| &fetched.stretches);
            !stretches.any(|it| Some(it.by) == commit.committer.map(|it| it.by) && it.offsets.contains(&record.offset))
        };
        if is_skipped || record.offset < log_start && is_out_of_reach() {
            deleted_before_read += 1;
        } else if record.offset >= log.cleaned || digest.value.is_some() && last_of_key[&digest.key] == record.offset {
            required.push(record);
        }
    }
    // The case `expired-offset` deletes records on purpose.
    if !view.program().cases.is_empty() {
        findings.count("inputs that were deleted before they were read", deleted_before_read);
    } else if deleted_before_read > 0 {
        findings.warn(format!(
            "the group {} never received {} of {}: retention or DeleteRecords removed them first",
            shown(reading.name),
            counted(deleted_before_read, "record"),
            log.name()
        ));
    }
    required
}
