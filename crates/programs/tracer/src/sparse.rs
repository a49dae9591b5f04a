//! Reads files that are mostly a hole.

#![expect(clippy::disallowed_types, reason = "real processes need real files")]

use std::fs::File;
use std::io;
use std::os::unix::fs::FileExt;
use std::path::Path;

use rustix::fs::{SeekFrom, seek};

/// A file up to its last byte that is not zero. Kafka's indexes are megabytes long, and mostly a hole.
pub fn read_used_part(path: &Path) -> io::Result<Vec<u8>> {
    let file = File::open(path)?;
    let mut end = 0;
    while let Ok(data) = seek(&file, SeekFrom::Data(end)) {
        end = seek(&file, SeekFrom::Hole(data))?;
    }

    let mut content = vec![0; end as usize];
    file.read_exact_at(&mut content, 0)?;
    content.truncate(content.iter().rposition(|byte| *byte != 0).map_or(0, |last| last + 1));
    content.shrink_to_fit();
    Ok(content)
}
