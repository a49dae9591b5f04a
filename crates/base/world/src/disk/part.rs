//! Parts of files that connections send without a read, as sendfile(2) does.

use std::io;
use std::sync::Arc;
use std::sync::atomic::Ordering::Relaxed;

use protocol::{Chunks, FilePart};
use runtime::OpenFile;

use crate::disk::handle::SimFile;

/// The handle in [`FilePart::file`].
struct SimPart {
    /// A part keeps its file open.
    file: Arc<SimFile>,
    /// The value of [`SimFile::cuts`] when the part was made.
    cuts: u64,
    /// The position of `bytes`, which share their memory with the file.
    at: u64,
    bytes: Chunks,
}

/// A part of a file. `None` if the file is shorter, or closed since its process has ended.
pub(super) fn make(open: &OpenFile, at: u64, len: usize) -> Option<FilePart> {
    let file = SimFile::of(open);
    let bytes = file.world.with(|inner| {
        let device = inner.host(file.host).devices.get(&file.device).filter(|it| it.handles == file.handles)?;
        Some(device.files.get(&file.file)?.read(at, len as u64))
    });
    let bytes = bytes.filter(|bytes| bytes.len() == len)?;
    Some(FilePart { file: Arc::new(SimPart { cuts: file.cuts.load(Relaxed), file, at, bytes }), at, len })
}

/// The handle of a part, and the bytes that are left of it.
fn read(part: &FilePart) -> (&SimPart, Chunks) {
    let own: &SimPart = part.file.downcast_ref().expect("a part that a simulated disk gave");
    let from = (part.at - own.at) as usize;
    (own, own.bytes.slice(from, from + part.len))
}

/// The bytes of a part, unless its file has been cut.
pub(crate) fn to_send(part: &FilePart) -> io::Result<Chunks> {
    let (own, bytes) = read(part);
    if own.file.cuts.load(Relaxed) == own.cuts { Ok(bytes) } else { Err(io::Error::other("the file was cut")) }
}

/// The same bytes, with pieces in place of the parts of files.
pub(crate) fn in_memory(body: &Chunks) -> Chunks {
    body.clone().with_parts_read(|part| read(part).1)
}
