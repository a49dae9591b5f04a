//! Finds out what a program copies: the part of its outputs that is a part of its inputs.

use collections::{SortedMap, SortedSet, StableSort};
use report::CopiesSeen;
use scenario::{Copies, Identity};

use crate::model::records::Sample;
use crate::view::{ProgramView, StoredRecord};

/// Fewer outputs could fit by chance.
const OUTPUTS_MIN: usize = 5;

/// The first records of a topic, partition by partition.
type Sampled<'a> = Vec<(StoredRecord<'a>, &'a Sample)>;

/// Topics that hold the program's own state are no outputs. Of several pairs, one without a filter comes first.
pub(crate) fn find(view: ProgramView<'_>) -> Option<CopiesSeen> {
    if view.subject().pipeline.is_some() || !view.subject().promises.is_empty() {
        return None;
    }
    let mut inputs: SortedMap<&str, Sampled<'_>> = SortedMap::new();
    let mut outputs: SortedMap<&str, Sampled<'_>> = SortedMap::new();
    for (topic, samples) in view.traffic.records.samples.as_ref()? {
        for log in view.logs.of_topic(topic) {
            for record in view.written(log) {
                let side = match (view.own_send(record.write), view.fetched(log)) {
                    (None, Some(_)) => &mut inputs,
                    (Some(_), None) if !topic.contains("changelog") => &mut outputs,
                    _ => continue,
                };
                side.entry(topic).or_default().extend(samples.get(&record.id).map(|sample| (record, sample)));
            }
        }
    }
    let mut found = Vec::new();
    for (from, inputs) in &inputs {
        for (to, own) in outputs.iter().filter(|(_, outputs)| outputs.len() >= OUTPUTS_MIN) {
            if let Some(mut copies) = link(inputs, own, &outputs) {
                copies.from = (*from).to_owned();
                copies.to = (*to).to_owned();
                found.push(copies);
            }
        }
    }
    let mut copies = found.into_iter().min_by_key(|copies| copies.filters)?;

    // A rare route, such as a dead letter topic, may appear only under faults. But a topic that the program writes in
    // addition to its outputs, such as an audit log, would hide their loss.
    let is_route = |topic: &str| topic == copies.to || copies.also_to.iter().any(|other| other == topic);
    if view.own_sends().all(|send| is_route(view.logs[send.log].topic())) {
        copies.also_to.push(Copies::ANY_TOPIC.to_owned());
    }
    Some(copies)
}

/// The parts that all these records have, each with its different values. What a person would name comes first.
fn common_parts<'a>(records: &Sampled<'a>) -> Vec<(&'a Identity, SortedSet<u64>)> {
    let mut parts = Vec::new();
    for name in records.first().into_iter().flat_map(|(_, sample)| sample.keys()) {
        if let Some(values) = records.iter().map(|(_, sample)| sample.get(name).copied()).collect() {
            parts.push((name, values));
        }
    }
    parts.stable_sort_by_key(|(name, _)| !matches!(name, Identity::Json(_)));
    parts
}

/// A part in which all inputs differ, and of which each output has one value.
fn link(inputs: &Sampled<'_>, outputs: &Sampled<'_>, written: &SortedMap<&str, Sampled<'_>>) -> Option<CopiesSeen> {
    let of_outputs = common_parts(outputs);
    for (in_input, given) in common_parts(inputs).into_iter().filter(|(_, values)| values.len() == inputs.len()) {
        for (in_output, copied) in &of_outputs {
            if copied.len() >= OUTPUTS_MIN && copied.is_subset(&given) {
                let mut copies = CopiesSeen {
                    in_input: in_input.to_string(),
                    in_output: in_output.to_string(),
                    ..CopiesSeen::default()
                };

                // A router sends the remaining inputs to other topics.
                let mut copied = copied.clone();
                for (topic, records) in written {
                    let routed: Option<Vec<u64>> =
                        records.iter().map(|(_, sample)| sample.get(*in_output).copied()).collect();
                    if let Some(routed) = routed
                        && routed.iter().all(|id| given.contains(id) && !copied.contains(id))
                    {
                        copied.extend(routed);
                        copies.also_to.push((*topic).to_owned());
                    }
                }
                copies.filters = has_gaps(inputs, |sample| copied.contains(&sample[in_input]));
                return Some(copies);
            }
        }
    }
    None
}

/// Whether an input without an output stands between two of its partition that have one.
fn has_gaps(inputs: &Sampled<'_>, has_output: impl Fn(&Sample) -> bool) -> bool {
    for of_log in inputs.chunk_by(|(one, _), (next, _)| one.log == next.log) {
        let mut stretches: Vec<bool> = of_log.iter().map(|(_, sample)| has_output(sample)).collect();
        stretches.dedup();
        if stretches.iter().filter(|is_copied| **is_copied).count() > 1 {
            return true;
        }
    }
    false
}
