//! Checks the output records of a pipeline.
//!
//! - `output-unfounded`: an output has no committed input.
//! - `output-twice`: an input has duplicate outputs, although the program promises `exactly-once`.
//! - `reordered`: outputs are not in the order of their inputs, although the program promises `order`.

use collections::{SortedMap, SortedSet, StableSort};
use scenario::Guarantee;
use wording::counted;

use crate::checks::copies::{Copies, visible};
use crate::checks::guarantees::why_no_order;
use crate::findings::Findings;
use crate::model::fetches::FetchedRange;
use crate::model::log::BatchOutcome;
use crate::model::logs::LogId;
use crate::model::sends::Send;
use crate::view::{ProgramView, StoredRecord};
use crate::words::{Evidence, line, share};

history_checks::rules! {
    SHARE_ISOLATION = "output-unfounded/share-isolation",
        "Set share.isolation.level=read_committed for the share group.", tags: [DataLoss];
    UNCOMMITTED_INPUT = "output-unfounded/uncommitted-input",
        "Read with isolation.level=read_committed.", tags: [DataLoss];
    NO_INPUT = "output-unfounded/no-input",
        "No record in {} has the output's {}. Copy that field unchanged, or set `match` to another field.",
        tags: [DataLoss];
    SHARE_GROUP = "output-twice/share-group",
        "A share group may deliver a record twice. Declare the program as at-least-once, or use a consumer group.",
        tags: [DataLoss];
    NO_TRANSACTION = "output-twice/no-transaction",
        "Write the outputs and commit the offsets in one transaction, or declare the program as at-least-once.",
        tags: [DataLoss];
    OFFSETS_OUTSIDE = "output-twice/offsets-outside",
        "Commit the offsets in the same transaction as their outputs (sendOffsetsToTransaction).", tags: [DataLoss];
    FORMER_OWNER = "output-twice/former-owner",
        "Pass the consumer's group metadata to sendOffsetsToTransaction, so that a partition's previous owner is \
         fenced.", tags: [DataLoss];
    READ_AGAIN = "output-twice/read-again",
        "In each transaction, commit the offset after the last input. Read with isolation.level=read_committed, and \
         resume from the committed offset after an error or a rebalance.", tags: [DataLoss];
    REORDERED_SHARE_GROUP = "reordered/share-group", "A share group does not preserve order. Use a consumer group.";
    HANDLING = "reordered/handling",
        "Process records with the same key sequentially, and stop after a failed send.", tags: [DataLoss];
    RETRY_OF_OUTPUT = "reordered/retry-of-output",
        "Enable idempotence, and process records with the same key sequentially.", tags: [DataLoss];
}

/// A visible record that the program has written.
#[derive(Clone, Copy)]
struct Output<'a> {
    record: StoredRecord<'a>,
    send: &'a Send,
}

/// An output without a committed input.
struct OutputWithoutInput<'a> {
    output: Output<'a>,
    aborted_input: Option<StoredRecord<'a>>,
}

/// An input and its first output.
struct Pair<'a> {
    input: StoredRecord<'a>,
    output: Output<'a>,
}

/// The input partition, key and output partition. Only pairs that share all three must keep their order.
#[derive(PartialEq, Eq, PartialOrd, Ord)]
struct Lane {
    from: LogId,
    key: Option<u64>,
    to: LogId,
}

impl Pair<'_> {
    fn lane(&self, view: ProgramView<'_>) -> Lane {
        Lane { from: self.input.log, key: view.records[self.input.id].key, to: self.output.record.log }
    }
}

