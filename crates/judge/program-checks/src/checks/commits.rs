//! `foreign-commit` and `skipped`: a commit moves the offset of another member back, or passes what nobody fetched.

use history::counted;

use crate::case::Case;
use crate::checks::reading::Reading;
use crate::sheet::Sheet;
use crate::words::{Accusation, line, offsets, share, shown};

pub(crate) const CURE_OF_RESET: &str =
    "Set auto.offset.reset=earliest: without a committed offset, `latest` passes over what has come meanwhile.";
pub(crate) const CURE_OF_SEEK: &str = "Go on at the committed offset, and commit only the offset behind the last \
     record that was handled. If it seeks forward on purpose, allow `skipped` in [expect].";

pub(crate) fn foreign(case: Case<'_>, sheet: &mut Sheet) {
    let (mut judged, mut harmless, mut harmful) = (0, 0, Vec::new());
    for (name, group) in case.traffic.groups.of(case.index) {
        sheet.count("refused commits", group.refused_commits as usize);
        for (log, share) in &group.shares {
            let commits = case.effective(share);
            for (at, commit) in commits.iter().enumerate() {
                let own = commit.1.committer.as_ref().filter(|it| it.by.program == case.index && it.member.is_some());
                judged += usize::from(own.is_some());
                let Some(owner) = own.and_then(|committer| committer.other_owner.as_deref()) else { continue };
                // A client may send a commit late. That does harm only if the new owner has come further.
                let overwritten = commits[..at].last().filter(|(_, before)| {
                    let is_owners = before.committer.as_ref().is_none_or(|it| it.member == Some(owner.member));
                    is_owners && before.offset > commit.1.offset
                });
                match overwritten {
                    Some(before) => harmful.push((name, *log, owner, *before, *commit)),
                    None => harmless += 1,
                }
            }
        }
    }
    sheet.judged("foreign-commit", judged);
    let Some((name, log, owner, before, commit)) = harmful.iter().min_by_key(|(.., (at_ns, _))| at_ns) else {
        if harmless > 0 {
            let commits = counted(harmless, "commit");
            sheet.warn(format!("it made {commits} for partitions of other members; none moved an offset back"));
        }
        return;
    };
    let (partition, wrong) = (case.logs[*log].name(), case.commit_line(*commit, *log, ", which it does not own"));
    let claim = format!(
        "{} moved the offset of {partition} back from {} to {} while {} owned it",
        wrong.host, before.1.offset, commit.1.offset, owner.host
    );
    let story = vec![
        line(owner.since_ns, &owner.host, format!("is assigned {partition} in the group {}", shown(name))),
        line(before.0, &owner.host, format!("commits {}", before.1.offset)),
        wrong,
    ];
    let accusation = Accusation { claim, count: harmful.len(), at_ns: commit.0, story: case.with_incidents(story) };
    let cure = "Forget the offsets of a partition when it is revoked or lost, and commit only for assigned partitions.";
    sheet.accuse("foreign-commit", accusation.cure(cure));
}

pub(crate) fn skipped(case: Case<'_>, sheet: &mut Sheet, readings: &[Reading<'_>]) {
    let (mut judged, mut skipped) = (0, Vec::new());
    for reading in readings {
        for record in &reading.records {
            let commit = reading.passing(record.offset);
            if commit.1.committer.as_ref().is_some_and(|it| it.by.program == case.index) {
                judged += 1;
                skipped.extend(reading.gap_with(record.offset).map(|gap| (commit, reading, record, gap)));
            }
        }
    }
    sheet.judged("skipped", judged);
    let Some((commit, reading, record, gap)) = skipped.iter().min_by_key(|((at_ns, _), ..)| at_ns) else { return };
    let claim = format!(
        "the group {} of {} skipped {}, the first is {}",
        shown(reading.name),
        case.name(),
        share(skipped.len(), judged, "record"),
        case.place(record)
    );
    let never = format!("; nobody has fetched {}", offsets(gap.start, gap.end - 1));
    let mut story = vec![case.commit_line(*commit, reading.log, &never)];
    story.extend(reading.goes_on(case, record.write.at_ns, record.offset));
    let accusation = Accusation { claim, count: skipped.len(), at_ns: commit.0, story: case.with_incidents(story) };
    if record.offset < reading.reset_to {
        sheet.accuse("skipped", accusation.cure(CURE_OF_RESET));
    } else {
        sheet.accuse("skipped", accusation.cure(CURE_OF_SEEK));
    }
}
