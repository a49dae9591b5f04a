//! The checks of the controller and of the metadata that it commits.
//!
//! The committed records are read from the disks, at the end of the run and before a node trims its metadata log. They
//! are then replayed and compared with what the nodes have reported. For example, a broker that published an image at
//! offset 40 must have the digest of the replay up to that offset.
//!
//! | file | checks |
//! |---|---|
//! | `same` | C-META: images, controller states and snapshots equal the replay |
//! | `isr`, `moves`, `unclean` | C-ISR: committed partition states are sound, and brokers apply only these |
//! | `requests`, `sessions` | the responses to brokers, and when brokers are fenced |
//! | `decisions` | due elections and reassignment steps happen |

pub(crate) mod committed;
pub(crate) mod decisions;
pub(crate) mod isr;
pub(crate) mod moves;
pub(crate) mod requests;
pub(crate) mod same;
pub(crate) mod sessions;
#[cfg(test)]
mod tests;
pub(crate) mod unclean;

use check::Judgement;

use crate::checker::{Checker, Inspection, Visit};
use crate::checks::controller::committed::{Archive, read_committed};
use crate::checks::controller::isr::IsrSound;
use crate::checks::controller::same::SameMetadata;
use crate::disk::metadata_records::newest_snapshot_end;
use crate::event::Stamped;
use crate::model::Model;
use crate::run_end::RunEnd;

#[derive(Default)]
pub struct MetadataChecker {
    archive: Archive,
    isr: IsrSound,
    same: SameMetadata,
}

impl Checker for MetadataChecker {
    fn tallies(&self, _: &Model, visit: Visit<'_>) {
        visit("C-ISR", &self.isr.tally);
        visit("C-META", &self.same.tally);
    }

    fn observe(&mut self, model: &Model, event: &Stamped) {
        self.isr.observe(model, event);
        self.same.observe(event);
    }

    fn inspect(&mut self, _: &Model, inspection: Inspection<'_>) {
        match inspection {
            Inspection::BeforeStart(disk) => self.isr.before_start(disk),
            // Everything below the newest snapshot is committed.
            Inspection::BeforeTrim(disk) => self.archive.take(disk, newest_snapshot_end(disk)),
            _ => {}
        }
    }

    fn finish(&mut self, model: &Model, run: &RunEnd) -> Vec<Judgement> {
        let log = read_committed(run, &model.metadata_logs, &self.archive);
        vec![self.isr.finish(run, &log), self.same.finish(&model.setup, run, &log, &mut self.archive)]
    }
}
