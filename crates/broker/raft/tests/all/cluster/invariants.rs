//! The safety invariants of a quorum, checked against what the nodes report and what is on their disks.

use std::collections::BTreeMap;

use protocol::{LeaderEpoch, NodeId, Offset, Timestamp};
use raft::{Election, Response, RoleName, Snapshot, SnapshotId, View};

use super::disk::{Disk, Entry};
use super::violation::{Verdict, Violation};

pub struct InvariantChecker {
    /// The committed voter sets, by the offset of their record.
    voters: BTreeMap<Offset, Vec<NodeId>>,
    leaders: BTreeMap<LeaderEpoch, NodeId>,
    votes: BTreeMap<(NodeId, LeaderEpoch), NodeId>,
    /// The last durable election state of each node.
    persisted: BTreeMap<NodeId, Election>,
    /// The last view of each node's process.
    views: BTreeMap<NodeId, View>,
    /// Everything that any node has reported as committed.
    committed: Vec<Entry>,
    /// The offset up to which each process's log has been compared with `committed`.
    agreed: BTreeMap<NodeId, Offset>,
}

impl InvariantChecker {
    pub fn new(voters: Vec<NodeId>) -> Self {
        Self {
            voters: BTreeMap::from([(Offset::NONE, voters)]),
            leaders: BTreeMap::new(),
            votes: BTreeMap::new(),
            persisted: BTreeMap::new(),
            views: BTreeMap::new(),
            committed: Vec::new(),
            agreed: BTreeMap::new(),
        }
    }

    pub fn committed_end(&self) -> Offset {
        self.committed.last().map_or(Offset::ZERO, |last| last.header.last.plus(1))
    }

    /// The snapshot of a metadata image that has replayed all records below `end`.
    pub fn snapshot(&self, end: Offset) -> Option<Snapshot> {
        let last = self.committed.iter().find(|entry| entry.header.last.plus(1) == end)?;
        let id = SnapshotId { end, epoch: last.header.epoch };
        Some(Snapshot { id, size: super::SNAPSHOT_BYTES, timestamp: Timestamp(0) })
    }

    pub fn voters_below(&self, end: Offset) -> Vec<NodeId> {
        self.voters.range(..end).next_back().expect("the first voters").1.clone()
    }

    pub fn on_started(&mut self, node: NodeId) {
        self.views.remove(&node);
        self.agreed.remove(&node);
    }

    /// Records that a node has lost its disk.
    pub fn on_disk_lost(&mut self, node: NodeId) {
        self.persisted.remove(&node);
    }

    pub fn on_persisted(&mut self, node: NodeId, election: Election) -> Verdict {
        if let Some(before) = self.persisted.insert(node, election)
            && election.epoch < before.epoch
        {
            return Err(Violation::EpochFell { node, epoch: election.epoch, before: before.epoch });
        }
        Ok(())
    }

    pub fn check_view(&mut self, node: NodeId, view: View) -> Verdict {
        let durable = self.persisted.get(&node).map_or(LeaderEpoch(0), |election| election.epoch);
        if view.epoch < durable {
            return Err(Violation::EpochForgotten { node, durable, epoch: view.epoch });
        }

        if let Some(before) = self.views.insert(node, view)
            && (view.epoch < before.epoch || view.high_watermark < before.high_watermark)
        {
            return Err(Violation::WentBack { node, before: Box::new(before), view: Box::new(view) });
        }

        // The only voter becomes leader in memory immediately, but does nothing until its vote is durable.
        if view.role == RoleName::Leader && view.epoch == durable {
            let leader = *self.leaders.entry(view.epoch).or_insert(node);
            if leader != node {
                return Err(Violation::TwoLeaders { epoch: view.epoch, leader, node });
            }
        }
        Ok(())
    }

    pub fn check_reply(&mut self, voter: NodeId, candidate: NodeId, response: &Response) -> Verdict {
        let Response::Vote(vote) = response else { return Ok(()) };
        // A granted vote must be durable; a granted pre-vote changes nothing.
        let voted = self.persisted.get(&voter).is_some_and(|election| {
            election.epoch == vote.header.epoch && election.voted.is_some_and(|voted| voted.id == candidate)
        });
        if vote.granted && voted {
            let former = *self.votes.entry((voter, vote.header.epoch)).or_insert(candidate);
            if former != candidate {
                return Err(Violation::TwoVotes { voter, former, candidate, epoch: vote.header.epoch });
            }
        }
        Ok(())
    }

    /// Checks a node's report that all records below `offset` are committed.
    pub fn check_commit(&mut self, node: NodeId, offset: Offset, disks: &BTreeMap<NodeId, &Disk>) -> Verdict {
        let disk = &disks[&node];
        let log = &disk.file;
        let from = self.agreed.get(&node).copied().unwrap_or(Offset::ZERO);
        let first = log.partition_point(|entry| entry.header.base < from);
        for entry in log[first..].iter().take_while(|entry| entry.header.base < offset) {
            if entry.header.last >= offset {
                return Err(Violation::WatermarkInsideBatch { node, offset });
            }
            match Disk::find(&self.committed, entry.header.base) {
                Some(known) if known == entry => {}
                Some(known) => return Err(Violation::Diverged { node, entry: *entry, known: *known }),
                None if entry.header.base == self.committed_end() => {
                    self.committed.push(*entry);
                    self.voters.extend(entry.voters().map(|voters| (entry.header.base, voters)));
                }
                None => return Err(Violation::Misplaced { node, entry: *entry }),
            }
        }

        if disk.end() < offset {
            return Err(Violation::WatermarkBeyondLog { node, offset });
        }
        self.agreed.insert(node, offset);
        self.check_durable_on_majority(offset, disks)
    }

    /// Checks that everything below `offset` is durable on a majority of the voters.
    fn check_durable_on_majority(&self, offset: Offset, disks: &BTreeMap<NodeId, &Disk>) -> Verdict {
        let Some(last) = self.committed.iter().rfind(|entry| entry.header.last < offset) else { return Ok(()) };
        let voters = self.voters_below(self.committed_end());
        let have = voters.iter().filter(|voter| disks[voter].has_durably(last)).count();
        if have <= voters.len() / 2 {
            return Err(Violation::NotDurable { last: *last, have, voters: voters.len() });
        }
        Ok(())
    }
}
