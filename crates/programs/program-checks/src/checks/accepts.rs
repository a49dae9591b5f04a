//! Collects the records that a program has accepted in a share group, and reports `input-lost` for accepted records
//! that have no output.

use history_checks::{StoryLine, Violation};
use wording::counted;

use crate::checks::copies::{Copies, visible};
use crate::checks::given_up;
use crate::checks::inputs::{ACKS, output_timeline};
use crate::findings::Findings;
use crate::model::log::BatchOutcome;
use crate::model::queues::Acknowledgement;
use crate::view::{ProgramView, StoredRecord};
use crate::words::{Evidence, duration, share, shown};

history_checks::rules! {
    ACCEPT_BEFORE_COMMIT = "input-lost/accept-before-commit",
        "Accept a record only after the transaction with its output has committed. Otherwise release the record.",
        tags: [DataLoss];
    EARLY_ACCEPT = "input-lost/early-accept",
        "Accept a record only after its output is acknowledged. Otherwise release the record. Without \
         share.acknowledgement.mode=explicit, each poll accepts all records from the previous poll.", tags: [DataLoss];
}

const SLUG: &str = "input-lost";

/// A record that the program has accepted, so that the share group will not deliver it again.
pub(crate) struct Accepted<'a> {
    pub group: &'a str,
    pub record: StoredRecord<'a>,
    pub acknowledgement: Acknowledgement,
}

impl Accepted<'_> {
    /// The lines of a failure timeline for the acceptance, and for the event that ended the accepting process.
    pub fn story(&self, view: ProgramView<'_>, more: &str) -> Vec<StoryLine> {
        let Acknowledgement { by, at, .. } = self.acknowledgement;
        let mut story = vec![view.by(at, by, format!("accepts {}; {more}", view.place(&self.record)))];
        story.extend(view.instances.end_of(by));
        story
    }
}

/// Returns the records that the program accepted in the share group from which it reads its inputs. Also counts the
/// redelivered and rejected records, and warns about those that reached the delivery limit.
pub(crate) fn accepted<'a>(view: ProgramView<'a>, findings: &mut Findings) -> Vec<Accepted<'a>> {
    let mut accepted = Vec::new();
    for (group, queue) in view.traffic.queues.of(view.index) {
        let mut discarded = Vec::new();
        for (log, partition) in &queue.partitions {
            if view.has_lost(*log) {
                findings.unchecked("skipped", format!("{} has lost committed records", view.logs[*log].name()));
                continue;
            }
            for record in view.visible(*log) {
                let Some(delivered) = partition.records.get(&record.offset) else { continue };
                findings.count("records delivered again", usize::from(delivered.count > 1));
                let is_last_delivery = queue.limits.is_some_and(|limits| delivered.count >= limits.deliveries);
                match delivered.acknowledgement {
                    _ if delivered.settled_at.is_none() => {}
                    Some(acknowledgement) if acknowledgement.by.program != view.index => {}
                    Some(acknowledgement) if !acknowledgement.accepts => findings.count("rejected records", 1),
                    Some(acknowledgement) if delivered.is_accepted => {
                        accepted.push(Accepted { group, record, acknowledgement });
                    }
                    _ if is_last_delivery && !delivered.is_accepted => discarded.push(record),
                    _ => {}
                }
            }
        }

        if let Some(first) = discarded.first() {
            findings.warn(format!(
                "the share group {} discarded {} at share.delivery.count.limit, the first is {}",
                shown(group),
                counted(discarded.len(), "record"),
                view.place(first)
            ));
        }
    }

    findings.count("accepted records", accepted.len());
    accepted.retain(|it| view.subject().group.as_ref().is_none_or(|group| group == it.group));
    accepted
}

/// Checks that each accepted input record has an output, and warns if inputs were accepted before their outputs were
/// stored.
pub(crate) fn inputs(copies: &Copies<'_>, findings: &mut Findings, accepted: &[Accepted<'_>]) {
    let Copies { view, pipeline, .. } = *copies;
    let mut checked = 0;
    let mut without_identity = 0;
    let mut with_shared_identity = 0;
    let mut lost = Vec::new();
    let mut early = Vec::new();
    for input in accepted.iter().filter(|it| view.logs[it.record.log].topic() == pipeline.from) {
        let Some(identity) = copies.of_input(input.record.id) else {
            without_identity += 1;
            continue;
        };
        checked += 1;
        let outputs = copies.outputs.with(identity);
        if !outputs.iter().any(|(_, it)| matches!(it.outcome, BatchOutcome::Visible(_) | BatchOutcome::Open)) {
            lost.push(input);
        } else if visible(copies.inputs.with(identity)).nth(1).is_some() {
            with_shared_identity += 1;
        } else if let Some(output) = visible(outputs).next().filter(|it| it.write.at > input.acknowledgement.at) {
            early.push(output.write.at - input.acknowledgement.at);
        }
    }

    let by = &pipeline.by;
    copies.note_unclear_inputs(findings, without_identity, with_shared_identity);
    checked -= given_up::remove(view, findings, &mut lost, |input| input.record);
    if view.subject().filters {
        return findings.count("inputs without an output", lost.len());
    }
    findings.count_checked(SLUG, checked);
    for input in &lost {
        findings.add_affected(view, SLUG, view.place(&input.record), input.story(view, "no output is stored"));
    }

    if checked == 0 {
        findings.mark_inconclusive(
            SLUG,
            format!("{} has accepted no record of {} with a {by}", view.name(), pipeline.from),
        );
    } else if let Some(first) = lost.iter().min_by_key(|it| it.acknowledgement.at) {
        let inputs = share(lost.len(), checked, "input");
        let claim = format!("{} lost {inputs}, the first is {}", view.name(), view.place(&first.record));
        findings.report(SLUG, violation(copies, claim, lost.len(), first));
    } else if let Some(longest) = early.iter().max() {
        findings.warn(format!(
            "the program accepted {} up to {} before their outputs were stored, so a crash can lose them",
            counted(early.len(), "input"),
            duration(*longest)
        ));
    }
}

/// Describes the loss of the input `first`. The advice depends on what happened to its output.
fn violation(copies: &Copies<'_>, claim: String, count: usize, first: &Accepted<'_>) -> Violation {
    let view = copies.view;
    let mut story = first.story(view, "no output is stored for it");
    let sent = copies.last_send_for(first.record.id);
    let is_aborted = matches!(sent.and_then(|send| view.write_of(send)), Some((_, BatchOutcome::Aborted(_))));
    story.extend(sent.into_iter().flat_map(|send| output_timeline(view, send)));
    let evidence = Evidence { claim, count, at: first.acknowledgement.at, story: view.with_incidents(story) };
    if is_aborted {
        evidence.fix(ACCEPT_BEFORE_COMMIT)
    } else if sent.is_some_and(|send| send.done_at().is_some()) {
        evidence.fix(ACKS)
    } else {
        evidence.fix(EARLY_ACCEPT)
    }
}
