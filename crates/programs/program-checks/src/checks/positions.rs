//! `input-lost` for a program that stores its offsets outside Kafka: the program has caught up, but an earlier input
//! has no output.

use std::time::Duration;

use history_checks::StoryLine;
use protocol::run_time::Time;
use wording::counted;

use crate::checks::copies::Copies;
use crate::checks::given_up;
use crate::findings::Findings;
use crate::model::log::BatchOutcome;
use crate::model::logs::LogId;
use crate::view::{ProgramView, StoredRecord};
use crate::words::{Evidence, line, share};

history_checks::rules! {
    pub(crate) EARLY_POSITION = "input-lost/early-position",
        "Store a position only after all earlier outputs are acknowledged, and resume from that position after a \
         restart. A consumer that has no group, or a new one at each start, resumes at `auto.offset.reset`.", tags: [DataLoss];
}

const SLUG: &str = "input-lost";

/// A program that has fetched all inputs, and has then sent nothing for this long, is considered finished.
pub(crate) const QUIET: Duration = Duration::from_secs(3);

/// A program may hold the inputs of this long a time in an unfinished batch.
const MAX_BATCH_SPAN: Duration = Duration::from_secs(10);

/// The records that neither retention nor compaction can have removed before the program read them.
pub(crate) fn retained(view: ProgramView<'_>, log: LogId) -> impl Iterator<Item = StoredRecord<'_>> {
    let kept_from = view.logs[log].cleaned.max(view.logs[log].starts.last().map_or(0, |(_, start)| *start));
    view.visible(log).filter(move |input| input.offset >= kept_from)
}

/// Only the inputs that were written before the returned time must have an output. If a partition is written until the
/// end of the run, its latest inputs may still be in progress when the program is stopped.
pub(crate) fn due_before(view: ProgramView<'_>, log: LogId) -> Time {
    match (&view.catch_up, view.logs[log].writes.last()) {
        (Some(catch_up), Some(last)) if last.at + QUIET > catch_up.end => catch_up.start,
        _ => Time::NEVER,
    }
}

/// Whether the program has reached inputs that were written after `since`. This shows that the program has caught up
/// even if a steady producer never lets it become idle.
pub(crate) fn has_reached(view: ProgramView<'_>, since: Time) -> bool {
    let mut recent = Vec::new();
    for (log, fetched) in view.fetches.of(view.index) {
        for write in view.logs[log].writes.iter().rev().take_while(|write| write.at > since) {
            if view.own_send(write).is_none() && fetched.contains(write.offsets.start) {
                recent.extend(write.records.clone());
            }
        }
    }

    let Some(pipeline) = &view.subject().pipeline else { return !recent.is_empty() };
    let Some(send) = view.own_sends().rfind(|send| view.is_output(view.logs[send.log].topic())) else { return false };
    let topic = view.logs[send.log].topic();
    let output = send.records.clone().find_map(|id| view.records.identity(topic, &pipeline.output_by, id));
    output.is_some() && recent.iter().any(|id| view.records.identity(&pipeline.from, &pipeline.by, *id) == output)
}

/// `tail` has the inputs of a partition after the last one with an effect. They are not lost, because nothing says that
/// the program has finished them. But a client fetches even if its program has stopped working, so a long tail cannot
/// pass.
pub(crate) fn check_tail(view: ProgramView<'_>, findings: &mut Findings, tail: &[StoredRecord<'_>]) {
    let (Some(first), Some(last)) = (tail.first(), tail.last()) else { return };
    if last.write.at - first.write.at <= MAX_BATCH_SPAN || view.subject().filters || view.has_stopped_on_purpose() {
        return;
    }

    findings.missing_effects += tail.len();
    let why = format!(
        "{} has fetched {} from {} on, but none had an effect; it may have stalled",
        view.name(),
        counted(tail.len(), "input"),
        view.place(first)
    );
    findings.mark_inconclusive("stalled", why);
}

/// The lines of a failure timeline for the end of the last process that read up to an input, and for the next process
/// if it resumed above that input.
pub(crate) fn restart_around(view: ProgramView<'_>, input: &StoredRecord<'_>) -> Vec<StoryLine> {
    let Some(fetched) = view.fetched(input.log) else { return Vec::new() };
    let Some(before) = fetched.stretches.iter().rfind(|it| it.offsets.start <= input.offset) else { return Vec::new() };
    let next = fetched.stretches.iter().find(|it| it.at > before.at && it.by != before.by);
    let Some(next) = next else { return Vec::new() };

    let mut story = Vec::from_iter(view.instances.end_of(before.by));
    story.push(view.by(next.at, next.by, format!("resumes at {}", next.offsets.start)));
    story
}

/// Reports the inputs without an output that lie between two inputs with outputs. Inputs before a partition's first
/// output are ignored, because the program may start at any offset.
pub(crate) fn judge(copies: &Copies<'_>, findings: &mut Findings, has_caught_up: bool) {
    let Copies { view, pipeline, .. } = *copies;
    if !has_caught_up {
        return findings.mark_inconclusive(SLUG, format!("{} commits no offsets, and had not caught up", view.name()));
    }

    let mut checked = 0;
    let mut lost: Vec<(StoredRecord<'_>, StoredRecord<'_>)> = Vec::new();
    for log in view.traffic.logs.of_topic(&pipeline.from) {
        let due_before = due_before(view, log);
        let mut passed_over: Option<Vec<StoredRecord<'_>>> = None;
        for input in retained(view, log) {
            let Some(identity) = copies.of_input(input.id) else { continue };
            let mut outputs = copies.outputs.with(identity).iter().map(|(_, output)| output);
            if let Some(output) = outputs.find(|it| matches!(it.outcome, BatchOutcome::Visible(_) | BatchOutcome::Open))
            {
                let passed_over = passed_over.get_or_insert_default();
                checked += 1 + passed_over.len();
                lost.extend(passed_over.drain(..).map(|input| (input, *output)));
            } else if let Some(passed_over) = &mut passed_over
                && input.write.at < due_before
            {
                passed_over.push(input);
            }
        }
        check_tail(view, findings, &passed_over.unwrap_or_default());
    }

    checked -= given_up::remove(view, findings, &mut lost, |(input, _)| *input);
    if view.subject().filters {
        return findings.count("inputs without an output", lost.len());
    }
    if !findings.confirm_missing(view, SLUG, lost.len()) {
        return;
    }
    findings.count_checked(SLUG, checked);
    if checked == 0 {
        return findings.mark_inconclusive(SLUG, format!("no record of {} has an output", pipeline.from));
    }

    for (input, _) in &lost {
        findings.add_affected(view, SLUG, view.place(input), view.deliveries(input));
    }
    let Some((input, next)) = lost.iter().min_by_key(|(input, _)| input.write.at) else { return };
    let claim =
        format!("{} lost {}, the first is {}", view.name(), share(lost.len(), checked, "input"), view.place(input));
    let mut story = vec![
        line(input.write.at, "", "the input is written; it never gets an output"),
        line(next.write.at, view.name(), format!("writes {} for a later input of that partition", view.place(next))),
    ];
    story.extend(restart_around(view, input));
    let story = view.with_incidents(story);
    findings.report(SLUG, Evidence { claim, count: lost.len(), at: next.write.at, story }.fix(EARLY_POSITION));
}
