//! The list of what a run makes and does outside of this process. It is on the disk before each of these, so that
//! `simctl clean` can undo them after a crash.
#![expect(clippy::disallowed_types, reason = "the command line writes its own files")]

use std::collections::BTreeMap;
use std::fs::File;
use std::io::{self, Write};
use std::path::{Path, PathBuf};

use collections::StableSort;
use serde::{Deserialize, Serialize};

/// The folder of the manifests, in that of the reports.
const FOLDER: &str = "manifests";

/// The scripts for Slurm and Kubernetes give each shard a folder of reports in this one.
const SHARDS: &str = "shards";

/// The version of the format that this build writes, and the latest one that it reads. A file without a version has the
/// same entries as one of version 1.
const VERSION: u64 = 1;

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

/// A manifest as it is written.
#[derive(Serialize)]
struct StoredManifest<'a> {
    version: u64,
    #[serde(flatten)]
    entries: &'a Entries,
}

/// What the files of all versions have in common.
#[derive(Deserialize)]
struct Header {
    version: Option<u64>,
}

/// Why a manifest cannot be written or read.
#[derive(Debug, thiserror::Error)]
pub enum ManifestError {
    #[error("failed to write {}: {error}", path.display())]
    Write { path: PathBuf, error: io::Error },
    #[error(transparent)]
    Read(#[from] local_machine::folder::ReadError),
    #[error("run {name} is still active or was not cleaned up: choose another --run, or run `simctl clean`")]
    NameTaken { name: String },
    #[error("the manifest is corrupt: {0}")]
    Damaged(#[from] serde_json::Error),
    #[error(
        "the manifest has version {version}, but this simctl reads manifests up to version {VERSION}; nothing was \
         cleaned up: use the simctl that made the run, or a later one"
    )]
    LaterVersion { version: u64 },
}

impl Entries {
    fn parse(text: &str) -> Result<Self, ManifestError> {
        // The entries of a later version may mean something else, so they are not even read.
        let header: Header = serde_json::from_str(text)?;
        if let Some(version) = header.version
            && version > VERSION
        {
            return Err(ManifestError::LaterVersion { version });
        }
        Ok(serde_json::from_str(text)?)
    }

    fn to_json(&self) -> serde_json::Result<Vec<u8>> {
        serde_json::to_vec_pretty(&StoredManifest { version: VERSION, entries: self })
    }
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
    pub fn create(out: &Path, name: &str, entries: Entries) -> Result<Self, ManifestError> {
        let path = out.join(FOLDER).join(format!("{name}.json"));
        let locked = std::fs::create_dir_all(out.join(FOLDER)).and_then(|()| lock(&path));
        let lock = match locked {
            Ok(Some(lock)) if !path.exists() => lock,
            Ok(_) => return Err(ManifestError::NameTaken { name: name.to_owned() }),
            Err(error) => return Err(ManifestError::Write { path, error }),
        };
        let manifest = Self { path, entries, _lock: lock };
        manifest.save()?;
        Ok(manifest)
    }

    /// The manifests in a folder of reports, and in those of its shards.
    pub fn all(out: &Path) -> Vec<PathBuf> {
        let list =
            |folder: PathBuf| std::fs::read_dir(folder).into_iter().flatten().flatten().map(|entry| entry.path());
        let folders = list(out.join(SHARDS)).chain([out.to_owned()]);
        let files = folders.flat_map(|folder| list(folder.join(FOLDER)));
        let mut paths: Vec<PathBuf> = files.filter(|path| path.extension().is_some_and(|it| it == "json")).collect();
        paths.stable_sort();
        paths
    }

    /// `None` if its run goes on.
    pub fn open(path: &Path) -> Result<Option<Self>, ManifestError> {
        let locked = lock(path).map_err(|error| ManifestError::Write { path: path.to_owned(), error })?;
        let Some(lock) = locked else { return Ok(None) };
        let entries = Entries::parse(&local_machine::folder::read(path)?)?;
        Ok(Some(Self { path: path.to_owned(), entries, _lock: lock }))
    }

    /// Makes the entries durable.
    pub fn save(&self) -> Result<(), ManifestError> {
        let beside = self.path.with_extension("new");
        let write = || {
            let mut file = File::create(&beside)?;
            file.write_all(&self.entries.to_json()?)?;
            file.sync_all()?;
            std::fs::rename(&beside, &self.path)?;
            self.path.parent().map_or(Ok(()), |folder| File::open(folder)?.sync_all())
        };
        write().map_err(|error| ManifestError::Write { path: self.path.clone(), error })
    }

    /// Nothing of the run is left.
    pub fn remove(self) {
        drop(std::fs::remove_file(&self.path));
        drop(std::fs::remove_file(self.path.with_extension("lock")));
        if let Some(folder) = self.path.parent() {
            drop(std::fs::remove_dir(folder));
        }
    }
}

#[cfg(test)]
mod tests {
    use serde_json::Value;

    use super::*;

    /// As the release b572886 writes it.
    const WITHOUT_VERSION: &str = r#"{
  "bootstrap": [
    "localhost:9092"
  ],
  "command_config": null,
  "cluster_id": "MkU3OEVBNTcwNTJENDM2Qg",
  "prefix": "wavetank-7-",
  "topics": {
    "wavetank-7-orders": "b3JkZXJzLW9mLXJ1bi03IQ",
    "wavetank-7-payments": null
  },
  "hooks": [
    "/runs/hooks.toml",
    "/runs"
  ],
  "faults": [
    {
      "word": "kill",
      "host": "b2",
      "environment": {
        "WAVETANK_NODE": "b2"
      }
    }
  ],
  "scratch": null
}"#;

    #[test]
    fn a_manifest_without_a_version_is_read_and_written_with_one() {
        let entries = Entries::parse(WITHOUT_VERSION).expect("it is good");
        let written = String::from_utf8(entries.to_json().expect("it has only text")).expect("JSON");
        let mut expected: Value = serde_json::from_str(WITHOUT_VERSION).expect("JSON");
        expected["version"] = VERSION.into();
        assert_eq!(serde_json::from_str::<Value>(&written).expect("JSON"), expected);
        assert_eq!(Entries::parse(&written).expect("it is good").faults, entries.faults);
    }

    #[test]
    fn a_later_version_is_refused_whatever_its_entries_are() {
        for text in [r#"{"version": 2, "prefix": "wavetank-7-"}"#, r#"{"topics": 3, "version": 2}"#] {
            let error = Entries::parse(text).expect_err(text);
            assert!(matches!(error, ManifestError::LaterVersion { version: 2 }), "{error}");
        }
        assert!(matches!(Entries::parse(r#"{"version": "2"}"#), Err(ManifestError::Damaged(_))));
    }
}
