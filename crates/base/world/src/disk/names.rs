//! The directory tree of a disk, and which changes to it are durable.
//!
//! Each change is atomic, as on a journaling file system: a rename happens completely or not at all. An fsync of a
//! directory makes the changes to that directory durable, along with the changes that they depend on. All other changes
//! become durable by themselves after [`WRITE_BACK_NS`].
//!
//! A change is *sealed* once an fsync that covers it has been submitted, and durable once that fsync completes.

use std::io;

use collections::{SortedMap, SortedSet, StableSort};
use runtime::DirEntry;

/// The age at which changes become durable without an fsync, in ns.
pub(crate) const WRITE_BACK_NS: u64 = 30_000_000_000;

#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(crate) enum Node {
    Dir,
    File(u64),
}

#[derive(Clone, Default)]
pub(crate) struct Names {
    /// The files and directories by path, without the root.
    entries: SortedMap<String, Node>,
    /// The changes that are not durable, by number, with the oldest first.
    pending: SortedMap<u64, Change>,
    next_change: u64,
    /// The pending changes that no fsync covers, by directory.
    unsealed: SortedMap<String, SortedSet<u64>>,
    /// The pending changes that an fsync covers, by the number of that fsync.
    sealed: SortedMap<u64, Vec<u64>>,
}

#[derive(Clone)]
struct Change {
    at: u64,
    paths: Vec<PathChange>,
    /// The id of the fsync that makes the change durable, once one has been submitted.
    sync_id: Option<u64>,
    /// Whether a lying fsync has reported the change as durable.
    is_reported_durable: bool,
}

/// The change of one path.
#[derive(Clone)]
struct PathChange {
    path: String,
    /// What the path referred to before the change.
    before: Option<Node>,
    /// Whether the path exists after the change.
    added: bool,
}

impl Change {
    fn dirs(&self) -> impl Iterator<Item = &str> {
        self.paths.iter().map(|path_change| parent(&path_change.path))
    }

    fn files(&self) -> impl Iterator<Item = u64> {
        self.paths.iter().filter_map(|path_change| file_of(path_change.before))
    }
}

fn file_of(node: Option<Node>) -> Option<u64> {
    if let Some(Node::File(id)) = node { Some(id) } else { None }
}

/// The parent directory of a path.
fn parent(path: &str) -> &str {
    path.rsplit_once('/').map_or("", |(dir, _)| dir)
}

/// Rejects a path that has an empty component, `.` or `..`.
fn check_path(path: &str) -> io::Result<()> {
    if path.split('/').any(|part| matches!(part, "" | "." | "..")) {
        return Err(io::Error::new(io::ErrorKind::InvalidInput, format!("path `{path}` leaves its disk")));
    }
    Ok(())
}

impl Names {
    pub fn get(&self, path: &str) -> io::Result<Option<Node>> {
        if path.is_empty() {
            return Ok(Some(Node::Dir));
        }
        check_path(path)?;
        Ok(self.entries.get(path).copied())
    }

    pub fn check_parent(&self, path: &str) -> io::Result<()> {
        match self.get(parent(path))? {
            Some(Node::Dir) => Ok(()),
            Some(Node::File(_)) => Err(io::ErrorKind::NotADirectory.into()),
            None => Err(io::ErrorKind::NotFound.into()),
        }
    }

    /// Applies changes atomically. Returns for each path the file that it referred to before, and the one that it
    /// refers to now.
    pub fn change(&mut self, now: u64, changes: Vec<(String, Option<Node>)>) -> Vec<(Option<u64>, Option<u64>)> {
        let mut files = Vec::with_capacity(changes.len());
        let mut paths = Vec::with_capacity(changes.len());
        for (path, after) in changes {
            let old = match after {
                Some(node) => self.entries.insert(path.clone(), node),
                None => self.entries.remove(&path),
            };
            files.push((file_of(old), file_of(after)));
            paths.push(PathChange { path, before: old, added: after.is_some() });
        }

        let change = Change { at: now, paths, sync_id: None, is_reported_durable: false };
        for dir in change.dirs() {
            match self.unsealed.get_mut(dir) {
                Some(known) => known.insert(self.next_change),
                None => self.unsealed.insert(dir.to_owned(), SortedSet::from([self.next_change])).is_none(),
            };
        }
        self.pending.insert(self.next_change, change);
        self.next_change += 1;
        files
    }

