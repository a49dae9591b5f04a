//! `input-lost`: a pipeline has committed the offset of an input record, but no output for that record is committed.

use collections::SortedMap;
use history_checks::{StoryLine, Violation};
use protocol::run_time::Time;
use wording::counted;

use crate::checks::acked::successor;
use crate::checks::commits::rule_of_skip;
use crate::checks::copies::{Copies, visible};
use crate::checks::given_up;
use crate::checks::reading::Reading;
use crate::checks::retries::why_failed;
use crate::findings::Findings;
use crate::model::log::BatchOutcome;
use crate::model::logs::LogId;
use crate::model::sends::Send;
use crate::view::{ProgramView, StoredRecord};
use crate::words::{Evidence, duration, offsets, share, shown};

history_checks::rules! {
    ABORTED_OUTPUT = "input-lost/aborted-output",
        "Commit offsets in the same transaction as their outputs, and seek back to the committed offset after an \
         abort.", tags: [DataLoss];
    pub(crate) ACKS = "input-lost/acks", "Write the outputs with acks=all.", tags: [DataLoss];
    FAILED_SEND = "input-lost/failed-send",
        "Check the result of each send, and commit an offset only after its output is acknowledged.", tags: [DataLoss];
    NEVER_SENT = "input-lost/never-sent",
        "The program never sent the output. Commit an offset only after its output is acknowledged, even after an \
         error or a rebalance. If the program drops inputs on purpose, set `filters = true`.", tags: [DataLoss];
    EARLY_COMMIT = "input-lost/early-commit",
        "Commit an offset only after its output is acknowledged. Auto-commit does not wait for the acknowledgement.",
        tags: [DataLoss];
}

const SLUG: &str = "input-lost";

type Input<'a, 'b> = (&'b Reading<'a>, &'b StoredRecord<'a>);

pub(crate) fn judge<'a>(copies: &Copies<'a>, findings: &mut Findings, readings: &[Reading<'a>]) {
    let Copies { view, pipeline, .. } = *copies;
    let mut checked = 0;
    let mut without_identity = 0;
    let mut with_shared_identity = 0;
    let mut lost = Vec::new();
    let mut early = Vec::new();
    let inputs = committed_inputs(copies, readings);
    let (has_intermediate_topics, in_transit_since) = find_intermediate_topics(copies, readings);
    let mut in_transit = 0;
    let mut inputs_per_identity: SortedMap<u64, usize> = SortedMap::new();
    for (_, input) in &inputs {
        if let Some(identity) = copies.of_input(input.id) {
            *inputs_per_identity.entry(identity).or_default() += 1;
        }
    }

    for (reading, input) in inputs {
        let Some(identity) = copies.of_input(input.id) else {
            without_identity += 1;
            continue;
        };
        checked += 1;
        let outputs = copies.outputs.with(identity);
        // An output in an open transaction counts too, because the markers of a committed transaction reach its
        // partitions one by one.
        match outputs.iter().find(|(_, output)| matches!(output.outcome, BatchOutcome::Visible(_) | BatchOutcome::Open))
        {
            None if reading.passing(input.offset).at >= in_transit_since => in_transit += 1,
            None if !view.is_due(input) => checked -= 1,
            None => lost.push((reading, input)),
            Some(_) if inputs_per_identity[&identity] > 1 => with_shared_identity += 1,
            Some(_) if has_intermediate_topics => {}
            Some(_) => {
                let committed_at = reading.passing(input.offset).at;
                let written_at = visible(outputs).next().map_or(Time::ZERO, |output| output.write.at);
                if written_at > committed_at {
                    early.push((written_at - committed_at, reading.name));
                }
            }
        }
    }

    let by = &pipeline.by;
    copies.note_unclear_inputs(findings, without_identity, with_shared_identity);
    if in_transit > 0 {
        findings
            .unchecked(SLUG, format!("{} that may still be in an intermediate topic", counted(in_transit, "input")));
    }
    assert!(
        in_transit + with_shared_identity + lost.len() + early.len() <= checked,
        "an input is counted at most once"
    );
    checked -= in_transit + given_up::remove(view, findings, &mut lost, |(_, input)| **input);
    if view.subject().filters {
        return findings.count("inputs without an output", lost.len());
    }
    if !findings.confirm_missing(view, SLUG, lost.len()) {
        return;
    }
    findings.count_checked(SLUG, checked);

    for (reading, input) in &lost {
        let commit = reading.passing(input.offset);
        let mut story = view.deliveries(input);
        story.push(view.commit_line(commit, input.log, "; no output is stored"));
        story.extend(reading.what_followed(view, commit, input.offset));
        findings.add_affected(view, SLUG, view.place(input), story);
    }
    if checked == 0 {
        let why = format!("{} has not committed past any record of {} with a {by}", view.name(), pipeline.from);
        findings.mark_inconclusive(SLUG, why);
    } else if let Some(first) = lost.iter().min_by_key(|(reading, input)| reading.passing(input.offset).at) {
        let claim = format!(
            "{} lost {}, the first is {}",
            view.name(),
            share(lost.len(), checked, "input"),
            view.place(first.1)
        );
        findings.report(SLUG, violation(copies, claim, &lost, *first));
    } else if let Some((longest, group)) = early.iter().max() {
        let host = view.instances.of(view.index).next().map_or("", |instance| &instance.host);
        findings.warn(format!(
            "the program committed {} up to {} before their outputs were stored, so a crash can lose them. To \
             reproduce the loss, add: {{ late_message = \"OffsetCommit answers coordinator({}) -> {host}\", by = \
             \"1ms\", label = \"commit\" }}, {{ on = \"struck(commit) + 1ms\", kill = \"{host}\" }}",
            counted(early.len(), "input"),
            duration(*longest),
            shown(group)
        ));
    }
}

