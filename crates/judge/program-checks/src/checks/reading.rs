//! The records that a group has declared done: those from its first position to its committed offset.

use std::collections::BTreeMap;
use std::ops::Range;

use check::StoryLine;
use history::counted;
use report::GroupProtocol;

use crate::case::{Case, Effective, Stored};
use crate::model::fetches::Stretch;
use crate::model::groups::{Group, Share};
use crate::model::logs::LogId;
use crate::sheet::Sheet;
use crate::words::shown;

/// One partition in one group.
pub(crate) struct Reading<'a> {
    pub name: &'a str,
    pub group: &'a Group,
    pub log: LogId,
    /// From the first position to the committed offset.
    pub span: Range<i64>,
    /// Where the group began anew before its first commit, for want of a committed offset. Else the first position.
    pub reset_to: i64,
    /// The commits that were higher than all before.
    peaks: Vec<Effective<'a>>,
    /// What no member has fetched, in order.
    gaps: Vec<Range<i64>>,
    /// The visible records of the span, but for those that the cluster may have removed before they were read.
    pub records: Vec<Stored<'a>>,
}

impl<'a> Reading<'a> {
    /// The first commit past an offset of the span.
    pub fn passing(&self, offset: i64) -> Effective<'a> {
        self.peaks[self.peaks.partition_point(|(_, commit)| commit.offset <= offset)]
    }

    pub fn gap_with(&self, offset: i64) -> Option<&Range<i64>> {
        self.gaps.get(self.gaps.partition_point(|gap| gap.end <= offset)).filter(|gap| gap.contains(&offset))
    }

    /// What ended the process that had committed past an offset, and who read on.
    pub fn sequel(
        &self,
        case: Case<'_>,
        (at_ns, commit): Effective<'_>,
        offset: i64,
    ) -> impl Iterator<Item = StoryLine> {
        let end = commit.committer.as_ref().and_then(|it| case.instances.end_of(it.by));
        end.into_iter().chain(self.goes_on(case, at_ns, offset))
    }

    /// The first time after `at_ns` at which a process began to read above an offset.
    pub fn goes_on(&self, case: Case<'_>, at_ns: u64, offset: i64) -> Option<StoryLine> {
        let mut later = case.fetches.all.get(&(case.index, self.log))?.between(at_ns, u64::MAX);
        let next = later.find(|stretch| stretch.offsets.start > offset)?;
        Some(case.by(next.at_ns, next.by, format!("goes on at {}", next.offsets.start)))
    }
}

pub(crate) fn readings<'a>(case: Case<'a>, sheet: &mut Sheet) -> Vec<Reading<'a>> {
    let mut readings = Vec::new();
    for (name, group) in case.traffic.groups.of(case.index) {
        for (log, share) in group.shares.iter().filter(|(_, share)| !share.commits.is_empty()) {
            if group.has_others {
                sheet.unjudged("skipped", format!("the group {} has members that are no programs", shown(name)));
            } else if let Some(loser) = case.has_lost(*log).then(|| case.logs[*log].name()).or_else(|| case.loser(&[]))
            {
                sheet.unjudged("skipped", format!("{loser} has lost committed records"));
            } else {
                readings.extend(reading(case, sheet, (name, group), *log, share));
            }
        }
    }
    readings
}

/// `None` if the group has no commit of its own, or if it has only set offsets without reading.
fn reading<'a>(
    case: Case<'a>,
    sheet: &mut Sheet,
    (name, group): (&'a str, &'a Group),
    log: LogId,
    share: &'a Share,
) -> Option<Reading<'a>> {
    let all = case.effective(share);
    // The group begins anew when its offset is deleted, or set by an administrator.
    let is_break = |(_, commit): &Effective<'_>| {
        let is_own = commit
            .committer
            .as_ref()
            .is_some_and(|it| it.member.is_some() || it.is_transactional || group.protocol == GroupProtocol::Manual);
        commit.offset < 0 || !is_own
    };
    let commits = all.rsplit(is_break).find(|commits| !commits.is_empty())?;
    let ((first_ns, first), (_, last)) = (commits[0], commits[commits.len() - 1]);
    let fetched = group.programs.iter().filter_map(|program| case.traffic.fetches.all.get(&(*program, log)));
    let mut stretches: Vec<&Stretch> = fetched.flat_map(|fetched| &fetched.stretches).collect();
    stretches.sort_by_key(|stretch| stretch.at_ns);
    let earliest = *stretches.first()?;
    // A consumer may seek before its first commit, so what it has fetched elsewhere does not count.
    let leads_to = |it: &&&Stretch| it.at_ns <= first_ns && (it.offsets.start..=it.offsets.end).contains(&first.offset);
    let reset_to = stretches.iter().filter(leads_to).map(|stretch| stretch.offsets.start).max().unwrap_or(first.offset);
    let was_reset =
        commits.len() == all.len() && share.unset_ns.iter().any(|it| (earliest.at_ns..first_ns).contains(it));
    let span = if was_reset { earliest.offsets.start.min(reset_to) } else { reset_to }..last.offset;
    let mut peaks: Vec<Effective<'a>> = Vec::new();
    for commit in commits {
        peaks.extend(peaks.last().is_none_or(|(_, peak)| peak.offset < commit.1.offset).then_some(*commit));
    }
    let gaps = gaps(&mut stretches, &span);
    let mut reading = Reading { name, group, log, span, reset_to, peaks, gaps, records: Vec::new() };
    reading.records = owed(case, sheet, &reading);
    Some(reading)
}

fn gaps(stretches: &mut [&Stretch], span: &Range<i64>) -> Vec<Range<i64>> {
    stretches.sort_by_key(|stretch| stretch.offsets.start);
    let (mut gaps, mut next) = (Vec::new(), span.start);
    for Range { start, end } in stretches.iter().map(|it| it.offsets.clone()).chain(std::iter::once(span.end..span.end))
    {
        gaps.extend(Some(next..start.min(span.end)).filter(|gap| !gap.is_empty()));
        next = next.max(end);
    }
    gaps
}

fn owed<'a>(case: Case<'a>, sheet: &mut Sheet, reading: &Reading<'a>) -> Vec<Stored<'a>> {
    let log = &case.traffic.logs[reading.log];
    let keyed = case.visible(reading.log).filter(|_| log.cleaned > 0);
    let last_of_key: BTreeMap<_, _> = keyed.map(|record| (case.records[record.id].key, record.offset)).collect();
    let (mut owed, mut overtaken) = (Vec::new(), 0);
    for record in case.visible(reading.log).filter(|record| reading.span.contains(&record.offset)) {
        let digest = &case.records[record.id];
        // Once the start of the log has passed a consumer, `auto.offset.reset` says where it goes on.
        let is_passed = |gap: &Range<i64>| gap.start < log.start_at(reading.passing(record.offset).0);
        if reading.gap_with(record.offset).is_some_and(is_passed) {
            overtaken += 1;
        } else if record.offset >= log.cleaned || digest.value.is_some() && last_of_key[&digest.key] == record.offset {
            owed.push(record);
        }
    }
    if overtaken > 0 {
        sheet.warn(format!(
            "the group {} never got {} of {}: retention or DeleteRecords moved the start of the log past it",
            shown(reading.name),
            counted(overtaken, "record"),
            log.name()
        ));
    }
    owed
}
