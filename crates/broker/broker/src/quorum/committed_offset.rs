//! Stores the committed offset that a controller's metadata log has reached, so that recovery can tell lost committed
//! records from an incomplete last write.
//!
//! Updates need no fsync: any older value is still a valid lower bound, and a torn or corrupt one is ignored.

use std::io;
use std::time::Duration;

use protocol::{Monotonic, Offset};
use runtime::{Disk, OpenMode};

/// Kafka deletes files with this suffix at startup, so the value cannot outlive changes that Kafka makes to the log.
const REACH_FILE: &str = "committed-offset.deleted";
/// An operator creates this file to accept that the log ends before the stored offset.
pub(crate) const LOST_CHANGES_FILE: &str = "lost-changes";
const WRITE_INTERVAL: Duration = Duration::from_secs(1);

#[derive(Clone)]
pub struct CommittedOffsetFile {
    disk: Disk,
    dir: String,
    /// The log has committed and durable records up to this offset.
    end: Offset,
    next_write_at: Monotonic,
    has_lost_changes: bool,
    /// The first offset that this process has passed to [`Self::advance`].
    first_end: Option<Offset>,
}

impl CommittedOffsetFile {
    /// Reads the file in the log's directory.
    pub async fn read(disk: Disk, dir: &str) -> Self {
        let has_lost_changes = disk.read_all(&format!("{dir}/{LOST_CHANGES_FILE}")).await.is_ok();
        let bytes = disk.read_all(&format!("{dir}/{REACH_FILE}")).await.unwrap_or_default().to_vec();
        let text = String::from_utf8_lossy(&bytes);
        let stated = text.split_once(' ').and_then(|(first, _)| first.parse().ok()).map(Offset);
        let end = stated.filter(|end| text == format_content(*end) && !has_lost_changes).unwrap_or(Offset::ZERO);
        Self { disk, dir: dir.to_owned(), end, next_write_at: Monotonic(0), has_lost_changes, first_end: None }
    }

    pub const fn has_lost_changes(&self) -> bool {
        self.has_lost_changes
    }

    pub const fn end(&self) -> Offset {
        self.end
    }

    /// Records a new committed offset. Returns whether it is time to [write](Self::write) it.
    pub fn advance(&mut self, end: Offset, now: Monotonic) -> bool {
        self.end = end;
        self.first_end.get_or_insert(end);
        let is_due = self.next_write_at <= now;
        if is_due {
            self.next_write_at = now + WRITE_INTERVAL;
        }
        is_due
    }

    /// Writes the file. A failure is ignored, because the log itself reports the disk's errors.
    pub async fn write(self) {
        let _: io::Result<()> = async {
            let file = self.disk.open(&format!("{}/{REACH_FILE}", self.dir), OpenMode::Create).await?;
            self.disk.write_at(&file, 0, format_content(self.end).into_bytes().into()).await?;

            // The operator's file is needed until the controller's records that compensate for the lost changes are
            // committed. They follow the leader's first batch, so wait for a second advance.
            if self.has_lost_changes && self.first_end.is_some_and(|first| first < self.end) {
                self.disk.sync(&file).await?;
                self.disk.remove(&format!("{}/{LOST_CHANGES_FILE}", self.dir)).await?;
            }
            Ok(())
        }
        .await;
    }
}

/// The offset is written twice, in place of a checksum.
fn format_content(end: Offset) -> String {
    format!("{0:020} {0:020}\n", end.0)
}
