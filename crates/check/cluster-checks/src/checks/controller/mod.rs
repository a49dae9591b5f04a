//! The checks of the controller and of the metadata that it commits.
//!
//! The committed metadata records are read from the disks, at the end of the run and before a node deletes the
//! beginning of its metadata log. The checks replay these records, and compare the result with what the nodes have
//! reported. For example, if a broker published a metadata image at offset 40, the image must have the same digest as
//! the replay up to that offset.
//!
//! | file | checks |
//! |---|---|
//! | `same` | C-META: images, controller states and snapshots equal the replay |
//! | `isr`, `moves`, `unclean` | C-ISR: committed partition states are valid, and brokers apply no other states |
//! | `requests`, `sessions` | the controller's responses to brokers, and when it fences a broker |
//! | `decisions` | the controller elects leaders and completes reassignments in time |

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

use history_checks::Judgement;

use crate::checker::{Checker, Inspection, TallyVisitor};
use crate::checks::controller::committed::{Archive, read_committed};
use crate::checks::controller::isr::IsrChecker;
use crate::checks::controller::same::SameMetadataChecker;
use crate::disk::metadata_records::newest_snapshot_end;
use crate::event::Stamped;
use crate::model::Model;
use crate::run_end::RunEnd;

/// Runs C-ISR and C-META, which both need the committed metadata log.
#[derive(Default)]
pub struct MetadataChecker {
    archive: Archive,
    isr: IsrChecker,
    same_metadata: SameMetadataChecker,
}

impl Checker for MetadataChecker {
    fn tallies(&self, _: &Model, visit: TallyVisitor<'_>) {
        visit("C-ISR", &self.isr.tally);
        visit("C-META", &self.same_metadata.tally);
    }

    fn observe(&mut self, model: &Model, event: &Stamped) {
        self.isr.observe(model, event);
        self.same_metadata.observe(event);
    }

    fn inspect(&mut self, _: &Model, inspection: Inspection<'_>) {
        match inspection {
            Inspection::BeforeStart(disk) => self.isr.before_start(disk),
            // Everything below the newest snapshot is committed.
            Inspection::BeforeTrim(disk) => self.archive.add_from_disk(disk, newest_snapshot_end(disk)),
            _ => {}
        }
    }

    fn finish(&mut self, model: &Model, run: &RunEnd) -> Vec<Judgement> {
        let log = read_committed(run, &model.metadata_logs, &self.archive);
        vec![self.isr.finish(model, run, &log), self.same_metadata.finish(model, run, &log, &mut self.archive)]
    }
}
