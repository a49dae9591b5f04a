//! The state snapshots that the simulator shows to the checkers periodically: files, clocks and links at one instant.

use std::collections::BTreeMap;
use std::sync::Arc;

use collections::SortedMap;
use protocol::run_time::Time;
use protocol::{Chunks, Timestamp, Uuid};

/// The hosts of the cluster at one instant.
#[derive(Default, Debug)]
pub struct StateSnapshot {
    pub at: Time,
    /// The id of the last event before the snapshot.
    pub after: u64,
    /// The hosts that have a running process.
    pub hosts: Vec<HostSnapshot>,
    /// Whether the simulator has suspended retention and compaction, which it does at the end of the run.
    pub are_logs_held: bool,
    /// The pairs of hosts whose link a fault may have affected since the previous state snapshot.
    pub disturbed: Vec<[Arc<str>; 2]>,
}

#[derive(Debug)]
pub struct HostSnapshot {
    pub host: Arc<str>,
    /// The properties in the node's configuration file.
    pub properties: Arc<BTreeMap<String, String>>,
    pub wall_clock: Timestamp,
    /// The number of ports on which the process listens.
    pub listeners: usize,
    /// Whether the process has closed a listener, even one that no earlier state snapshot has shown.
    pub has_closed_listener: bool,
    /// Whether the number of open files is limited.
    pub has_file_limit: bool,
    /// The files, in path order.
    pub files: Vec<FileSnapshot>,
    /// The contents of the offset checkpoint files, by path.
    pub checkpoints: BTreeMap<String, Chunks>,
    /// The paths of the files that a fault has corrupted.
    pub damaged: Vec<String>,
    /// The entries of `log.dirs`, if there are several. `files` and `checkpoints` merge the online directories into
    /// one.
    pub directories: Vec<DirectorySnapshot>,
}

/// One of several log directories.
#[derive(Clone, Debug)]
pub struct DirectorySnapshot {
    pub(crate) name: String,
    pub(crate) id: Option<Uuid>,
    /// The topic id of each log, by the name of the log's directory.
    pub(crate) logs: SortedMap<String, Uuid>,
    /// Whether a fault has corrupted a file in this directory.
    pub(crate) is_damaged: bool,
}

impl DirectorySnapshot {
    /// Whether [`Self::new`] needs the file at this path.
    pub fn needs(path: &str) -> bool {
        path == "meta.properties" || path.ends_with("/partition.metadata")
    }

    /// Reads the directory id from `meta.properties`, and each log's topic id from its `partition.metadata`.
    pub fn new(name: String, files: &BTreeMap<String, Chunks>, is_damaged: bool) -> Self {
        let mut directory = Self { name, id: None, logs: SortedMap::new(), is_damaged };
        for (path, content) in files {
            let text = String::from_utf8(content.to_vec()).unwrap_or_default();
            let id_after = |key: &str| text.lines().find_map(|line| Uuid::parse(line.strip_prefix(key)?));
            match path.split_once('/') {
                Some((log, _)) => directory.logs.extend(id_after("topic_id: ").map(|id| (log.to_owned(), id))),
                None => directory.id = id_after("directory.id="),
            }
        }
        directory
    }
}

impl HostSnapshot {
    /// Creates the snapshot of a host that has no files and no listeners.
    pub const fn new(host: Arc<str>, properties: Arc<BTreeMap<String, String>>, wall_clock: Timestamp) -> Self {
        Self {
            host,
            properties,
            wall_clock,
            listeners: 0,
            has_closed_listener: false,
            has_file_limit: false,
            files: Vec::new(),
            checkpoints: BTreeMap::new(),
            damaged: Vec::new(),
            directories: Vec::new(),
        }
    }
}

#[derive(Debug)]
pub struct FileSnapshot {
    pub(crate) path: String,
    /// The index in `path` after the first slash, or 0 if there is no slash.
    name_start: usize,
    /// Distinguishes this file from other files that had the same path.
    pub(crate) id: i64,
    pub(crate) size: i64,
}

impl FileSnapshot {
    pub fn new(path: String, id: u64, size: u64) -> Self {
        let name_start = path.bytes().position(|byte| byte == b'/').map_or(0, |slash| slash + 1);
        Self { path, name_start, id: id.cast_signed(), size: size.cast_signed() }
    }

    /// The first component of the path; empty for a file that lies directly in the log directory.
    pub(crate) fn directory(&self) -> &str {
        &self.path[..self.name_start.saturating_sub(1)]
    }

    /// The rest of the path after [`Self::directory`].
    pub(crate) fn name(&self) -> &str {
        &self.path[self.name_start..]
    }
}
