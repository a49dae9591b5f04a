//! Lists the files of a partition directory, and completes or undoes the operations that a crash has interrupted.

use std::io;

use collections::{SortedSet, StableSort};
use instrument::inject;
use protocol::Offset;
use runtime::{DirEntry, OpenMode};

use super::{Loader, SegmentFiles, disk_error};
use crate::boot::BootFiles;
use crate::corruption::MarkerFile;
use crate::error::OpenError;
use crate::names::{BackupName, FileKind, FileName, Suffix};
use crate::scan::Scan;

impl Loader<'_> {
    /// Cleans up the directory, and returns the remaining segments in offset order.
    ///
    /// Deletes `.deleted`, `.cleaned` and `.repaired` files, and indexes without a log file. A `.swap` file is complete
    /// and replaces the segments that it covers, unless a `.cleaned` file with the same or a lower base offset shows
    /// that it belongs to an unfinished compaction. All other files are left alone.
    ///
    /// `.repaired` files are swapped in instead of deleted if the opening or a marker file says that they are complete.
    pub(super) async fn clean_up_files(&mut self) -> Result<Vec<SegmentFiles>, OpenError> {
        let mut names = self.list_files().await?;
        self.write_marker_file(self.opening.swaps_from.map(MarkerFile::Swap)).await?;
        if let Some(marker) = self.marker_files.iter().copied().find(|it| matches!(it, MarkerFile::Swap(_))) {
            self.commit_repaired_segments(marker, &mut names).await?;
        }

        let log_bases = |names: &SortedSet<FileName>, suffix| -> Vec<Offset> {
            names
                .iter()
                .filter(|name| name.kind == FileKind::Log && name.suffix == suffix)
                .map(|name| name.base)
                .collect()
        };

        let first_cleaned = log_bases(&names, Suffix::Cleaned).into_iter().min();
        let is_obsolete = |name: &FileName| match name.suffix {
            Suffix::None => false,
            Suffix::Deleted | Suffix::Cleaned | Suffix::Repaired => true,
            // The swap of a finished compaction is kept, because the segments that it replaces may be gone
            // (KAFKA-6264).
            Suffix::Swap => {
                inject!(swap_recovery_wrong, return true);
                first_cleaned.is_some_and(|first_cleaned| name.base >= first_cleaned)
            }
        };
        let initial_count = names.len();
        for name in extract_names(&mut names, is_obsolete) {
            self.remove_file(&name.path(self.dir)).await?;
        }

        let swaps = log_bases(&names, Suffix::Swap);
        for base in &swaps {
            self.remove_segments_covered_by_swap(*base, &mut names).await?;
        }
        if !swaps.is_empty() {
            // Without this fsync, a power failure could bring the old segments back next to their replacement.
            self.disk.sync_dir(self.dir).await.map_err(disk_error("sync the names in", self.dir))?;
        }

        // The log file is renamed last, so that the next startup finds the swap again if this one is interrupted.
        let mut swaps = extract_names(&mut names, |name| name.suffix == Suffix::Swap);
        swaps.stable_sort_by_key(|name| (name.base, std::cmp::Reverse(name.kind)));
        let swapped = !swaps.is_empty();
        for swap in swaps {
            let from = swap.path(self.dir);
            let plain = swap.with_suffix(Suffix::None);
            self.disk.rename(&from, &plain.path(self.dir)).await.map_err(disk_error("rename", &from))?;
            names.insert(plain);
        }

        let bases: SortedSet<Offset> = log_bases(&names, Suffix::None).into_iter().collect();
        let is_orphan = |name: &FileName| name.kind != FileKind::Snapshot && !bases.contains(&name.base);
        for name in extract_names(&mut names, is_orphan) {
            self.remove_file(&name.path(self.dir)).await?;
        }
        if names.len() < initial_count || swapped {
            self.disk.sync_dir(self.dir).await.map_err(disk_error("sync the names in", self.dir))?;
        }

        let snapshots = names.iter().filter(|name| name.kind == FileKind::Snapshot && name.suffix == Suffix::None);
        self.snapshots = snapshots.map(|name| name.base).collect();
        let has = |base, kind| names.contains(&FileName::new(base, kind));
        let files = |base| SegmentFiles {
            base,
            has_offset_index: has(base, FileKind::Index),
            has_time_index: has(base, FileKind::TimeIndex),
            has_txn_index: has(base, FileKind::TxnIndex),
        };
        Ok(bases.into_iter().map(files).collect())
    }

    /// Turns all `.repaired` files into `.swap` files. The `marker` file stays until that is done, so the segments are
    /// replaced together even if this process is interrupted.
    async fn commit_repaired_segments(
        &mut self,
        marker: MarkerFile,
        names: &mut SortedSet<FileName>,
    ) -> Result<(), OpenError> {
        instrument::sometimes!("repaired_segments_swapped");
        // A leftover of the cleaner would mark the swaps as unfinished.
        for name in extract_names(names, |name| name.suffix == Suffix::Cleaned) {
            self.remove_file(&name.path(self.dir)).await?;
        }
        for name in extract_names(names, |name| name.suffix == Suffix::Repaired) {
            let from = name.path(self.dir);
            let swap = name.with_suffix(Suffix::Swap);
            self.disk.rename(&from, &swap.path(self.dir)).await.map_err(disk_error("rename", &from))?;
            names.insert(swap);
        }
        self.disk.sync_dir(self.dir).await.map_err(disk_error("sync the names in", self.dir))?;

        let swaps = names.iter().filter(|name| name.kind == FileKind::Log && name.suffix == Suffix::Swap);
        let of_old_segments = swaps.flat_map(|name| [MarkerFile::Corrupt(name.base), MarkerFile::GiveUp(name.base)]);
        for obsolete in of_old_segments.chain([marker]) {
            if self.marker_files.remove(&obsolete) {
                self.remove_file(&obsolete.path(self.dir)).await?;
            }
        }
        Ok(self.disk.sync_dir(self.dir).await.map_err(disk_error("sync the names in", self.dir))?)
    }

    /// Lists the segment files, and records the backups and marker files. Creates the directory if it is missing.
    async fn list_files(&mut self) -> Result<SortedSet<FileName>, OpenError> {
        let entries = match self.disk.list(self.dir).await {
            Ok(entries) => entries,
            Err(error) if error.kind() == io::ErrorKind::NotFound => {
                self.disk.create_dir(self.dir).await.map_err(disk_error("create", self.dir))?;
                let parent = self.dir.rsplit_once('/').map_or("", |(parent, _)| parent);
                self.disk.sync_dir(parent).await.map_err(disk_error("sync the names in", parent))?;
                Vec::new()
            }
            Err(error) => return Err(disk_error("list", self.dir)(error).into()),
        };
        let names = || entries.iter().filter(|entry| !entry.is_dir);
        self.backups = names().filter_map(|DirEntry { name, .. }| BackupName::parse(name)).collect();
        self.marker_files = names().filter_map(|DirEntry { name, .. }| MarkerFile::parse(name)).collect();
        self.boot_files = BootFiles::find(self.disk, self.dir, names().map(|entry| &entry.name));
        Ok(names().filter_map(|DirEntry { name, .. }| FileName::parse(name)).collect())
    }

    /// Deletes the segments whose offsets the `.swap` file at `base` covers. If the swap is corrupt and the original
    /// segments still exist, the swap is discarded instead. Kafka deletes the originals last, both when it compacts and
    /// when it splits segments.
    async fn remove_segments_covered_by_swap(
        &mut self,
        base: Offset,
        names: &mut SortedSet<FileName>,
    ) -> Result<(), OpenError> {
        let path = FileName::new(base, FileKind::Log).with_suffix(Suffix::Swap).path(self.dir);
        let file = self.disk.open(&path, OpenMode::ReadOnly).await.map_err(disk_error("open", &path))?;
        let len = self.disk.len(&file).await.map_err(disk_error("measure", &path))?;
        let mut scan = Scan::new(self.disk, &file, 0, len);
        let mut end = base;
        while let Some(batch) = scan.next().await.map_err(disk_error("read", &path))? {
            match batch {
                Ok(batch) => end = batch.span.end(),
                Err(_) if names.contains(&FileName::new(base, FileKind::Log)) => {
                    let of_swap = |name: &FileName| name.base == base && name.suffix == Suffix::Swap;
                    let log = extract_names(names, of_swap).into_iter().find(|name| name.kind == FileKind::Log);
                    return self.discard_swap(log.expect("it was read")).await;
                }
                Err(_) => break,
            }
        }

        let is_covered = |name: &FileName| {
            name.suffix == Suffix::None && name.kind != FileKind::Snapshot && (base..end).contains(&name.base)
        };
        for name in extract_names(names, is_covered) {
            self.remove_file(&name.path(self.dir)).await?;
        }
        Ok(())
    }
}

/// Removes and returns the names that match `predicate`.
fn extract_names(names: &mut SortedSet<FileName>, predicate: impl Fn(&FileName) -> bool) -> Vec<FileName> {
    let (taken, left): (SortedSet<_>, SortedSet<_>) = std::mem::take(names).into_iter().partition(predicate);
    *names = left;
    taken.into_iter().collect()
}
