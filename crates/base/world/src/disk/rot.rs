//! Bit rot: bits that change in files at rest, either anywhere or in places that the caller has located.

use std::ops::Range;

use rand_chacha::ChaCha8Rng;

use crate::disk::device::Device;
use crate::disk::file::File;
use crate::disk::glob::Glob;
use crate::disk::write::SECTOR;
use crate::streams::{below, strikes};

/// Returns the places of a file in which a bit may flip. It must not call the world.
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

    /// These bytes, as far as the file has them.
    pub fn read(&self, bytes: Range<u64>) -> Vec<u8> {
        self.file.read(bytes.start, bytes.end - bytes.start).to_vec()
    }
}

impl Device {
    /// Changes one bit in sectors of the files that match. Each sector is hit with a chance of `share` parts per
    /// million, unless it is not durable. Returns the path of the file for each sector.
    pub fn rot(&mut self, files: &Glob, share: u32, rng: &mut ChaCha8Rng) -> Vec<String> {
        let mut hit = Vec::new();
        for (path, id) in self.matching_files(files) {
            let file = self.file(id);
            for sector in 0..file.len.div_ceil(SECTOR) {
                let from = sector * SECTOR;
                let to = ((sector + 1) * SECTOR).min(file.len);
                if !strikes(rng, share) || file.is_dirty(from, to) {
                    continue;
                }
                flip_bit(file, from..to, rng);
                hit.push(path.clone());
            }
        }
        hit
    }

    /// Changes one bit in `share` parts per million of the durable places that `locate` finds in the files that match.
    /// That number is rounded up. Returns the path of the file for each place.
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
    file.mark_damaged(at, at + 1, "bit_rot");
}
