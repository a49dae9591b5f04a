//! Remembers how far a controller's metadata log has reached, so that a start can tell lost records from a torn tail.
//!
//! The file is never fsynced. Any older value is still true, and a torn or corrupt one is ignored.

use std::io;
use std::time::Duration;

use protocol::{Monotonic, Offset};
use runtime::{Disk, OpenMode};

/// Kafka deletes files with this suffix at startup, so the value cannot outlive changes that Kafka makes to the log.
pub const REACH_FILE: &str = "committed-offset.deleted";
const WRITE_INTERVAL: Duration = Duration::from_secs(1);

#[derive(Clone)]
pub struct Reach {
    disk: Disk,
    path: String,
    /// The log has committed and durable records up to this offset.
    end: Offset,
    next_write_at: Monotonic,
}

impl Reach {
    /// Reads the file in the log's directory.
    pub async fn read(disk: Disk, dir: &str) -> Self {
        let path = format!("{dir}/{REACH_FILE}");
        let bytes = disk.read_all(&path).await.unwrap_or_default().to_vec();
        let text = String::from_utf8_lossy(&bytes);
        let stated = text.split_once(' ').and_then(|(first, _)| first.parse().ok()).map(Offset);
        let end = stated.filter(|end| text == format_content(*end)).unwrap_or(Offset::ZERO);
        Self { disk, path, end, next_write_at: Monotonic(0) }
    }

    pub const fn end(&self) -> Offset {
        self.end
    }

    /// Notes a new end. Returns whether it is time to [write](Self::write) it.
    pub fn advance(&mut self, end: Offset, now: Monotonic) -> bool {
        self.end = end;
        let is_due = self.next_write_at <= now;
        if is_due {
            self.next_write_at = now + WRITE_INTERVAL;
        }
        is_due
    }

    /// A failure is ignored, because the log itself reports the disk's errors.
    pub async fn write(self) {
        let _: io::Result<()> = async {
            let file = self.disk.open(&self.path, OpenMode::Create).await?;
            self.disk.write_at(&file, 0, format_content(self.end).into_bytes().into()).await
        }
        .await;
    }
}

/// The offset is written twice, in place of a checksum.
fn format_content(end: Offset) -> String {
    format!("{0:020} {0:020}\n", end.0)
}
