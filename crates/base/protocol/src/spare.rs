//! Memory that a thread uses again for the next frame: the rest of a block of bytes, and empty lists of pieces.
//!
//! Only the place of bytes depends on it, never their value.
//!
//! An allocation per frame costs more than encoding the frame. The drawback is that one retained frame pins 8 KiB.

use std::cell::{Cell, RefCell};
use std::collections::VecDeque;

use bytes::{Bytes, BytesMut};

/// The size of a block. It is freed when its last frame is dropped, so one frame keeps at most this much alive.
const BLOCK_BYTES: usize = 8 << 10;
/// Few frames need more room for their small values.
const FRAME_BYTES: usize = 256;
/// The most lists that a thread keeps.
const LISTS_MAX: usize = 64;
/// Lists with room for more pieces are freed.
const PIECES_MAX: usize = 16;

/// A list of pieces. It is boxed because few ropes have one, and ropes are moved a lot.
pub(crate) type List = Box<VecDeque<Bytes>>;

thread_local! {
    static BLOCK: Cell<Option<BytesMut>> = const { Cell::new(None) };
    static LISTS: RefCell<Vec<List>> = const { RefCell::new(Vec::new()) };
}

/// An empty buffer with room for a usual frame.
#[inline]
pub(crate) fn buffer() -> BytesMut {
    BLOCK.try_with(Cell::take).ok().flatten().unwrap_or_else(|| BytesMut::with_capacity(BLOCK_BYTES))
}

/// Keeps the unused rest of a buffer, unless it is too small or a large frame has made it grow.
#[inline]
pub(crate) fn keep_buffer(rest: BytesMut) {
    if (FRAME_BYTES..=BLOCK_BYTES).contains(&rest.capacity()) {
        // A thread that is ending keeps nothing.
        let _ending = BLOCK.try_with(|block| block.set(Some(rest)));
    }
}

/// An empty list.
pub(crate) fn list() -> List {
    LISTS.try_with(|lists| lists.borrow_mut().pop()).ok().flatten().unwrap_or_default()
}

/// Empties a list and keeps it.
pub(crate) fn keep_list(mut list: List) {
    list.clear();
    let _ending = LISTS.try_with(|lists| {
        let mut lists = lists.borrow_mut();
        if list.capacity() <= PIECES_MAX && lists.len() < LISTS_MAX {
            lists.push(list);
        }
    });
}
