//! C-RAFT-MATCH: the logs of the quorum are equal up to the lower high watermark. An epoch and offset never stand for
//! two batches, committed or not, on whichever node, before or after a restart.

use check::{Judgement, StoryLine, Tally, Violation};
use collections::SortedMap;
use protocol::{LeaderEpoch, NodeId, Offset};
use runtime::Observation;

use crate::checker::{Checker, Visit};
use crate::event::Stamped;
use crate::model::Model;
use crate::model::metadata::logs::QuorumBatch;
use crate::run_end::RunEnd;

check::rules! {
    TWO_BATCHES = "quorum-logs-equal/two-batches", "two different metadata batches have the same offset and epoch",
        tags: [Critical, DataLoss, Offsets];
    LOGS_DIFFER = "quorum-logs-equal/logs-differ", "two nodes' metadata logs differ below both high watermarks",
        tags: [Critical, DataLoss, Quorum];
    CUT_BELOW_HIGH_WATERMARK = "quorum-logs-equal/cut-below-high-watermark",
        "a node truncated its metadata log below its own high watermark", tags: [Critical, DataLoss];
}

#[derive(Debug, Default)]
pub struct LogsEqual {
    /// Every batch ever seen, and where it was seen first.
    written: SortedMap<(LeaderEpoch, Offset), (QuorumBatch, StoryLine)>,
    /// Every batch that a node called committed, by base offset, and which node was first.
    committed: SortedMap<Offset, (QuorumBatch, StoryLine)>,
    /// How far each node's log was compared with `committed`.
    compared: SortedMap<NodeId, Offset>,
    tally: Tally,
}

impl LogsEqual {
    /// The known batch of this epoch that shares an offset with `batch`.
    fn overlapping(&self, batch: QuorumBatch) -> Option<&(QuorumBatch, StoryLine)> {
        let (_, known) = self.written.range(..=(batch.epoch, batch.last)).next_back()?;
        (known.0.epoch == batch.epoch && known.0.last >= batch.base).then_some(known)
    }

    fn appended(&mut self, event: &Stamped, batch: QuorumBatch) {
        self.tally.judged += 1;
        match self.overlapping(batch) {
            None => {
                self.written.insert((batch.epoch, batch.base), (batch, StoryLine::of(event)));
            }
            Some((known, _)) if *known == batch => {}
            Some((known, line)) => {
                let mut violation = Violation::of(TWO_BATCHES)
                    .with("first", format!("{known} on {}", line.host))
                    .with("then", format!("{batch} on {}", event.host));
                violation.story.push(line.clone());
                self.tally.record_violation(|| violation.at(event));
            }
        }
    }

    fn committed_to(&mut self, model: &Model, event: &Stamped, offset: Offset) {
        let from = self.compared.get(&event.node).copied().unwrap_or(Offset::ZERO);
        let Some(log) = model.metadata_logs.node(event.node) else { return };
        let batches: Vec<QuorumBatch> = log.between(from, offset).collect();
        for batch in batches {
            self.tally.judged += 1;
            match self.committed_overlapping(batch) {
                None => {
                    self.committed.insert(batch.base, (batch, StoryLine::of(event)));
                }
                Some((known, _)) if *known == batch => {}
                Some((known, line)) => {
                    let mut violation = Violation::of(LOGS_DIFFER)
                        .with("first", format!("{known} committed on {}", line.host))
                        .with("then", format!("{batch} committed on {}", event.host));
                    violation.story.push(line.clone());
                    self.tally.record_violation(|| violation.at(event));
                }
            }
        }
        self.compared.insert(event.node, offset.max(from));
    }

    fn committed_overlapping(&self, batch: QuorumBatch) -> Option<&(QuorumBatch, StoryLine)> {
        let (_, known) = self.committed.range(..=batch.last).next_back()?;
        (known.0.last >= batch.base).then_some(known)
    }

    /// A node's log was cut. Nothing committed may be lost, and what the node appends next is compared again.
    fn cut(&mut self, event: &Stamped, end: Offset) {
        if let Some(compared) = self.compared.get_mut(&event.node) {
            *compared = (*compared).min(end);
        }
    }
}

impl Checker for LogsEqual {
    fn tallies(&self, _: &Model, visit: Visit<'_>) {
        visit("C-RAFT-MATCH", &self.tally);
    }

    fn observe(&mut self, model: &Model, event: &Stamped) {
        if let Observation::QuorumTruncated { end } = event.what {
            let known = model.metadata_logs.node(event.node).map_or(Offset::NONE, |log| log.high_watermark);
            if end < known {
                let violation = Violation::of(CUT_BELOW_HIGH_WATERMARK)
                    .with("node", format!("{} truncated to {end}; its high watermark was {known}", event.host));
                self.tally.record_violation(|| violation.at(event));
            }
        }
        match event.what {
            Observation::QuorumAppended { base, last, epoch, crc } => {
                self.appended(event, QuorumBatch { base, last, epoch, crc });
            }
            Observation::QuorumTruncated { end } | Observation::QuorumOpened { end, .. } => self.cut(event, end),
            Observation::QuorumHighWatermark { offset } => self.committed_to(model, event, offset),
            _ => {}
        }
    }

    fn finish(&mut self, _: &Model, _run: &RunEnd) -> Vec<Judgement> {
        vec![self.tally.verdict("no node wrote a metadata log")]
    }
}
