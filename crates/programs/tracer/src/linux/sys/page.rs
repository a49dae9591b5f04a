//! The simulated clock, in memory that every traced process shares with the tracer.
//!
//! A process reads the clock without stopping, through the code in `vdso.s`. Only one thread runs at a time, so the
//! variables need no ordering.

use std::fs::File;
use std::io;
use std::os::fd::{AsFd, BorrowedFd};
use std::os::unix::fs::FileExt;
use std::ptr::NonNull;
use std::sync::atomic::Ordering::Relaxed;
use std::sync::atomic::{AtomicI64, AtomicU64};
use std::time::Duration;

use rustix::fs::{MemfdFlags, memfd_create};
use rustix::mm::{MapFlags, ProtFlags, mmap, munmap};

pub const PAGE_SIZE: u64 = 4096;
/// Where every process has the code. The variables follow in the next page.
pub(crate) const VDSO_ADDRESS: u64 = 0x6f00_0000_0000;
/// Memory for the arguments of injected calls.
pub(crate) const SCRATCH_ADDRESS: u64 = VDSO_ADDRESS + PAGE_SIZE + 1024;
/// The code that ends an injected call.
pub(crate) const TRAMPOLINE_OFFSET: usize = 2048;

/// A loop that waits by reading the clock must make progress.
const READ_COST: Duration = Duration::from_nanos(100);
/// What the monotonic clock shows at the start.
const UPTIME: Duration = Duration::from_secs(1000);
/// The ids of the clocks that show the date, as a bit set. All others show the monotonic time.
const DATE_CLOCKS: u32 = 1 << libc::CLOCK_REALTIME
    | 1 << libc::CLOCK_REALTIME_COARSE
    | 1 << libc::CLOCK_REALTIME_ALARM
    | 1 << libc::CLOCK_TAI;

std::arch::global_asm!(
    include_str!("vdso.s"),
    sched_yield = const libc::SYS_sched_yield,
    clock_gettime = const libc::SYS_clock_gettime,
    read_cost = const READ_COST.as_nanos() as u32,
    date_clocks = const DATE_CLOCKS,
    trampoline = const TRAMPOLINE_OFFSET,
);

// SAFETY: `vdso.s` defines this symbol as one page of read-only data.
unsafe extern "C" {
    #[link_name = "wavetank_vdso"]
    pub safe static VDSO: [u8; PAGE_SIZE as usize];
}

/// In the order that `vdso.s` expects.
#[repr(C)]
struct Variables {
    monotonic_ns: AtomicU64,
    date_offset_ns: AtomicI64,
    /// How many more calls and readings of the clock the running thread may make before it must yield.
    turn: AtomicI64,
    /// How far the monotonic clock of the running thread is ahead.
    monotonic_offset_ns: AtomicI64,
}

pub struct Page {
    file: File,
    variables: NonNull<Variables>,
    /// The time since 1970 at the start.
    date: Duration,
}

impl Page {
    pub fn new(date: Duration) -> io::Result<Self> {
        let file = File::from(memfd_create("clock", MemfdFlags::CLOEXEC)?);
        file.set_len(2 * PAGE_SIZE)?;
        file.write_all_at(&VDSO, 0)?;

        let rights = ProtFlags::READ | ProtFlags::WRITE;
        // SAFETY: the kernel chooses an unused address.
        let address =
            unsafe { mmap(std::ptr::null_mut(), PAGE_SIZE as usize, rights, MapFlags::SHARED, &file, PAGE_SIZE)? };
        let page = Self { file, variables: NonNull::new(address.cast()).expect("a mapping is not null"), date };
        page.advance_to(Duration::ZERO);
        Ok(page)
    }

    fn variables(&self) -> &Variables {
        // SAFETY: the mapping is aligned and lives as long as `self`, and all bytes are valid for atomics.
        unsafe { self.variables.as_ref() }
    }

    /// The file that a traced process maps.
    pub fn file(&self) -> BorrowedFd<'_> {
        self.file.as_fd()
    }

    /// The simulated time since the start.
    pub fn now(&self) -> Duration {
        Duration::from_nanos(self.variables().monotonic_ns.load(Relaxed)).saturating_sub(UPTIME)
    }

    pub(crate) fn advance_to(&self, time: Duration) {
        self.variables().monotonic_ns.fetch_max((UPTIME + time).as_nanos() as u64, Relaxed);
    }

    /// Does what the vDSO does, for a program that makes the system call instead.
    pub(crate) fn read_clock(&self, id: i32) -> Duration {
        self.charge(READ_COST);
        self.reading((0..32).contains(&id) && DATE_CLOCKS & (1 << id) != 0)
    }

    /// The time since 1970 that the running thread sees.
    pub fn date(&self) -> Duration {
        self.reading(true)
    }

    fn reading(&self, shows_date: bool) -> Duration {
        let true_ns = self.variables().monotonic_ns.load(Relaxed);
        Duration::from_nanos(true_ns.saturating_add_signed(self.offset_ns(shows_date)))
    }

    fn offset_ns(&self, shows_date: bool) -> i64 {
        let variables = self.variables();
        if shows_date { &variables.date_offset_ns } else { &variables.monotonic_offset_ns }.load(Relaxed)
    }

    /// The simulated time at which a clock shows this value. The date is decades beyond any monotonic time, so the
    /// value tells which clock is meant.
    pub fn time_of(&self, reading: Duration) -> Duration {
        self.now().saturating_add(reading.saturating_sub(self.reading(reading > self.date / 2)))
    }

    pub(crate) fn start_turn(&self, calls: i64, monotonic_ahead_ns: i64, date_ahead_ns: i64) {
        let variables = self.variables();
        variables.turn.store(calls, Relaxed);
        variables.monotonic_offset_ns.store(monotonic_ahead_ns, Relaxed);
        variables.date_offset_ns.store(self.date.saturating_sub(UPTIME).as_nanos() as i64 + date_ahead_ns, Relaxed);
    }

    pub(crate) fn is_turn_over(&self) -> bool {
        self.variables().turn.load(Relaxed) <= 0
    }

    /// Lets a call take simulated time, and counts it against the turn.
    pub fn charge(&self, cost: Duration) {
        self.advance_to(self.now() + cost);
        self.variables().turn.fetch_sub(1, Relaxed);
    }
}

impl Drop for Page {
    fn drop(&mut self) {
        // SAFETY: no reference to the variables outlives `self`.
        _ = unsafe { munmap(self.variables.as_ptr().cast(), PAGE_SIZE as usize) };
    }
}
