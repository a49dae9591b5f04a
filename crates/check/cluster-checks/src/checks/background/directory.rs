//! Groups the files of a state snapshot by directory, and finds the log segments among them.

use collections::SortedMap;
use protocol::Offset;

use crate::snapshot::FileSnapshot;

/// The number of digits of the offset with which the names of a segment's files begin.
const OFFSET_DIGITS: usize = 20;

/// The `.log` file of a log segment.
#[derive(Clone, Copy)]
pub struct Segment {
    pub base: Offset,
    /// The base offset of the next segment; `None` for the active segment.
    pub end: Option<Offset>,
    /// The id of the file, which differs from that of an earlier file with the same name.
    pub id: i64,
    pub size: i64,
}

#[derive(Default)]
pub struct Directory<'a> {
    pub name: &'a str,
    pub files: &'a [FileSnapshot],
    pub segments: Vec<Segment>,
}

impl Directory<'_> {
    /// The segments that contain offsets at or above `start`. The active segment is always included.
    pub(crate) fn segments_from(&self, start: Offset) -> &[Segment] {
        &self.segments[self.segments.partition_point(|it| it.end.is_some_and(|end| end <= start))..]
    }
}

/// Splits a file name such as `00000000000000000042.index` into its offset and its suffix.
pub(crate) fn split_file_name(file: &FileSnapshot) -> Option<(Offset, &str)> {
    let (digits, rest) = file.name().split_at_checked(OFFSET_DIGITS)?;
    Some((Offset(digits.parse().ok()?), rest))
}

/// Groups `files` by the name of their directory. Files outside a partition's directory are left out.
pub(crate) fn group_by_directory(files: &[FileSnapshot]) -> SortedMap<&str, Directory<'_>> {
    let mut by_name = SortedMap::new();
    for files in files.chunk_by(|one, next| one.directory() == next.directory()) {
        let mut segments: Vec<Segment> = Vec::new();
        for file in files {
            if file.path.ends_with(".log")
                && let Some((base, _)) = split_file_name(file)
            {
                if let Some(previous) = segments.last_mut() {
                    previous.end = Some(base);
                }
                segments.push(Segment { base, end: None, id: file.id, size: file.size });
            }
        }
        let name = files[0].directory();
        by_name.insert(name, Directory { name, files, segments });
    }
    by_name.remove("");
    by_name
}
