//! The files of a state snapshot, by directory and by kind.

use collections::SortedMap;
use protocol::Offset;

use crate::snapshot::FileSnapshot;

#[derive(Clone, Copy)]
pub struct Segment {
    pub base: Offset,
    /// The base of the next one; `None` for the active segment.
    pub end: Option<Offset>,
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
    /// The segments that have offsets from `start` on, and the active one.
    pub fn segments_from(&self, start: Offset) -> &[Segment] {
        &self.segments[self.segments.partition_point(|it| it.end.is_some_and(|end| end <= start))..]
    }
}

/// The offset with which the name of a file begins, and the rest of the name.
pub fn numbered(file: &FileSnapshot) -> Option<(Offset, &str)> {
    let (digits, rest) = file.name().split_at_checked(20)?;
    Some((Offset(digits.parse().ok()?), rest))
}

/// By name. The files at the top are left out.
pub fn directories(files: &[FileSnapshot]) -> SortedMap<&str, Directory<'_>> {
    let mut all = SortedMap::new();
    for files in files.chunk_by(|one, next| one.directory() == next.directory()) {
        let mut segments: Vec<Segment> = Vec::new();
        for file in files {
            if file.path.ends_with(".log")
                && let Some((base, _)) = numbered(file)
            {
                if let Some(before) = segments.last_mut() {
                    before.end = Some(base);
                }
                segments.push(Segment { base, end: None, id: file.id, size: file.size });
            }
        }
        let name = files[0].directory();
        all.insert(name, Directory { name, files, segments });
    }
    all.remove("");
    all
}
