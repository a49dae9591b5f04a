//! `output-unfounded`, `output-twice`, and `reordered` for the promise `order`: what is wrong with outputs that exist.

use std::collections::{BTreeMap, BTreeSet};

use history::counted;
use scenario::Promise;

use crate::case::Stored;
use crate::checks::copies::{Copies, visible};
use crate::model::log::Fate;
use crate::model::logs::LogId;
use crate::model::sends::Send;
use crate::sheet::Sheet;
use crate::words::{Accusation, line, share};

/// A visible record that the program has written.
type Output<'a> = (Stored<'a>, &'a Send);

pub(crate) fn unfounded(copies: &Copies<'_>, sheet: &mut Sheet) {
    let (case, mut judged, mut unfounded) = (copies.case, 0, Vec::new());
    for family in copies.outputs.families() {
        let inputs = copies.inputs.with(family[0].0);
        let is_founded = inputs.iter().any(|(_, input)| !matches!(input.fate, Fate::Aborted(_)));
        for (output, send) in copies.own(family) {
            judged += 1;
            unfounded.extend((!is_founded).then_some((output, send, inputs.first())));
        }
    }
    sheet.judged("output-unfounded", judged);
    let Some((output, send, aborted)) = unfounded.iter().min_by_key(|(output, ..)| output.id) else { return };
    let claim = format!(
        "{} wrote {} without a committed input, the first is {}",
        case.name(),
        share(unfounded.len(), judged, "output"),
        case.place(output)
    );
    let mut story = vec![case.by(send.at_ns, send.by, "sends the output")];
    if let Some((_, input @ Stored { fate: Fate::Aborted(at_ns), .. })) = aborted {
        story.push(line(*at_ns, "", format!("the transaction of its input, {}, is aborted", case.place(input))));
    }
    let accusation = Accusation { claim, count: unfounded.len(), at_ns: send.at_ns, story: case.with_incidents(story) };
    let (from, by) = (&copies.pipeline.from, &copies.pipeline.by);
    let violation = match aborted {
        Some(_) => accusation.cure("Read with isolation.level=read_committed."),
        None => accusation
            .cure(&format!("No record of {from} has its {by}. Keep that unchanged, or `match` something else.")),
    };
    sheet.accuse("output-unfounded", violation);
}

/// An identity that has more outputs than inputs.
struct Surplus<'a> {
    inputs: usize,
    input: Stored<'a>,
    /// The first output of each time that an input was handled.
    rounds: Vec<Output<'a>>,
    /// The most equal outputs that were written apart from each other.
    equal: Vec<Output<'a>>,
    outputs: usize,
}

impl<'a> Surplus<'a> {
    fn of(copies: &Copies<'a>, inputs: &[Stored<'a>], outputs: &[Output<'a>]) -> Self {
        let case = copies.case;
        // One batch, or one transaction, may have several outputs for an input.
        let is_together = |one: &Send, other: &Send| {
            std::ptr::eq(one, other) || one.transaction.is_some() && one.transaction == other.transaction
        };
        let is_fetched_between = |one: &Send, next: &Send| {
            inputs.iter().any(|input| {
                let fetched = case.fetches.all.get(&(case.index, input.log));
                fetched.is_some_and(|it| it.between(one.at_ns, next.at_ns).any(|it| it.offsets.contains(&input.offset)))
            })
        };
        let mut rounds = vec![outputs[0]];
        for pair in outputs.windows(2).filter(|pair| !is_together(pair[0].1, pair[1].1)) {
            rounds
                .extend((pair[0].1.by != pair[1].1.by || is_fetched_between(pair[0].1, pair[1].1)).then_some(pair[1]));
        }
        let content = |(output, _): &Output<'_>| case.records[output.id].content;
        let mut equal = outputs.to_vec();
        equal.sort_by_key(content);
        equal.dedup_by(|next, one| content(one) == content(next) && is_together(one.1, next.1));
        let equal = equal.chunk_by(|one, next| content(one) == content(next)).max_by_key(|it| it.len());
        Self {
            inputs: inputs.len(),
            input: inputs[0],
            rounds,
            equal: equal.unwrap_or_default().to_vec(),
            outputs: outputs.len(),
        }
    }
}

