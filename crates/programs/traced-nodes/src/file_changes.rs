//! The changes of a node's files, as those who follow its logs see them.

use std::path::Path;
use std::sync::Arc;

use collections::SortedMap;
use protocol::Bytes;

/// Paths are relative to the node's data folder.
#[derive(Debug)]
pub enum FileChange {
    Created(String),
    Removed(String),
    /// A file or a directory has got another name.
    Renamed {
        from: String,
        to: String,
    },
    /// A write begins. It may fail, or the process may end before it completes.
    Writing {
        path: String,
        at: u64,
        bytes: Bytes,
    },
    /// A write has completed, and ends at this position.
    Written {
        path: String,
        end: u64,
    },
    Resized {
        path: String,
        length: u64,
    },
    /// So many bytes of the file are durable.
    Synced {
        path: String,
        length: u64,
    },
    DirectorySynced(String),
}

/// Is called with the host of the node, before its process learns the outcome.
pub type FileFollower = Arc<dyn Fn(&str, FileChange) + Send + Sync>;

/// Follows the rename of a file or a directory.
pub(crate) fn rename_keys<T>(by_path: &mut SortedMap<String, T>, from: &str, to: &str) {
    if from == to {
        return;
    }
    by_path.remove(to);
    let similar = by_path.range(from.to_owned()..).map(|(path, _)| path).take_while(|path| path.starts_with(from));
    let moved = Vec::from_iter(similar.filter(|path| Path::new(path).starts_with(from)).cloned());
    for path in moved {
        if let Some(value) = by_path.remove(&path) {
            by_path.insert(format!("{to}{}", &path[from.len()..]), value);
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_rename_moves_what_is_below_it_and_replaces_its_target() {
        let paths = ["a-1/x", "a-1.tmp", "a-10/x", "b"];
        let mut numbers = SortedMap::from_iter(paths.map(str::to_owned).into_iter().zip(0..));
        rename_keys(&mut numbers, "a-1", "c");
        rename_keys(&mut numbers, "a-1.tmp", "b");
        let left = Vec::from_iter(numbers.iter().map(|(path, number)| (path.as_str(), *number)));
        assert_eq!(left, [("a-10/x", 2), ("b", 1), ("c/x", 0)]);
    }
}
