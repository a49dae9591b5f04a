//! The producers of a log that is being opened, from the newest valid snapshot and the batches around it.

use std::io;

use ::log::{ProducerSnapshot, ProducerStates, Rebuild, SnapshotError};
use protocol::Offset;
use runtime::OpenMode;

use super::aborted::FoundAborted;
use super::{Loader, failed};
use crate::error::OpenError;
use crate::log::history::{history, skip_corrupt_range};
use crate::names::{FileName, Kind};
use crate::rewrite::write_file;
use crate::scan::VerifiedScan;
use crate::segment::Segment;
use crate::verify::{Verified, Verifier};

impl Loader<'_> {
    /// Loads the producers. Snapshots above what is known to be valid after an unclean shutdown may describe lost
    /// batches. They are removed durably before anything is appended, so that all remaining ones match the log.
    /// So are those above `rebuild_from`.
    pub(super) async fn load_producers(
        &mut self,
        segments: &[Segment],
        end: Offset,
        rebuild_from: Option<Offset>,
    ) -> Result<(ProducerStates, FoundAborted), OpenError> {
        let limit = if self.how.clean {
            end
        } else {
            let known = |next: &Segment| next.base <= self.how.recovery_point;
            let known = segments[1..].iter().take_while(|next| known(next)).last();
            known.map_or(segments[0].base, |segment| segment.base).min(end)
        };
        let limit = rebuild_from.map_or(limit, |from| limit.min(from.max(segments[0].base)));
        let mut gone: Vec<Offset> = self.snapshots.split_off(&limit.plus(1)).into_iter().collect();
        let mut newest = None;
        while let Some(at) = self.snapshots.last().copied().filter(|at| *at >= segments[0].base) {
            if let Some(snapshot) = self.load_snapshot(at).await? {
                newest = Some((at, snapshot));
                break;
            }
            self.snapshots.remove(&at);
            gone.push(at);
        }
        self.recovery.snapshots_dropped.clone_from(&gone);
        // The snapshots of segments stay, because a later cut may need them.
        let stays = |at: &Offset| {
            newest.as_ref().is_some_and(|newest| newest.0 == *at) || segments.iter().any(|segment| segment.base == *at)
        };
        let (stay, strays): (Vec<_>, Vec<_>) = std::mem::take(&mut self.snapshots).into_iter().partition(stays);
        self.snapshots = stay.into_iter().collect();
        gone.extend(strays);
        for at in &gone {
            self.remove(&FileName::new(*at, Kind::Snapshot).path(self.dir)).await?;
        }
        if !gone.is_empty() {
            self.disk.sync_dir(self.dir).await.map_err(failed("sync the names in", self.dir))?;
        }
        self.fold_producers(segments, newest, end).await
    }

    /// Reads the batches, and writes missing snapshots of segments.
    async fn fold_producers(
        &mut self,
        segments: &[Segment],
        newest: Option<(Offset, ProducerSnapshot)>,
        end: Offset,
    ) -> Result<(ProducerStates, FoundAborted), OpenError> {
        let (first, mut position) = history(segments, newest.as_ref());
        let from = newest.as_ref().map(|(at, _)| *at);
        self.recovery.producers.0 = from;
        let mut rebuild = Rebuild::new(newest, end);
        for (number, segment) in segments.iter().enumerate().skip(first) {
            let due = number > 0 && from.is_none_or(|from| from < segment.base);
            if due
                && !self.snapshots.contains(&segment.base)
                && let Some(states) = rebuild.states(segment.base)
            {
                let snapshot = states.snapshot();
                self.write_snapshot(segment.base, &snapshot).await?;
            }
            self.recovery.producers.1 += self.fold(segment, position, &mut rebuild).await?;
            position = 0;
        }
        let met = FoundAborted { from: from.unwrap_or(Offset::ZERO), aborted: rebuild.aborted() };
        Ok((rebuild.finish(), met))
    }

    /// Reads the batches of a segment from `position` on and returns their number.
    pub(super) async fn fold(
        &mut self,
        segment: &Segment,
        position: u64,
        rebuild: &mut Rebuild,
    ) -> Result<u64, OpenError> {
        if position >= segment.size && !segment.is_incomplete {
            return Ok(0);
        }
        let path = segment.path(self.dir);
        let file = self.disk.open(&path, OpenMode::ReadOnly).await.map_err(failed("open", &path))?;
        let mut scan = VerifiedScan::new(self.disk, &file, Verifier::new(position..segment.size, segment.offsets()));

        let mut taken = 0;
        let mut end = segment.base;
        while let Some(verified) = scan.next().await.map_err(failed("read", &path))? {
            match verified {
                Verified::Sound(_, batch) => {
                    end = batch.span.end();
                    taken += u64::from(rebuild.take(&batch.span));
                }
                Verified::Corrupt(range) => {
                    end = range.offsets.end;
                    if let Some(undecided) = skip_corrupt_range(rebuild, &range) {
                        self.note_corrupt(segment.base, range.positions.start, range.flaw).await?;
                        self.note_misread(segment.base, undecided).await?;
                    }
                    if instrument::planted!(aborts_from_corrupt_segment) {
                        break;
                    }
                }
            }
        }

        if segment.is_incomplete
            && let Some(undecided) = rebuild.skip(end..segment.end, None)
        {
            self.note_misread(segment.base, undecided).await?;
        }
        Ok(taken)
    }

    pub(super) async fn load_snapshot(&self, at: Offset) -> Result<Option<ProducerSnapshot>, OpenError> {
        let path = FileName::new(at, Kind::Snapshot).path(self.dir);
        match self.disk.read_all(&path).await {
            Ok(chunks) => match ProducerSnapshot::parse(&chunks.to_vec()) {
                Ok(snapshot) => Ok(Some(snapshot)),
                // KAFKA-9892: the newest snapshot is trusted, whatever its content is.
                Err(_) if instrument::planted!(no_fsync_producer_snapshot) => Ok(Some(ProducerSnapshot::default())),
                Err(error @ (SnapshotError::Length { .. } | SnapshotError::Version(_)))
                    if instrument::planted!(malformed_snapshot_stops_load) =>
                {
                    Err(OpenError::Malformed { path, why: error.to_string() })
                }
                Err(_) => Ok(None),
            },
            Err(error) if error.kind() == io::ErrorKind::NotFound => Ok(None),
            Err(error) => Err(failed("read", &path)(error).into()),
        }
    }

    /// A missing snapshot only makes the next start slower, so none is written if the disk is full.
    async fn write_snapshot(&mut self, at: Offset, snapshot: &ProducerSnapshot) -> Result<(), OpenError> {
        let path = FileName::new(at, Kind::Snapshot).path(self.dir);
        match write_file(self.disk, &path, snapshot.print()).await {
            Ok(()) => drop(self.snapshots.insert(at)),
            Err(error) if error.kind() == io::ErrorKind::StorageFull => self.remove(&path).await?,
            Err(error) => return Err(failed("write", &path)(error).into()),
        }
        Ok(())
    }
}
