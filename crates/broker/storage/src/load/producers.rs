//! Loads the producer state during recovery, from the newest valid snapshot and the batches around it.

use std::io;

use ::log::{ProducerSnapshot, ProducerStates, Rebuild};
use instrument::inject;
use protocol::Offset;
use runtime::OpenMode;

use super::aborted::ReplayedAborts;
use super::{Loader, disk_error};
use crate::error::OpenError;
use crate::log::replay::{replay_start, skip_corrupt_range};
use crate::names::{FileKind, FileName};
use crate::rewrite::write_and_sync;
use crate::scan::VerifiedScan;
use crate::segment::Segment;
use crate::verify::{Verified, Verifier};

impl Loader<'_> {
    /// Loads the producer state. After an unclean shutdown, snapshots above the part of the log that is known to be
    /// durable may describe lost batches. They are durably deleted before anything is appended, so that all remaining
    /// snapshots match the log. Snapshots above `rebuild_from` are deleted too.
    pub(super) async fn load_producers(
        &mut self,
        segments: &[Segment],
        end: Offset,
        rebuild_from: Option<Offset>,
    ) -> Result<(ProducerStates, ReplayedAborts), OpenError> {
        let limit = if self.how.clean {
            end
        } else {
            let follows_durable_segment = |segment: &&Segment| segment.base <= self.how.recovery_point;
            let last_safe = segments[1..].iter().take_while(follows_durable_segment).last();
            last_safe.map_or(segments[0].base, |segment| segment.base).min(end)
        };
        let limit = rebuild_from.map_or(limit, |from| limit.min(from.max(segments[0].base)));
        let mut obsolete: Vec<Offset> = self.snapshots.split_off(&limit.plus(1)).into_iter().collect();

        // Load the newest remaining snapshot that is valid.
        let mut newest = None;
        while let Some(at) = self.snapshots.last().copied().filter(|at| *at >= segments[0].base) {
            if let Some(snapshot) = self.load_snapshot(at).await? {
                newest = Some((at, snapshot));
                break;
            }
            self.snapshots.remove(&at);
            obsolete.push(at);
        }
        self.recovery.snapshots_dropped.clone_from(&obsolete);

        // Snapshots at segment base offsets are kept too, because a later truncation may need them.
        let is_needed = |at: &Offset| {
            newest.as_ref().is_some_and(|newest| newest.0 == *at) || segments.iter().any(|segment| segment.base == *at)
        };
        let (needed, unneeded): (Vec<_>, Vec<_>) = std::mem::take(&mut self.snapshots).into_iter().partition(is_needed);
        self.snapshots = needed.into_iter().collect();
        obsolete.extend(unneeded);
        for at in &obsolete {
            self.remove_file(&FileName::new(*at, FileKind::Snapshot).path(self.dir)).await?;
        }
        if !obsolete.is_empty() {
            self.disk.sync_dir(self.dir).await.map_err(disk_error("sync the names in", self.dir))?;
        }

        inject!(no_snapshot_no_producers if newest.is_none() && end > segments[0].base, {
            newest = Some((end, ProducerSnapshot::default()));
        });
        self.replay_batches(segments, newest, end).await
    }

    /// Replays the batches on top of the snapshot `newest`, and writes the missing snapshots at segment base offsets.
    async fn replay_batches(
        &mut self,
        segments: &[Segment],
        newest: Option<(Offset, ProducerSnapshot)>,
        end: Offset,
    ) -> Result<(ProducerStates, ReplayedAborts), OpenError> {
        let (first, mut position) = replay_start(segments, newest.as_ref());
        let from = newest.as_ref().map(|(at, _)| *at);
        self.recovery.producers.0 = from;
        let mut rebuild = Rebuild::new(newest, end);
        for (index, segment) in segments.iter().enumerate().skip(first) {
            let needs_snapshot = index > 0 && from.is_none_or(|from| from < segment.base);
            if needs_snapshot
                && !self.snapshots.contains(&segment.base)
                && let Some(states) = rebuild.states(segment.base)
            {
                let snapshot = states.snapshot();
                self.write_snapshot(segment.base, &snapshot).await?;
            }
            self.recovery.producers.1 += self.replay_segment(segment, position, &mut rebuild).await?;
            position = 0;
        }

        let replayed_aborts = ReplayedAborts { from: from.unwrap_or(Offset::ZERO), aborted: rebuild.aborted() };
        Ok((rebuild.finish(), replayed_aborts))
    }

    /// Replays the batches of a segment from the file position `position` on, and returns their number.
    pub(super) async fn replay_segment(
        &mut self,
        segment: &Segment,
        position: u64,
        rebuild: &mut Rebuild,
    ) -> Result<u64, OpenError> {
        if position >= segment.size && !segment.is_incomplete {
            return Ok(0);
        }
        let path = segment.path(self.dir);
        let file = self.disk.open(&path, OpenMode::ReadOnly).await.map_err(disk_error("open", &path))?;
        let mut scan = VerifiedScan::new(self.disk, &file, Verifier::new(position..segment.size, segment.offsets()));

        let mut replayed_batches = 0;
        let mut end = segment.base;
        while let Some(verified) = scan.next().await.map_err(disk_error("read", &path))? {
            match verified {
                Verified::Valid(_, batch) => {
                    end = batch.span.end();
                    replayed_batches += u64::from(rebuild.take(&batch.span));
                }
                Verified::Corrupt(range) => {
                    end = range.offsets.end;
                    if let Some(undecided) = skip_corrupt_range(rebuild, &range) {
                        self.mark_corrupt(segment.base, range.positions.start, range.flaw).await?;
                        self.mark_for_rebuild(segment.base, undecided).await?;
                    }
                    inject!(aborts_from_corrupt_segment, break);
                }
            }
        }

        if segment.is_incomplete
            && let Some(undecided) = rebuild.skip(end..segment.end, None)
        {
            self.mark_for_rebuild(segment.base, undecided).await?;
        }
        Ok(replayed_batches)
    }

    /// Reads the producer snapshot at the offset `at`; `None` if it is missing or corrupt.
    pub(super) async fn load_snapshot(&self, at: Offset) -> Result<Option<ProducerSnapshot>, OpenError> {
        let path = FileName::new(at, FileKind::Snapshot).path(self.dir);
        let parsed = match self.disk.read_all(&path).await {
            Ok(chunks) => ProducerSnapshot::parse(&chunks.to_vec()),
            Err(error) if error.kind() == io::ErrorKind::NotFound => return Ok(None),
            Err(error) => return Err(disk_error("read", &path)(error).into()),
        };
        let Ok(snapshot) = parsed else {
            inject!(no_fsync_producer_snapshot, return Ok(Some(ProducerSnapshot::default())));
            inject!(malformed_snapshot_stops_load, {
                use ::log::SnapshotError::{Length, Version};
                if let Err(error @ (Length { .. } | Version(_))) = parsed {
                    return Err(OpenError::Malformed { path, why: error.to_string() });
                }
            });
            return Ok(None);
        };
        Ok(Some(snapshot))
    }

    /// Writes a producer snapshot. On a full disk it is skipped, because a missing snapshot only slows the next
    /// startup.
    async fn write_snapshot(&mut self, at: Offset, snapshot: &ProducerSnapshot) -> Result<(), OpenError> {
        let path = FileName::new(at, FileKind::Snapshot).path(self.dir);
        match write_and_sync(self.disk, &path, snapshot.print()).await {
            Ok(()) => drop(self.snapshots.insert(at)),
            Err(error) if error.kind() == io::ErrorKind::StorageFull => self.remove_file(&path).await?,
            Err(error) => return Err(disk_error("write", &path)(error).into()),
        }
        Ok(())
    }
}
