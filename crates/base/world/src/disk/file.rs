//! One file: its content in the page cache, and an undo log that leads back to its durable content.
//!
//! The content is stored once, as it is in the page cache. Each [`Layer`] of the undo log covers the writes between two
//! fsyncs: it has their positions and the bytes that they overwrote. An append overwrites nothing, so an unsynced log
//! needs no second copy. For example:
//!
//! 1. A process writes the bytes 0 to 99, which starts a layer.
//! 2. It submits an fsync, which seals that layer. A further write starts a second layer.
//! 3. The fsync completes, and the first layer is dropped. A power loss can now undo only the second.
//!
//! A modelled drive also writes old pages back without an fsync, so its files start a new layer from time to time.
//!
//! The pages that a failed fsync has dropped ([`Lost`]) lie below all layers. The page cache still shows them, but no
//! later fsync writes them.

use std::collections::VecDeque;

use protocol::Chunks;
use runtime::DiskFaultKind;

use crate::disk::content::{Extents, Ranges};

/// The size of a page of the page cache in bytes.
pub(crate) const PAGE_BYTES: u64 = 4096;

/// The minimum and maximum number of bytes that are compressed together.
const MIN_PACKED_BYTES: u64 = 64 << 10;
const MAX_PACKED_BYTES: u64 = 4 << 20;

/// The damaged bytes `from..to` of a file.
#[derive(Clone, Copy)]
pub(crate) struct DamagedRange {
    pub from: u64,
    pub to: u64,
    /// The name of the fault that caused the damage.
    pub fault: DiskFaultKind,
}

#[derive(Default)]
pub(crate) struct File {
    pub content: Extents,
    pub len: u64,
    /// The content below this position has been compressed as far as possible.
    pub packed: u64,
    /// The writes that are not durable, oldest first. Only the last layer takes further writes.
    pub layers: VecDeque<Layer>,
    /// The pages that a failed fsync dropped and that have not been written again.
    pub lost: Option<Lost>,
    /// The byte ranges that differ from what was written and reported as durable.
    pub damage: Vec<DamagedRange>,
    /// The number of paths that refer to this file. The file is freed when this and the next two counts are zero.
    pub names: u32,
    /// The number of removed paths that a power loss could still restore.
    pub restorable_names: u32,
    /// The number of open handles.
    pub handles: u32,
    /// The time at which the file's last operation completes.
    pub last_op_done_at: u64,
    /// The start of the period of [`Self::write_back`] in which the file was last changed.
    pub period_began_at: u64,
}

/// The writes between two fsyncs.
#[derive(Clone)]
pub(crate) struct Layer {
    /// The id of the fsync that makes this layer durable, once one has been submitted.
    pub sync_id: Option<u64>,
    /// Whether a lying fsync has reported this layer as durable.
    pub is_reported_durable: bool,
    /// The [`File::period_began_at`] of its writes.
    pub period_began_at: u64,
    pub len_before: u64,
    pub dirty: Ranges,
    /// The bytes that the writes have overwritten.
    pub overwritten: Extents,
}

impl Layer {
    /// Makes `from..to` dirty in this layer, so that undoing the layer restores the bytes of `durable` there.
    fn set_previous_content(&mut self, from: u64, to: u64, durable: &Extents) {
        self.overwritten.cut(from, to);
        self.overwritten.overlay(durable.copy(from, to));
        self.dirty.add(from, to, |_, _| {});
    }
}

/// Pages that the kernel considers clean although their fsync has failed. Writing to such a page makes all of it dirty
/// again.
#[derive(Clone, Default)]
pub(crate) struct Lost {
    pub pages: Ranges,
    /// The durable bytes of these pages.
    pub overwritten: Extents,
    /// The durable length.
    pub len: u64,
    /// Whether a lying fsync had reported some of the pages as durable.
    pub is_reported_durable: bool,
}

impl Lost {
    /// The fault to blame for the loss. A lying fsync takes precedence, because a process can handle a failed one.
    pub const fn fault(&self) -> DiskFaultKind {
        if self.is_reported_durable { DiskFaultKind::SyncLie } else { DiskFaultKind::SyncError }
    }
}

