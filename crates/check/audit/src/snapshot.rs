//! What the simulator shows to the checkers from time to time: files, clocks and links, as they are at one instant.

use std::collections::BTreeMap;
use std::sync::Arc;

use collections::SortedMap;
use protocol::run_time::Time;
use protocol::{Chunks, Timestamp, Uuid};

/// The hosts of the cluster at one instant.
#[derive(Default, Debug)]
#[non_exhaustive]
pub struct StateSnapshot {
    pub at: Time,
    /// The number of the last event.
    pub after: u64,
    /// Those with a process.
    pub hosts: Vec<HostSnapshot>,
    /// Whether the end of the run keeps retention and the cleaner from their work.
    pub are_logs_held: bool,
    /// The pairs of hosts between which a fault may have struck since the state snapshot before.
    pub disturbed: Vec<[Arc<str>; 2]>,
}

#[derive(Debug)]
#[non_exhaustive]
pub struct HostSnapshot {
    pub host: Arc<str>,
    /// Those of the node's file.
    pub properties: Arc<BTreeMap<String, String>>,
    pub wall_clock: Timestamp,
    /// At how many ports it listens.
    pub listeners: usize,
    /// Whether its process has closed a listener. No earlier state snapshot need have shown that listener.
    pub has_closed_listener: bool,
    /// Whether its open files are limited.
    pub has_file_limit: bool,
    /// In the order of their paths.
    pub files: Vec<FileSnapshot>,
    /// The contents of the checkpoints of offsets, by path.
    pub checkpoints: BTreeMap<String, Chunks>,
    /// The paths of the files that have bytes which a fault has changed.
    pub damaged: Vec<String>,
    /// The entries of `log.dirs`, if there are several. `files` and `checkpoints` have those that are online, as one.
    pub directories: Vec<DirectorySnapshot>,
}

/// One of several log directories.
#[derive(Clone, Debug)]
pub struct DirectorySnapshot {
    pub(crate) name: String,
    pub(crate) id: Option<Uuid>,
    /// The topic of each log, by the name of the log's directory.
    pub(crate) logs: SortedMap<String, Uuid>,
    /// Whether a fault has changed bytes of one of its files.
    pub(crate) is_damaged: bool,
}

impl DirectorySnapshot {
    /// Whether [`Self::new`] needs the file at this path.
    pub fn needs(path: &str) -> bool {
        path == "meta.properties" || path.ends_with("/partition.metadata")
    }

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
    /// A host without files.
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
    name_at: usize,
    /// Tells it from other files that had this path.
    pub(crate) id: i64,
    pub(crate) size: i64,
}

impl FileSnapshot {
    pub fn new(path: String, id: u64, size: u64) -> Self {
        let name_at = path.bytes().position(|byte| byte == b'/').map_or(0, |slash| slash + 1);
        Self { path, name_at, id: id.cast_signed(), size: size.cast_signed() }
    }

    /// It is empty for a file at the top.
    pub(crate) fn directory(&self) -> &str {
        &self.path[..self.name_at.saturating_sub(1)]
    }

    /// The path within that directory.
    pub(crate) fn name(&self) -> &str {
        &self.path[self.name_at..]
    }
}
