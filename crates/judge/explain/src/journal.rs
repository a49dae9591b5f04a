//! The journal in the folder of a run with programs.

#![expect(clippy::disallowed_types, reason = "the command line reads and writes its own files")]

use std::fs::File;
use std::io::{self, BufReader, BufWriter, Read, Write};
use std::path::{Path, PathBuf};

use computer::folder;
use program_host::{Outside, Recording, Replay, check_journal};

const FILE: &str = "journal.bin";

#[derive(Clone)]
pub struct Journal(PathBuf);

/// What a journal calls its run. `plan` is the digest of the plan.
pub fn run_name(build: &str, seed: u64, plan: &str) -> String {
    format!("build {build}, seed {seed}, plan {plan}")
}

impl Journal {
    pub fn in_folder(folder: &Path) -> Self {
        Self(folder.join(FILE))
    }

    pub fn record<'a>(&self, outside: &'a mut dyn Outside, run: &str) -> io::Result<Recording<'a, impl Write + use<>>> {
        let file = File::create(&self.0).map_err(|error| folder::at(&self.0, &error))?;
        Ok(Recording::new(outside, BufWriter::new(file), run))
    }

    /// `Err` says why this is not the whole journal of that run.
    pub fn check(&self, run: &str) -> Result<(), String> {
        self.read(|file| match check_journal(file).map_err(|error| error.to_string())? {
            own if own == run => Ok(()),
            own => Err(format!("it is that of another run ({}), not of this one ({run})", own.escape_debug())),
        })
    }

    pub fn replay(&self) -> Result<Replay<impl Read + use<>>, String> {
        self.read(|file| Replay::new(file).map_err(|error| error.to_string()))
    }

    fn read<T>(&self, read: impl FnOnce(BufReader<File>) -> Result<T, String>) -> Result<T, String> {
        let file = File::open(&self.0).map_err(|error| error.to_string());
        file.map(BufReader::new).and_then(read).map_err(|why| {
            format!("the journal {} cannot be used: {why}; `simctl test` makes a new run", self.0.display())
        })
    }
}
