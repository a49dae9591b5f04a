//! The file of past nightly sweeps: a line of JSON for each, which any build reads and extends.

use std::io;
use std::path::{Path, PathBuf};

use collections::{SortedMap, SortedSet, StableSort};
use local_machine::folder;
use local_machine::lock::Lock;
use report::Fingerprint;
use serde::{Deserialize, Serialize};

/// The most nightly sweeps that the file keeps.
const MAX_SWEEPS: usize = 90;

/// What is kept of a nightly sweep.
#[derive(Clone, PartialEq, Eq, Debug, Serialize, Deserialize)]
pub struct PastSweep {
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

/// How often a failure has occurred in the sweeps that are kept, including the last one.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Debug, Default)]
pub struct Recurrence {
    pub sweeps: usize,
    pub runs: usize,
}

/// Why the file of nightly sweeps cannot be used.
#[derive(Debug, thiserror::Error)]
pub enum TrendError {
    #[error(transparent)]
    Unreadable(#[from] folder::ReadError),
    #[error("{}:{line}:{column}: cannot parse this nightly sweep result; delete the line, or give --nights \
     another file", file.display())]
    Damaged { file: PathBuf, line: usize, column: usize },
}

#[derive(Clone, Debug, Default)]
pub struct Trend {
    /// `None` if the nightly sweeps are not kept.
    file: Option<PathBuf>,
    /// The oldest first.
    pub(super) sweeps: Vec<PastSweep>,
    /// Those of days after the one that was added. They are only kept.
    later: Vec<PastSweep>,
}

impl Trend {
    /// A file that does not exist has no nightly sweeps yet.
    pub fn read(file: &Path) -> Result<Self, TrendError> {
        let text = if file.exists() { folder::read(file)? } else { String::new() };
        let mut sweeps = Vec::new();
        let text = text.trim_start_matches('\u{feff}');
        for (line, text) in (1..).zip(text.lines()).filter(|(_, text)| !text.trim().is_empty()) {
            match serde_json::from_str(text) {
                Ok(nightly) => sweeps.push(nightly),
                Err(error) => return Err(TrendError::Damaged { file: file.to_owned(), line, column: error.column() }),
            }
        }
        Ok(Self { file: Some(file.to_owned()), sweeps, later: Vec::new() })
    }

    /// Adds a nightly sweep. It replaces an earlier report of the same sweep on the same day.
    pub(super) fn add(&mut self, nightly: PastSweep) {
        self.sweeps
            .retain(|past| past.day != nightly.day || past.commit != nightly.commit || past.sweep != nightly.sweep);
        self.sweeps.append(&mut self.later);
        self.sweeps.stable_sort_by(|one, other| one.day.cmp(&other.day));
        self.later = self.sweeps.split_off(self.sweeps.partition_point(|past| past.day <= nightly.day));
        self.sweeps.push(nightly);
        self.sweeps.drain(..self.sweeps.len().saturating_sub(MAX_SWEEPS));
    }

    /// Gives the panics of other builds the fingerprints that they have in the last nightly sweep. A fingerprint
    /// contains a source path, so after a file has moved one panic would otherwise be reported as both fixed and new.
    pub(super) fn follow_moved_panics(&mut self) {
        let Some((last, earlier)) = self.sweeps.split_last_mut() else { return };
        for nightly in earlier.iter_mut().filter(|nightly| nightly.commit != last.commit) {
            for new in last.alarms.keys() {
                let old = nightly.alarms.keys().find(|old| old.is_same_panic(new) && !last.alarms.contains_key(old));
                if !nightly.alarms.contains_key(new)
                    && let Some(runs) = old.cloned().and_then(|old| nightly.alarms.remove(&old))
                {
                    nightly.alarms.insert(new.clone(), runs);
                }
            }
        }
    }

    /// Counts a failure with any of its marks. The same sweep of the same build counts once, since its runs are equal.
    pub(super) fn recurrence(&self, fingerprint: &Fingerprint) -> Recurrence {
        let mut recurrence = Recurrence::default();
        let mut counted = SortedSet::new();
        for nightly in self.sweeps.iter().rev().filter(|nightly| counted.insert((&nightly.commit, &nightly.sweep))) {
            let runs: usize =
                nightly.alarms.iter().filter(|(it, _)| it.is_like(fingerprint)).map(|(_, runs)| runs).sum();
            recurrence.sweeps += usize::from(runs > 0);
            recurrence.runs += runs;
        }
        recurrence
    }

    /// The nightly sweeps before the last one.
    pub(super) fn earlier(&self) -> &[PastSweep] {
        self.sweeps.split_last().map_or(&[], |(_, earlier)| earlier)
    }

    /// Adds the last nightly sweep to the file.
    pub fn save(&self) -> io::Result<()> {
        let (Some(file), Some(added)) = (&self.file, self.sweeps.last()) else { return Ok(()) };
        let locked = std::fs::create_dir_all(file.with_file_name("")).and_then(|()| Lock::wait(file));
        let _lock = locked.map_err(|error| folder::at(file, &error))?;

        // Another sweep may have added its nightly sweep since this one read the file.
        let mut current = Self::read(file).map_err(io::Error::other)?;
        current.add(added.clone());

        let mut text = String::new();
        for nightly in current.sweeps.iter().chain(&current.later) {
            text += &(serde_json::to_string(nightly).expect("plain data") + "\n");
        }
        folder::save(file, text.as_bytes())
    }
}
