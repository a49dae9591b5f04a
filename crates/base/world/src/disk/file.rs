//! One file: its content in the page cache, and the way back to its durable content.
//!
//! The content is stored once, as it is in the page cache. A [`Layer`] has what a power loss needs to undo the writes
//! between two fsyncs: their positions, and the bytes that they replaced. An append replaces nothing, so an unsynced
//! log needs no second copy. The pages that a failed fsync dropped ([`Lost`]) are below all layers: the page cache
//! shows them, and no later fsync writes them.

use std::collections::VecDeque;

use protocol::Chunks;

use crate::disk::content::{Extents, Ranges};

/// The size of a page of the page cache in bytes.
pub(crate) const PAGE: u64 = 4096;

/// The least and the most bytes that are packed together.
const PACKED_MIN: u64 = 64 << 10;
const PACKED_MAX: u64 = 4 << 20;

/// The damaged bytes `from..to` of a file.
#[derive(Clone, Copy)]
pub(crate) struct DamagedRange {
    pub from: u64,
    pub to: u64,
    /// The word of the fault that caused the damage.
    pub word: &'static str,
}

#[derive(Default)]
pub(crate) struct File {
    pub content: Extents,
    pub len: u64,
    /// Up to here the content is packed as far as it can be.
    pub packed: u64,
    /// The writes that are not durable, with the oldest first. All layers but the last are sealed, since their fsync is
    /// in progress.
    pub layers: VecDeque<Layer>,
    /// The pages that a failed fsync dropped and that have not been written again.
    pub lost: Option<Lost>,
    /// Bytes that differ from what was written and called durable.
    pub damage: Vec<DamagedRange>,
    /// The number of names of this file, of names that a power loss could restore, and of open handles.
    pub names: u32,
    pub pending: u32,
    pub handles: u32,
    /// When its last operation completes.
    pub last_done: u64,
}

/// The writes between two fsyncs.
#[derive(Clone)]
pub(crate) struct Layer {
    /// The number of the fsync that makes it durable.
    pub ticket: Option<u64>,
    /// Whether a lying fsync has called it durable.
    pub claimed: bool,
    pub len_before: u64,
    pub dirty: Ranges,
    /// The bytes that the writes replaced.
    pub covered: Extents,
}

impl Layer {
    /// Corrects what this layer has for `from..to`: below it is `durable`.
    fn rest_on(&mut self, from: u64, to: u64, durable: &Extents) {
        self.covered.cut(from, to);
        self.covered.overlay(durable.copy(from, to));
        self.dirty.add(from, to, |_, _| {});
    }
}

/// Pages that the kernel takes for clean although their fsync has failed. If a page is written again, the whole page is
/// dirty again.
#[derive(Clone, Default)]
pub(crate) struct Lost {
    pub pages: Ranges,
    /// The durable bytes of these pages.
    pub covered: Extents,
    /// The durable length.
    pub len: u64,
    /// Whether a lying fsync had called some of the pages durable.
    pub claimed: bool,
}

impl Lost {
    /// The fault that is to blame. A process can handle a failed fsync, but not a lying one.
    pub const fn fault(&self) -> &'static str {
        if self.claimed { "fsync_lie" } else { "fsync_error" }
    }
}

impl File {
    pub fn write(&mut self, at: u64, data: Chunks) {
        let end = at + data.len() as u64;
        if data.is_empty() {
            return;
        }
        self.dirty(at, end);
        self.packed = self.packed.min(at);
        // If a process writes back corrupted bytes that it has read, they remain corrupted.
        let kept: Vec<_> =
            self.damage.iter().filter(|range| self.repeats(at, &data, range.from, range.to)).copied().collect();
        let mut place = at;
        for piece in data {
            let len = piece.len() as u64;
            self.content.write(place, piece);
            place += len;
        }
        self.len = self.len.max(end);
        self.clear_damage(at, end);
        for DamagedRange { from, to, word } in kept {
            self.damage.push(DamagedRange { from: from.max(at), to: to.min(end), word });
        }
    }

    /// Packs the content before `end`, once there is enough of it.
    pub fn pack(&mut self, end: u64) {
        let end = end.min(self.len);
        while self.packed + PACKED_MIN <= end {
            let to = end.min(self.packed + PACKED_MAX);
            self.content.pack(self.packed, to);
            self.packed = to;
        }
    }

    /// Whether writing `data` at `at` leaves `from..to` unchanged where the two overlap.
    fn repeats(&self, at: u64, data: &Chunks, from: u64, to: u64) -> bool {
        let from = from.max(at);
        let to = to.min(at + data.len() as u64);
        from < to
            && self.read(from, to - from).to_vec() == data.slice((from - at) as usize, (to - at) as usize).to_vec()
    }

