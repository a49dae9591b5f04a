//! Finds the fields at which `bit_rot` aims in the files of a simulated disk.

use std::ops::Range;

use protocol::batch::{HEADER_SIZE, LENGTH_END};
use scenario::StoredField;
use world::StoredFile;

/// The bytes of this field in each batch or index entry of a file. A file of another format has none.
pub(crate) fn locate(field: StoredField, file: &StoredFile<'_>) -> Vec<Range<u64>> {
    let format = field.format();
    let mut found = Vec::new();
    if !format.extensions().iter().any(|extension| file.path().ends_with(extension)) {
        return found;
    }

    let mut start = 0;
    while let Some(size) = format.entry_size().or_else(|| batch_size(file, start))
        && start + size <= file.size()
    {
        found.push(field.within(&(start..start + size)));
        start += size;
    }
    found
}

/// The size of the batch at this position. `None` at the end of the file, or if the length is too small for a batch.
fn batch_size(file: &StoredFile<'_>, start: u64) -> Option<u64> {
    let prefix = file.read(start..start + LENGTH_END as u64);
    let length = u32::from_be_bytes(prefix.get(LENGTH_END - 4..)?.try_into().ok()?);
    let size = LENGTH_END as u64 + u64::from(length);
    (size >= HEADER_SIZE as u64).then_some(size)
}
