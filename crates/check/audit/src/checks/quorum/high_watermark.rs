//! C-RAFT-HW: a leader's high watermark never goes back, and a majority of the voters has everything below it.
//!
//! A leader counts only batches of its own epoch, and earlier ones with them: batches of an older epoch may still be
//! replaced although a majority has them (Raft §5.4.2, KAFKA-12619).

use check::{Judgement, Tally, Violation};
use protocol::{LeaderEpoch, Offset};
use runtime::Observation;

use crate::checker::{Checker, Visit};
use crate::event::Stamped;
use crate::model::Model;
use crate::run_end::RunEnd;

check::rules! {
    BACK = "quorum-high-watermark/back", "the quorum leader's high watermark decreased", tags: [Quorum];
    OLDER_EPOCH = "quorum-high-watermark/older-epoch",
        "the quorum leader advanced the high watermark before committing a record of its own epoch", tags: [Quorum];
    ABOVE_MAJORITY = "quorum-high-watermark/above-majority",
        "the quorum's high watermark passed records that a majority of voters do not have", tags: [Quorum];
}

#[derive(Default)]
pub struct TrueHighWatermark {
    tally: Tally,
}

impl TrueHighWatermark {
    fn moved(&mut self, model: &Model, event: &Stamped, epoch: LeaderEpoch, before: Offset, offset: Offset) {
        self.tally.judged += 1;
        if offset < before {
            let violation = Violation::of(BACK).with("node", format!("{}: {before} -> {offset}", event.host));
            self.tally.record_violation(|| violation.at(event));
        }
        let last = model.metadata_logs.node(event.node).and_then(|log| log.at(offset.plus(-1)));
        if let Some(last) = last.filter(|last| last.epoch != epoch) {
            let violation = Violation::of(OLDER_EPOCH)
                .with("high watermark", format!("{offset} on {}, which leads epoch {epoch}", event.host))
                .with("last record below", last.to_string());
            self.tally.record_violation(|| violation.at(event));
        }
        let voters = model.voters.at(epoch, offset.plus(-1));
        let members = voters.keys().filter(|node| model.voters.is_among(**node, voters));
        let have = members.filter(|node| model.metadata_logs.node(**node).is_some_and(|log| log.end >= offset)).count();
        if have <= voters.len() / 2 {
            let violation = Violation::of(ABOVE_MAJORITY)
                .with("high watermark", format!("{offset} on {}", event.host))
                .with("logs", format!("{have} of {} voters have reached it", voters.len()));
            self.tally.record_violation(|| violation.at(event));
        }
    }
}

impl Checker for TrueHighWatermark {
    fn tallies(&self, _: &Model, visit: Visit<'_>) {
        visit("C-RAFT-HW", &self.tally);
    }

    fn before_event(&mut self, model: &Model, event: &Stamped) {
        if let Observation::QuorumHighWatermark { offset } = event.what
            && let Some(epoch) = model.nodes.get(&event.node).and_then(|node| *node.voter.leads.now())
        {
            let before = model.metadata_logs.node(event.node).map_or(Offset::NONE, |log| log.high_watermark);
            self.moved(model, event, epoch, before, offset);
        }
    }

    fn finish(&mut self, _: &Model, _run: &RunEnd) -> Vec<Judgement> {
        vec![self.tally.verdict("no quorum leader committed anything")]
    }
}
