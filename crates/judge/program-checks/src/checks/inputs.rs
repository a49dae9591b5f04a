//! `input-lost`: an input below the committed offset has no committed output.

use std::collections::BTreeMap;

use check::Violation;
use history::counted;
use report::duration;

use crate::case::Stored;
use crate::checks::acked::successor;
use crate::checks::commits::{CURE_OF_RESET, CURE_OF_SEEK};
use crate::checks::copies::{Copies, visible};
use crate::checks::reading::Reading;
use crate::checks::retries::outcome;
use crate::model::log::Fate;
use crate::model::logs::LogId;
use crate::sheet::Sheet;
use crate::words::{Accusation, offsets, share, shown};

const SLUG: &str = "input-lost";

type Input<'a, 'b> = (&'b Reading<'a>, &'b Stored<'a>);

pub(crate) fn judge<'a>(copies: &Copies<'a>, sheet: &mut Sheet, readings: &[Reading<'a>]) {
    let Copies { case, pipeline, .. } = *copies;
    let (mut judged, mut nameless, mut alike, mut lost, mut early) = (0, 0, 0, Vec::new(), Vec::new());
    let inputs = committed_inputs(copies, readings);
    let (has_stages, under_way_ns) = stages(copies, readings);
    let mut under_way = 0;
    let mut times: BTreeMap<u64, usize> = BTreeMap::new();
    inputs.iter().filter_map(|(_, it)| copies.of_input(it.id)).for_each(|it| *times.entry(it).or_default() += 1);
    for (reading, input) in inputs {
        let Some(identity) = copies.of_input(input.id) else {
            nameless += 1;
            continue;
        };
        judged += 1;
        let outputs = copies.outputs.with(identity);
        // The markers of a transaction reach its partitions one by one.
        match outputs.iter().find(|(_, output)| matches!(output.fate, Fate::Visible(_) | Fate::Open)) {
            None if reading.passing(input.offset).0 >= under_way_ns => under_way += 1,
            None => lost.push((reading, input)),
            Some(_) if times[&identity] > 1 => alike += 1,
            Some(_) if has_stages => {}
            Some(_) => {
                let (committed_ns, _) = reading.passing(input.offset);
                let written_ns = visible(outputs).next().map_or(0, |output| output.write.at_ns);
                early.extend((written_ns > committed_ns).then(|| (written_ns - committed_ns, reading.name)));
            }
        }
    }
    let by = &pipeline.by;
    if nameless > 0 {
        sheet.unjudged(SLUG, format!("{} without a {by}", counted(nameless, "input")));
    }
    if under_way > 0 {
        sheet
            .unjudged(SLUG, format!("{} that may still be in a topic between its stages", counted(under_way, "input")));
    }
    judged -= under_way;
    if alike > 0 {
        let inputs = counted(alike, "input");
        sheet.unjudged(
            SLUG,
            format!("{inputs} share a {by}, so one output counts for several; `match` something unique"),
        );
    }
    if pipeline.filters {
        return sheet.count("inputs without an output", lost.len());
    }
    sheet.judged(SLUG, judged);
    if judged == 0 {
        let why = format!("{} has committed no offset behind a record of {} with a {by}", case.name(), pipeline.from);
        sheet.inconclusive(SLUG, why);
    } else if let Some(first) = lost.iter().min_by_key(|(reading, input)| reading.passing(input.offset).0) {
        let claim = format!(
            "{} lost {}, the first is {}",
            case.name(),
            share(lost.len(), judged, "input"),
            case.place(first.1)
        );
        sheet.accuse(SLUG, violation(copies, claim, &lost, *first));
    } else if let Some((longest_ns, group)) = early.iter().max() {
        let host = case.instances.of(case.index).next().map_or("", |instance| &instance.host);
        sheet.warn(format!(
            "it committed {} up to {} before their outputs were stored, so a crash can lose them. To prove it: \
             {{ late_message = \"OffsetCommit answers coordinator({}) -> {host}\", by = \"1ms\", label = \"commit\" }}, \
             {{ on = \"struck(commit) + 1ms\", kill = \"{host}\" }}",
            counted(early.len(), "input"),
            duration(*longest_ns),
            shown(group)
        ));
    }
}