/// A program may pass its inputs through intermediate topics, as Kafka Streams does to repartition them. Returns
/// whether the program does so, and the write time of the oldest intermediate record whose offset it has not committed.
fn find_intermediate_topics(copies: &Copies<'_>, readings: &[Reading<'_>]) -> (bool, Time) {
    let Copies { view, pipeline, .. } = *copies;
    let shares = view.traffic.groups.of(view.index).flat_map(|(_, group)| group.shares.keys().copied());
    let mut has_intermediate_topics = false;
    let mut oldest = Time::NEVER;
    let is_intermediate = |topic: &str| topic != pipeline.from && !pipeline.names_output(topic);
    for log in shares.filter(|log| is_intermediate(view.logs[*log].topic())) {
        let committed = readings.iter().filter(|it| it.log == log).map(|it| it.span.end).min().unwrap_or(0);
        for record in view.written(log).filter(|record| view.own_send(record.write).is_some()) {
            has_intermediate_topics = true;
            if record.offset >= committed && matches!(record.outcome, BatchOutcome::Visible(_) | BatchOutcome::Open) {
                oldest = oldest.min(record.write.at);
            }
        }
    }
    (has_intermediate_topics, oldest)
}

/// The input records whose offsets the program has committed. If several groups read a partition and the scenario does
/// not select one, all of them must have committed the record.
fn committed_inputs<'a, 'b>(copies: &Copies<'a>, readings: &'b [Reading<'a>]) -> Vec<Input<'a, 'b>> {
    let view = copies.view;
    let mut by_log: SortedMap<LogId, Vec<&Reading<'a>>> = SortedMap::new();
    for reading in readings {
        let is_input = view.logs[reading.log].topic() == copies.pipeline.from;
        if is_input && reading.is_exclusive_to(view.subject()) {
            by_log.entry(reading.log).or_default().push(reading);
        }
    }
    let mut inputs = Vec::new();
    for of_log in by_log.values() {
        for record in &of_log[0].records {
            if of_log.iter().all(|reading| reading.span.contains(&record.offset)) {
                inputs.push((of_log[0], record));
            }
        }
    }
    inputs
}

/// Describes the loss of an input. The advice depends on what happened to the output of that input.
fn violation(copies: &Copies<'_>, claim: String, lost: &[Input<'_, '_>], (reading, input): Input<'_, '_>) -> Violation {
    let view = copies.view;
    let commit = reading.passing(input.offset);
    let mut last = input.offset;
    for (_, other) in lost {
        if other.log == input.log && other.offset < commit.offset {
            last = last.max(other.offset);
        }
    }
    let mut story = vec![view.commit_line(
        commit,
        input.log,
        &format!("; no output is stored for {}", offsets(input.offset, last)),
    )];
    story.extend(reading.what_followed(view, commit, input.offset));
    let sent = copies.last_send_for(input.id);
    let written = sent.and_then(|send| view.write_of(send));
    story.extend(sent.into_iter().flat_map(|send| output_timeline(view, send)));
    let evidence = Evidence { claim, count: lost.len(), at: commit.at, story: view.with_incidents(story) };

    // If the process made two more commits, it did not crash while it was processing the input.
    let by = commit.committer.map(|it| it.by);
    let mut later_commits = 0;
    for later in &reading.group.shares[&input.log].commits {
        if later.offset > commit.offset && later.committer.as_ref().map(|it| it.by) == by {
            later_commits += 1;
        }
    }
    match (sent, written) {
        (_, Some((_, BatchOutcome::Aborted(_)))) => evidence.fix(ABORTED_OUTPUT),
        (Some(send), _) if send.done_at().is_some() => evidence.fix(ACKS),
        (Some(_), _) => evidence.fix(FAILED_SEND),
        _ => {
            let otherwise = if later_commits >= 2 { NEVER_SENT } else { EARLY_COMMIT };
            evidence.fix(rule_of_skip(reading, input.offset).unwrap_or(otherwise))
        }
    }
}

/// The lines of a failure timeline for an output that was sent but is not stored.
pub(crate) fn output_timeline(view: ProgramView<'_>, send: &Send) -> Vec<StoryLine> {
    let written = view.write_of(send);
    let what = match written {
        Some((_, BatchOutcome::Aborted(_))) => "its transaction is aborted".to_owned(),
        Some(_) if send.acked_at().is_some() => "only the leader has it when it is acknowledged".to_owned(),
        _ => why_failed(send),
    };
    let mut story = vec![view.by(send.at, send.by, format!("sends the output, but {what}"))];
    if let Some((write, outcome)) = written
        && outcome.is_gone()
    {
        story.extend(successor(view, send, write));
    }
    story
}
