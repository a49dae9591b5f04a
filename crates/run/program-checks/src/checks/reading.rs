//! The records that a group has declared done: those from its first position to its committed offset.

use std::ops::Range;

use check::StoryLine;
use collections::{SortedMap, StableSort};
use history::counted;
use protocol::run_time::Time;
use report::GroupProtocol;

use crate::findings::Findings;
use crate::model::fetches::FetchedRange;
use crate::model::groups::{Group, Share};
use crate::model::logs::LogId;
use crate::subject::Subject;
use crate::view::{Effective, ProgramView, StoredRecord};
use crate::words::shown;

/// One partition in one group.
pub(crate) struct Reading<'a> {
    pub name: &'a str,
    pub group: &'a Group,
    pub log: LogId,
    /// From the first position to the committed offset.
    pub span: Range<i64>,
    /// Where the group started over before its first commit, for want of a committed offset. Else the first position.
    pub reset_to: i64,
    /// The commits that were higher than all before.
    peaks: Vec<Effective<'a>>,
    /// What no member has fetched, in order.
    gaps: Vec<Range<i64>>,
    /// The visible records of the span, but for those that the cluster may have removed before they were read.
    pub records: Vec<StoredRecord<'a>>,
}

impl<'a> Reading<'a> {
    /// The first commit past an offset of the span.
    pub fn passing(&self, offset: i64) -> Effective<'a> {
        assert!(offset < self.span.end, "a commit has passed the offset");
        self.peaks[self.peaks.partition_point(|commit| commit.offset <= offset)]
    }

    /// Whether the group is the program's alone, and the one in which it reads its inputs.
    pub fn is_exclusive_to(&self, subject: &Subject) -> bool {
        self.group.programs.len() == 1 && subject.group.as_ref().is_none_or(|group| group == self.name)
    }

    pub fn gap_with(&self, offset: i64) -> Option<&Range<i64>> {
        self.gaps.get(self.gaps.partition_point(|gap| gap.end <= offset)).filter(|gap| gap.contains(&offset))
    }

    /// What ended the process that had committed past an offset, and who read on.
    pub fn what_followed(
        &self,
        view: ProgramView<'_>,
        commit: Effective<'_>,
        offset: i64,
    ) -> impl Iterator<Item = StoryLine> {
        let end = commit.committer.and_then(|it| view.instances.end_of(it.by));
        end.into_iter().chain(self.goes_on(view, commit.at, offset))
    }

    /// The first time after `at` at which a process began to read above an offset.
    pub fn goes_on(&self, view: ProgramView<'_>, at: Time, offset: i64) -> Option<StoryLine> {
        let mut later = view.fetched(self.log)?.between(at, Time::NEVER);
        let next = later.find(|stretch| stretch.offsets.start > offset)?;
        Some(view.by(next.at, next.by, format!("resumes at {}", next.offsets.start)))
    }
}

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

/// The group starts over when its offset is deleted, or set by an administrator.
fn starts_over(group: &Group, commit: &Effective<'_>) -> bool {
    let Some(committer) = commit.committer else { return true };
    let is_own = committer.member.is_some() || committer.is_transactional || group.protocol == GroupProtocol::Manual;
    commit.offset < 0 || !is_own
}

/// `None` if the group has no commit of its own, or if it has only set offsets without reading.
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
    // A consumer may seek before its first commit, so what it has fetched elsewhere does not count.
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

fn required<'a>(view: ProgramView<'a>, findings: &mut Findings, reading: &Reading<'a>) -> Vec<StoredRecord<'a>> {
    let log = &view.traffic.logs[reading.log];
    let mut last_of_key = SortedMap::new();
    if log.cleaned > 0 {
        for record in view.visible(reading.log) {
            last_of_key.insert(view.records[record.id].key, record.offset);
        }
    }
    let mut required = Vec::new();
    let mut overtaken = 0;
    for record in view.visible(reading.log).filter(|record| reading.span.contains(&record.offset)) {
        let digest = &view.records[record.id];
        // Once the start of the log has passed a consumer, `auto.offset.reset` says where it goes on.
        if let Some(gap) = reading.gap_with(record.offset)
            && gap.start < log.start_at(reading.passing(record.offset).at)
        {
            overtaken += 1;
        } else if record.offset >= log.cleaned || digest.value.is_some() && last_of_key[&digest.key] == record.offset {
            required.push(record);
        }
    }
    if overtaken > 0 {
        findings.warn(format!(
            "the group {} never received {} of {}: retention or DeleteRecords removed them first",
            shown(reading.name),
            counted(overtaken, "record"),
            log.name()
        ));
    }
    required
}
