//! The program's allocator. A run makes a hundred small allocations for each request, which mimalloc does faster than
//! the C library.

use std::alloc::{GlobalAlloc, Layout};

use mimalloc::MiMalloc;

/// mimalloc cannot make a block of this size from the memory of small ones, and is slow to give that back. So the
/// report of a long run would take its memory on top of that which the world has left.
const HUGE: usize = 64 << 20;

/// mimalloc, which returns its unused memory to the system before it allocates a huge block.
pub(crate) struct Allocator;

#[expect(unsafe_code, reason = "an allocator is unsafe to implement")]
// SAFETY: each function passes its arguments to the same function of mimalloc.
unsafe impl GlobalAlloc for Allocator {
    #[inline]
    unsafe fn alloc(&self, layout: Layout) -> *mut u8 {
        if layout.size() >= HUGE {
            mimalloc::collect(true);
        }
        unsafe { MiMalloc.alloc(layout) }
    }

    #[inline]
    unsafe fn alloc_zeroed(&self, layout: Layout) -> *mut u8 {
        unsafe { MiMalloc.alloc_zeroed(layout) }
    }

    #[inline]
    unsafe fn dealloc(&self, block: *mut u8, layout: Layout) {
        unsafe { MiMalloc.dealloc(block, layout) }
    }

    #[inline]
    unsafe fn realloc(&self, block: *mut u8, layout: Layout, size: usize) -> *mut u8 {
        unsafe { MiMalloc.realloc(block, layout, size) }
    }
}

/// With its feature `no_thp`, mimalloc never asks for transparent huge pages. It also disables them for the process,
/// and each child would inherit that: users' programs and Apache Kafka would not run as they do without `simctl`.
pub(crate) fn allow_huge_pages_for_children() {
    // This fails only where mimalloc could not disable them either.
    #[cfg(target_os = "linux")]
    let _ = rustix::thread::disable_transparent_huge_pages(false);
}
