//! The names on a disk, and which of them are durable.
//!
//! Each change is atomic, as on a journaling file system: a rename happens as a whole or not at all. An fsync of a
//! directory makes the changes to that directory durable, and the changes on which these depend. All other changes
//! become durable by themselves after [`WRITE_BACK`].

use std::io;

use collections::{SortedMap, SortedSet, StableSort};
use runtime::DirEntry;

/// The age at which changes become durable without an fsync, in ns.
pub(crate) const WRITE_BACK: u64 = 30_000_000_000;

#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(crate) enum Node {
    Dir,
    File(u64),
}

#[derive(Clone, Default)]
pub(crate) struct Names {
    /// The files and directories by path, without the root.
    now: SortedMap<String, Node>,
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
    paths: Vec<Renamed>,
    /// The number of the fsync that makes it durable.
    ticket: Option<u64>,
    /// Whether a lying fsync has called it durable.
    claimed: bool,
}

/// The change of one path.
#[derive(Clone)]
struct Renamed {
    path: String,
    /// What the path meant before.
    before: Option<Node>,
    /// Whether the path exists after the change.
    added: bool,
}

impl Change {
    fn dirs(&self) -> impl Iterator<Item = &str> {
        self.paths.iter().map(|renamed| parent(&renamed.path))
    }

    fn files(&self) -> impl Iterator<Item = u64> {
        self.paths.iter().filter_map(|renamed| file_of(renamed.before))
    }
}

fn file_of(node: Option<Node>) -> Option<u64> {
    if let Some(Node::File(id)) = node { Some(id) } else { None }
}

/// The directory of a path.
fn parent(path: &str) -> &str {
    path.rsplit_once('/').map_or("", |(dir, _)| dir)
}