impl File {
    pub fn write(&mut self, at: u64, data: Chunks) {
        let end = at + data.len() as u64;
        if data.is_empty() {
            return;
        }

        self.save_for_undo(at, end);
        self.packed = self.packed.min(at);

        // If a process writes back corrupted bytes that it has read, they remain corrupted.
        let kept: Vec<_> = self
            .damage
            .iter()
            .filter(|range| self.rewrites_same_bytes(at, &data, range.from, range.to))
            .copied()
            .collect();

        let mut position = at;
        for piece in data {
            let len = piece.len() as u64;
            self.content.write(position, piece);
            position += len;
        }
        self.len = self.len.max(end);

        self.clear_damage(at, end);
        for DamagedRange { from, to, fault } in kept {
            self.damage.push(DamagedRange { from: from.max(at), to: to.min(end), fault });
        }
    }

    /// Compresses the content before `end`, once there is enough of it.
    pub fn pack(&mut self, end: u64) {
        let end = end.min(self.len);
        while self.packed + MIN_PACKED_BYTES <= end {
            let to = end.min(self.packed + MAX_PACKED_BYTES);
            self.content.pack(self.packed, to);
            self.packed = to;
        }
    }

    /// Whether writing `data` at `at` leaves `from..to` unchanged where the two overlap.
    fn rewrites_same_bytes(&self, at: u64, data: &Chunks, from: u64, to: u64) -> bool {
        let from = from.max(at);
        let to = to.min(at + data.len() as u64);
        from < to
            && self.read(from, to - from).to_vec() == data.slice((from - at) as usize, (to - at) as usize).to_vec()
    }

    pub fn set_len(&mut self, len: u64) {
        if len == self.len {
            return;
        }
        self.save_for_undo(len.min(self.len), len.max(self.len));
        if len < self.len {
            self.content.cut(len, u64::MAX);
            self.clear_damage(len, u64::MAX);
        }
        self.len = len;
    }

    pub fn read(&self, at: u64, len: u64) -> Chunks {
        let end = at.saturating_add(len).min(self.len);
        if at >= end { Chunks::new() } else { self.content.read(at, end) }
    }

    /// Records in the current layer what is in `from..to`, before that is overwritten.
    fn save_for_undo(&mut self, from: u64, to: u64) {
        if self.layers.back().is_none_or(|it| it.sync_id.is_some() || it.period_began_at != self.period_began_at) {
            self.layers.push_back(Layer {
                period_began_at: self.period_began_at,
                sync_id: None,
                is_reported_durable: false,
                len_before: self.len,
                dirty: Ranges::default(),
                overwritten: Extents::default(),
            });
        }
        let layer = self.layers.back_mut().expect("just made");

        // Writing to a page that a failed fsync has dropped makes the whole page dirty again.
        if let Some(lost) = &mut self.lost {
            for (from, to) in lost.pages.take(from / PAGE_BYTES * PAGE_BYTES, to.div_ceil(PAGE_BYTES) * PAGE_BYTES) {
                layer.set_previous_content(from, to, &lost.overwritten);
            }
        }

        let content = &self.content;
        let overwritten = &mut layer.overwritten;
        let len = self.len;
        layer.dirty.add(from, to, |from, to| {
            // There is nothing to save beyond the end.
            if from < len {
                overwritten.overlay(content.copy(from, to));
            }
        });
    }

    /// Seals the layers for which an fsync has just been submitted.
    pub fn seal(&mut self, sync_id: u64) {
        for layer in self.layers.iter_mut().rev().take_while(|layer| layer.sync_id.is_none()) {
            layer.sync_id = Some(sync_id);
        }
    }

    /// Makes the writes durable that are older than `age`. Like Linux, it looks six times in that time. The pages that
    /// a faulty drive has lied about or dropped stay as they are.
    pub fn write_back(&mut self, now: u64, age: u64) {
        let period = (age / 6).max(1);
        self.period_began_at = now - now % period;
        let is_old = |layer: &mut Layer| layer.period_began_at + period + age <= now && layer.sync_id.is_none();
        while self.lost.is_none() && self.layers.pop_front_if(is_old).is_some() {}
    }

    /// Drops the layers that a completed fsync has made durable.
    pub fn complete_sync(&mut self, sync_id: u64) {
        while self.layers.front().and_then(|layer| layer.sync_id).is_some_and(|sealed| sealed <= sync_id) {
            self.layers.pop_front();
            let len = self.layers.front().map_or(self.len, |layer| layer.len_before);
            if let Some(lost) = &mut self.lost {
                lost.len = len;
            }
        }

        if self
            .lost
            .as_ref()
            .is_some_and(|lost| lost.pages.is_empty() && (self.layers.is_empty() && lost.len == self.len))
        {
            self.lost = None;
        }
    }

