//! Reads a file from its beginning. Of a [packed](Packed) one, little is in memory at a time.

use protocol::Chunks;
use runtime::Packed;

/// The least that is unpacked at once.
const AHEAD: usize = 256 << 10;

/// The unread bytes of a file.
pub(super) struct Cursor {
    front: Chunks,
    /// What follows `front`, and may be packed.
    back: Chunks,
}

impl Cursor {
    pub(super) fn new(content: &Chunks) -> Self {
        Self { front: Chunks::new(), back: content.clone() }
    }

    pub(super) const fn len(&self) -> usize {
        self.front.len() + self.back.len()
    }

    /// At least the next `len` bytes, unless there are fewer.
    pub(super) fn ahead(&mut self, len: usize) -> &mut Chunks {
        if self.front.len() < len {
            let more = if self.back.has_files() { len.max(AHEAD).min(self.back.len()) } else { self.back.len() };
            self.front.append(Packed::in_memory(self.back.split_to(more)));
        }
        &mut self.front
    }
}
