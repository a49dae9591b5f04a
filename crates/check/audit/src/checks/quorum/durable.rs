//! C-RAFT-DUR: a batch that the quorum calls committed is durable on a majority of the voters, then and for ever.

use check::{Judgement, StoryLine, Tally, Violation};
use protocol::{NodeId, Offset};
use runtime::Observation;

use crate::checker::{Checker, Visit};
use crate::checks::quorum::disk;
use crate::event::Stamped;
use crate::model::Model;
use crate::model::metadata::logs::QuorumBatch;
use crate::run_end::RunEnd;
use crate::words::hosts;

check::rules! {
    NOT_ON_MAJORITY = "quorum-durable/not-on-majority",
        "a committed metadata record is not persisted on a majority of voters", tags: [Critical, DataLoss];
    MISSING_AT_END = "quorum-durable/missing-at-end",
        "a committed metadata record is missing from the voters' disks at the end of the run",
        tags: [Critical, DataLoss];
}

#[derive(Default)]
pub struct Durable {
    /// The last batch that a node called committed, and which node. A log that has it has everything before it
    /// (C-RAFT-MATCH).
    committed: Option<(QuorumBatch, StoryLine)>,
    /// Every batch that a node called committed, to be looked up on the disks at the end.
    all: Vec<QuorumBatch>,
    tally: Tally,
}

impl Durable {
    fn committed_to(&mut self, model: &Model, event: &Stamped, offset: Offset) {
        let from = self.committed.as_ref().map_or(Offset::ZERO, |(batch, _)| batch.last.plus(1));
        let Some(log) = model.metadata_logs.node(event.node) else { return };
        let new: Vec<QuorumBatch> = log.between(from, offset).collect();
        if let Some(last) = new.last() {
            self.committed = Some((*last, StoryLine::of(event)));
            self.all.extend(new);
            self.tally.judged += 1;
            self.judge(model, event, "when it was committed");
        }
    }

    fn judge(&mut self, model: &Model, event: &Stamped, when: &str) {
        let Some((batch, line)) = &self.committed else { return };
        // A batch whose append was not reported may have been in the file when the process began. It contradicts
        // nothing.
        let durable = |node: &&NodeId| {
            model
                .metadata_logs
                .node(**node)
                .is_some_and(|log| log.flushed > batch.last && log.at(batch.last).is_none_or(|known| known == *batch))
        };
        let voters = model.voters.at(batch.epoch, batch.last);
        let members = voters.keys().filter(|node| model.voters.is_among(**node, voters));
        let have: Vec<NodeId> = members.filter(durable).copied().collect();
        if have.len() <= voters.len() / 2 {
            let mut violation = Violation::of(NOT_ON_MAJORITY)
                .with("record", format!("{batch}, committed on {}", line.host))
                .with("durable on", format!("{} of {} voters, {when}", hosts(&have), voters.len()));
            violation.story.push(line.clone());
            self.tally.record_violation(|| violation.at(event));
        }
    }

    /// Looks every committed batch up on the disks of a majority at the end.
    fn read_disks(&mut self, model: &Model, run: &RunEnd) {
        let Some((last, _)) = &self.committed else { return };
        let voters = model.voters.at(last.epoch, last.last);
        let logs: Vec<(NodeId, disk::MetadataLog)> = run
            .disks
            .iter()
            .filter(|disk| model.voters.is_among(disk.node, voters))
            .map(|disk| (disk.node, disk::read(disk)))
            .collect();
        if logs.is_empty() {
            return;
        }
        for batch in std::mem::take(&mut self.all) {
            let on: Vec<NodeId> = logs.iter().filter(|(_, log)| log.has(&batch)).map(|(node, _)| *node).collect();
            if on.len() <= voters.len() / 2 {
                self.tally.record_violation(|| {
                    Violation::of(MISSING_AT_END)
                        .with("record", batch.to_string())
                        .with("on the disks of", format!("{} of {} voters", hosts(&on), voters.len()))
                });
            }
        }
    }
}

impl Checker for Durable {
    fn tallies(&self, _: &Model, visit: Visit<'_>) {
        visit("C-RAFT-DUR", &self.tally);
    }

    fn observe(&mut self, model: &Model, event: &Stamped) {
        match event.what {
            Observation::QuorumHighWatermark { offset } => self.committed_to(model, event, offset),
            Observation::QuorumTruncated { .. } | Observation::QuorumOpened { .. } => {
                self.judge(model, event, "after this log was truncated or lost its tail");
            }
            _ => {}
        }
    }

    fn finish(&mut self, model: &Model, run: &RunEnd) -> Vec<Judgement> {
        self.read_disks(model, run);
        vec![self.tally.verdict("the quorum committed nothing")]
    }
}
