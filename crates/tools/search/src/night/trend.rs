//! The file of past nights: a line of JSON for each, which any build reads and extends.

use std::io;
use std::path::{Path, PathBuf};

use collections::{SortedMap, StableSort};
use computer::folder;
use computer::lock::Lock;
use report::Fingerprint;
use serde::{Deserialize, Serialize};

/// The most nights that the file keeps.
const NIGHTS_MAX: usize = 90;

/// What is kept of a night.
#[derive(Clone, PartialEq, Eq, Debug, Serialize, Deserialize)]
#[non_exhaustive]
pub struct PastNight {
    pub day: String,
    pub commit: String,
    /// A digest of its commands.
    pub sweep: String,
    /// `green`, `red` or `incomplete`.
    pub colour: String,
    pub runs: usize,
    /// The runs that did not pass.
    pub alarms: SortedMap<Fingerprint, usize>,
}

/// Why the file of nights cannot be used.
#[derive(Debug, thiserror::Error)]
#[non_exhaustive]
pub enum TrendError {
    #[error(transparent)]
    Unreadable(#[from] folder::ReadError),
    #[error("{}:{line}:{column}: this is no night; delete the line, or give --nights another file", file.display())]
    Damaged { file: PathBuf, line: usize, column: usize },
}

#[derive(Clone, Debug, Default)]
pub struct Trend {
    /// `None` if the nights are not kept.
    file: Option<PathBuf>,
    /// The oldest first.
    pub(super) nights: Vec<PastNight>,
    /// Those of days after the one that was added. They are only kept.
    later: Vec<PastNight>,
}

impl Trend {
    /// A file that does not exist has no nights yet.
    pub fn read(file: &Path) -> Result<Self, TrendError> {
        let text = if file.exists() { folder::read(file)? } else { String::new() };
        let mut nights = Vec::new();
        let text = text.trim_start_matches('\u{feff}');
        for (line, text) in (1..).zip(text.lines()).filter(|(_, text)| !text.trim().is_empty()) {
            match serde_json::from_str(text) {
                Ok(night) => nights.push(night),
                Err(error) => return Err(TrendError::Damaged { file: file.to_owned(), line, column: error.column() }),
            }
        }
        Ok(Self { file: Some(file.to_owned()), nights, later: Vec::new() })
    }

    /// Adds a night. It replaces an earlier report of the same sweep on the same day.
    pub(super) fn add(&mut self, night: PastNight) {
        self.nights.retain(|past| past.day != night.day || past.commit != night.commit || past.sweep != night.sweep);
        self.nights.append(&mut self.later);
        self.nights.stable_sort_by(|one, other| one.day.cmp(&other.day));
        self.later = self.nights.split_off(self.nights.partition_point(|past| past.day <= night.day));
        self.nights.push(night);
        self.nights.drain(..self.nights.len().saturating_sub(NIGHTS_MAX));
    }

    /// Gives the panics of other builds the fingerprints that they have in the last night. A fingerprint contains a
    /// source path, so after a file has moved one panic would otherwise be reported as both fixed and new.
    pub(super) fn follow_moved_panics(&mut self) {
        let Some((last, earlier)) = self.nights.split_last_mut() else { return };
        for night in earlier.iter_mut().filter(|night| night.commit != last.commit) {
            for new in last.alarms.keys() {
                let old = night.alarms.keys().find(|old| old.is_same_panic(new) && !last.alarms.contains_key(old));
                if !night.alarms.contains_key(new)
                    && let Some(runs) = old.cloned().and_then(|old| night.alarms.remove(&old))
                {
                    night.alarms.insert(new.clone(), runs);
                }
            }
        }
    }

    /// The nights before the last one.
    pub(super) fn earlier(&self) -> &[PastNight] {
        self.nights.split_last().map_or(&[], |(_, earlier)| earlier)
    }

    /// Adds the last night to the file.
    pub fn save(&self) -> io::Result<()> {
        let (Some(file), Some(added)) = (&self.file, self.nights.last()) else { return Ok(()) };
        let locked = std::fs::create_dir_all(file.with_file_name("")).and_then(|()| Lock::wait(file));
        let _lock = locked.map_err(|error| folder::at(file, &error))?;

        // Another sweep may have added its night since this one read the file.
        let mut current = Self::read(file).map_err(io::Error::other)?;
        current.add(added.clone());

        let mut text = String::new();
        for night in current.nights.iter().chain(&current.later) {
            text += &(serde_json::to_string(night).expect("plain data") + "\n");
        }
        folder::save(file, text.as_bytes())
    }
}
