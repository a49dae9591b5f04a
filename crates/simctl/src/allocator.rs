//! The program's allocator. A run makes a hundred small allocations for each request, which mimalloc does faster than
//! the C library.
//!
//! The crate `mimalloc` names an alignment in each call. mimalloc then pads every size that is no power of two, on a
//! slower path. So this names only the alignments that a plain block lacks.

use std::alloc::{GlobalAlloc, Layout};

use libmimalloc_sys::{
    mi_collect, mi_free, mi_malloc, mi_malloc_aligned, mi_realloc, mi_realloc_aligned, mi_zalloc, mi_zalloc_aligned,
};

/// Each block of mimalloc begins at a word.
const ALIGNED: usize = align_of::<usize>();

/// mimalloc cannot make a block of this size from the memory of small ones, and is slow to give that back. So the
/// report of a long run would take its memory on top of that which the world has left.
const HUGE: usize = 64 << 20;

pub(crate) struct MiMalloc;

#[expect(unsafe_code, reason = "an allocator is unsafe to implement, and mimalloc is written in C")]
// SAFETY: each function returns null, or a block of the size and the alignment that it was asked for. The callers give
// back only blocks of this allocator, and `mi_free` takes those of all its functions.
unsafe impl GlobalAlloc for MiMalloc {
    #[inline]
    unsafe fn alloc(&self, layout: Layout) -> *mut u8 {
        if layout.size() >= HUGE {
            unsafe { mi_collect(true) };
        }
        if layout.align() <= ALIGNED {
            unsafe { mi_malloc(layout.size()) }.cast()
        } else {
            unsafe { mi_malloc_aligned(layout.size(), layout.align()) }.cast()
        }
    }

    #[inline]
    unsafe fn alloc_zeroed(&self, layout: Layout) -> *mut u8 {
        if layout.align() <= ALIGNED {
            unsafe { mi_zalloc(layout.size()) }.cast()
        } else {
            unsafe { mi_zalloc_aligned(layout.size(), layout.align()) }.cast()
        }
    }

    #[inline]
    unsafe fn dealloc(&self, block: *mut u8, _layout: Layout) {
        unsafe { mi_free(block.cast()) }
    }

    #[inline]
    unsafe fn realloc(&self, block: *mut u8, layout: Layout, size: usize) -> *mut u8 {
        if layout.align() <= ALIGNED {
            unsafe { mi_realloc(block.cast(), size) }.cast()
        } else {
            unsafe { mi_realloc_aligned(block.cast(), size, layout.align()) }.cast()
        }
    }
}