    /// Validates a rename, and returns the changes that it consists of.
    pub fn rename(&self, from: &str, to: &str) -> io::Result<Vec<(String, Option<Node>)>> {
        let node = self.get(from)?.ok_or(io::ErrorKind::NotFound)?;
        self.check_parent(to)?;
        let target = self.get(to)?;
        if from == to {
            return Ok(Vec::new());
        }

        match (node, target) {
            (Node::File(_), Some(Node::Dir)) => return Err(io::ErrorKind::IsADirectory.into()),
            (Node::Dir, Some(Node::File(_))) => return Err(io::ErrorKind::NotADirectory.into()),
            (Node::Dir, Some(Node::Dir)) if self.below(to).next().is_some() => {
                return Err(io::ErrorKind::DirectoryNotEmpty.into());
            }
            _ => {}
        }
        if node == Node::Dir && to.starts_with(&format!("{from}/")) {
            return Err(io::ErrorKind::InvalidInput.into());
        }

        let mut changes = vec![(from.to_owned(), None), (to.to_owned(), Some(node))];
        for (path, node) in self.below(from) {
            changes.push((path.to_owned(), None));
            changes.push((format!("{to}{}", &path[from.len()..]), Some(node)));
        }
        Ok(changes)
    }

    /// The changes that create `path` and its missing parent directories.
    pub fn create_dir(&self, path: &str) -> io::Result<Vec<(String, Option<Node>)>> {
        let mut changes = Vec::new();
        if path.is_empty() {
            return Ok(changes);
        }
        check_path(path)?;
        for end in path.match_indices('/').map(|(at, _)| at).chain([path.len()]) {
            match self.entries.get(&path[..end]) {
                Some(Node::Dir) => {}
                Some(Node::File(_)) if end == path.len() => return Err(io::ErrorKind::AlreadyExists.into()),
                Some(Node::File(_)) => return Err(io::ErrorKind::NotADirectory.into()),
                None => changes.push((path[..end].to_owned(), Some(Node::Dir))),
            }
        }
        Ok(changes)
    }

    pub fn remove_dir(&self, path: &str) -> io::Result<Vec<(String, Option<Node>)>> {
        match self.get(path)? {
            None => Err(io::ErrorKind::NotFound.into()),
            Some(Node::File(_)) => Err(io::ErrorKind::NotADirectory.into()),
            Some(Node::Dir) => {
                let itself = (!path.is_empty()).then(|| path.to_owned());
                let inside = self.below(path).map(|(path, _)| path.to_owned());
                Ok(inside.chain(itself).map(|path| (path, None)).collect())
            }
        }
    }

    pub fn list(&self, path: &str, len: impl Fn(u64) -> u64) -> io::Result<Vec<DirEntry>> {
        match self.get(path)? {
            None => return Err(io::ErrorKind::NotFound.into()),
            Some(Node::File(_)) => return Err(io::ErrorKind::NotADirectory.into()),
            Some(Node::Dir) => {}
        }

        let prefix = if path.is_empty() { 0 } else { path.len() + 1 };
        let mut entries: Vec<DirEntry> = self
            .below(path)
            .filter(|(below, _)| !below[prefix..].contains('/'))
            .map(|(below, node)| match node {
                Node::Dir => DirEntry { name: below[prefix..].to_owned(), is_dir: true, len: 0 },
                Node::File(id) => DirEntry { name: below[prefix..].to_owned(), is_dir: false, len: len(id) },
            })
            .collect();
        entries.stable_sort();
        Ok(entries)
    }