/// Runs `output-unfounded`.
pub(crate) fn unfounded(copies: &Copies<'_>, findings: &mut Findings) {
    let view = copies.view;
    let mut checked = 0;
    let mut unfounded = Vec::new();
    let first_bad_input_at = view.first_bad_input_at();
    for family in copies.outputs.families() {
        let inputs = copies.inputs.with(family[0].0);
        let is_founded = inputs.iter().any(|(_, input)| !matches!(input.outcome, BatchOutcome::Aborted(_)));
        for (output, send) in copies.own(family) {
            checked += 1;
            if !is_founded && (send.at < first_bad_input_at || !inputs.is_empty()) {
                let aborted_input = inputs.first().map(|(_, input)| *input);
                unfounded.push(OutputWithoutInput { output: Output { record: *output, send }, aborted_input });
            }
        }
    }

    findings.count_checked("output-unfounded", checked);
    let Some(OutputWithoutInput { output, aborted_input }) = unfounded.iter().min_by_key(|it| it.output.record.id)
    else {
        return;
    };
    let send = output.send;
    let claim = format!(
        "{} wrote {} without a committed input, the first is {}",
        view.name(),
        share(unfounded.len(), checked, "output"),
        view.place(&output.record)
    );
    let mut story = vec![view.by(send.at, send.by, "sends the output")];
    if let Some(input) = aborted_input
        && let BatchOutcome::Aborted(at) = input.outcome
    {
        story.push(line(at, "", format!("the transaction of its input, {}, is aborted", view.place(input))));
    }
    let evidence = Evidence { claim, count: unfounded.len(), at: send.at, story: view.with_incidents(story) };
    let from = &copies.pipeline.from;
    let by = &copies.pipeline.by;
    let violation = match aborted_input {
        Some(_) if view.reads_as_queue(from) => evidence.fix(SHARE_ISOLATION),
        Some(_) => evidence.fix(UNCOMMITTED_INPUT),
        None => evidence.fix_naming(NO_INPUT, &[from, &by]),
    };
    findings.report("output-unfounded", violation);
}

/// The records of an identity that has more outputs than inputs.
struct Surplus<'a> {
    inputs: usize,
    input: StoredRecord<'a>,
    /// The first output of each round of processing. A new round starts when another process writes, or when the input
    /// was fetched again.
    rounds: Vec<Output<'a>>,
    /// The largest set of outputs with equal content that were written in different batches and transactions.
    equal: Vec<Output<'a>>,
    outputs: usize,
}

impl<'a> Surplus<'a> {
    fn of(copies: &Copies<'a>, inputs: &[StoredRecord<'a>], outputs: &[Output<'a>]) -> Self {
        assert!(!inputs.is_empty() && inputs.len() < outputs.len(), "a surplus has inputs, and more outputs");
        let view = copies.view;
        let mut rounds = vec![outputs[0]];
        for pair in outputs.windows(2) {
            let one = pair[0].send;
            let next = pair[1].send;
            if !is_together(one, next)
                && (one.by != next.by || inputs.iter().any(|input| last_fetch(view, input, one, next).is_some()))
            {
                rounds.push(pair[1]);
            }
        }
        let content = |output: &Output<'_>| view.records[output.record.id].content;
        let mut equal = outputs.to_vec();
        equal.stable_sort_by_key(content);
        equal.dedup_by(|next, one| content(one) == content(next) && is_together(one.send, next.send));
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

/// Whether two sends are the same batch or belong to one transaction. Several outputs for an input are then intended.
fn is_together(one: &Send, other: &Send) -> bool {
    std::ptr::eq(one, other) || one.transaction.is_some() && one.transaction == other.transaction
}

/// The last fetch of the input that the program started between the sends `one` and `next`.
fn last_fetch<'a>(
    view: ProgramView<'a>,
    input: &StoredRecord<'_>,
    one: &Send,
    next: &Send,
) -> Option<&'a FetchedRange> {
    view.fetched(input.log)?.between(one.at, next.at).rfind(|stretch| stretch.offsets.contains(&input.offset))
}

