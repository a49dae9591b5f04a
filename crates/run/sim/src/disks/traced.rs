//! Shows the disk of a traced node to the checks.

use collections::SortedMap;

use super::checkpoints::{Files, is_checkpoint, write_checkpoint};

pub(super) fn without_directory(path: &str) -> &str {
    path.split_once('/').filter(|(first, _)| first.parse::<u32>().is_ok()).map_or(path, |(_, rest)| rest)
}

/// Leaves out the indexes. A node maps them into its memory, so the disk has only what it has synchronized.
pub(super) fn merge_directories(on_disk: Files) -> Files {
    let mut files = Files::new();
    let mut checkpoints: SortedMap<String, Vec<String>> = SortedMap::new();
    for (path, content) in on_disk {
        let merged = without_directory(&path).to_owned();
        if is_checkpoint(&path) && merged != path {
            let text = String::from_utf8(content.to_vec()).unwrap_or_default();
            checkpoints.entry(merged).or_default().extend(text.split_inclusive('\n').skip(2).map(str::to_owned));
        } else if !path.contains(".index") && !path.contains(".timeindex") {
            files.insert(merged, content);
        }
    }
    files.extend(checkpoints.into_iter().map(|(path, entries)| (path, write_checkpoint(&entries))));
    files
}
