//! The effect of a power loss on a disk.
//!
//! Fsynced data survives, and so does what a modelled drive has written back. Every other 4 KiB page ends up old, new,
//! or torn between the units that a drive writes atomically. A file's unsynced length is also lost or kept. Unsynced
//! directory changes are undone from some point on.

use std::sync::Arc;

use collections::SortedMap;
use rand_chacha::ChaCha8Rng;
use runtime::DiskFaultKind;
use runtime::cause::Cause;

use crate::disk::content::{Extents, Ranges};
use crate::disk::device::Device;
use crate::disk::file::{File, Layer, PAGE_BYTES};
use crate::disk::loss::{FileLoss, Lose, PowerLoss};
use crate::host::End;
use crate::ids::HostId;
use crate::inner::Inner;
use crate::streams::below;
use crate::words::Kind;

impl Inner {
    /// Cuts the power of a host: it stops responding, and its disks lose data.
    pub fn power_off(&mut self, host: HostId, lose: Lose, torn_write: Option<u64>) -> PowerLoss {
        self.end_process(host, End::Lost, false);
        let now = self.now;
        let mut loss = PowerLoss::default();
        let write_back = self.hardware.drive(host).map(|drive| drive.write_back_age());
        let state = self.host_mut(host);
        for (name, device) in &mut state.devices {
            if let Some(age) = write_back {
                for file in device.files.values_mut() {
                    file.write_back(now, age);
                }
            }
            device.power_loss(now, name, lose, torn_write, &mut loss);
        }

        let pages: u64 = loss.files.iter().map(|file| file.pages_old + file.pages_torn).sum();
        let cause = Cause(self.begin_event(Some(host), Kind::PowerLoss, pages));
        self.count_hits(host);
        let lies = loss.files.iter().filter(|file| file.first_claimed.is_some()).map(|file| file.path.clone());
        for path in lies.collect::<Vec<_>>() {
            self.report_damage(host, cause, DiskFaultKind::SyncLie, path);
        }
        loss
    }
}

impl Device {
    fn power_loss(&mut self, now: u64, name: &Arc<str>, lose: Lose, torn_write: Option<u64>, loss: &mut PowerLoss) {
        self.abandon_operations();
        let old = self.names.write_back_old(now);
        self.release_files(old);

        // First decide what each file loses.
        let paths: SortedMap<u64, String> = self.names.files().map(|(path, id)| (id, path.to_owned())).collect();
        let zero_tail = self.active_faults.zero_tail();
        let files = &mut self.files;
        let rng = &mut self.rng;
        let mut losses = Vec::new();
        for (id, file) in files.iter_mut() {
            if let Some(mut file_loss) = file.power_loss(lose, torn_write, zero_tail.is_some(), rng) {
                file_loss.device = Arc::clone(name);
                file_loss.path = paths.get(id).cloned().unwrap_or_default();
                if file_loss.zeros > 0 {
                    self.hits.extend(zero_tail);
                }
                losses.push((*id, file_loss));
            }
        }

        // Then undo directory changes.
        let unsynced = self.names.unsynced();
        let kept = |rng: &mut ChaCha8Rng| match lose {
            Lose::Nothing => unsynced,
            Lose::Unsynced => 0,
            Lose::Mix => below(rng, unsynced as u64 + 1) as usize,
        };
        let undone = match self.active_faults.lost_names() {
            None => self.names.undo(kept(&mut self.rng), false),
            Some(fault) => {
                // Count as hits only the paths that would have survived without this fault. Finding them uses a copy of
                // the random generator, so that the fault does not influence other draws.
                let mut without_fault = self.names.clone();
                drop(without_fault.undo(kept(&mut self.rng.clone()), false));
                let undone = self.names.undo(0, true);
                self.hits.extend(std::iter::repeat_n(fault, self.names.differences(&without_fault)));
                undone
            }
        };

        for (lost, restored) in undone.files {
            if let Some(id) = restored {
                let file = self.file(id);
                file.names += 1;
                file.restorable_names -= 1;
            }
            if let Some(id) = lost {
                self.file(id).names -= 1;
            }
        }
        self.release_files(undone.kept);
        loss.names.extend(undone.paths);
        self.vanished.extend(undone.reported_durable.into_iter().map(|path| (path, DiskFaultKind::SyncLie)));

        // A file that is left without a name is lost completely.
        let ids: Vec<u64> = self.files.keys().copied().collect();
        for id in ids {
            self.free_if_unused(id);
        }
        for (id, mut file_loss) in losses {
            if !self.files.contains_key(&id) {
                file_loss.kept_len = None;
                file_loss.first_lost = Some(0);
            }
            loss.files.push(file_loss);
        }
    }
}

