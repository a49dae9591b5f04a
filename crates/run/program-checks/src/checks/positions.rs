//! `input-lost` for a program that keeps its offsets elsewhere: it has caught up, and has passed an input over.

use crate::checks::copies::Copies;
use crate::findings::Findings;
use crate::model::log::BatchOutcome;
use crate::view::StoredRecord;
use crate::words::{Evidence, line, share};

check::rules! {
    EARLY_POSITION = "input-lost/early-position",
        "Store a position only after all earlier outputs are acknowledged, and resume from that position after a \
         restart.", tags: [DataLoss];
}

const SLUG: &str = "input-lost";

/// The inputs of a partition count from its first output on. A program may begin anywhere.
pub(crate) fn judge(copies: &Copies<'_>, findings: &mut Findings, has_caught_up: bool) {
    let Copies { view, pipeline, .. } = *copies;
    if !has_caught_up {
        return findings.mark_inconclusive(SLUG, format!("{} commits no offsets, and had not caught up", view.name()));
    }
    let mut checked = 0;
    let mut lost: Vec<(StoredRecord<'_>, StoredRecord<'_>)> = Vec::new();
    for log in view.traffic.logs.of_topic(&pipeline.from) {
        // Retention and compaction may have come first.
        let kept_from = view.logs[log].cleaned.max(view.logs[log].starts.last().map_or(0, |(_, start)| *start));
        let mut passed_over: Option<Vec<StoredRecord<'_>>> = None;
        for input in view.visible(log).filter(|input| input.offset >= kept_from) {
            let Some(identity) = copies.of_input(input.id) else { continue };
            let mut outputs = copies.outputs.with(identity).iter().map(|(_, output)| output);
            if let Some(output) = outputs.find(|it| matches!(it.outcome, BatchOutcome::Visible(_) | BatchOutcome::Open))
            {
                let passed_over = passed_over.get_or_insert_default();
                checked += 1 + passed_over.len();
                lost.extend(passed_over.drain(..).map(|input| (input, *output)));
            } else if let Some(passed_over) = &mut passed_over {
                passed_over.push(input);
            }
        }
    }
    if pipeline.filters {
        return findings.count("inputs without an output", lost.len());
    }
    findings.count_checked(SLUG, checked);
    if checked == 0 {
        return findings.mark_inconclusive(SLUG, format!("no record of {} has an output", pipeline.from));
    }
    let Some((input, next)) = lost.iter().min_by_key(|(input, _)| input.write.at) else { return };
    let claim =
        format!("{} lost {}, the first is {}", view.name(), share(lost.len(), checked, "input"), view.place(input));
    let story = view.with_incidents(vec![
        line(input.write.at, "", "the input is written; it never gets an output"),
        line(next.write.at, view.name(), format!("writes {} for a later input of that partition", view.place(next))),
    ]);
    findings.report(SLUG, Evidence { claim, count: lost.len(), at: next.write.at, story }.fix(EARLY_POSITION));
}
