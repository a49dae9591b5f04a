//! C-RAFT-CFG: a metadata log that does not begin at 0 begins where a snapshot
//! on that disk ends, and a leader never replaces its log by a snapshot.

use check::{Judgement, Tally, Violation};
use collections::{SortedMap, SortedSet};
use protocol::{NodeId, Offset};
use runtime::Observation;

use crate::checker::{Checker, Inspection, Visit};
use crate::checks::quorum::disk;
use crate::disk::damage::DAMAGED;
use crate::event::Stamped;
use crate::model::{Change, Model};
use crate::run_end::{RunEnd, is_metadata_dir};
use crate::words::Listed;

check::rules! {
    MISSING = "snapshot-at-start/missing", "no snapshot covers the records before the start of a metadata log",
        tags: [Critical, DataLoss];
    LEADER_REPLACED_LOG = "snapshot-at-start/leader-replaced-log",
        "the quorum leader replaced its own log with a snapshot", tags: [Quorum];
    MISSING_AT_END = "snapshot-at-start/missing-at-end",
        "at the end of the run, no snapshot covers the records before the start of a metadata log",
        tags: [Critical, DataLoss];
}

check::reasons! {
    /// Used by `snapshot-at-start`. Covers one metadata log start offset.
    SNAPSHOTS_BEFORE_TAKEOVER: Exemption = "snapshots-before-takeover",
        "the process wrote snapshots before it took over from another process with its node id";
}

#[derive(Debug, Default)]
pub struct SnapshotAtStart {
    /// The ends of the snapshots of each node.
    snapshots: SortedMap<NodeId, SortedSet<Offset>>,
    /// A process that has taken over from its duplicate broker may have written snapshots unseen: below the first that
    /// is seen.
    unseen: SortedMap<NodeId, Option<Offset>>,
    tally: Tally,
}

impl SnapshotAtStart {
    /// Checks the start of a log. If `exactly`, the log begins at the end of the snapshot, not only at a segment
    /// below it.
    fn begins(&mut self, event: &Stamped, start: Offset, exactly: bool) {
        if start == Offset::ZERO {
            return;
        }
        self.tally.judged += 1;
        let known = self.snapshots.entry(event.node).or_default();
        let is_known = if exactly { known.contains(&start) } else { known.last().is_some_and(|last| *last >= start) };
        if !is_known {
            let is_unseen = self.unseen.get(&event.node).is_some_and(|seen| seen.is_none_or(|seen| start < seen));
            let is_trimmed = matches!(event.what, Observation::QuorumTrimmed { .. });
            let exemption = (is_unseen && is_trimmed).then_some(SNAPSHOTS_BEFORE_TAKEOVER);
            let violation = Violation::of(MISSING)
                .with("log", format!("the log on {} starts at {}", event.host, start.0))
                .with("snapshots", format!("end at {}", Listed(&*known)));
            self.tally.violation_unless(exemption, || violation.at(event));
        }
    }
}

impl Checker for SnapshotAtStart {
    fn tallies(&self, _: &Model, visit: Visit<'_>) {
        visit("C-RAFT-CFG", &self.tally);
    }

    fn inspect(&mut self, _: &Model, inspection: Inspection<'_>) {
        let Inspection::BeforeStart(disk) = inspection else { return };
        self.snapshots.insert(disk.node, disk::snapshots(disk).map(|(end, _)| end).collect());
        self.unseen.remove(&disk.node);
    }

    fn observe(&mut self, model: &Model, event: &Stamped) {
        if matches!(model.change, Change::OtherDisk { is_other_process: true, .. }) {
            self.unseen.insert(event.node, None);
        }
        match event.what {
            Observation::QuorumSnapshot { end, .. } => {
                self.snapshots.entry(event.node).or_default().insert(end);
                self.unseen.entry(event.node).and_modify(|seen| *seen = seen.or(Some(end)));
            }
            Observation::QuorumOpened { start, .. } => self.begins(event, start, false),
            Observation::QuorumTrimmed { start } => self.begins(event, start, true),
            Observation::QuorumReset { start } => {
                self.begins(event, start, true);
                if model.nodes[&event.node].voter.leads.now().is_some() {
                    let violation = Violation::of(LEADER_REPLACED_LOG)
                        .with("leader", format!("{}, log from {}", event.host, start.0));
                    self.tally.record_violation(|| violation.at(event));
                }
            }
            _ => {}
        }
    }

    fn finish(&mut self, _: &Model, run: &RunEnd) -> Vec<Judgement> {
        for disk in &run.disks {
            let Some(first) = disk::first_segment(disk).filter(|first| *first > Offset::ZERO) else { continue };
            self.tally.judged += 1;
            if disk::snapshots(disk).all(|(end, _)| end < first) {
                let mut dirs = disk.damage.iter().filter_map(|damage| Some(damage.path.rsplit_once('/')?.0));
                let exemption = dirs.any(is_metadata_dir).then_some(DAMAGED);
                self.tally.violation_unless(exemption, || {
                    Violation::of(MISSING_AT_END).with("log", format!("the log on {} starts at {}", disk.host, first.0))
                });
            }
        }
        vec![self.tally.verdict("no metadata log was trimmed")]
    }
}