/// A program may pass inputs through topics of its own, as Kafka Streams does to repartition them. Returns whether it
/// does, and when the oldest record was written that it has not committed there.
fn stages(copies: &Copies<'_>, readings: &[Reading<'_>]) -> (bool, u64) {
    let Copies { case, pipeline, .. } = *copies;
    let shares = case.traffic.groups.of(case.index).flat_map(|(_, group)| group.shares.keys().copied());
    let (mut has_stages, mut oldest_ns) = (false, u64::MAX);
    for log in shares.filter(|log| ![&*pipeline.from, &*pipeline.to].contains(&case.logs[*log].topic())) {
        let committed = readings.iter().filter(|it| it.log == log).map(|it| it.span.end).min().unwrap_or(0);
        for record in case.written(log).filter(|record| case.own_send(record.write).is_some()) {
            has_stages = true;
            if record.offset >= committed && matches!(record.fate, Fate::Visible(_) | Fate::Open) {
                oldest_ns = oldest_ns.min(record.write.at_ns);
            }
        }
    }
    (has_stages, oldest_ns)
}

/// If several groups read a partition and the scenario names none, the inputs are those that all have passed.
fn committed_inputs<'a, 'b>(copies: &Copies<'a>, readings: &'b [Reading<'a>]) -> Vec<Input<'a, 'b>> {
    let case = copies.case;
    let mut by_log: BTreeMap<LogId, Vec<&Reading<'a>>> = BTreeMap::new();
    for reading in readings.iter().filter(|reading| case.logs[reading.log].topic() == copies.pipeline.from) {
        if reading.group.programs.len() == 1 && case.subject().group.as_ref().is_none_or(|it| it == reading.name) {
            by_log.entry(reading.log).or_default().push(reading);
        }
    }
    let mut inputs = Vec::new();
    for of_log in by_log.values() {
        let is_passed = |record: &&Stored<'_>| of_log.iter().all(|reading| reading.span.contains(&record.offset));
        inputs.extend(of_log[0].records.iter().filter(is_passed).map(|record| (of_log[0], record)));
    }
    inputs
}

/// The cure follows from what became of the first input's output.
fn violation(copies: &Copies<'_>, claim: String, lost: &[Input<'_, '_>], (reading, input): Input<'_, '_>) -> Violation {
    let case = copies.case;
    let commit = reading.passing(input.offset);
    let with_it = |(_, other): &&Input<'_, '_>| other.log == input.log && other.offset < commit.1.offset;
    let last = lost.iter().filter(with_it).map(|(_, other)| other.offset).max().unwrap_or(input.offset);
    let mut story = vec![case.commit_line(
        commit,
        input.log,
        &format!("; no output is stored for {}", offsets(input.offset, last)),
    )];
    story.extend(reading.sequel(case, commit, input.offset));
    let identity = copies.of_input(input.id);
    let sent = case.own_sends().rfind(|send| {
        case.logs[send.log].topic() == copies.pipeline.to
            && send.records.clone().any(|id| copies.of_output(id) == identity)
    });
    let written = sent.and_then(|send| case.write_of(send));
    if let Some(send) = sent {
        let what = match written {
            Some((_, Fate::Aborted(_))) => "its transaction is aborted".to_owned(),
            Some(_) if send.acked_ns().is_some() => "only the leader has it when it is acknowledged".to_owned(),
            _ => outcome(send),
        };
        story.push(case.by(send.at_ns, send.by, format!("sends the output, but {what}")));
        story.extend(written.filter(|(_, fate)| fate.is_gone()).and_then(|(write, _)| successor(case, send, write)));
    }
    let accusation = Accusation { claim, count: lost.len(), at_ns: commit.0, story: case.with_incidents(story) };
    // A process that commits twice more has not died with the input in its hands.
    let by = commit.1.committer.as_ref().map(|it| it.by);
    let later = reading.group.shares[&input.log].commits.iter().filter(|it| it.offset > commit.1.offset);
    let has_gone_on = later.filter(|it| it.committer.as_ref().map(|it| it.by) == by).nth(1).is_some();
    match (sent, written) {
        (_, Some((_, Fate::Aborted(_)))) => accusation.cure(
            "Commit offsets in the transaction of their outputs, and after an abort go back to the committed offset.",
        ),
        (Some(send), _) if send.done_ns().is_some() => accusation.cure("Write the outputs with acks=all."),
        (Some(_), _) => accusation
            .cure("Look at the result of each send, and commit an offset only after its output is acknowledged."),
        _ if input.offset < reading.reset_to => accusation.cure(CURE_OF_RESET),
        _ if reading.gap_with(input.offset).is_some() => accusation.cure(CURE_OF_SEEK),
        _ if has_gone_on => accusation.cure(
            "It went on without sending the output. Commit an offset only after its output is acknowledged, also after \
             an error or a rebalance. If it drops inputs on purpose, say `filters = true`.",
        ),
        _ => accusation
            .cure("Commit an offset only after its output is acknowledged (automatic commits do not wait for that)."),
    }
}
