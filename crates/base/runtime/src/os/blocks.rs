//! The memory into which large frames are read. Its blocks are used again, because a page that the kernel hands out
//! again costs more than the copy that fills it.

use std::collections::VecDeque;
use std::sync::Mutex;

use bytes::BytesMut;

use crate::sync::lock;

/// The size of a block in bytes. All of them belong to one frame.
pub(super) const BLOCK: usize = 256 * 1024;
/// The most memory that is kept for further frames. Other blocks are freed with their last piece.
const KEPT_BYTES_MAX: usize = 32 << 20;
/// The number of blocks to try before new memory is allocated.
const LOOKED_AT: usize = 4;

/// The blocks that a process has filled, the oldest first. Each is free once its pieces are dropped.
#[derive(Default)]
pub(super) struct Blocks(Mutex<VecDeque<BytesMut>>);

impl Blocks {
    /// An empty buffer with room for a block.
    pub(super) fn take(&self) -> BytesMut {
        let mut filled = lock(&self.0);
        for _ in 0..LOOKED_AT.min(filled.len()) {
            let mut block = filled.pop_front().expect("no more than there are");
            if block.try_reclaim(BLOCK) {
                return block;
            }
            filled.push_back(block);
        }
        drop(filled);
        BytesMut::with_capacity(BLOCK)
    }

    /// Takes back a buffer of [`Blocks::take`] after its bytes were split off.
    pub(super) fn give(&self, block: BytesMut) {
        assert!(block.is_empty(), "{} bytes would be lost", block.len());
        let mut filled = lock(&self.0);
        if filled.len() < KEPT_BYTES_MAX / BLOCK {
            filled.push_back(block);
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_block_is_reused_after_its_pieces_are_dropped() {
        let blocks = Blocks::default();
        let fill = || {
            let mut block = blocks.take();
            assert_eq!(block.capacity(), BLOCK);
            block.resize(BLOCK, 7);
            let piece = block.split().freeze();
            blocks.give(block);
            piece
        };
        let first = fill();
        let second = fill();
        assert_ne!(first.as_ptr(), second.as_ptr());
        assert!(first.iter().all(|byte| *byte == 7));
        let kept = first.slice(1..2);
        let gone = first.as_ptr();
        drop(first);
        assert_ne!(fill().as_ptr(), gone);
        drop(kept);
        let again = [fill(), fill(), fill()];
        assert!(again.iter().any(|piece| piece.as_ptr() == gone));
    }
}