    /// Every file with its path.
    pub fn files(&self) -> impl Iterator<Item = (&str, u64)> {
        self.entries.iter().filter_map(|(path, node)| match node {
            Node::File(id) => Some((path.as_str(), *id)),
            Node::Dir => None,
        })
    }

    /// Every directory but the root.
    pub fn directories(&self) -> impl Iterator<Item = &str> {
        self.entries.iter().filter(|(_, node)| **node == Node::Dir).map(|(path, _)| path.as_str())
    }

    /// Everything below a directory.
    fn below(&self, dir: &str) -> impl Iterator<Item = (&str, Node)> {
        let prefix = if dir.is_empty() { String::new() } else { format!("{dir}/") };
        let range = self.entries.range(prefix.clone()..);
        range.take_while(move |(path, _)| path.starts_with(&prefix)).map(|(path, node)| (path.as_str(), *node))
    }

    /// Seals the changes to the directory `path` and the changes that they depend on, because an fsync of it was
    /// submitted. For example, a rename from `a/` to `b/` depends on the earlier changes in both directories.
    pub fn seal(&mut self, path: &str, sync_id: u64) -> io::Result<()> {
        match self.get(path)? {
            Some(Node::Dir) => {}
            Some(Node::File(_)) => return Err(io::ErrorKind::NotADirectory.into()),
            None => return Err(io::ErrorKind::NotFound.into()),
        }

        // Search from the newest change to the oldest, because a change depends only on older ones. If an earlier fsync
        // covers a change, it also covers everything that the change depends on.
        let mut to_seal = self.unsealed.get(path).cloned().unwrap_or_default();
        // Each directory is searched once, at the newest change that leads to it.
        let mut visited_dirs = SortedSet::from([path.to_owned()]);
        while let Some(number) = to_seal.pop_last() {
            let dirs: Vec<String> = self.pending[&number].dirs().map(str::to_owned).collect();
            for dir in dirs {
                if !visited_dirs.contains(&dir) {
                    to_seal.extend(self.unsealed.get(&dir).into_iter().flat_map(|changes| changes.range(..number)));
                    visited_dirs.insert(dir.clone());
                }
                self.remove_from_unsealed(&dir, number);
            }
            self.pending.get_mut(&number).expect("it is not durable").sync_id = Some(sync_id);
            self.sealed.entry(sync_id).or_default().push(number);
        }
        Ok(())
    }

    /// Makes the changes of a completed fsync durable. Returns the files that were kept in case they were undone.
    pub fn complete_sync(&mut self, sync_id: u64) -> Vec<u64> {
        let later = self.sealed.split_off(&(sync_id + 1));
        let mut numbers: Vec<u64> = std::mem::replace(&mut self.sealed, later).into_values().flatten().collect();
        numbers.stable_sort();
        let mut files = Vec::new();
        for change in numbers.into_iter().filter_map(|number| self.pending.remove(&number)) {
            files.extend(change.files());
        }
        files
    }

    /// Makes all changes durable. Returns the files that were kept in case they were undone.
    pub fn make_all_durable(&mut self) -> Vec<u64> {
        let files = self.pending.values().flat_map(Change::files).collect();
        self.take_pending();
        files
    }

    /// Makes the changes that are older than [`WRITE_BACK_NS`] durable. Returns the files that were kept in case they
    /// were undone.
    pub fn write_back_old(&mut self, now: u64) -> Vec<u64> {
        let mut files = Vec::new();
        while let Some(first) = self.pending.first_entry()
            && first.get().at + WRITE_BACK_NS <= now
        {
            let (number, change) = first.remove_entry();
            files.extend(change.files());
            match change.sync_id {
                Some(sync_id) => {
                    if let Some(numbers) = self.sealed.get_mut(&sync_id) {
                        numbers.retain(|sealed| *sealed != number);
                    }
                }
                None => {
                    for dir in change.dirs() {
                        self.remove_from_unsealed(dir, number);
                    }
                }
            }
        }
        files
    }