/// Runs `output-twice`.
pub(crate) fn twice(copies: &Copies<'_>, findings: &mut Findings) {
    let view = copies.view;
    let mut checked = 0;
    let mut surplus = Vec::new();
    for family in copies.outputs.families() {
        let inputs = copies.inputs.with(family[0].0);
        let input_count = visible(inputs).count();
        let output_count = copies.own(family).count();
        checked += input_count.min(output_count);
        if output_count > input_count && input_count > 0 {
            let mut outputs: Vec<Output<'_>> =
                copies.own(family).map(|(record, send)| Output { record: *record, send }).collect();
            outputs.stable_sort_by_key(|output| output.record.id);
            surplus.push(Surplus::of(copies, &Vec::from_iter(visible(inputs).copied()), &outputs));
        }
    }

    // If the program creates several outputs from an input that it processes once, only outputs with equal content are
    // duplicates.
    let fans_out = surplus.iter().any(|it| it.rounds.len() <= it.inputs && it.equal.len() <= it.inputs);
    let mut repeated = Vec::new();
    let mut extra_outputs = 0;
    let mut duplicates = 0;
    for it in &surplus {
        extra_outputs += it.outputs - it.inputs;
        let outputs = if fans_out || it.equal.len() > it.inputs { &it.equal } else { &it.rounds };
        if outputs.len() > it.inputs {
            duplicates += outputs.len() - it.inputs;
            repeated.push((it, outputs));
        }
    }

    if fans_out {
        findings.count("further outputs of an input", extra_outputs);
    }
    if !view.subject().guarantees(Guarantee::ExactlyOnce) {
        return findings.count("duplicates", duplicates);
    }
    findings.count_checked("output-twice", checked);
    if checked == 0 {
        findings.mark_inconclusive("output-twice", "`exactly-once` was not checked: no input has an output".to_owned());
    }

    let Some((first, outputs)) = repeated.iter().min_by_key(|(it, outputs)| outputs[it.inputs].record.id) else {
        return;
    };
    let one = outputs[first.inputs - 1];
    let again = outputs[first.inputs];
    let claim = format!(
        "{} wrote two outputs for {}, the first is {}",
        view.name(),
        share(repeated.len(), checked, "input"),
        view.place(&first.input)
    );
    let writes = |Output { record: output, send }: Output<'_>| {
        view.by(send.at, send.by, format!("writes {} offset {}", view.logs[output.log].name(), output.offset))
    };
    for (surplus, outputs) in &repeated {
        let mut story = view.deliveries(&surplus.input);
        story.extend(outputs.iter().copied().map(writes));
        findings.add_affected(view, "output-twice", view.place(&surplus.input), story);
    }
    let mut story = vec![writes(one), writes(again)];
    if let Some(stretch) = last_fetch(view, &first.input, one.send, again.send) {
        let text = format!("reads the input again, from offset {}", stretch.offsets.start);
        story.push(view.by(stretch.at, stretch.by, text));
    }
    let evidence = Evidence { claim, count: repeated.len(), at: again.send.at, story: view.with_incidents(story) };

    // The advice depends on how the program commits its offsets.
    let mut commits_in_transactions = false;
    let mut commits_without_member = false;
    for (_, group) in view.groups.of(view.index) {
        let Some(share) = group.shares.get(&first.input.log) else { continue };
        for commit in &share.commits {
            let Some(committer) = &commit.committer else { continue };
            commits_in_transactions |= committer.is_transactional;
            commits_without_member |= committer.member.is_none();
        }
    }
    let violation = if view.reads_as_queue(&copies.pipeline.from) {
        evidence.fix(SHARE_GROUP)
    } else if one.send.transaction.is_none() {
        evidence.fix(NO_TRANSACTION)
    } else if !commits_in_transactions {
        evidence.fix(OFFSETS_OUTSIDE)
    } else if one.send.by.instance != again.send.by.instance && commits_without_member {
        evidence.fix(FORMER_OWNER)
    } else {
        evidence.fix(READ_AGAIN)
    };
    findings.report("output-twice", violation);
}

