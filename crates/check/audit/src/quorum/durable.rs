//! C-RAFT-DUR: a batch that the quorum calls committed is durable on a majority of the voters, then and for ever.

use check::{Judgement, StoryLine, Tally, Violation};
use protocol::{NodeId, Offset};
use runtime::Observation;

use crate::checker::Checker;
use crate::event::{Stamped, StampedFact};
use crate::quorum::disk;
use crate::quorum::shadow::{QuorumBatch, QuorumShadow};
use crate::quorum::voter_sets::VoterSets;
use crate::run_end::RunEnd;
use crate::words::hosts;

check::rules! {
    NOT_ON_MAJORITY = "quorum-durable/not-on-majority", "a committed metadata record is not durable on a majority", tags: [DataLoss];
    MISSING_AT_END = "quorum-durable/missing-at-end", "a committed metadata record is missing from the disks at the end", tags: [DataLoss];
}

#[derive(Debug)]
pub struct Durable {
    sets: VoterSets,
    shadow: QuorumShadow,
    /// The last batch that a node called committed, and which node. A log that has it has everything before it
    /// (C-RAFT-MATCH).
    committed: Option<(QuorumBatch, StoryLine)>,
    /// Every batch that a node called committed, to be looked up on the disks at the end.
    all: Vec<QuorumBatch>,
    tally: Tally,
}

impl Durable {
    pub fn new(voters: &[NodeId]) -> Self {
        Self {
            sets: VoterSets::new(voters),
            shadow: QuorumShadow::default(),
            committed: None,
            all: Vec::new(),
            tally: Tally::default(),
        }
    }

    fn committed_to(&mut self, event: &Stamped, offset: Offset) {
        let from = self.committed.as_ref().map_or(Offset::ZERO, |(batch, _)| batch.last.plus(1));
        let Some(log) = self.shadow.node(event.node) else { return };
        let new: Vec<QuorumBatch> = log.between(from, offset).collect();
        if let Some(last) = new.last() {
            self.committed = Some((*last, StoryLine::of(event)));
            self.all.extend(new);
            self.tally.judged += 1;
            self.judge(event, "when it was committed");
        }
    }

    fn judge(&mut self, event: &Stamped, when: &str) {
        let Some((batch, line)) = &self.committed else { return };
        // A batch whose append was not reported may have been in the file when the process began. It contradicts
        // nothing.
        let durable = |node: &&NodeId| {
            self.shadow
                .node(**node)
                .is_some_and(|log| log.flushed > batch.last && log.at(batch.last).is_none_or(|known| known == *batch))
        };
        let voters = self.sets.at(batch.epoch, batch.last);
        let members = voters.keys().filter(|node| self.sets.is_among(**node, voters));
        let have: Vec<NodeId> = members.filter(durable).copied().collect();
        if have.len() <= voters.len() / 2 {
            let mut violation = Violation::of(NOT_ON_MAJORITY)
                .with("record", format!("{batch}, committed on {}", line.host))
                .with("durable on", format!("{} of {} voters, {when}", hosts(&have), voters.len()));
            violation.story.push(line.clone());
            self.tally.breach(|| violation.at(event));
        }
    }

    /// Looks every committed batch up on the disks of a majority at the end.
    fn read_disks(&mut self, run: &RunEnd) {
        let Some((last, _)) = &self.committed else { return };
        let voters = self.sets.at(last.epoch, last.last);
        let logs: Vec<(NodeId, disk::MetadataLog)> = run
            .disks
            .iter()
            .filter(|disk| self.sets.is_among(disk.node, voters))
            .map(|disk| (disk.node, disk::read(disk)))
            .collect();
        if logs.is_empty() {
            return;
        }
        for batch in std::mem::take(&mut self.all) {
            let on: Vec<NodeId> = logs.iter().filter(|(_, log)| log.has(&batch)).map(|(node, _)| *node).collect();
            if on.len() <= voters.len() / 2 {
                self.tally.breach(|| {
                    Violation::of(MISSING_AT_END)
                        .with("record", batch.to_string())
                        .with("on the disks of", format!("{} of {} voters", hosts(&on), voters.len()))
                });
            }
        }
    }
}

impl Checker for Durable {
    fn id(&self) -> &'static str {
        "C-RAFT-DUR"
    }

    fn judges_only_quorum(&self) -> bool {
        true
    }

    fn observe(&mut self, event: &Stamped) {
        if !self.shadow.observe(event) {
            return;
        }
        match event.what {
            Observation::QuorumHighWatermark { offset } => self.committed_to(event, offset),
            Observation::QuorumTruncated { .. } | Observation::QuorumOpened { .. } => {
                self.judge(event, "after this log was cut or lost its end");
            }
            _ => {}
        }
    }

    fn observe_fact(&mut self, fact: &StampedFact) {
        self.sets.observe_fact(fact);
    }

    fn breach(&self) -> Option<Violation> {
        self.tally.first()
    }

    fn finish(&mut self, run: &RunEnd) -> Judgement {
        self.read_disks(run);
        self.tally.verdict("the quorum committed nothing")
    }
}