/// The page counts and the lowest lost positions of one file in a power loss.
#[derive(Default)]
struct LossTally {
    all: u64,
    old: u64,
    torn: u64,
    first_lost: Option<u64>,
    /// Whether an fsync had reported the layer that is being undone as durable.
    is_reported_durable: bool,
    first_claimed: Option<u64>,
}

impl LossTally {
    fn record_loss(&mut self, at: u64) {
        self.first_lost = Some(self.first_lost.map_or(at, |first| first.min(at)));
        if self.is_reported_durable {
            self.first_claimed = Some(self.first_claimed.map_or(at, |first| first.min(at)));
        }
    }
}

impl File {
    /// Applies a power loss to a file. Returns `None` if all of it was durable.
    fn power_loss(
        &mut self,
        lose: Lose,
        torn_write: Option<u64>,
        zero_tail: bool,
        rng: &mut ChaCha8Rng,
    ) -> Option<FileLoss> {
        if self.layers.is_empty() && self.lost.is_none() {
            return None;
        }

        let durable_len = self.durable_len();
        let written_len = self.len;
        let layers = std::mem::take(&mut self.layers);
        let last_claimed = layers.iter().rposition(|layer| layer.is_reported_durable);
        let claimed_len = last_claimed.map(|last| layers.get(last + 1).map_or(written_len, |next| next.len_before));
        let mut pages = LossTally::default();
        let unit = torn_write.unwrap_or(PAGE_BYTES).clamp(1, PAGE_BYTES);

        let kept_len = match lose {
            _ if zero_tail => {
                for layer in layers.into_iter().rev() {
                    self.undo(layer, &mut pages);
                }
                self.content.cut(durable_len, u64::MAX);
                written_len.max(durable_len)
            }
            Lose::Nothing if layers.is_empty() => durable_len,
            Lose::Nothing => written_len,
            Lose::Unsynced if torn_write.is_some() => {
                self.keep_prefix(layers.into(), durable_len, unit, rng, &mut pages)
            }
            Lose::Unsynced => {
                for layer in layers.into_iter().rev() {
                    self.undo(layer, &mut pages);
                }
                durable_len
            }
            Lose::Mix => {
                let kept_len = match below(rng, 3) {
                    0 => durable_len,
                    1 if written_len > durable_len => durable_len + below(rng, written_len - durable_len + 1),
                    _ => written_len,
                };
                for layer in layers.into_iter().rev() {
                    self.undo_random_pages(layer, written_len, unit, rng, &mut pages);
                }
                kept_len
            }
        };

        if let Some(lost) = self.lost.take() {
            // The pages that a failed fsync has dropped were never going to be written, so they are always lost.
            for (from, to) in lost.pages.iter() {
                self.content.cut(from, to);
                pages.record_loss(from);
                self.mark_damaged(from, to, lost.fault());
            }
            self.content.overlay(lost.overwritten);
        }

        self.content.cut(kept_len, u64::MAX);
        self.len = kept_len;
        if kept_len != written_len {
            pages.is_reported_durable = claimed_len.is_some_and(|len| kept_len < len);
            pages.record_loss(kept_len.min(written_len));
        }
        if let (Some(from), Some(to)) = (pages.first_claimed, claimed_len) {
            self.mark_damaged(from, to.max(from + 1), DiskFaultKind::SyncLie);
        }

        Some(FileLoss {
            device: Arc::from(""),
            path: String::new(),
            durable_len,
            written_len,
            kept_len: Some(kept_len),
            first_lost: pages.first_lost,
            pages: pages.all,
            pages_old: pages.old,
            pages_torn: pages.torn,
            first_claimed: pages.first_claimed,
            zeros: if zero_tail { kept_len.saturating_sub(durable_len) } else { 0 },
        })
    }

