//! C-RAFT-DUR: a committed metadata batch is durable on a majority of the voters, at its commit and ever after.

use history_checks::{Judgement, StoryLine, Tally, Violation};
use protocol::{NodeId, Offset};
use runtime::Observation;

use crate::checker::{Checker, TallyVisitor};
use crate::checks::quorum::disk;
use crate::display::hosts;
use crate::event::Stamped;
use crate::model::Model;
use crate::model::metadata::logs::QuorumBatch;
use crate::run_end::RunEnd;

history_checks::rules! {
    NOT_ON_MAJORITY = "quorum-durable/not-on-majority",
        "a committed metadata record is not persisted on a majority of voters", tags: [Critical, DataLoss];
    MISSING_AT_END = "quorum-durable/missing-at-end",
        "a committed metadata record is missing from the voters' disks at the end of the run",
        tags: [Critical, DataLoss];
}

history_checks::reasons! {
    /// Used by `quorum-durable` on other brokers. Covers one commit. If a power loss then takes the record, that is
    /// still a violation.
    ONLY_VOTER_SYNCS_LATER: ByDesign = "only-voter-syncs-later",
        "Kafka's only voter commits a metadata record while its fsync is still running";
}

fn syncs_later(model: &Model) -> bool {
    model.is_outside && model.voters.configured.len() == 1
}

#[derive(Default)]
pub struct DurabilityChecker {
    /// The last committed batch, with the event that reported the commit. Checking this batch suffices, because a log
    /// that has it also has all earlier batches (C-RAFT-MATCH).
    last_committed: Option<(QuorumBatch, StoryLine)>,
    /// All committed batches. They are looked up on the disks at the end of the run.
    committed_batches: Vec<QuorumBatch>,
    tally: Tally,
}

impl DurabilityChecker {
    /// The node's high watermark has moved to `offset`. Records and checks the batches that this commits for the first
    /// time.
    fn record_commit(&mut self, model: &Model, event: &Stamped, offset: Offset) {
        let from = self.last_committed.as_ref().map_or(Offset::ZERO, |(batch, _)| batch.last.plus(1));
        let Some(log) = model.metadata_logs.node(event.node) else { return };
        let new_batches: Vec<QuorumBatch> = log.between(from, offset).collect();
        if let Some(last) = new_batches.last() {
            self.last_committed = Some((*last, StoryLine::of(event)));
            self.committed_batches.extend(new_batches);
            self.tally.checked += 1;
            if syncs_later(model) {
                self.tally.exempt(1, ONLY_VOTER_SYNCS_LATER);
            } else {
                self.check_durable_on_majority(model, event, "when it was committed");
            }
        }
    }

    /// Checks that a majority of the voters has flushed the last committed batch. `when` is for the violation's text.
    fn check_durable_on_majority(&mut self, model: &Model, event: &Stamped, when: &str) {
        let Some((batch, commit_event)) = &self.last_committed else { return };
        // The model may know no batch at that offset, because the batch was already in the file when the process
        // started. Only a different batch counts against the voter.
        let has_flushed_batch = |node: &&NodeId| {
            model.metadata_logs.node(**node).is_some_and(|log| {
                let end = if syncs_later(model) { log.end } else { log.durable_end };
                end > batch.last && log.batch_at(batch.last).is_none_or(|known| known == *batch)
            })
        };
        let voters = model.voters.voters_at(batch.epoch, batch.last);
        let members = voters.keys().filter(|node| model.voters.is_among(**node, voters));
        let durable_on: Vec<NodeId> = members.filter(has_flushed_batch).copied().collect();
        if durable_on.len() <= voters.len() / 2 {
            let mut violation = Violation::of(NOT_ON_MAJORITY)
                .with("record", format!("{batch}, committed on {}", commit_event.host))
                .with("durable on", format!("{} of {} voters, {when}", hosts(&durable_on), voters.len()));
            violation.story.push(commit_event.clone());
            self.tally.record_violation(|| violation.at(event));
        }
    }

    /// Checks that every committed batch is on the disks of a majority of the voters at the end of the run.
    fn check_final_disks(&mut self, model: &Model, run: &RunEnd) {
        let Some((last, _)) = &self.last_committed else { return };
        let voters = model.voters.voters_at(last.epoch, last.last);
        let logs: Vec<(NodeId, disk::MetadataLog)> = run
            .disks
            .iter()
            .filter(|disk| model.voters.is_among(disk.node, voters))
            .map(|disk| (disk.node, disk::read_metadata_log(disk)))
            .collect();
        if logs.is_empty() {
            return;
        }

        for batch in std::mem::take(&mut self.committed_batches) {
            let found_on: Vec<NodeId> =
                logs.iter().filter(|(_, log)| log.contains(&batch)).map(|(node, _)| *node).collect();
            if found_on.len() <= voters.len() / 2 {
                self.tally.record_violation(|| {
                    Violation::of(MISSING_AT_END)
                        .with("record", batch.to_string())
                        .with("on the disks of", format!("{} of {} voters", hosts(&found_on), voters.len()))
                });
            }
        }
    }
}

impl Checker for DurabilityChecker {
    fn tallies(&self, _: &Model, visit: TallyVisitor<'_>) {
        visit("C-RAFT-DUR", &self.tally);
    }

    fn observe(&mut self, model: &Model, event: &Stamped) {
        match event.what {
            Observation::QuorumHighWatermark { offset } => self.record_commit(model, event, offset),
            Observation::QuorumTruncated { .. } | Observation::QuorumOpened { .. }
                if !model.is_outside || model.voters.configured.contains_key(&event.node) =>
            {
                self.check_durable_on_majority(model, event, "after this log was truncated or lost its tail");
            }
            _ => {}
        }
    }

    fn finish(&mut self, model: &Model, run: &RunEnd) -> Vec<Judgement> {
        self.check_final_disks(model, run);
        vec![self.tally.take_judgement("the quorum committed nothing")]
    }
}
