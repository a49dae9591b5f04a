//! Bit rot: bits that flip in files at rest, either anywhere or in byte ranges that the caller chooses.

use std::ops::Range;

use rand_chacha::ChaCha8Rng;
use runtime::DiskFaultKind;

use crate::disk::device::Device;
use crate::disk::file::File;
use crate::disk::glob::Glob;
use crate::disk::write::SECTOR_BYTES;
use crate::streams::{below, draw_probability};

/// Returns the byte ranges of a file in which a bit may flip. It must not call the world.
pub type Locator = Box<dyn Fn(&StoredFile<'_>) -> Vec<Range<u64>> + Send>;

/// A file as a [`Locator`] sees it.
pub struct StoredFile<'a> {
    path: &'a str,
    file: &'a File,
}

impl StoredFile<'_> {
    pub const fn path(&self) -> &str {
        self.path
    }

    pub const fn size(&self) -> u64 {
        self.file.len
    }

    /// Reads a byte range, up to the end of the file.
    pub fn read(&self, bytes: Range<u64>) -> Vec<u8> {
        self.file.read(bytes.start, bytes.end - bytes.start).to_vec()
    }
}

impl Device {
    /// Flips one bit in random durable sectors of the matching files. Each sector is hit with a probability of `share`
    /// parts per million. Returns the file's path once for each sector that was hit.
    pub fn rot(&mut self, files: &Glob, share: u32, rng: &mut ChaCha8Rng) -> Vec<String> {
        let mut hit = Vec::new();
        for (path, id) in self.matching_files(files) {
            let file = self.file(id);
            for sector in 0..file.len.div_ceil(SECTOR_BYTES) {
                let from = sector * SECTOR_BYTES;
                let to = ((sector + 1) * SECTOR_BYTES).min(file.len);
                if !draw_probability(rng, share) || file.is_dirty(from, to) {
                    continue;
                }
                flip_bit(file, from..to, rng);
                hit.push(path.clone());
            }
        }
        hit
    }

    /// Flips one bit in `share` parts per million of the durable ranges that `locate` finds in the matching files,
    /// rounded up. Returns the file's path once for each range that was hit.
    pub fn rot_places(&mut self, files: &Glob, locate: &Locator, share: u32, rng: &mut ChaCha8Rng) -> Vec<String> {
        let matching = self.matching_files(files);
        let mut places = Vec::new();
        for (path, id) in &matching {
            let file = &*self.file(*id);
            for place in locate(&StoredFile { path, file }) {
                if !place.is_empty() && !file.is_dirty(place.start, place.end) {
                    places.push((path, *id, place));
                }
            }
        }

        // Choose exactly `wanted` ranges in one pass (selection sampling).
        let mut unseen = places.len() as u64;
        let mut wanted = (unseen * u64::from(share)).div_ceil(1_000_000);
        let mut hit = Vec::new();
        for (path, id, place) in places {
            if below(rng, unseen) < wanted {
                // A number that is slightly wrong is harder to notice than an absurd one, so the last byte is favoured.
                let start = if below(rng, 2) == 0 { place.end - 1 } else { place.start };
                flip_bit(self.file(id), start..place.end, rng);
                hit.push(path.clone());
                wanted -= 1;
            }
            unseen -= 1;
        }
        hit
    }

    fn matching_files(&self, files: &Glob) -> Vec<(String, u64)> {
        let matching = self.names.files().filter(|(path, _)| files.matches(path));
        matching.map(|(path, id)| (path.to_owned(), id)).collect()
    }
}

fn flip_bit(file: &mut File, within: Range<u64>, rng: &mut ChaCha8Rng) {
    let at = within.start + below(rng, within.end - within.start);
    let byte = file.read(at, 1).to_vec()[0] ^ (1 << below(rng, 8));
    file.content.write(at, vec![byte].into());
    file.mark_damaged(at, at + 1, DiskFaultKind::BitRot);
}
