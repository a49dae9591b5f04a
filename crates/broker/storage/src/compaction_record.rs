//! [`CompactionRecord`]: how far compaction has come in one log, in a file with a checksum.
//!
//! `cleaner-offset-checkpoint` has none. If a flipped bit raised an offset there, the cleaner would remove tombstones
//! without removing the older values of their keys. The checkpoint also does not say which tombstones are gone.

use std::io;

use protocol::Offset;
use runtime::Disk;

use crate::error::DiskError;
use crate::names::join;

const FILE: &str = "compaction-checkpoint";

#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct CompactionRecord {
    /// The first dirty offset is at most this. A truncation lowers only the checkpoint.
    pub cleaned: Offset,
    /// All tombstones and transaction markers that were removed from the log were below this offset.
    pub dropped_below: Offset,
}

impl CompactionRecord {
    /// Reads the record of the log in `dir`; `None` if it is missing or corrupt.
    pub(crate) async fn read(disk: &Disk, dir: &str) -> Result<Option<Self>, DiskError> {
        let path = join(dir, FILE);
        match disk.read_all(&path).await {
            Ok(bytes) => Ok(Self::parse(&String::from_utf8_lossy(&bytes.to_vec()))),
            Err(error) if error.kind() == io::ErrorKind::NotFound => Ok(None),
            Err(error) => Err(DiskError::new("read", path, None, error)),
        }
    }

    /// Replaces the record durably.
    pub(crate) async fn write(self, disk: &Disk, dir: &str) -> Result<(), DiskError> {
        let path = join(dir, FILE);
        let written = disk.replace(&path, self.print().into_bytes().into()).await;
        written.map_err(|error| DiskError::new("write", path, None, error))
    }

    fn print(self) -> String {
        let offsets = format!("{} {}", self.cleaned, self.dropped_below);
        format!("{offsets} {:08x}\n", crc32c::crc32c(offsets.as_bytes()))
    }

    fn parse(text: &str) -> Option<Self> {
        let mut offsets = text.split(' ').map(|word| word.parse().ok().map(Offset));
        let record = Self { cleaned: offsets.next()??, dropped_below: offsets.next()?? };
        (record.print() == text).then_some(record)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_record_with_any_flipped_bit_is_ignored() {
        let record = CompactionRecord { cleaned: Offset(57), dropped_below: Offset(20) };
        assert_eq!(CompactionRecord::parse(&record.print()), Some(record));

        for bit in 0..8 * record.print().len() {
            let mut bytes = record.print().into_bytes();
            bytes[bit / 8] ^= 1 << (bit % 8);
            assert_eq!(CompactionRecord::parse(&String::from_utf8_lossy(&bytes)), None, "bit {bit}");
        }
    }
}
