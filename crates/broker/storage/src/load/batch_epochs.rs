//! [`BatchEpochs`]: what the batches of a log say about its leader epochs, and whether that outweighs the checkpoint.
//!
//! No checksum covers the epoch of a batch or the leader epoch checkpoint. Where they contradict each other, the side
//! wins that needs less corruption to be explained.

use protocol::{LeaderEpoch, Offset};

use crate::corruption::Redundancy;

/// Corruption does not give so many consecutive batches the same wrong epoch.
const CONVINCING_BATCHES: u64 = 3;

/// Consecutive batches with the same epoch.
#[derive(Clone, Copy)]
struct Run {
    epoch: LeaderEpoch,
    base: Offset,
    batches: u64,
    /// How many of them contradict the checkpoint.
    contradictions: u64,
}

#[derive(Default)]
pub(super) struct BatchEpochs {
    runs: Vec<Run>,
}

impl BatchEpochs {
    /// Takes the next batch.
    pub(super) fn add(&mut self, epoch: LeaderEpoch, base: Offset, contradicts_checkpoint: bool) {
        let contradictions = u64::from(contradicts_checkpoint);
        push(&mut self.runs, Run { epoch, base, batches: 1, contradictions });
    }

    pub(super) fn last_epoch(&self) -> Option<LeaderEpoch> {
        self.runs.last().map(|run| run.epoch)
    }

    pub(super) fn outweigh_checkpoint(&self, redundancy: Redundancy) -> bool {
        // Batches that contradict each other are corrupt, so only those count that confirm each other.
        if !self.runs.is_sorted_by_key(|run| run.epoch) {
            return self.runs.iter().any(|run| run.contradictions >= CONVINCING_BATCHES);
        }

        // A single batch is as likely to be wrong as the checkpoint. A repair finds out which is, but it fetches the
        // batch only as long as the checkpoint contradicts it.
        let contradictions: u64 = self.runs.iter().map(|run| run.contradictions).sum();
        contradictions != 1 || redundancy != Redundancy::OtherReplicas
    }

    /// The offset at which each epoch begins. Where the epochs go back, the shorter run of batches is ignored.
    pub(super) fn starts(&self) -> Vec<(LeaderEpoch, Offset)> {
        let mut rising: Vec<Run> = Vec::new();
        for mut run in self.runs.iter().copied() {
            while let Some(ignored) = rising.pop_if(|last| last.epoch > run.epoch && last.batches <= run.batches) {
                // The first batch needs an epoch too.
                if rising.is_empty() {
                    run.base = ignored.base;
                }
            }
            if rising.last().is_none_or(|last| last.epoch <= run.epoch) {
                push(&mut rising, run);
            }
        }
        rising.iter().map(|run| (run.epoch, run.base)).collect()
    }
}

/// Appends a run, or extends the last one if it has the same epoch.
fn push(runs: &mut Vec<Run>, run: Run) {
    match runs.last_mut() {
        Some(last) if last.epoch == run.epoch => {
            last.batches += run.batches;
            last.contradictions += run.contradictions;
        }
        _ => runs.push(run),
    }
}
