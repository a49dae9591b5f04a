//! The operator's way out if no replica can repair a segment: the file `give-up-BASE`.
//!
//! The segment is written again with all its valid batches. Empty batches take the place of what is corrupt or missing,
//! so no offset is used again, and consumers, followers and coordinators pass the range as they pass a compacted one.

use std::ops::Range;

use log::BatchSpan;
use protocol::batch::ControlRecord;
use protocol::{LeaderEpoch, Offset, Timestamp};
use runtime::OpenMode;

use super::{Loader, disk_error};
use crate::checksums::SegmentChecksums;
use crate::config::Opening;
use crate::corruption::MarkerFile;
use crate::error::OpenError;
use crate::log::Loaded;
use crate::names::Suffix;
use crate::rewrite::{SegmentWriter, SourceSegment, Staging};
use crate::scan::VerifiedScan;
use crate::segment::Segment;
use crate::verify::{CorruptRange, Flaw, Verified, Verifier, check_epoch};

impl Loader<'_> {
    /// Writes a `.repaired` file for each segment that an operator has marked, and returns the opening that swaps them
    /// in. `None` if no segment is marked.
    pub(super) async fn stage_given_up_segments(&mut self, log: &Loaded) -> Result<Option<Opening>, OpenError> {
        let mut next: Option<Opening> = None;
        for segment in &log.segments {
            if !self.marker_files.contains(&MarkerFile::GiveUp(segment.base)) {
                continue;
            }
            let new = self.stage_readable_batches(log, segment).await?;

            // With its checksum, the transaction index is trusted although it may know more than the batches now do.
            let next = next.get_or_insert_with(|| Opening { swaps_from: Some(new.base), ..self.opening.clone() });
            next.checksums.retain(|it| it.base != new.base.0);
            let index = next.checksums.partition_point(|it| it.base < new.base.0);
            next.checksums.insert(index, SegmentChecksums { base: new.base.0, size: new.size, crc: new.index_crcs });
        }
        Ok(next)
    }

    async fn stage_readable_batches(&mut self, log: &Loaded, segment: &Segment) -> Result<Segment, OpenError> {
        let index_interval = self.config.index_interval_bytes;
        let staging = Staging { dir: self.dir.into(), suffix: Suffix::Repaired, truncation_count: 0, index_interval };
        let mut writer = SegmentWriter::create(self.disk, &staging, &[SourceSegment::of(segment)]).await?;
        let epoch_at = |offset: Offset| log.epochs.epoch_of(offset.max(log.log_start)).unwrap_or(LeaderEpoch::NONE);

        let path = segment.path(self.dir);
        let file = self.disk.open(&path, OpenMode::ReadOnly).await.map_err(disk_error("open", &path))?;
        let mut scan = VerifiedScan::new(self.disk, &file, Verifier::new(0..segment.size, segment.offsets()));
        while let Some(verified) = scan.next().await.map_err(disk_error("read", &path))? {
            match verified {
                Verified::Valid(_, mut batch) => {
                    if let Err(Flaw::Epoch { expected, .. }) = check_epoch(&batch.span, &log.epochs) {
                        batch.set_epoch(expected);
                    }
                    writer.add_batch(&batch.span, batch.bytes).await?;
                }
                Verified::Corrupt(range) => {
                    let CorruptRange { offsets, positions, .. } = range;
                    self.back_up_tail(&file, &path, offsets.start, positions.start, positions.end).await?;
                    restore_abort_markers(&mut writer, log, offsets.clone());
                    writer.fill_gap_until(offsets.end, epoch_at(writer.end()));
                    self.recovery.given_up.push(offsets);
                }
            }
        }

        let missing = writer.end()..segment.end;
        restore_abort_markers(&mut writer, log, missing.clone());
        writer.fill_gap(epoch_at(writer.end()));
        if segment.is_incomplete && !missing.is_empty() {
            self.recovery.given_up.push(missing);
        }
        Ok(writer.finish(log.aborted.within(segment.offsets()).copied().collect()).await?.segment)
    }
}

/// Writes the abort markers again that the transaction index lists for offsets that are given up. Without them,
/// consumers would skip their producers' next transactions, and other replicas would serve the aborted records.
fn restore_abort_markers(writer: &mut SegmentWriter, log: &Loaded, offsets: Range<Offset>) {
    for aborted in log.aborted.within(offsets) {
        let leader_epoch = log.epochs.epoch_of(aborted.last).unwrap_or(LeaderEpoch::NONE);
        let producer_epoch = log.producers.get(aborted.producer).map_or(0, |producer| producer.epoch);
        let marker =
            ControlRecord::Abort(Default::default()).marker_batch(aborted.producer, producer_epoch, Timestamp(0));
        let marker = marker.expect("a marker is no large batch").assign(aborted.last, leader_epoch);

        writer.fill_gap_until(aborted.last, log.epochs.epoch_of(writer.end()).unwrap_or(leader_epoch));
        writer.buffer_batch(&BatchSpan::of(&marker.header).with_marker(&marker.bytes), marker.bytes);
    }
}
