//! The aborted transactions of a log that is being opened, and the files that are written again.
//!
//! A segment without a `.txnindex` file has no aborted transactions, if its other indexes are valid. If they are not
//! and no checksum proves the file, or if it is damaged, the markers are searched in the batches. The file is then
//! written durably before the other indexes, which prove that it can be trusted.

use std::ops::Range;

use ::log::{AbortedTransactions, Rebuild};
use protocol::Offset;

use super::{Loader, failed};
use crate::error::OpenError;
use crate::log::history::history;
use crate::names::Kind;
use crate::rewrite::write_file;
use crate::segment::{INDEXES, Segment};

/// The aborted transactions from an offset on, whose markers were found while the producers were loaded.
#[derive(Debug)]
pub(super) struct FoundAborted {
    pub from: Offset,
    pub aborted: AbortedTransactions,
}

impl Loader<'_> {
    /// Loads the aborted transactions of all segments. `met` comes from loading the producers. The files from
    /// `rebuild_from` on are not trusted.
    pub(super) async fn load_aborted(
        &mut self,
        segments: &mut [Segment],
        met: FoundAborted,
        rebuild_from: Option<Offset>,
    ) -> Result<AbortedTransactions, OpenError> {
        let mut files = Vec::with_capacity(segments.len());
        for segment in &mut *segments {
            if rebuild_from.is_some_and(|from| from < segment.end) {
                self.doubted.insert(segment.base);
                files.push(None);
            } else {
                files.push(self.load_file(segment).await?);
            }
        }
        let lost = segments.iter().zip(&files).filter(|(segment, file)| file.is_none() && segment.base < met.from);
        let lost: Vec<_> = lost.map(|(segment, _)| segment.offsets()).collect();
        let found = match (lost.first(), lost.last()) {
            (Some(first), Some(last)) => self.find_aborted(segments, first.start..last.end).await?,
            _ => AbortedTransactions::new(),
        };
        let mut all = AbortedTransactions::new();
        for (segment, file) in segments.iter().zip(&files) {
            let known = file.as_ref().unwrap_or(if segment.base < met.from { &found } else { &met.aborted });
            for aborted in known.within(segment.offsets()) {
                all.push(*aborted);
            }
        }
        let (_, finished) = segments.split_last_mut().expect("there is a segment");
        for segment in finished.iter_mut().filter(|segment| self.doubted.contains(&segment.base)) {
            match self.write_beside(segment, &all).await {
                Err(OpenError::Disk(error)) if error.is_full() => self.remove_indexes(segment).await?,
                written => written?,
            }
        }
        Ok(all)
    }

    /// The transactions in the segment's file; `None` if the markers must be searched.
    async fn load_file(&mut self, segment: &mut Segment) -> Result<Option<AbortedTransactions>, OpenError> {
        if self.doubted.contains(&segment.base) {
            let none = (!self.aborting.contains(&segment.base)).then(AbortedTransactions::new);
            return Ok(self.load_proven_file(segment).await?.or(none));
        }
        let bytes = self.read_file(segment).await?;
        let is_damaged = self.is_damaged(segment, segment.size, Kind::TxnIndex, &bytes);
        let file = if is_damaged { None } else { AbortedTransactions::parse(&bytes, segment.offsets()) };
        if file.is_none() && !is_damaged {
            let file = segment.index_path(Kind::TxnIndex, self.dir);
            tracing::warn!(%file, "an index is malformed, and is built again from the batches");
        }
        if file.is_none() {
            self.doubted.insert(segment.base);
            self.recovery.indexes_rebuilt.push(segment.base);
        }
        Ok(file)
    }

    /// The transactions in the file of a segment whose other indexes are not valid, if its checksum proves it. The
    /// batches prove less, because a corrupt marker tells no outcome.
    async fn load_proven_file(&self, segment: &mut Segment) -> Result<Option<AbortedTransactions>, OpenError> {
        let Some(stored) = self.stored_crcs(segment, segment.size) else { return Ok(None) };
        // After a crash, a segment may have been cut and have grown to that size again. Its file went with the cut.
        if !segment.has_aborted && !self.how.clean || instrument::planted!(aborts_from_damaged_markers) {
            return Ok(None);
        }
        let bytes = self.read_file(segment).await?;
        segment.crc.note(Kind::TxnIndex, &bytes);
        if stored.of(Kind::TxnIndex) != segment.crc.of(Kind::TxnIndex) {
            return Ok(None);
        }
        Ok(AbortedTransactions::parse(&bytes, segment.offsets()))
    }

    async fn read_file(&self, segment: &Segment) -> Result<Vec<u8>, OpenError> {
        if !segment.has_aborted {
            return Ok(Vec::new());
        }
        let path = segment.index_path(Kind::TxnIndex, self.dir);
        Ok(self.disk.read_all(&path).await.map_err(failed("read", &path))?.to_vec())
    }

    /// Searches the markers of a part of the log in one pass, from the nearest snapshot of the producers before it.
    async fn find_aborted(
        &mut self,
        segments: &[Segment],
        range: Range<Offset>,
    ) -> Result<AbortedTransactions, OpenError> {
        let mut snapshot = None;
        let before: Vec<_> = self.snapshots.range(segments[0].base..=range.start).copied().collect();
        for at in before.into_iter().rev() {
            snapshot = self.load_snapshot(at).await?.map(|snapshot| (at, snapshot));
            if snapshot.is_some() {
                break;
            }
        }
        let (first, mut position) = history(segments, snapshot.as_ref());
        let mut rebuild = Rebuild::new(snapshot, range.end);
        for segment in segments[first..].iter().take_while(|segment| segment.base < range.end) {
            self.fold(segment, position, &mut rebuild).await?;
            position = 0;
        }
        Ok(rebuild.aborted())
    }

    /// On a full disk the segment is served with the indexes in memory. Without their files the next start makes all of
    /// them again, including the one of aborted transactions.
    async fn remove_indexes(&self, segment: &Segment) -> Result<(), OpenError> {
        for kind in INDEXES {
            self.remove(&segment.index_path(kind, self.dir)).await?;
        }
        Ok(self.disk.sync_dir(self.dir).await.map_err(failed("sync the names in", self.dir))?)
    }

    async fn write_beside(&self, segment: &mut Segment, aborted: &AbortedTransactions) -> Result<(), OpenError> {
        let bytes = aborted.print(segment.offsets());
        if bytes.is_some() || segment.has_aborted {
            segment.has_aborted = true;
            self.write_index(segment, Kind::TxnIndex, bytes.unwrap_or_default()).await?;
            self.disk.sync_dir(self.dir).await.map_err(failed("sync the names in", self.dir))?;
        }
        for kind in INDEXES {
            self.write_index(segment, kind, segment.print_index(kind)).await?;
        }
        segment.index_saved = true;
        Ok(())
    }

    async fn write_index(&self, segment: &mut Segment, kind: Kind, bytes: Vec<u8>) -> Result<(), OpenError> {
        segment.crc.note(kind, &bytes);
        let path = segment.index_path(kind, self.dir);
        Ok(write_file(self.disk, &path, bytes).await.map_err(failed("write", &path))?)
    }
}
