//! The leader epochs of a log that is being opened, from their file and from the batches.

use std::io;

use ::log::{BadBatch, LeaderEpochCache};
use protocol::{Chunks, LeaderEpoch, Offset};
use runtime::OpenMode;

use super::batch_epochs::BatchEpochs;
use super::{Loader, failed};
use crate::error::OpenError;
use crate::names::{EPOCH_FILE, join};
use crate::scan::{Scan, VerifiedScan};
use crate::segment::Segment;
use crate::verify::{Verified, Verifier, check_epoch};

impl Loader<'_> {
    /// Reads the file of the epochs, and returns its text.
    pub(super) async fn read_epochs(&mut self) -> Result<Option<Vec<u8>>, OpenError> {
        let path = join(self.dir, EPOCH_FILE);
        let text = match self.disk.read_all(&path).await {
            Ok(chunks) => chunks.to_vec(),
            Err(error) if error.kind() == io::ErrorKind::NotFound => return Ok(None),
            Err(error) => return Err(failed("read", &path)(error).into()),
        };
        self.stored_epochs = LeaderEpochCache::parse(&text).ok();
        if instrument::planted!(no_fsync_epoch_file) && self.stored_epochs.is_none() {
            return Err(OpenError::Malformed { path, why: "cannot read `leader-epoch-checkpoint`".to_owned() });
        }
        // Another replica has shown that the file is wrong.
        if self.epochs_contradicted {
            self.stored_epochs = None;
        }
        Ok(Some(text))
    }

    /// The leader epochs in the file, limited to the log, and those of the checked batches above.
    pub(super) async fn load_epochs(
        &mut self,
        text: Option<Vec<u8>>,
        segments: &[Segment],
        start: Offset,
        end: Offset,
    ) -> Result<LeaderEpochCache, OpenError> {
        let stored = self.stored_epochs.take();
        let (read, contradicted) = if self.epochs_contradicted { (None, stored) } else { (stored, None) };
        // Epochs that begin behind the first batch are incomplete, unless this batch has a format without epochs.
        let covers = |epochs: &LeaderEpochCache| epochs.earliest().map_or(end, |first| first.start) <= start;
        let all = match &read {
            Some(epochs) => covers(epochs) || self.begins_without_epochs(segments).await?,
            None => false,
        };
        let mut epochs = match read {
            Some(epochs) if all => {
                // Batches below the file's first entry have deleted records and do not contradict the file.
                self.epochs.retain(|(_, base)| epochs.earliest().is_none_or(|first| first.start <= *base));
                epochs
            }
            _ if end == segments[0].base => LeaderEpochCache::new(),
            _ => {
                let batches = self.all_epochs(segments, contradicted.as_ref()).await?;
                self.epochs = batches.starts();
                match contradicted {
                    Some(epochs) if covers(&epochs) && !batches.outweigh_checkpoint(self.corruption.redundancy) => {
                        let known = if self.how.clean { end } else { self.how.recovery_point };
                        self.epochs.retain(|(epoch, base)| *base >= known && *epoch > epochs.latest_epoch());
                        epochs
                    }
                    _ => {
                        self.recovery.epochs_rebuilt = true;
                        LeaderEpochCache::new()
                    }
                }
            }
        };
        for (epoch, base) in std::mem::take(&mut self.epochs) {
            if instrument::planted!(recovery_skips_epoch_zero) && epoch.0 == 0 {
                continue;
            }
            if epoch.0 < 0 || epochs.epoch_of(base) == Some(epoch) {
                continue;
            }
            // The batches are right. Entries that contradict them belong to a part of the log that was cut.
            epochs.truncate_from_end(base);
            if epoch > epochs.latest_epoch() {
                epochs.assign(epoch, base);
            }
        }
        epochs.truncate_from_end(end);
        epochs.truncate_from_start(start);
        let print = epochs.print();
        if text.as_deref().unwrap_or_default() != print.as_bytes() && !(text.is_none() && epochs.is_empty()) {
            let path = join(self.dir, EPOCH_FILE);
            self.disk.replace(&path, Chunks::from(print.into_bytes())).await.map_err(failed("write", &path))?;
        }
        Ok(epochs)
    }

    /// Whether the first batch has magic 0 or 1.
    async fn begins_without_epochs(&self, segments: &[Segment]) -> Result<bool, OpenError> {
        let Some(first) = segments.iter().find(|segment| segment.size > 0) else { return Ok(false) };
        let path = first.path(self.dir);
        let file = self.disk.open(&path, OpenMode::ReadOnly).await.map_err(failed("open", &path))?;
        let batch = Scan::new(self.disk, &file, 0, first.size).next().await.map_err(failed("read", &path))?;
        Ok(matches!(batch, Some(Ok(batch)) if batch.span.magic < 2))
    }

    /// Reads the epochs of all batches, and compares them with the `checkpoint`.
    async fn all_epochs(
        &mut self,
        segments: &[Segment],
        checkpoint: Option<&LeaderEpochCache>,
    ) -> Result<BatchEpochs, OpenError> {
        let mut batches = BatchEpochs::default();
        let mut previous = segments[0].base;
        for segment in segments {
            let path = segment.path(self.dir);
            let file = self.disk.open(&path, OpenMode::ReadOnly).await.map_err(failed("open", &path))?;
            let mut scan = VerifiedScan::new(self.disk, &file, Verifier::new(0..segment.size, segment.offsets()));
            while let Some(verified) = scan.next().await.map_err(failed("read", &path))? {
                let (position, span) = match verified {
                    Verified::Sound(position, batch) => (position, batch.span),
                    Verified::Corrupt(range) => {
                        self.note_corrupt(segment.base, range.positions.start, range.flaw).await?;
                        continue;
                    }
                };
                if span.epoch == LeaderEpoch::NONE {
                    continue;
                }

                // Either this epoch or the previous one is corrupt.
                if let Some(before) = batches.last_epoch().filter(|before| span.epoch < *before) {
                    let flaw = BadBatch::Epoch { epoch: span.epoch, before }.into();
                    self.note_doubtful(segment.base, position, flaw).await?;
                    self.note_doubtful(previous, 0, flaw).await?;
                }
                let contradicts = checkpoint.is_some_and(|epochs| check_epoch(&span, epochs).is_err());
                batches.add(span.epoch, span.base, contradicts);
                previous = segment.base;
            }
        }
        Ok(batches)
    }
}