    /// Records that a lying fsync has reported its layers as durable. Returns whether there were any.
    pub fn complete_lying_sync(&mut self, sync_id: u64) -> bool {
        let mut has_lied = false;
        for layer in self.layers.iter_mut().filter(|layer| layer.sync_id.is_some_and(|sealed| sealed <= sync_id)) {
            layer.is_reported_durable = true;
            has_lied = true;
        }
        has_lied
    }

    /// Drops the dirty pages of a failed fsync, so that they count as clean. Returns whether there were any.
    ///
    /// If the pages are `evicted`, the file reads as it did before the writes. Otherwise it reads as written until the
    /// page cache is lost. Linux does one or the other, depending on the file system (Rebello et al., "Can Applications
    /// Recover from fsync Failures?", ATC 2020).
    pub fn fail_sync(&mut self, sync_id: u64, evicted: bool) -> bool {
        let durable = self.durable_len();
        let mut lost = self.lost.take().unwrap_or(Lost { len: durable, ..Lost::default() });
        let mut has_dropped_pages = false;

        // Move the pages of the failed layers to `lost`.
        while self.layers.front().and_then(|layer| layer.sync_id).is_some_and(|sealed| sealed <= sync_id) {
            let layer = self.layers.pop_front().expect("looked at above");
            has_dropped_pages = true;
            lost.is_reported_durable |= layer.is_reported_durable;
            for (from, to) in layer.dirty.iter() {
                let overwritten = &mut lost.overwritten;
                lost.pages.add(from, to, |from, to| overwritten.overlay(layer.overwritten.copy(from, to)));
            }
        }

        // What was written again after the fsync was submitted is not lost.
        for layer in &mut self.layers {
            let written: Vec<_> = layer.dirty.iter().collect();
            for (from, to) in written {
                // Such a page is dirty as a whole, unless it was evicted.
                let (from, to) = if evicted {
                    (from, to)
                } else {
                    (from / PAGE_BYTES * PAGE_BYTES, to.div_ceil(PAGE_BYTES) * PAGE_BYTES)
                };
                for (from, to) in lost.pages.take(from, to) {
                    layer.set_previous_content(from, to, &lost.overwritten);
                }
            }
        }

        if evicted {
            for (from, to) in lost.pages.take(0, u64::MAX) {
                self.content.cut(from, to);
                self.content.overlay(lost.overwritten.copy(from, to));
                // This is damage, because a later fsync with nothing to write may have reported the pages as durable.
                self.mark_damaged(from, to, lost.fault());
            }
            self.content.cut(self.len, u64::MAX);
        }

        self.lost = Some(lost);
        has_dropped_pages
    }

    /// The durable length.
    pub fn durable_len(&self) -> u64 {
        let layers = || self.layers.front().map_or(self.len, |layer| layer.len_before);
        self.lost.as_ref().map_or_else(layers, |lost| lost.len)
    }

    /// The durable content and its length.
    pub fn durable(&self) -> (Extents, u64) {
        let mut content = self.content.clone();
        let len = self.durable_len();
        let lost = self.lost.iter().map(|lost| (&lost.pages, &lost.overwritten));
        for (dirty, overwritten) in self.layers.iter().rev().map(|layer| (&layer.dirty, &layer.overwritten)).chain(lost)
        {
            for (from, to) in dirty.iter() {
                content.cut(from, to);
                content.overlay(overwritten.copy(from, to));
            }
        }
        content.cut(len, u64::MAX);
        (content, len)
    }

    /// Whether any byte of `from..to` is not durable.
    pub fn is_dirty(&self, from: u64, to: u64) -> bool {
        self.layers.iter().any(|layer| layer.dirty.touches(from, to))
            || self.lost.as_ref().is_some_and(|lost| lost.pages.touches(from, to))
    }

    /// Marks bytes that a fault has changed on the medium.
    pub fn mark_damaged(&mut self, from: u64, to: u64, fault: DiskFaultKind) {
        self.clear_damage(from, to);
        self.damage.push(DamagedRange { from, to, fault });
    }

    /// Marks `from..to` as intact.
    fn clear_damage(&mut self, from: u64, to: u64) {
        if self.damage.is_empty() {
            return;
        }
        let damage = std::mem::take(&mut self.damage);
        for DamagedRange { from: start, to: end, fault } in damage {
            for (start, end) in [(start, end.min(from)), (start.max(to), end)] {
                if start < end {
                    self.damage.push(DamagedRange { from: start, to: end, fault });
                }
            }
        }
    }
}
