//! C-RAFT-HW: a leader's high watermark never goes back, and a majority of the voters has everything below it.
//!
//! A leader counts only batches of its own epoch, and earlier ones with them: batches of an older epoch may still be
//! replaced although a majority has them (Raft §5.4.2, KAFKA-12619).

use check::{Judgement, Tally, Violation};
use collections::SortedMap;
use protocol::{LeaderEpoch, NodeId, Offset};
use runtime::Observation;
use runtime::observation::QuorumRole;

use crate::checker::Checker;
use crate::event::{Stamped, StampedFact};
use crate::quorum::shadow::QuorumShadow;
use crate::quorum::voter_sets::VoterSets;
use crate::run_end::RunEnd;

check::rules! {
    BACK = "quorum-high-watermark/back", "the quorum leader's high watermark went back", tags: [Quorum];
    OLDER_EPOCH = "quorum-high-watermark/older-epoch", "the quorum's leader committed a record of an older epoch by counting", tags: [Quorum];
    ABOVE_MAJORITY = "quorum-high-watermark/above-majority", "the quorum's high watermark is above the logs of a majority", tags: [Quorum];
}

#[derive(Debug)]
pub struct TrueHighWatermark {
    sets: VoterSets,
    shadow: QuorumShadow,
    /// The epoch that a node leads.
    leads: SortedMap<NodeId, Option<LeaderEpoch>>,
    tally: Tally,
}

impl TrueHighWatermark {
    pub fn new(voters: &[NodeId]) -> Self {
        Self {
            sets: VoterSets::new(voters),
            shadow: QuorumShadow::default(),
            leads: SortedMap::new(),
            tally: Tally::default(),
        }
    }

    fn moved(&mut self, event: &Stamped, epoch: LeaderEpoch, before: Offset, offset: Offset) {
        self.tally.judged += 1;
        if offset < before {
            let violation = Violation::of(BACK).with("node", format!("{}: {before} -> {offset}", event.host));
            self.tally.breach(|| violation.at(event));
        }
        let last = self.shadow.node(event.node).and_then(|log| log.at(offset.plus(-1)));
        if let Some(last) = last.filter(|last| last.epoch != epoch) {
            let violation = Violation::of(OLDER_EPOCH)
                .with("high watermark", format!("{offset} on {}, which leads epoch {epoch}", event.host))
                .with("last record below", last.to_string());
            self.tally.breach(|| violation.at(event));
        }
        let voters = self.sets.at(epoch, offset.plus(-1));
        let members = voters.keys().filter(|node| self.sets.is_among(**node, voters));
        let have = members.filter(|node| self.shadow.node(**node).is_some_and(|log| log.end >= offset)).count();
        if have <= voters.len() / 2 {
            let violation = Violation::of(ABOVE_MAJORITY)
                .with("high watermark", format!("{offset} on {}", event.host))
                .with("logs", format!("{have} of {} voters have that much", voters.len()));
            self.tally.breach(|| violation.at(event));
        }
    }
}

impl Checker for TrueHighWatermark {
    fn id(&self) -> &'static str {
        "C-RAFT-HW"
    }

    fn judges_only_quorum(&self) -> bool {
        true
    }

    fn observe(&mut self, event: &Stamped) {
        if let Observation::QuorumState { role, epoch, .. } = event.what {
            self.leads.insert(event.node, (role == QuorumRole::Leader).then_some(epoch));
        }
        let before = self.shadow.node(event.node).map_or(Offset::NONE, |log| log.high_watermark);
        if self.shadow.observe(event)
            && let Observation::QuorumHighWatermark { offset } = event.what
            && let Some(Some(epoch)) = self.leads.get(&event.node).copied()
        {
            self.moved(event, epoch, before, offset);
        }
    }

    fn observe_fact(&mut self, fact: &StampedFact) {
        self.sets.observe_fact(fact);
    }

    fn breach(&self) -> Option<Violation> {
        self.tally.first()
    }

    fn finish(&mut self, _run: &RunEnd) -> Judgement {
        self.tally.verdict("no quorum leader committed anything")
    }
}
