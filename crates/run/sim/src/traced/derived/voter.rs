//! One process's copy of the metadata log, and its state in the quorum. Brokers have one too, but do not vote.

use collections::StableSort;
use protocol::batch::Batch;
use protocol::{Chunks, LeaderEpoch, NodeId, Offset};
use runtime::Observation;
use runtime::observation::QuorumRole;
use storage::QuorumState;

use super::folder::{Effect, Folder, QUORUM_STATE_FILE};
use super::known::{Known, MetadataProgress};

pub(super) struct Voter {
    node: NodeId,
    pub files: Folder,
    /// Whether the process has shown that it has opened the log. Until then, its changes are those of recovery.
    is_open: bool,
    end: Offset,
    /// The last content of `quorum-state` that was reported.
    state: Option<QuorumState>,
    led_epoch: Option<LeaderEpoch>,
    high_watermark: Offset,
}

impl Voter {
    pub fn new(node: NodeId) -> Self {
        Self {
            node,
            files: Folder::default(),
            is_open: false,
            end: Offset::ZERO,
            state: None,
            led_epoch: None,
            high_watermark: Offset::NONE,
        }
    }

    /// Reports the log as opened, unless that is done.
    pub fn open(&mut self, known: &mut Known) {
        if std::mem::replace(&mut self.is_open, true) {
            return;
        }
        self.end = self.files.end().unwrap_or(Offset::ZERO);
        let start = self.files.start().unwrap_or(Offset::ZERO);
        known.report(self.node, Observation::QuorumOpened { start, end: self.end });
        self.report_state(known);
    }

    /// Reports `quorum-state` if it has changed. Call this when the file's name is durable.
    pub fn report_state(&mut self, known: &mut Known) -> Option<()> {
        let state: QuorumState = self.files.text(QUORUM_STATE_FILE)?.parse().ok()?;
        if !self.is_open || self.state.as_ref() == Some(&state) {
            return None;
        }
        let QuorumState { epoch, leader, voted, .. } = *self.state.insert(state);
        known.report(self.node, Observation::QuorumPersisted { epoch, leader, voted });

        // A node that names itself may have resigned, so only its batches show that it leads.
        if leader != self.node {
            self.led_epoch = None;
            let role = if leader.is_none() { QuorumRole::Unattached } else { QuorumRole::Follower };
            known.report(self.node, Observation::QuorumState { role, epoch, leader, voted });
        }
        Some(())
    }

    pub fn apply(&mut self, effect: Effect, known: &mut Known) -> Option<()> {
        match effect {
            Effect::Appending(batches) => {
                self.open(known);
                for batch in batches {
                    self.begin_append(batch, known);
                }
            }
            Effect::Appended(batches) => {
                for Batch { header, .. } in batches {
                    self.end = header.next_offset();
                    let base = header.base_offset;
                    let last = header.last_offset();
                    let epoch = header.leader_epoch;
                    known.report(self.node, Observation::QuorumAppended { base, last, epoch, crc: header.crc });
                }
            }
            Effect::Flushed(Batch { header, .. }) => {
                known.report(self.node, Observation::QuorumFlushed { end: header.next_offset() });
                if known.voters.contains(&self.node) {
                    known.durable_ends.insert(self.node, (header.next_offset(), header.leader_epoch));
                    find_commit(known);
                }
            }
            Effect::Rearranged if self.is_open => self.follow_end(known)?,
            Effect::Replaced(name) => {
                let (end, epoch) = name.strip_suffix(".checkpoint")?.split_once('-')?;
                let end = Offset(end.parse().ok()?);
                let epoch = LeaderEpoch(epoch.parse().ok()?);
                // Formatting writes a snapshot that ends at 0.
                if end > Offset::ZERO {
                    known.report(self.node, Observation::QuorumSnapshot { end, epoch });
                }
            }
            Effect::Rearranged | Effect::Cleaned(_) => {}
        }
        Some(())
    }

    /// Followers only copy, so the first one to write a batch is the leader of its epoch.
    fn begin_append(&mut self, batch: Batch, known: &mut Known) {
        let base = batch.header.base_offset;
        let epoch = batch.header.leader_epoch;
        let names_itself = self.state.as_ref().is_some_and(|it| (it.leader, it.epoch) == (self.node, epoch));
        if !names_itself && known.quorum_epochs.get(&epoch).is_some_and(|(_, end)| base < *end) {
            return;
        }
        known.quorum_epochs.insert(epoch, (self.node, batch.header.next_offset()));

        let leader = self.node;
        if self.led_epoch.replace(epoch) != Some(epoch) {
            self.high_watermark = Offset::NONE;
            known.report(leader, Observation::QuorumState { role: QuorumRole::Leader, epoch, leader, voted: leader });
        }

        // Earlier batches of the same write are not in the files yet.
        let last_epoch = self.files.batches().next_back().map_or(LeaderEpoch(0), |last| last.header.leader_epoch);
        let after = (base, if base > self.end { epoch } else { last_epoch });
        let progress = MetadataProgress { leader, epoch, after, records: batch.bytes, committed: Offset::ZERO };
        known.metadata_progress.push(progress);
    }

    /// Reports a truncation, or that a snapshot has replaced the log.
    fn follow_end(&mut self, known: &mut Known) -> Option<()> {
        let end = self.files.end()?;
        let what = if end < self.end {
            Observation::QuorumTruncated { end }
        } else if end > self.end && self.files.batches().next().is_none() {
            Observation::QuorumReset { start: end }
        } else {
            return None;
        };
        self.end = end;
        known.durable_ends.remove(&self.node);
        known.report(self.node, what);
        Some(())
    }

    /// A response for this epoch has shown the high watermark. An older response may show a lower one.
    pub fn raise_high_watermark(&mut self, epoch: LeaderEpoch, offset: Offset, known: &mut Known) {
        if self.led_epoch == Some(epoch) && offset > self.high_watermark {
            self.high_watermark = offset;
            known.report(self.node, Observation::QuorumHighWatermark { offset });
        }
    }
}

/// By Raft's rules, a batch of the newest epoch is committed once a majority has it. The controller acts on it before
/// any message shows that.
fn find_commit(known: &mut Known) -> Option<()> {
    let (&epoch, &(leader, _)) = known.quorum_epochs.last_key_value()?;
    let mut ends = Vec::from_iter(known.durable_ends.values().filter(|it| it.1 == epoch).map(|(end, _)| *end));
    ends.stable_sort();
    let committed = *ends.iter().nth_back(known.voters.len() / 2)?;

    let progress = MetadataProgress { leader, epoch, after: (committed, epoch), records: Chunks::new(), committed };
    known.metadata_progress.push(progress);
    Some(())
}
