//! The journal in the folder of a run with programs.

#![expect(clippy::disallowed_types, reason = "the command line reads and writes its own files")]

use std::fs::File;
use std::io::{self, BufReader, BufWriter, Read, Write};
use std::path::{Path, PathBuf};

use program_host::{JournalError, Outside, Recording, Replay, check_journal};

const FILE: &str = "journal.bin";

#[derive(Clone)]
pub struct Journal(PathBuf);

/// A journal that cannot stand for the programs of a run.
#[derive(Debug, thiserror::Error)]
#[error("the journal {} cannot be used: {defect}; record a new run with `simctl test`", path.display())]
pub struct UnusableJournal {
    path: PathBuf,
    defect: Defect,
}

#[derive(Debug, thiserror::Error)]
enum Defect {
    #[error(transparent)]
    CannotOpen(io::Error),
    #[error(transparent)]
    Content(JournalError),
    #[error("it was recorded for another run ({}), not for this run ({expected})", found.escape_debug())]
    OtherRun { found: String, expected: String },
}

/// What a journal calls its run. `plan` is the digest of the plan.
pub fn run_name(build: &str, seed: u64, plan: &str) -> String {
    format!("build {build}, seed {seed}, plan {plan}")
}

impl Journal {
    pub fn in_folder(folder: &Path) -> Self {
        Self(folder.join(FILE))
    }

    pub fn record<'a>(&self, outside: &'a mut dyn Outside, run: &str) -> io::Result<Recording<'a, impl Write + use<>>> {
        let file = File::create(&self.0)
            .map_err(|error| io::Error::new(error.kind(), format!("failed to write {}: {error}", self.0.display())))?;
        Ok(Recording::new(outside, BufWriter::new(file), run))
    }

    /// `Err` says why this is not the whole journal of that run.
    pub fn check(&self, run: &str) -> Result<(), UnusableJournal> {
        let found = check_journal(self.open()?).map_err(|error| self.unusable(Defect::Content(error)))?;
        if found != run {
            return Err(self.unusable(Defect::OtherRun { found, expected: run.to_owned() }));
        }
        Ok(())
    }

    pub fn replay(&self) -> Result<Replay<impl Read + use<>>, UnusableJournal> {
        Replay::new(self.open()?).map_err(|error| self.unusable(Defect::Content(error)))
    }

    fn open(&self) -> Result<BufReader<File>, UnusableJournal> {
        File::open(&self.0).map(BufReader::new).map_err(|error| self.unusable(Defect::CannotOpen(error)))
    }

    fn unusable(&self, defect: Defect) -> UnusableJournal {
        UnusableJournal { path: self.0.clone(), defect }
    }
}