    pub fn set_len(&mut self, len: u64) {
        if len == self.len {
            return;
        }
        self.dirty(len.min(self.len), len.max(self.len));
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

    /// Saves what is in `from..to` before it changes.
    fn dirty(&mut self, from: u64, to: u64) {
        if self.layers.back().is_none_or(|layer| layer.ticket.is_some()) {
            self.layers.push_back(Layer {
                ticket: None,
                claimed: false,
                len_before: self.len,
                dirty: Ranges::default(),
                covered: Extents::default(),
            });
        }
        let layer = self.layers.back_mut().expect("just made");
        if let Some(lost) = &mut self.lost {
            for (from, to) in lost.pages.take(from / PAGE * PAGE, to.div_ceil(PAGE) * PAGE) {
                layer.rest_on(from, to, &lost.covered);
            }
        }
        let content = &self.content;
        let covered = &mut layer.covered;
        let len = self.len;
        layer.dirty.add(from, to, |from, to| {
            // There is nothing to save beyond the end.
            if from < len {
                covered.overlay(content.copy(from, to));
            }
        });
    }

    /// Seals the present writes, because an fsync of them was submitted.
    pub fn seal(&mut self, ticket: u64) {
        if let Some(layer) = self.layers.back_mut()
            && layer.ticket.is_none()
        {
            layer.ticket = Some(ticket);
        }
    }

    /// Makes durable what a completed fsync covers.
    pub fn complete_sync(&mut self, ticket: u64) {
        while self.layers.front().and_then(|layer| layer.ticket).is_some_and(|sealed| sealed <= ticket) {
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

    /// Notes that a lying fsync has called the writes durable that it covers. Returns whether there were any.
    pub fn complete_lying_sync(&mut self, ticket: u64) -> bool {
        let mut claimed = false;
        for layer in self.layers.iter_mut().filter(|layer| layer.ticket.is_some_and(|sealed| sealed <= ticket)) {
            layer.claimed = true;
            claimed = true;
        }
        claimed
    }

    /// Drops the dirty pages of a failed fsync; they now count as clean. If they are `evicted`, the file reads as it
    /// did before the writes, otherwise as it was written until the page cache is lost. Linux does one or the other,
    /// depending on the file system (Rebello et al., "Can Applications Recover from fsync Failures?", ATC 2020).
    /// Returns whether there were any.
    pub fn fail_sync(&mut self, ticket: u64, evicted: bool) -> bool {
        let durable = self.durable_len();
        let mut lost = self.lost.take().unwrap_or(Lost { len: durable, ..Lost::default() });
        let mut any = false;
        while self.layers.front().and_then(|layer| layer.ticket).is_some_and(|sealed| sealed <= ticket) {
            let layer = self.layers.pop_front().expect("looked at above");
            any = true;
            lost.claimed |= layer.claimed;
            for (from, to) in layer.dirty.iter() {
                let covered = &mut lost.covered;
                lost.pages.add(from, to, |from, to| covered.overlay(layer.covered.copy(from, to)));
            }
        }
        for layer in &mut self.layers {
            let written: Vec<_> = layer.dirty.iter().collect();
            for (from, to) in written {
                // Pages that were written again since are dirty as a whole, unless the page itself was evicted.
                let (from, to) = if evicted { (from, to) } else { (from / PAGE * PAGE, to.div_ceil(PAGE) * PAGE) };
                for (from, to) in lost.pages.take(from, to) {
                    layer.rest_on(from, to, &lost.covered);
                }
            }
        }
        if evicted {
            for (from, to) in lost.pages.take(0, u64::MAX) {
                self.content.cut(from, to);
                self.content.overlay(lost.covered.copy(from, to));
                // A later fsync that had nothing to write may have called pages of an earlier one durable.
                self.mark_damaged(from, to, lost.fault());
            }
            self.content.cut(self.len, u64::MAX);
        }
        self.lost = Some(lost);
        any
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
        let lost = self.lost.iter().map(|lost| (&lost.pages, &lost.covered));
        for (dirty, covered) in self.layers.iter().rev().map(|layer| (&layer.dirty, &layer.covered)).chain(lost) {
            for (from, to) in dirty.iter() {
                content.cut(from, to);
                content.overlay(covered.copy(from, to));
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
    pub fn mark_damaged(&mut self, from: u64, to: u64, word: &'static str) {
        self.clear_damage(from, to);
        self.damage.push(DamagedRange { from, to, word });
    }

    /// Marks `from..to` as undamaged.
    fn clear_damage(&mut self, from: u64, to: u64) {
        if self.damage.is_empty() {
            return;
        }
        let damage = std::mem::take(&mut self.damage);
        for DamagedRange { from: start, to: end, word } in damage {
            for (start, end) in [(start, end.min(from)), (start.max(to), end)] {
                if start < end {
                    self.damage.push(DamagedRange { from: start, to: end, word });
                }
            }
        }
    }
}
