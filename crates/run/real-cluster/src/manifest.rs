//! The list of what a run makes and does outside of this process. It is on the disk before each of these, so that
//! `simctl clean` can undo them after a crash.
#![expect(clippy::disallowed_types, reason = "the command line writes its own files")]

use std::collections::BTreeMap;
use std::fs::File;
use std::io::{self, Write};
use std::path::{Path, PathBuf};

use computer::folder;
use serde::{Deserialize, Serialize};

/// The folder of the manifests, in that of the reports.
const FOLDER: &str = "manifests";

/// One call of a hook. The command is in the file of hooks only, since it may have secrets.
#[derive(Clone, PartialEq, Eq, Debug, Serialize, Deserialize)]
pub struct Call {
    pub word: String,
    pub host: String,
    pub environment: BTreeMap<String, String>,
}

#[derive(Clone, Debug, Default, Serialize, Deserialize)]
#[serde(default)]
pub struct Entries {
    /// `HOST:PORT` of the brokers; empty for a local cluster.
    pub bootstrap: Vec<String>,
    /// The file with the credentials.
    pub command_config: Option<PathBuf>,
    pub cluster_id: String,
    /// The beginning of the names of its topics, groups and transactional ids.
    pub prefix: String,
    /// Each topic with its id, once that is known.
    pub topics: BTreeMap<String, Option<String>>,
    /// The file of hooks, and the folder in which they run.
    pub hooks: Option<(PathBuf, PathBuf)>,
    /// The faults whose `end` has not succeeded yet.
    pub faults: Vec<Call>,
    /// The data of a local cluster.
    pub scratch: Option<PathBuf>,
}

pub struct Manifest {
    pub path: PathBuf,
    pub entries: Entries,
    /// It is locked for as long as a process works with the manifest.
    _lock: File,
}

fn lock(path: &Path) -> io::Result<Option<File>> {
    let file = File::create(path.with_extension("lock"))?;
    match file.try_lock() {
        Ok(()) => Ok(Some(file)),
        Err(std::fs::TryLockError::WouldBlock) => Ok(None),
        Err(std::fs::TryLockError::Error(error)) => Err(error),
    }
}

impl Manifest {
    /// Writes the manifest of a new run.
    pub fn create(out: &Path, name: &str, entries: Entries) -> Result<Self, String> {
        let path = out.join(FOLDER).join(format!("{name}.json"));
        let locked = std::fs::create_dir_all(out.join(FOLDER)).and_then(|()| lock(&path));
        let locked = locked.map_err(|error| folder::at(&path, &error).to_string())?.filter(|_| !path.exists());
        let taken = || format!("a run {name} goes on or was not cleaned up: take another --run, or `simctl clean`");
        let manifest = Self { _lock: locked.ok_or_else(taken)?, path, entries };
        manifest.save().map(|()| manifest)
    }

    /// The manifests in a folder of reports.
    pub fn all(out: &Path) -> Vec<PathBuf> {
        let files = std::fs::read_dir(out.join(FOLDER)).into_iter().flatten().flatten().map(|entry| entry.path());
        let mut paths: Vec<PathBuf> = files.filter(|path| path.extension().is_some_and(|it| it == "json")).collect();
        paths.sort();
        paths
    }

    /// `None` if its run goes on.
    pub fn open(path: &Path) -> Result<Option<Self>, String> {
        let Some(lock) = lock(path).map_err(|error| folder::at(path, &error).to_string())? else { return Ok(None) };
        let entries = serde_json::from_str(&folder::read(path)?).map_err(|error| format!("it is damaged: {error}"))?;
        Ok(Some(Self { path: path.to_owned(), entries, _lock: lock }))
    }

    /// Makes the entries durable.
    pub fn save(&self) -> Result<(), String> {
        let beside = self.path.with_extension("new");
        let write = || {
            let mut file = File::create(&beside)?;
            file.write_all(&serde_json::to_vec_pretty(&self.entries)?)?;
            file.sync_all()?;
            std::fs::rename(&beside, &self.path)?;
            self.path.parent().map_or(Ok(()), |folder| File::open(folder)?.sync_all())
        };
        write().map_err(|error| folder::at(&self.path, &error).to_string())
    }

    /// Nothing of the run is left.
    pub fn remove(self) {
        drop(std::fs::remove_file(&self.path));
        drop(std::fs::remove_file(self.path.with_extension("lock")));
        self.path.parent().into_iter().for_each(|folder| drop(std::fs::remove_dir(folder)));
    }
}
