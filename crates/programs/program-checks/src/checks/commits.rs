//! Checks a program's offset commits.
//!
//! - `foreign-commit`: a commit rewinds the offset of a partition that another member owns.
//! - `skipped`: a commit moves past records that no member has fetched.

use std::ops::Range;

use history_checks::Rule;
use wording::counted;

use crate::checks::positions::{restart_around, retained};
use crate::checks::reading::Reading;
use crate::findings::Findings;
use crate::model::groups::Owner;
use crate::model::logs::LogId;
use crate::view::{Effective, ProgramView, StoredRecord};
use crate::words::{Evidence, line, offsets, share, shown};

history_checks::rules! {
    OFFSET_RESET = "skipped/offset-reset",
        "Set auto.offset.reset=earliest. Without a committed offset, `latest` skips the records that are already in \
         the partition.", tags: [DataLoss], also_in: ["input-lost"];
    SEEK = "skipped/seek",
        "Resume from the committed offset, and commit only the offset after the last processed record. If the program \
         seeks forward on purpose, allow `skipped` in [expect].", tags: [DataLoss], also_in: ["input-lost"];
    REVOKED_PARTITION = "foreign-commit/revoked-partition",
        "Discard a partition's pending offsets when it is revoked or lost, and commit only for assigned partitions.";
}

/// A commit that rewound the offset which the partition's current owner had committed.
struct Overwrite<'a> {
    group: &'a str,
    log: LogId,
    owner: &'a Owner,
    before: Effective<'a>,
    commit: Effective<'a>,
}

/// A record that no member fetched, and the commit that moved past it.
struct Skip<'a> {
    commit: Effective<'a>,
    reading: &'a Reading<'a>,
    record: &'a StoredRecord<'a>,
    gap: &'a Range<i64>,
}

/// Runs `foreign-commit`.
pub(crate) fn foreign(view: ProgramView<'_>, findings: &mut Findings) {
    let mut checked = 0;
    let mut harmless = 0;
    let mut harmful = Vec::new();
    for (name, group) in view.traffic.groups.of(view.index) {
        findings.count("refused commits", group.refused_commits as usize);
        for (log, share) in &group.shares {
            let commits = view.effective(share);
            for (at, commit) in commits.iter().enumerate() {
                let Some(committer) = commit.committer else { continue };
                if committer.by.program != view.index || committer.member.is_none() {
                    continue;
                }
                checked += 1;
                let Some(owner) = committer.other_owner.as_deref() else { continue };
                // A client may commit after it has lost the partition. That is harmful only if the new owner has
                // already committed a higher offset.
                if let Some(before) = commits[..at].last()
                    && before.committer.is_none_or(|it| it.member == Some(owner.member))
                    && before.offset > commit.offset
                {
                    harmful.push(Overwrite { group: name, log: *log, owner, before: *before, commit: *commit });
                } else {
                    harmless += 1;
                }
            }
        }
    }

    findings.count_checked("foreign-commit", checked);
    let Some(Overwrite { group: name, log, owner, before, commit }) = harmful.iter().min_by_key(|it| it.commit.at)
    else {
        if harmless > 0 {
            let commits = counted(harmless, "commit");
            findings.warn(format!(
                "the program made {commits} for partitions assigned to other members; none moved an offset back"
            ));
        }
        return;
    };
    let partition = view.logs[*log].name();
    let wrong = view.commit_line(*commit, *log, ", which it does not own");
    let claim = format!(
        "{} moved the offset of {partition} back from {} to {} while {} owned it",
        wrong.host, before.offset, commit.offset, owner.host
    );
    let story = vec![
        line(owner.since, &owner.host, format!("is assigned {partition} in the group {}", shown(name))),
        line(before.at, &owner.host, format!("commits {}", before.offset)),
        wrong,
    ];
    let evidence = Evidence { claim, count: harmful.len(), at: commit.at, story: view.with_incidents(story) };
    findings.report("foreign-commit", evidence.fix(REVOKED_PARTITION));
}

/// Runs `skipped`.
pub(crate) fn skipped(view: ProgramView<'_>, findings: &mut Findings, readings: &[Reading<'_>]) {
    let mut checked = 0;
    let mut skipped = Vec::new();
    for reading in readings {
        for record in &reading.records {
            let commit = reading.passing(record.offset);
            if let Some(committer) = commit.committer
                && committer.by.program == view.index
            {
                checked += 1;
                if let Some(gap) = reading.gap_with(record.offset) {
                    skipped.push(Skip { commit, reading, record, gap });
                }
            }
        }
    }

    findings.count_checked("skipped", checked);
    let Some(Skip { commit, reading, record, gap }) = skipped.iter().min_by_key(|it| it.commit.at) else { return };
    let claim = format!(
        "the group {} of {} skipped {}, the first is {}",
        shown(reading.name),
        view.name(),
        share(skipped.len(), checked, "record"),
        view.place(record)
    );
    let never = format!("; no member fetched {}", offsets(gap.start, gap.end - 1));
    let mut story = vec![view.commit_line(*commit, reading.log, &never)];
    let restart = restart_around(view, record);
    if restart.is_empty() {
        story.extend(reading.goes_on(view, record.write.at, record.offset));
    }
    story.extend(restart);
    let evidence = Evidence { claim, count: skipped.len(), at: commit.at, story: view.with_incidents(story) };
    findings.report("skipped", evidence.fix(rule_of_skip(reading, record.offset).unwrap_or(SEEK)));
}

/// Reports the records that were written to an added partition before the program's first position in it. A program may
/// begin anywhere in a topic that is new to it, but these records are as recent as those that it did read.
pub(crate) fn skipped_in_added(view: ProgramView<'_>, findings: &mut Findings) {
    if view.shares_inputs() {
        return;
    }
    for (log, fetched) in view.fetches.of(view.index) {
        let Some(added_at) = view.added_at(log) else { continue };
        let starts = fetched.stretches.iter().map(|stretch| stretch.offsets.start);
        let Some(position) = starts.chain(fetched.positions.values().copied()).min() else { continue };
        let skipped = Vec::from_iter(retained(view, log).take_while(|record| record.offset < position));
        let Some(first) = skipped.first() else { continue };

        let partition = view.logs[log].name();
        let count = counted(skipped.len(), "record");
        let claim = format!("{} skipped the first {count} of the added partition {partition}", view.name());
        let mut story = vec![line(added_at, "", format!("{partition} is added"))];
        story.push(line(first.write.at, "", format!("{} is written; nobody fetches it", view.place(first))));
        story.extend(fetched.stretches.first().map(|it| view.by(it.at, it.by, format!("begins at offset {position}"))));
        findings.report("skipped", Evidence { claim, count: skipped.len(), at: added_at, story }.fix(OFFSET_RESET));
    }
}

/// The rule that the group has violated if it moved its position past this offset.
pub(crate) fn rule_of_skip(reading: &Reading<'_>, offset: i64) -> Option<&'static Rule> {
    if offset < reading.reset_to { Some(OFFSET_RESET) } else { reading.gap_with(offset).and(Some(SEEK)) }
}
