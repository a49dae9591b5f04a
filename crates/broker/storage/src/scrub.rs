//! Verifies a part of a segment that no client may ever read, so that a corrupt batch is found while another replica
//! still has it.

use std::ops::Range;

use log::LeaderEpochCache;
use protocol::Offset;
use runtime::{Disk, OpenMode};

use crate::error::DiskError;
use crate::scan::VerifiedScan;
use crate::segment_id::SegmentId;
use crate::verify::{Verified, Verifier, check_epoch};

/// One step ends after this many bytes, so that a deleted file does not stay open for long.
const STEP_BYTES: u64 = 1 << 20;

/// The result of [`Log::plan_scrub`](crate::Log::plan_scrub).
#[derive(Debug)]
pub struct ScrubPlan {
    pub(crate) segment: SegmentId,
    pub(crate) truncation_count: u64,
    pub(crate) path: String,
    /// From a batch at or before the offset `from`, to the end of the segment.
    pub(crate) positions: Range<u64>,
    /// The offsets of the whole segment.
    pub(crate) offsets: Range<Offset>,
    pub(crate) from: Offset,
    /// `None` if the leader epoch checkpoint is not trusted.
    pub(crate) epochs: Option<LeaderEpochCache>,
}

/// What one step has found, for [`Log::finish_scrub`](crate::Log::finish_scrub).
#[derive(Debug)]
pub struct Scrubbed {
    pub(crate) segment: SegmentId,
    pub(crate) truncation_count: u64,
    /// The offset at which the next step begins. After an error, the rest of the segment is skipped.
    pub next: Offset,
    pub bytes: u64,
    pub error: Option<DiskError>,
}

impl ScrubPlan {
    /// Reads and verifies the next batches.
    pub async fn run(self, disk: Disk) -> Scrubbed {
        let Self { segment, truncation_count, .. } = self;
        let mut scrubbed = Scrubbed { segment, truncation_count, next: self.offsets.end, bytes: 0, error: None };
        scrubbed.error = self.verify(&disk, &mut scrubbed).await.err();
        scrubbed
    }

    async fn verify(&self, disk: &Disk, scrubbed: &mut Scrubbed) -> Result<(), DiskError> {
        let path = self.path.as_str();
        let read_failed = |error| DiskError::new("read", path, None, error);
        let file = disk.open(path, OpenMode::Uncached).await.map_err(read_failed)?;

        let mut scan = VerifiedScan::new(disk, &file, Verifier::new(self.positions.clone(), self.offsets.clone()));
        while let Some(verified) = scan.next().await.map_err(read_failed)? {
            let (position, span) = match verified {
                Verified::Valid(position, batch) => (position, batch.span),
                Verified::Corrupt(range) => return Err(DiskError::corrupt(path, range.positions.start, &range.flaw)),
            };
            if let Some(epochs) = &self.epochs {
                check_epoch(&span, epochs).map_err(|flaw| DiskError::corrupt(path, position, &flaw))?;
            }

            scrubbed.bytes += u64::from(span.size);
            if scrubbed.bytes >= STEP_BYTES && span.end() > self.from {
                scrubbed.next = span.end();
                break;
            }
        }
        Ok(())
    }
}