/// Runs `reordered`. Inputs with the same key and partition must have their outputs in the same order, within each
/// output partition.
pub(crate) fn order(copies: &Copies<'_>, findings: &mut Findings) {
    let view = copies.view;
    let mut pairs = pairs(copies);
    pairs.retain(|pair| pair.lane(view).key.is_some());
    pairs.stable_sort_by_key(|pair| (pair.lane(view), pair.input.offset));
    let mut neighbours = 0;
    let mut swapped = Vec::new();
    for (early, late) in pairs.iter().zip(pairs.iter().skip(1)) {
        if early.lane(view) != late.lane(view) {
            continue;
        }
        neighbours += 1;
        if early.output.record.offset > late.output.record.offset {
            swapped.push((early, late));
        }
    }
    findings.count_checked("reordered", neighbours);
    if neighbours == 0 {
        let by = &copies.pipeline.by;
        findings.mark_inconclusive("reordered", why_no_order(by));
    }
    let Some(&(early, late)) = swapped.iter().min_by_key(|(early, _)| early.output.record.id) else { return };
    let claim = format!(
        "{} wrote {} after the output of a later input with the same key, the first is for {}",
        view.name(),
        counted(swapped.len(), "output"),
        view.place(&early.input)
    );
    let writes = |Pair { input, output: Output { record: output, send } }: &Pair<'_>| {
        let text = format!(
            "sends the output for offset {}; it is {} offset {}",
            input.offset,
            view.logs[output.log].name(),
            output.offset
        );
        view.by(send.at, send.by, text)
    };
    for &(early, late) in &swapped {
        findings.add_affected(view, "reordered", view.place(&early.input), vec![writes(late), writes(early)]);
    }
    let story = view.with_incidents(vec![writes(late), writes(early)]);
    let late_send = early.output.send;
    let evidence = Evidence { claim, count: swapped.len(), at: late_send.at, story };
    let violation = if view.reads_as_queue(&copies.pipeline.from) {
        evidence.fix(REORDERED_SHARE_GROUP)
    } else if late_send.is_idempotent {
        evidence.fix(HANDLING)
    } else {
        evidence.fix(RETRY_OF_OUTPUT)
    };
    findings.report("reordered", violation);
}

/// Whether the program leaves values unchanged: each output has the value of an input with the same identity.
fn keeps_values(copies: &Copies<'_>) -> bool {
    let records = &copies.view.records;
    for family in copies.outputs.families() {
        let mut values = SortedSet::new();
        for (_, input) in copies.inputs.with(family[0].0) {
            values.insert(records[input.id].value);
        }
        for (output, _) in copies.own(family) {
            if !values.contains(&records[output.id].value) {
                return false;
            }
        }
    }
    true
}

/// Pairs each input that is distinguishable from all others with its first output. If the program does not change
/// values, the value distinguishes inputs that have the same identity.
fn pairs<'a>(copies: &Copies<'a>) -> Vec<Pair<'a>> {
    let keeps_values = keeps_values(copies);
    let distinguishing_value =
        |record: &StoredRecord<'_>| if keeps_values { copies.view.records[record.id].value } else { None };
    let mut pairs = Vec::new();
    for family in copies.outputs.families() {
        // The value is `None` if several inputs look the same, because their outputs cannot be told apart.
        let mut inputs: SortedMap<Option<u64>, Option<StoredRecord<'a>>> = SortedMap::new();
        for (_, input) in copies.inputs.with(family[0].0) {
            // Aborted inputs are included, because the program may have read them.
            if !input.outcome.is_gone() {
                let value = distinguishing_value(input);
                let unique = if inputs.contains_key(&value) { None } else { Some(*input) };
                inputs.insert(value, unique);
            }
        }
        for (output, send) in copies.own(family) {
            if let Some(Some(input)) = inputs.remove(&distinguishing_value(output)) {
                pairs.push(Pair { input, output: Output { record: *output, send } });
            }
        }
    }
    pairs
}