    fn remove_from_unsealed(&mut self, dir: &str, number: u64) {
        if let Some(changes) = self.unsealed.get_mut(dir) {
            changes.remove(&number);
            if changes.is_empty() {
                self.unsealed.remove(dir);
            }
        }
    }

    fn take_pending(&mut self) -> SortedMap<u64, Change> {
        self.unsealed.clear();
        self.sealed.clear();
        std::mem::take(&mut self.pending)
    }

    /// The number of paths that differ from `other`.
    pub fn differences(&self, other: &Self) -> usize {
        let not_in =
            |one: &Self, two: &Self| one.entries.iter().filter(|(path, _)| !two.entries.contains_key(*path)).count();
        let changed = |(path, node): &(&String, &Node)| other.entries.get(*path).is_some_and(|theirs| theirs != *node);
        not_in(self, other) + not_in(other, self) + self.entries.iter().filter(changed).count()
    }

    /// The number of changes that are not durable.
    pub fn unsynced(&self) -> usize {
        self.pending.len()
    }

    /// The target paths of the renames that are not durable.
    pub fn renaming(&self) -> impl Iterator<Item = &str> {
        let renames = self.pending.values().filter(|change| change.paths.iter().any(|path_change| !path_change.added));
        renames
            .flat_map(|change| &change.paths)
            .filter(|path_change| path_change.added)
            .map(|path_change| path_change.path.as_str())
    }

    /// Records that a lying fsync has reported its changes as durable. Returns whether there were any.
    pub fn complete_lying_sync(&mut self, sync_id: u64) -> bool {
        let mut has_lied = false;
        for number in self.sealed.range(..=sync_id).flat_map(|(_, numbers)| numbers) {
            if let Some(change) = self.pending.get_mut(number) {
                change.is_reported_durable = true;
                has_lied = true;
            }
        }
        has_lied
    }

    /// Applies a power loss: keeps the oldest `keep` changes and undoes the others. With `is_torn` the changes are not
    /// atomic: removed paths stay removed, and added paths are removed too.
    pub fn undo(&mut self, keep: usize, is_torn: bool) -> Undone {
        let mut undone = Undone::default();
        let pending: Vec<Change> = self.take_pending().into_values().collect();
        let keep = keep.min(pending.len());

        for change in pending[keep..].iter().rev() {
            for path_change in change.paths.iter().rev() {
                if is_torn && !path_change.added {
                    undone.kept.extend(file_of(path_change.before));
                    continue;
                }
                let lost = match path_change.before {
                    Some(node) => self.entries.insert(path_change.path.clone(), node),
                    None => self.entries.remove(&path_change.path),
                };
                undone.files.push((file_of(lost), file_of(path_change.before)));
                undone.paths.push(path_change.path.clone());
                if change.is_reported_durable {
                    undone.reported_durable.push(path_change.path.clone());
                }
            }
        }

        // Entries of a directory that is gone are gone too.
        let paths: Vec<String> = self.entries.keys().cloned().collect();
        for path in paths {
            if !matches!(self.get(parent(&path)), Ok(Some(Node::Dir))) {
                undone.files.push((file_of(self.entries.remove(&path)), None));
                undone.paths.push(path);
            }
        }

        undone.kept.extend(pending[..keep].iter().flat_map(Change::files));
        undone
    }
}

/// What [`Names::undo`] did.
#[derive(Default)]
pub(crate) struct Undone {
    /// For each restored path, the file that it referred to before the power loss, and the one that it refers to again.
    pub files: Vec<(Option<u64>, Option<u64>)>,
    /// The files that were kept in case a change was undone, and that are not needed for that any more.
    pub kept: Vec<u64>,
    /// The restored paths.
    pub paths: Vec<String>,
    /// The restored paths whose change an fsync had reported as durable.
    pub reported_durable: Vec<String>,
}
