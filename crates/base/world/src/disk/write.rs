//! The writes and fsyncs of a device, including the effects of faults on them.

use std::io;

use protocol::Chunks;
use runtime::{DiskFaultKind, DiskOutput, DiskResult};

use crate::disk::active_fault::Misdirection;
use crate::disk::device::Device;
use crate::disk::event::{SyncEffect, Synced};
use crate::disk::profile::Cost;
use crate::ids::FaultId;
use crate::streams::below;

/// The unit that a drive writes atomically, and that faults corrupt.
pub(super) const SECTOR_BYTES: u64 = 512;

impl Device {
    /// Writes as much of `data` as faults allow.
    pub fn write(&mut self, id: u64, at: u64, mut data: Chunks) -> io::Result<DiskOutput> {
        self.check_faults(Cost::Write)?;
        let len = data.len() as u64;
        let growth = (at + len).saturating_sub(self.file(id).len);
        self.check_room(growth)?;

        let rest = self.active_faults.shortens(len).map(|(fault, kept)| {
            self.hits.push(fault);
            let written = data.split_to(kept as usize);
            std::mem::replace(&mut data, written)
        });

        let end = at + data.len() as u64;
        let sectors = if end > at { end.div_ceil(SECTOR_BYTES) - at / SECTOR_BYTES } else { 0 };
        match self.active_faults.misdirects(sectors) {
            None => self.file(id).write(at, data),
            Some(Misdirection { fault, sector, place }) => {
                let first = (at / SECTOR_BYTES + sector) * SECTOR_BYTES;
                self.write_misdirected(fault, id, at, data, (first.max(at), (first + SECTOR_BYTES).min(end)), place);
            }
        }

        Ok(match rest {
            None => DiskOutput::Written { at, len },
            Some(rest) => DiskOutput::Short { at, len: end - at, rest },
        })
    }

    /// Writes `data` except for the bytes `from..to`, which overwrite another sector of a random file instead.
    fn write_misdirected(
        &mut self,
        fault: FaultId,
        id: u64,
        at: u64,
        data: Chunks,
        (from, to): (u64, u64),
        place: u64,
    ) {
        // The sector's own place keeps its old bytes.
        let sector = data.slice((from - at) as usize, (to - at) as usize);
        let file = self.file(id);
        let before = file.content.copy(from, to);
        file.write(at, data);
        file.content.cut(from, to);
        file.content.overlay(before);
        file.mark_damaged(from, to, DiskFaultKind::MisdirectedWrite);

        // The files are ordered by name, so that the choice is the same in every run of a seed.
        let places: Vec<(u64, u64)> = self
            .names
            .files()
            .map(|(_, id)| (id, self.files.get(&id).map_or(0, |file| file.len.div_ceil(SECTOR_BYTES))))
            .collect();
        let sectors: u64 = places.iter().map(|(_, sectors)| *sectors).sum();
        let mut nth = if sectors > 0 { place % sectors } else { 0 };

        for (id, sectors) in places {
            if nth < sectors {
                let victim = self.file(id);
                let start = nth * SECTOR_BYTES + from % SECTOR_BYTES;
                let mut put = start;
                for mut piece in sector {
                    piece.truncate(victim.len.saturating_sub(put) as usize);
                    let len = piece.len() as u64;
                    victim.content.write(put, piece);
                    put += len;
                }
                if put > start {
                    victim.mark_damaged(start, put, DiskFaultKind::MisdirectedWrite);
                    self.misdirected_into.push(id);
                }
                break;
            }
            nth -= sectors;
        }

        self.hits.push(fault);
    }

    /// Submits an fsync. Returns its result and the effect that it will have on completion.
    pub fn sync(&mut self) -> (SyncEffect, DiskResult) {
        if let Err(error) = self.check_faults(Cost::Sync) {
            let evicted = below(&mut self.rng, 2) == 0;
            return (SyncEffect::Failed { evicted }, Err(error));
        }
        let effect = self.active_faults.lies().map_or(SyncEffect::Durable, SyncEffect::Lied);
        (effect, Ok(DiskOutput::Done))
    }

    /// Applies the effect of a completed fsync.
    pub fn complete_sync(&mut self, what: Synced, effect: SyncEffect) {
        match (what, effect) {
            (Synced::File(id, sync_id), effect) => {
                let Some(file) = self.files.get_mut(&id) else { return };
                match effect {
                    SyncEffect::Durable => file.complete_sync(sync_id),
                    SyncEffect::Lied(fault) => self.hits.extend(file.complete_lying_sync(sync_id).then_some(fault)),
                    SyncEffect::Failed { evicted } => drop(file.fail_sync(sync_id, evicted)),
                }
            }
            (Synced::Names(sync_id), SyncEffect::Durable) => {
                let old = self.names.complete_sync(sync_id);
                self.release_files(old);
            }
            (Synced::Names(sync_id), SyncEffect::Lied(fault)) => {
                self.hits.extend(self.names.complete_lying_sync(sync_id).then_some(fault))
            }
            // The changes stay pending, and the next fsync writes the journal.
            (Synced::Names(_), SyncEffect::Failed { .. }) => {}
        }
    }
}