/// Refuses a path that is not a list of plain names.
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
        Ok(self.now.get(path).copied())
    }

    pub fn check_parent(&self, path: &str) -> io::Result<()> {
        match self.get(parent(path))? {
            Some(Node::Dir) => Ok(()),
            Some(Node::File(_)) => Err(io::ErrorKind::NotADirectory.into()),
            None => Err(io::ErrorKind::NotFound.into()),
        }
    }

    /// Changes names. Returns for each path the file that it meant before and the one that it means now.
    pub fn change(&mut self, now: u64, changes: Vec<(String, Option<Node>)>) -> Vec<(Option<u64>, Option<u64>)> {
        let mut files = Vec::with_capacity(changes.len());
        let mut paths = Vec::with_capacity(changes.len());
        for (path, after) in changes {
            let old = match after {
                Some(node) => self.now.insert(path.clone(), node),
                None => self.now.remove(&path),
            };
            files.push((file_of(old), file_of(after)));
            paths.push(Renamed { path, before: old, added: after.is_some() });
        }
        let change = Change { at: now, paths, ticket: None, claimed: false };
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

    /// The directories that are missing on the way to `path`.
    pub fn create_dir(&self, path: &str) -> io::Result<Vec<(String, Option<Node>)>> {
        let mut changes = Vec::new();
        if path.is_empty() {
            return Ok(changes);
        }
        check_path(path)?;
        for end in path.match_indices('/').map(|(at, _)| at).chain([path.len()]) {
            match self.now.get(&path[..end]) {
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
        self.now.iter().filter_map(|(path, node)| match node {
            Node::File(id) => Some((path.as_str(), *id)),
            Node::Dir => None,
        })
    }

    /// Every directory but the root.
    pub fn directories(&self) -> impl Iterator<Item = &str> {
        self.now.iter().filter(|(_, node)| **node == Node::Dir).map(|(path, _)| path.as_str())
    }

    /// Everything below a directory.
    fn below(&self, dir: &str) -> impl Iterator<Item = (&str, Node)> {
        let prefix = if dir.is_empty() { String::new() } else { format!("{dir}/") };
        let range = self.now.range(prefix.clone()..);
        range.take_while(move |(path, _)| path.starts_with(&prefix)).map(|(path, node)| (path.as_str(), *node))
    }

    /// Seals the changes to the directory `path` and those on which they depend, because an fsync of it was submitted.
    pub fn seal(&mut self, path: &str, ticket: u64) -> io::Result<()> {
        match self.get(path)? {
            Some(Node::Dir) => {}
            Some(Node::File(_)) => return Err(io::ErrorKind::NotADirectory.into()),
            None => return Err(io::ErrorKind::NotFound.into()),
        }
        // The search goes from the newest change to the oldest, because a change depends only on older ones. If an
        // earlier fsync covers a change, it also covers everything on which that change depends.
        let mut reached = self.unsealed.get(path).cloned().unwrap_or_default();
        // Each directory is searched once, at the newest change that leads to it.
        let mut met = SortedSet::from([path.to_owned()]);
        while let Some(number) = reached.pop_last() {
            let dirs: Vec<String> = self.pending[&number].dirs().map(str::to_owned).collect();
            for dir in dirs {
                if !met.contains(&dir) {
                    reached.extend(self.unsealed.get(&dir).into_iter().flat_map(|changes| changes.range(..number)));
                    met.insert(dir.clone());
                }
                self.no_longer_unsealed(&dir, number);
            }
            self.pending.get_mut(&number).expect("it is not durable").ticket = Some(ticket);
            self.sealed.entry(ticket).or_default().push(number);
        }
        Ok(())
    }

    /// Makes durable what a completed fsync covers. Returns the files that were kept for these changes.
    pub fn complete_sync(&mut self, ticket: u64) -> Vec<u64> {
        let later = self.sealed.split_off(&(ticket + 1));
        let mut numbers: Vec<u64> = std::mem::replace(&mut self.sealed, later).into_values().flatten().collect();
        numbers.stable_sort();
        let mut files = Vec::new();
        for change in numbers.into_iter().filter_map(|number| self.pending.remove(&number)) {
            files.extend(change.files());
        }
        files
    }

    /// Makes all changes durable. Returns the files that were kept for them.
    pub fn settle(&mut self) -> Vec<u64> {
        let files = self.pending.values().flat_map(Change::files).collect();
        self.forget_pending();
        files
    }

    /// Makes changes durable that are older than [`WRITE_BACK`]. Returns the files that were kept for them.
    pub fn take_old(&mut self, now: u64) -> Vec<u64> {
        let mut files = Vec::new();
        while let Some(first) = self.pending.first_entry()
            && first.get().at + WRITE_BACK <= now
        {
            let (number, change) = first.remove_entry();
            files.extend(change.files());
            match change.ticket {
                Some(ticket) => {
                    if let Some(numbers) = self.sealed.get_mut(&ticket) {
                        numbers.retain(|sealed| *sealed != number);
                    }
                }
                None => {
                    for dir in change.dirs() {
                        self.no_longer_unsealed(dir, number);
                    }
                }
            }
        }
        files
    }

    fn no_longer_unsealed(&mut self, dir: &str, number: u64) {
        if let Some(changes) = self.unsealed.get_mut(dir) {
            changes.remove(&number);
            if changes.is_empty() {
                self.unsealed.remove(dir);
            }
        }
    }

    fn forget_pending(&mut self) -> SortedMap<u64, Change> {
        self.unsealed.clear();
        self.sealed.clear();
        std::mem::take(&mut self.pending)
    }

    /// The number of paths that differ from `other`.
    pub fn differences(&self, other: &Self) -> usize {
        let not_in = |one: &Self, two: &Self| one.now.iter().filter(|(path, _)| !two.now.contains_key(*path)).count();
        let changed = |(path, node): &(&String, &Node)| other.now.get(*path).is_some_and(|theirs| theirs != *node);
        not_in(self, other) + not_in(other, self) + self.now.iter().filter(changed).count()
    }

    /// The number of changes that are not durable.
    pub fn unsynced(&self) -> usize {
        self.pending.len()
    }

    /// The new names of the renames that are not durable.
    pub fn renaming(&self) -> impl Iterator<Item = &str> {
        let renames = self.pending.values().filter(|change| change.paths.iter().any(|renamed| !renamed.added));
        renames.flat_map(|change| &change.paths).filter(|renamed| renamed.added).map(|renamed| renamed.path.as_str())
    }

    /// Notes that a lying fsync has called the changes durable that it covers. Returns whether there were any.
    pub fn complete_lying_sync(&mut self, ticket: u64) -> bool {
        let mut claimed = false;
        for number in self.sealed.range(..=ticket).flat_map(|(_, numbers)| numbers) {
            if let Some(change) = self.pending.get_mut(number) {
                change.claimed = true;
                claimed = true;
            }
        }
        claimed
    }

    /// Applies a power loss: keeps the oldest `keep` changes and undoes the others. With `parted` the changes are not
    /// atomic: removed names stay removed, and added names are removed.
    pub fn undo(&mut self, keep: usize, parted: bool) -> Undone {
        let mut undone = Undone::default();
        let pending: Vec<Change> = self.forget_pending().into_values().collect();
        let keep = keep.min(pending.len());
        for change in pending[keep..].iter().rev() {
            for renamed in change.paths.iter().rev() {
                if parted && !renamed.added {
                    undone.kept.extend(file_of(renamed.before));
                    continue;
                }
                let lost = match renamed.before {
                    Some(node) => self.now.insert(renamed.path.clone(), node),
                    None => self.now.remove(&renamed.path),
                };
                undone.files.push((file_of(lost), file_of(renamed.before)));
                undone.paths.push(renamed.path.clone());
                if change.claimed {
                    undone.claimed.push(renamed.path.clone());
                }
            }
        }
        // Entries of a directory that is gone are gone too.
        let paths: Vec<String> = self.now.keys().cloned().collect();
        for path in paths {
            if !matches!(self.get(parent(&path)), Ok(Some(Node::Dir))) {
                undone.files.push((file_of(self.now.remove(&path)), None));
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
    /// For each restored path the file that it meant, and the one that it means again.
    pub files: Vec<(Option<u64>, Option<u64>)>,
    /// Files that a power loss cannot restore any more.
    pub kept: Vec<u64>,
    /// The restored paths.
    pub paths: Vec<String>,
    /// The restored paths whose change an fsync had called durable.
    pub claimed: Vec<String>,
}