pub(crate) fn twice(copies: &Copies<'_>, sheet: &mut Sheet) {
    let (case, mut judged, mut surplus) = (copies.case, 0, Vec::new());
    for family in copies.outputs.families() {
        let inputs = || visible(copies.inputs.with(family[0].0));
        let (given, made) = (inputs().count(), copies.own(family).count());
        judged += given.min(made);
        if made > given && given > 0 {
            let mut outputs: Vec<Output<'_>> = copies.own(family).map(|(output, send)| (*output, send)).collect();
            outputs.sort_by_key(|(output, _)| output.id);
            surplus.push(Surplus::of(copies, &inputs().copied().collect::<Vec<_>>(), &outputs));
        }
    }
    // If a program makes several outputs of an input that it handles once, only equal outputs are duplicates.
    let fans_out = surplus.iter().any(|it| it.rounds.len() <= it.inputs && it.equal.len() <= it.inputs);
    let repeated =
        surplus.iter().map(|it| (it, if fans_out || it.equal.len() > it.inputs { &it.equal } else { &it.rounds }));
    let repeated: Vec<_> = repeated.filter(|(it, outputs)| outputs.len() > it.inputs).collect();
    if fans_out {
        sheet.count("further outputs of an input", surplus.iter().map(|it| it.outputs - it.inputs).sum());
    }
    if !copies.pipeline.promises.contains(&Promise::ExactlyOnce) {
        return sheet.count("duplicates", repeated.iter().map(|(it, outputs)| outputs.len() - it.inputs).sum());
    }
    sheet.judged("output-twice", judged);
    let Some((first, outputs)) = repeated.iter().min_by_key(|(it, outputs)| outputs[it.inputs].0.id) else { return };
    let (one, again) = (outputs[first.inputs - 1], outputs[first.inputs]);
    let claim = format!(
        "{} wrote two outputs for {}, the first is {}",
        case.name(),
        share(repeated.len(), judged, "input"),
        case.place(&first.input)
    );
    let writes = |(output, send): Output<'_>| {
        case.by(send.at_ns, send.by, format!("writes {} offset {}", case.logs[output.log].name(), output.offset))
    };
    let mut story = vec![writes(one), writes(again)];
    let fetched = case.fetches.all.get(&(case.index, first.input.log)).into_iter();
    let fetched = fetched
        .flat_map(|it| it.between(one.1.at_ns, again.1.at_ns))
        .rfind(|it| it.offsets.contains(&first.input.offset));
    story.extend(
        fetched.map(|it| case.by(it.at_ns, it.by, format!("reads the input again, from offset {}", it.offsets.start))),
    );
    let accusation =
        Accusation { claim, count: repeated.len(), at_ns: again.1.at_ns, story: case.with_incidents(story) };
    let commits =
        || case.groups.of(case.index).flat_map(|(_, it)| it.shares.get(&first.input.log)).flat_map(|it| &it.commits);
    let committers = || commits().filter_map(|commit| commit.committer.as_ref());
    let violation = if one.1.transaction.is_none() {
        accusation.cure("Write the outputs and commit the offsets in one transaction, or promise at-least-once.")
    } else if !committers().any(|it| it.is_transactional) {
        accusation.cure("Commit the offsets in the transaction of their outputs (sendOffsetsToTransaction).")
    } else if one.1.by.instance != again.1.by.instance && committers().any(|it| it.member.is_none()) {
        accusation
            .cure("Give the consumer's group metadata to sendOffsetsToTransaction, so that a former owner is fenced.")
    } else {
        accusation.cure(
            "Commit the offset behind the last input in each transaction, read with isolation.level=read_committed, and \
             after an error or a rebalance go on at the committed offset.",
        )
    };
    sheet.accuse("output-twice", violation);
}

/// The inputs of one key and partition have an order, and so have the outputs of one partition.
pub(crate) fn order(copies: &Copies<'_>, sheet: &mut Sheet) {
    let case = copies.case;
    let mut pairs = pairs(copies);
    let lane = |(input, (output, _)): &(Stored<'_>, Output<'_>)| -> (LogId, Option<u64>, LogId) {
        (input.log, case.records[input.id].key, output.log)
    };
    pairs.retain(|pair| lane(pair).1.is_some());
    pairs.sort_by_key(|pair| (lane(pair), pair.0.offset));
    let neighbours: Vec<_> = pairs.windows(2).filter(|two| lane(&two[0]) == lane(&two[1])).collect();
    let swapped: Vec<_> = neighbours.iter().filter(|two| two[0].1.0.offset > two[1].1.0.offset).collect();
    sheet.judged("reordered", neighbours.len());
    if neighbours.is_empty() {
        let by = &copies.pipeline.by;
        sheet.unjudged(
            "reordered",
            format!("the promise `order` needs inputs with one key, each with a {by} of its own"),
        );
    }
    let Some([(early, (behind, late_send)), (late, (ahead, early_send))]) =
        swapped.iter().min_by_key(|two| two[0].1.0.id).map(|two| &two[..])
    else {
        return;
    };
    let claim = format!(
        "{} wrote {} behind that of a later input of the same key, the first is for {}",
        case.name(),
        counted(swapped.len(), "output"),
        case.place(early)
    );
    let writes = |send: &Send, input: &Stored<'_>, output: &Stored<'_>| {
        let text = format!(
            "sends the output for offset {}; it is {} offset {}",
            input.offset,
            case.logs[output.log].name(),
            output.offset
        );
        case.by(send.at_ns, send.by, text)
    };
    let story = case.with_incidents(vec![writes(early_send, late, ahead), writes(late_send, early, behind)]);
    let accusation = Accusation { claim, count: swapped.len(), at_ns: late_send.at_ns, story };
    let violation = if late_send.is_idempotent {
        accusation.cure("Handle the inputs of a key one after the other, and do not go on after a send has failed.")
    } else {
        accusation.cure("Enable idempotence, and handle the inputs of a key one after the other.")
    };
    sheet.accuse("reordered", violation);
}

/// Each input that can be told from all others, with its first output. If the program leaves values as they are,
/// these tell inputs of one identity apart.
fn pairs<'a>(copies: &Copies<'a>) -> Vec<(Stored<'a>, Output<'a>)> {
    let value = |record: &Stored<'_>| copies.case.records[record.id].value;
    let keeps_values = copies.outputs.families().all(|family| {
        let values: BTreeSet<_> = copies.inputs.with(family[0].0).iter().map(|(_, input)| value(input)).collect();
        copies.own(family).all(|(output, _)| values.contains(&value(output)))
    });
    let mark = |record: &Stored<'_>| value(record).filter(|_| keeps_values);
    let mut pairs = Vec::new();
    for family in copies.outputs.families() {
        // An aborted input may have been read, too.
        let mut inputs: BTreeMap<Option<u64>, Option<Stored<'a>>> = BTreeMap::new();
        for (_, input) in copies.inputs.with(family[0].0).iter().filter(|(_, input)| !input.fate.is_gone()) {
            inputs.entry(mark(input)).and_modify(|known| *known = None).or_insert(Some(*input));
        }
        for (output, send) in copies.own(family) {
            pairs.extend(inputs.remove(&mark(output)).flatten().map(|input| (input, (*output, send))));
        }
    }
    pairs
}
