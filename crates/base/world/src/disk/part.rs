//! Ranges of files that a connection sends without reading them first, like sendfile(2).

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
    /// The value of [`SimFile::truncations`] when the part was created.
    truncations: u64,
    /// The file position of `bytes`, which share their memory with the file.
    at: u64,
    bytes: Chunks,
}

/// Creates a part of a file. Returns `None` if the file is too short, or was closed because its process has ended.
pub(super) fn make(open: &OpenFile, at: u64, len: usize) -> Option<FilePart> {
    let file = SimFile::of(open);
    let bytes = file.world.with(|inner| {
        let device =
            inner.host(file.host).devices.get(&file.device).filter(|it| it.handle_generation == file.generation)?;
        Some(device.files.get(&file.file)?.read(at, len as u64))
    });
    let bytes = bytes.filter(|bytes| bytes.len() == len)?;
    Some(FilePart { file: Arc::new(SimPart { truncations: file.truncations.load(Relaxed), file, at, bytes }), at, len })
}

/// The handle of a part, and the bytes that remain to be sent.
fn read(part: &FilePart) -> (&SimPart, Chunks) {
    let own: &SimPart = part.file.downcast_ref().expect("a part that a simulated disk gave");
    let from = (part.at - own.at) as usize;
    (own, own.bytes.slice(from, from + part.len))
}

/// The bytes of a part. Fails if the file has been truncated since the part was created.
pub(crate) fn to_send(part: &FilePart) -> io::Result<Chunks> {
    let (own, bytes) = read(part);
    if own.file.truncations.load(Relaxed) == own.truncations {
        Ok(bytes)
    } else {
        Err(io::Error::other("the file was cut"))
    }
}

/// A copy of `body` in which the parts of files are replaced by their bytes.
pub(crate) fn in_memory(body: &Chunks) -> Chunks {
    body.clone().with_parts_read(|part| read(part).1)
}
