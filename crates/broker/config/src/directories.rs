//! The directories of a node: those for replicas, and the one for the metadata log.

use std::collections::BTreeMap;
use std::path::{Component, Path};
use std::time::Duration;

use metadata::broker_configs::broker_config;

use crate::error::{ConfigError, invalid};
use crate::texts::words;

pub const LOG_DIRS: &str = "log.dirs";
pub const METADATA_DIR: &str = "metadata.log.dir";
pub const CORDONED: &str = "cordoned.log.dirs";
pub(crate) const FAILURE_TIMEOUT: &str = "log.dir.failure.timeout.ms";
/// As in Kafka, it can only be set while the broker runs.
pub const MOVE_RATE: &str = "replica.alter.log.dirs.io.max.bytes.per.second";

/// The directories that the properties of a node name.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct Layout {
    /// The entries of `log.dirs`, without repetitions.
    pub for_replicas: Vec<String>,
    /// `metadata.log.dir`, or else the first of `log.dirs`. If it is one of those, it is spelt like that one.
    pub for_metadata: String,
    /// How long the broker tries to tell the controller that a directory has failed.
    pub failure_timeout: Duration,
}

/// An entry of `cordoned.log.dirs` names no log directory.
#[derive(Debug, thiserror::Error)]
#[error("`{entry}` is not in `log.dirs`; name some of {known}, or only `*` for all")]
pub struct UnknownDirectory {
    entry: String,
    known: String,
}

impl Layout {
    /// `log_dirs` is the value of `log.dirs`, and `given` has the other properties.
    pub fn new(log_dirs: &str, given: &BTreeMap<String, String>) -> Self {
        let mut for_replicas: Vec<String> = Vec::new();
        for entry in entries(log_dirs) {
            if !for_replicas.iter().any(|known| is_same(known, entry)) {
                for_replicas.push(entry.to_owned());
            }
        }
        if for_replicas.is_empty() {
            // The root of the environment.
            for_replicas.push(String::new());
        }
        let for_metadata = match given.get(METADATA_DIR).filter(|dir| !dir.is_empty()) {
            Some(dir) => for_replicas.iter().find(|known| is_same(known, dir)).unwrap_or(dir).clone(),
            None => for_replicas[0].clone(),
        };
        let timeout =
            given.get(FAILURE_TIMEOUT).map(String::as_str).or(broker_config(FAILURE_TIMEOUT).and_then(|it| it.default));
        let timeout_ms: u32 = timeout.and_then(|ms| ms.trim().parse().ok()).unwrap_or(u32::MAX);
        Self { for_replicas, for_metadata, failure_timeout: Duration::from_millis(timeout_ms.into()) }
    }

    /// All directories, that of the metadata log first.
    pub fn all(&self) -> impl Iterator<Item = &String> {
        std::iter::once(&self.for_metadata).chain(self.for_replicas.iter().filter(|dir| **dir != self.for_metadata))
    }

    /// Checks a value of `cordoned.log.dirs`.
    pub fn check_cordoned(&self, value: &str) -> Result<(), UnknownDirectory> {
        for entry in entries(value) {
            if value.trim() != "*" && !self.for_replicas.iter().any(|known| is_same(known, entry)) {
                return Err(UnknownDirectory { entry: entry.to_owned(), known: self.for_replicas.join(", ") });
            }
        }
        Ok(())
    }

    pub(crate) fn problems(&self, given: &BTreeMap<String, String>) -> Vec<ConfigError> {
        let mut problems = Vec::new();
        if let Some(value) = given.get(CORDONED)
            && given.contains_key(LOG_DIRS)
            && let Err(error) = self.check_cordoned(value)
        {
            problems.push(invalid(CORDONED, value, &error.to_string()));
        }
        problems
    }
}

/// Whether this value of `cordoned.log.dirs` names the directory.
pub fn is_cordoned(value: &str, directory: &str) -> bool {
    entries(value).any(|entry| entry == "*" || is_same(entry, directory))
}

/// Whether two paths differ at most in slashes and in `.`.
pub fn is_same(one: &str, other: &str) -> bool {
    let is_name = |part: &Component<'_>| *part != Component::CurDir;
    Path::new(one).components().filter(is_name).eq(Path::new(other).components().filter(is_name))
}

fn entries(list: &str) -> impl Iterator<Item = &str> {
    words(list).filter(|entry| !entry.is_empty())
}