    /// Undoes all writes of a layer.
    fn undo(&mut self, layer: Layer, pages: &mut LossTally) {
        pages.is_reported_durable = layer.is_reported_durable;
        for (from, to) in layer.dirty.iter() {
            self.content.cut(from, to);
            pages.record_loss(from);
            let count = (to - 1) / PAGE_BYTES - from / PAGE_BYTES + 1;
            pages.all += count;
            pages.old += count;
        }
        self.content.overlay(layer.overwritten);
    }

    /// Undoes the writes of a layer at random, page by page. Beyond `written_len` the old bytes are always restored.
    fn undo_random_pages(
        &mut self,
        layer: Layer,
        written_len: u64,
        unit: u64,
        rng: &mut ChaCha8Rng,
        pages: &mut LossTally,
    ) {
        pages.is_reported_durable = layer.is_reported_durable;
        for (from, to) in split_at_pages(&layer.dirty) {
            pages.all += 1;
            if from >= written_len {
                self.restore(&layer.overwritten, from, to);
                continue;
            }

            // The page stays new, reverts to its old content, or is torn.
            match below(rng, if unit < PAGE_BYTES { 3 } else { 2 }) {
                0 => {}
                1 => {
                    pages.old += 1;
                    pages.record_loss(from);
                    self.restore(&layer.overwritten, from, to);
                }
                _ => {
                    let mut torn = false;
                    let mut at = from;
                    while at < to {
                        let end = ((at / unit + 1) * unit).min(to);
                        if below(rng, 2) == 0 {
                            torn = true;
                            pages.record_loss(at);
                            self.restore(&layer.overwritten, at, end);
                        }
                        at = end;
                    }
                    pages.torn += u64::from(torn);
                }
            }
        }
    }

    /// Keeps a random number of the oldest unsynced units and undoes the rest. Returns the new length.
    fn keep_prefix(
        &mut self,
        layers: Vec<Layer>,
        durable_len: u64,
        unit: u64,
        rng: &mut ChaCha8Rng,
        pages: &mut LossTally,
    ) -> u64 {
        let units: u64 = layers
            .iter()
            .flat_map(|layer| layer.dirty.iter())
            .map(|(from, to)| (to - 1) / unit - from / unit + 1)
            .sum();
        let mut keep = below(rng, units + 1);

        // Find the ranges to undo in each layer, oldest layer first.
        let mut kept_end = durable_len;
        let mut undo = Vec::new();
        for layer in &layers {
            let mut gone = Vec::new();
            for (from, to) in layer.dirty.iter() {
                let mut at = from;
                while at < to {
                    let end = ((at / unit + 1) * unit).min(to);
                    if keep > 0 {
                        keep -= 1;
                        kept_end = kept_end.max(end.min(self.len));
                    } else {
                        gone.push((at, to));
                        break;
                    }
                    at = end;
                }
            }
            undo.push(gone);
        }

        // Undo them, newest layer first.
        let shrunk = self.len < durable_len;
        for (layer, gone) in layers.iter().zip(undo).rev() {
            pages.is_reported_durable = layer.is_reported_durable;
            for (from, to) in gone {
                let count = (to - 1) / PAGE_BYTES - from / PAGE_BYTES + 1;
                pages.all += count;
                pages.old += count;
                pages.record_loss(from);
                self.restore(&layer.overwritten, from, to);
            }
        }
        if shrunk && pages.old == 0 { self.len } else { kept_end }
    }

    fn restore(&mut self, overwritten: &Extents, from: u64, to: u64) {
        self.content.cut(from, to);
        self.content.overlay(overwritten.copy(from, to));
    }
}

/// The ranges, split at page boundaries.
fn split_at_pages(ranges: &Ranges) -> Vec<(u64, u64)> {
    let mut out = Vec::new();
    for (from, to) in ranges.iter() {
        let mut at = from;
        while at < to {
            let end = ((at / PAGE_BYTES + 1) * PAGE_BYTES).min(to);
            out.push((at, end));
            at = end;
        }
    }
    out
}
