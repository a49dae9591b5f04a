//! The files in a partition's directory. Operations that the end of the process interrupted are finished or undone.

use std::io;

use collections::{SortedSet, StableSort};
use protocol::Offset;
use runtime::{DirEntry, OpenMode};

use super::{Files, Loader, failed};
use crate::corruption::Marker;
use crate::error::OpenError;
use crate::names::{CutName, FileName, Kind, Mark};
use crate::scan::Scan;

impl Loader<'_> {
    /// The segments that remain, in rising order.
    ///
    /// Removes `.deleted`, `.cleaned` and `.repaired` files and indexes without a log. A `.swap` file is complete and
    /// replaces the segments that it covers, unless a `.cleaned` file with the same or a lower base shows that it is
    /// older than an unfinished cleaning. Other files are left alone.
    pub(super) async fn files(&mut self) -> Result<Vec<Files>, OpenError> {
        let mut names = self.names().await?;
        let logs = |names: &SortedSet<FileName>, mark| -> Vec<Offset> {
            names.iter().filter(|name| name.kind == Kind::Log && name.mark == mark).map(|name| name.base).collect()
        };
        let cleaned = logs(&names, Mark::Cleaned).into_iter().min();
        let stale = |name: &FileName| match name.mark {
            Mark::None => false,
            Mark::Deleted | Mark::Cleaned | Mark::Repaired => true,
            // KAFKA-6264's kind: the segments that the swap replaces may be gone already.
            Mark::Swap => {
                cleaned.is_some_and(|cleaned| name.base >= cleaned) || instrument::planted!(swap_recovery_wrong)
            }
        };
        let before = names.len();
        for name in take(&mut names, stale) {
            self.remove(&name.path(self.dir)).await?;
        }
        let swaps = logs(&names, Mark::Swap);
        for base in &swaps {
            self.make_room(*base, &mut names).await?;
        }
        if !swaps.is_empty() {
            // Otherwise a power loss could bring back segments beside the one that has replaced them.
            self.disk.sync_dir(self.dir).await.map_err(failed("sync the names in", self.dir))?;
        }
        // The log is renamed last, so that the next start finds the swap again if this one is interrupted.
        let mut swaps = take(&mut names, |name| name.mark == Mark::Swap);
        swaps.stable_sort_by_key(|name| (name.base, std::cmp::Reverse(name.kind)));
        let swapped = !swaps.is_empty();
        for swap in swaps {
            let from = swap.path(self.dir);
            let plain = swap.marked(Mark::None);
            self.disk.rename(&from, &plain.path(self.dir)).await.map_err(failed("rename", &from))?;
            names.insert(plain);
        }
        let bases: SortedSet<Offset> = logs(&names, Mark::None).into_iter().collect();
        let orphan = |name: &FileName| name.kind != Kind::Snapshot && !bases.contains(&name.base);
        for name in take(&mut names, orphan) {
            self.remove(&name.path(self.dir)).await?;
        }
        if names.len() < before || swapped {
            self.disk.sync_dir(self.dir).await.map_err(failed("sync the names in", self.dir))?;
        }
        let snapshots = names.iter().filter(|name| name.kind == Kind::Snapshot && name.mark == Mark::None);
        self.snapshots = snapshots.map(|name| name.base).collect();
        let has = |base, kind| names.contains(&FileName::new(base, kind));
        let files = |base| Files {
            base,
            index: has(base, Kind::Index),
            time: has(base, Kind::TimeIndex),
            aborted: has(base, Kind::TxnIndex),
        };
        Ok(bases.into_iter().map(files).collect())
    }

    async fn names(&mut self) -> Result<SortedSet<FileName>, OpenError> {
        let entries = match self.disk.list(self.dir).await {
            Ok(entries) => entries,
            Err(error) if error.kind() == io::ErrorKind::NotFound => {
                self.disk.create_dir(self.dir).await.map_err(failed("create", self.dir))?;
                let parent = self.dir.rsplit_once('/').map_or("", |(parent, _)| parent);
                self.disk.sync_dir(parent).await.map_err(failed("sync the names in", parent))?;
                Vec::new()
            }
            Err(error) => return Err(failed("list", self.dir)(error).into()),
        };
        let names = || entries.iter().filter(|entry| !entry.is_dir);
        self.cuts = names().filter_map(|DirEntry { name, .. }| CutName::parse(name)).collect();
        self.markers = names().filter_map(|DirEntry { name, .. }| Marker::parse(name)).collect();
        Ok(names().filter_map(|DirEntry { name, .. }| FileName::parse(name)).collect())
    }

    /// Removes the segments whose offsets the swap of `base` contains. A damaged swap is set aside instead if these
    /// segments still exist: Kafka's cleaner and its splitting of segments remove them last.
    async fn make_room(&mut self, base: Offset, names: &mut SortedSet<FileName>) -> Result<(), OpenError> {
        let path = FileName::new(base, Kind::Log).marked(Mark::Swap).path(self.dir);
        let file = self.disk.open(&path, OpenMode::ReadOnly).await.map_err(failed("open", &path))?;
        let len = self.disk.len(&file).await.map_err(failed("measure", &path))?;
        let mut scan = Scan::new(self.disk, &file, 0, len);
        let mut end = base;
        while let Some(batch) = scan.next().await.map_err(failed("read", &path))? {
            match batch {
                Ok(batch) => end = batch.span.end(),
                Err(_) if names.contains(&FileName::new(base, Kind::Log)) => {
                    let of_swap = |name: &FileName| name.base == base && name.mark == Mark::Swap;
                    let log = take(names, of_swap).into_iter().find(|name| name.kind == Kind::Log);
                    return self.set_swap_aside(log.expect("it was read")).await;
                }
                Err(_) => break,
            }
        }
        let covered = |name: &FileName| {
            name.mark == Mark::None && name.kind != Kind::Snapshot && (base..end).contains(&name.base)
        };
        for name in take(names, covered) {
            self.remove(&name.path(self.dir)).await?;
        }
        Ok(())
    }
}

fn take(names: &mut SortedSet<FileName>, which: impl Fn(&FileName) -> bool) -> Vec<FileName> {
    let (taken, left): (SortedSet<_>, SortedSet<_>) = std::mem::take(names).into_iter().partition(which);
    *names = left;
    taken.into_iter().collect()
}
