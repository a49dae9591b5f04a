//! Changes of the voter set. An entry stores a voter set in its value, with one bit for each voter.

use raft::{VoterChange, VoterKey};

use super::*;

impl Cluster {
    /// The voter set according to a node's log and its latest snapshot.
    pub(super) fn voters_on_disk(&self, id: NodeId) -> Vec<VoterKey> {
        let disk = &self.nodes[&id].disk;
        let covered = disk.snapshots.last().map_or(Offset::ZERO, |latest| latest.id.end);
        let named = disk.file.iter().rev().take_while(|entry| entry.header.base >= covered).find_map(Entry::voters);
        named.unwrap_or_else(|| self.invariants.voters_below(covered)).into_iter().map(VoterKey::of).collect()
    }

    /// Tells a node if the voter set on its disk has changed.
    pub(super) fn report_new_voters(&mut self, id: NodeId, out: &mut Effects) {
        if !std::mem::take(&mut self.process(id).may_have_new_voters) {
            return;
        }

        let voters = self.voters_on_disk(id);
        let clock = self.clock();
        let process = self.process(id);
        if process.voters != voters {
            process.voters.clone_from(&voters);
            process.quorum.step(clock, Event::Voters { voters, in_log: true }, out);
        }
    }

    /// Lets a leader add or remove a random controller.
    pub(super) fn change_voters(&mut self, id: NodeId, epoch: LeaderEpoch) -> Verdict {
        let key = VoterKey::of(NodeId(self.rng.random_range(1..=self.parameters.voters)));
        let clock = self.clock();
        let process = self.process(id);
        if process.barrier.is_some() {
            return Ok(());
        }

        let change = if process.voters.contains(&key) { VoterChange::Remove(key) } else { VoterChange::Add(key) };
        let mut out = Effects::new();
        let outcome = process.quorum.change_voters(clock, epoch, 0, change, &mut out);
        self.execute_effects(id, out.into())?;
        if let Ok(batch) = outcome {
            let header = BatchHeader { base: batch.offset, last: batch.offset, epoch, bytes: 8 };
            self.append(id, batch.generation, vec![Entry::for_voters(header, &batch.voters)]);
        }
        self.step_or_hold(id, Event::Tick)
    }
}
