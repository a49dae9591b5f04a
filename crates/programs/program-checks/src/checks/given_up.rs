//! Decides which inputs without an effect are not lost: the bad ones, and those in a dead letter topic.

use collections::{SortedMap, SortedSet};
use scenario::{Identity, quoted};
use wording::counted;

use crate::findings::Findings;
use crate::model::records::RecordId;
use crate::view::{ProgramView, StoredRecord};

/// Removes those inputs from `lost`, and returns their number. `record_of` gives the record of an item.
pub(crate) fn remove<'a, T>(
    view: ProgramView<'a>,
    findings: &mut Findings,
    lost: &mut Vec<T>,
    record_of: impl Fn(&T) -> StoredRecord<'a>,
) -> usize {
    let before = lost.len();
    let bad = SortedSet::from_iter(view.bad_inputs().iter().map(|input| input.id));
    lost.retain(|input| !bad.contains(&record_of(input).id));

    // Returns how many inputs these parts of dead letters identify.
    let remove_named = |lost: &mut Vec<T>, by: &Identity, parts: &SortedSet<u64>| {
        lost.extract_if(.., |input| is_named(view, &record_of(input), by, parts)).count()
    };
    if let Some((topics, by)) = view.subject().dead_letters() {
        let mut parts = SortedSet::new();
        for topic in topics {
            parts.extend(stored(view, &topic.value).filter_map(|id| view.records.identity(&topic.value, by, id)));
        }
        findings.count("inputs that went to a dead letter topic", remove_named(lost, by, &parts));
    }

    // Only the user knows whether anybody reads such a topic, so its inputs neither pass nor fail.
    let records = Vec::from_iter(lost.iter().map(&record_of));
    if !view.subject().filters
        && let Some(Candidate { topic, by, parts, .. }) = find_undeclared(view, &records, bad.len())
    {
        let count = remove_named(lost, by, &parts);
        let place = if by == view.subject().input_identity() {
            String::new()
        } else {
            format!(", as = {}", quoted(&by.to_string()))
        };
        let why = format!(
            "{} without an effect went to {topic}. If that is a dead letter topic, add to [program.{}]: dead_letters = \
             {{ topic = {}{place} }}",
            counted(count, "input"),
            view.name(),
            quoted(topic)
        );
        findings.mark_inconclusive("input-lost", why);
    }
    before - lost.len()
}

/// Whether one of `parts` identifies an input. `by` says which part of the dead letters they are.
fn is_named(view: ProgramView<'_>, input: &StoredRecord<'_>, by: &Identity, parts: &SortedSet<u64>) -> bool {
    let subject = view.subject();
    // Printed lines may identify records by key without a `match`.
    let has_match = subject.effects.is_some() || subject.pipeline.is_some();
    let own = if !has_match && *by == Identity::Key { by } else { subject.input_identity() };

    let names = [view.records.identity(view.logs[input.log].topic(), own, input.id), view.records[input.id].value];
    names.iter().flatten().any(|name| parts.contains(name))
}

/// The records that the program has stored in a topic.
fn stored(view: ProgramView<'_>, topic: &str) -> impl Iterator<Item = RecordId> {
    let records = view.traffic.logs.of_topic(topic).flat_map(move |log| view.visible(log));
    records.filter(move |record| view.own_send(record.write).is_some()).map(|record| record.id)
}

/// A topic that may be a dead letter topic.
struct Candidate<'a> {
    topic: &'a str,
    by: &'a Identity,
    /// That part of its records.
    parts: SortedSet<u64>,
    /// How many of the lost inputs they identify.
    inputs: usize,
}

/// Finds a topic that mostly holds lost inputs. A topic that the program reads is a retry topic, and one that also
/// holds the other inputs is a log.
fn find_undeclared<'a>(view: ProgramView<'a>, lost: &[StoredRecord<'_>], bad_inputs: usize) -> Option<Candidate<'a>> {
    let mut best: Option<Candidate<'a>> = None;
    for (topic, samples) in view.traffic.records.samples.iter().flatten() {
        let is_output = view.subject().pipeline.as_ref().is_some_and(|pipeline| pipeline.names_output(topic));
        if lost.is_empty() || is_output || view.logs.of_topic(topic).any(|log| view.fetched(log).is_some()) {
            continue;
        }

        let mut by_part: SortedMap<&Identity, SortedSet<u64>> = SortedMap::new();
        for (by, part) in stored(view, topic).filter_map(|id| samples.get(&id)).flatten() {
            by_part.entry(by).or_default().insert(*part);
        }
        for (by, parts) in by_part {
            let inputs = lost.iter().filter(|input| is_named(view, input, by, &parts)).count();
            let rank = |inputs, by| (inputs, by == view.subject().input_identity());
            let is_better = best.as_ref().is_none_or(|best| rank(inputs, by) > rank(best.inputs, best.by));
            if inputs > 0 && 2 * (inputs + bad_inputs) > parts.len() && is_better {
                best = Some(Candidate { topic, by, parts, inputs });
            }
        }
    }
    best
}
