//! What the handler of a system call gets and returns.

use std::io;
use std::rc::Rc;
use std::time::Duration;

use crate::interface::{Job, Leak};
use crate::linux::descriptor::{Descriptor, Stream, StreamKind};
use crate::linux::scheduler::{Blocker, NEVER, ProcessId, ThreadId, Wake};
use crate::linux::sys::tracee::Tracee;
use crate::linux::system::{Interest, Interruption, Process, System, Wait};
use crate::linux::view::View;

/// Computing takes no simulated time, so these costs keep a loop of calls from running at infinite speed. Calls on
/// files are free: the number of files in `/proc` or in a cache differs between runs, and would shift all later times.
/// The costs are lower than real ones, because all threads share one clock and would otherwise wait for each other.
pub(crate) const CALL_COST: Duration = Duration::from_nanos(500);
pub(crate) const IO_COST: Duration = Duration::from_micros(2);
pub(crate) const CONNECT_COST: Duration = Duration::from_micros(500);

/// Linux ends a timed wait this much later by default.
const TIMER_SLACK: Duration = Duration::from_micros(50);

/// The units of the second field of `timespec` and `timeval`.
pub(crate) const NANOSECOND: Duration = Duration::from_nanos(1);
pub(crate) const MICROSECOND: Duration = Duration::from_micros(1);

pub enum Action {
    /// The kernel executes the call.
    Pass,
    /// The call is skipped, and has this result.
    Return(i64),
    Block(Wait),
    /// The thread makes the call again after this time.
    Delay(Duration),
}

impl Action {
    pub const fn error(number: i32) -> Self {
        Self::Return(-(number as i64))
    }

    pub const fn block(blocker: Blocker, deadline: Duration) -> Self {
        Self::Block(Wait { blocker, deadline, interests: Vec::new(), interruption: Interruption::Unblocked })
    }

    pub const fn poll(interests: Vec<Interest>, deadline: Duration, interruption: Interruption) -> Self {
        Self::Block(Wait { blocker: Blocker::Descriptors, deadline, interests, interruption })
    }
}

/// How the previous wait of the same call has ended.
#[derive(Clone, Copy)]
pub struct Resumption {
    pub wake: Wake,
    pub deadline: Duration,
}

pub struct Call<'a> {
    pub system: &'a mut System,
    pub tracee: &'a Tracee,
    pub thread: ThreadId,
    pub process: ProcessId,
    pub job: Job,
    pub number: i64,
    pub arguments: [u64; 6],
    resumption: Option<Resumption>,
}

impl<'a> Call<'a> {
    pub fn new(system: &'a mut System, thread: ThreadId, tracee: &'a Tracee, resumption: Option<Resumption>) -> Self {
        let process = system.thread(thread).process;
        Self {
            job: system.process(process).job,
            system,
            tracee,
            thread,
            process,
            number: tracee.call_number(),
            arguments: tracee.arguments(),
            resumption,
        }
    }

    /// An argument of the C type `int`, whose upper bits are undefined.
    pub const fn int(&self, index: usize) -> i32 {
        self.arguments[index] as i32
    }

    pub(crate) fn own_process(&mut self) -> &mut Process {
        self.system.process(self.process)
    }

    /// `None` unless the job runs on a simulated machine.
    pub fn view(&mut self) -> Option<&mut View> {
        self.system.jobs.get_mut(&self.job)?.view.as_mut()
    }

    /// Notes that the thread has given work to another thread or process.
    pub(crate) fn note_handover(&mut self) {
        self.system.thread(self.thread).has_handed_over = true;
    }

    pub fn now(&self) -> Duration {
        self.system.page.now()
    }

    /// `None` unless the call has waited.
    pub fn wake(&self) -> Option<Wake> {
        self.resumption.map(|resumption| resumption.wake)
    }

    /// If the call is passed now, the kernel interrupts it at once and applies its own rules for restarting it.
    pub fn is_interrupted(&self) -> bool {
        self.wake() == Some(Wake::Signal)
    }

    /// A call is charged once, however often it waits.
    pub fn charge(&self, cost: Duration) {
        if self.resumption.is_none() {
            self.system.page.charge(cost);
        }
    }

    /// Counts a leak, and leaves the call to the kernel.
    pub fn leak(&mut self, leak: Leak) -> Action {
        self.system.count_leak(leak);
        Action::Pass
    }

    /// The deadline for a timeout that began with the call.
    pub(crate) fn deadline_after(&self, timeout: Option<Duration>) -> Duration {
        match (self.resumption, timeout) {
            (Some(resumption), _) => resumption.deadline,
            (None, Some(timeout)) => {
                let timeout = self.system.jobs[&self.job].clock.true_length(timeout);
                self.now().saturating_add(timeout).saturating_add(TIMER_SLACK)
            }
            (None, None) => NEVER,
        }
    }

    /// The deadline at which a clock shows this value.
    pub(crate) fn deadline_at(&self, reading: Option<Duration>) -> Duration {
        self.deadline_after(reading.map(|reading| self.system.page.time_of(reading).saturating_sub(self.now())))
    }

    /// Reads a `timespec` or a `timeval`. `None` if the pointer is null.
    pub(crate) fn read_time(&self, address: u64, unit: Duration) -> io::Result<Option<Duration>> {
        if address == 0 {
            return Ok(None);
        }
        let [seconds, fraction] = self.tracee.read_words(address)?;
        match (i64::try_from(seconds), u32::try_from(fraction)) {
            (Ok(_), Ok(fraction @ ..1_000_000_000)) => Ok(Some(Duration::from_secs(seconds) + unit * fraction)),
            _ => Err(io::Error::from_raw_os_error(libc::EINVAL)),
        }
    }

    /// Writes a `timespec` or a `timeval`, unless the pointer is null.
    pub(crate) fn write_time(&self, address: u64, time: Duration, unit: Duration) -> io::Result<()> {
        self.tracee.write_words(address, [time.as_secs(), (time.subsec_nanos() / unit.subsec_nanos()).into()])
    }

    /// Reads the signal mask that a call installs while it waits.
    pub(crate) fn read_mask(&self, address: u64) -> io::Result<Interruption> {
        if address == 0 {
            return Ok(Interruption::Unblocked);
        }
        let [mask] = self.tracee.read_words(address)?;
        Ok(Interruption::Mask(mask))
    }

    pub fn inject(&mut self, number: i64, arguments: &[u64]) -> io::Result<i64> {
        self.tracee.inject(&mut self.system.reports, number, arguments)
    }

    pub fn descriptor(&mut self, fd: i32) -> io::Result<Descriptor> {
        if let Some(known) = self.own_process().descriptors.get(&fd) {
            return Ok(known.clone());
        }
        let pid = self.own_process().pid;
        let Some(found) = self.system.mailbox.inspect(self.tracee, pid, &mut self.system.reports, fd)? else {
            return Ok(Descriptor::File);
        };
        if let Descriptor::Stream(stream) = &found
            && stream.kind == StreamKind::UnixStream
            && let Some(socket) = self.system.network.find_simulated(stream.inode()?)
        {
            _ = stream.simulated.set(socket);
        }
        self.own_process().descriptors.insert(fd, found.clone());
        Ok(found)
    }

    /// `None` if the descriptor cannot block.
    pub fn stream(&mut self, fd: i32) -> io::Result<Option<Rc<Stream>>> {
        match self.descriptor(fd)? {
            Descriptor::Stream(stream) => Ok(Some(stream)),
            Descriptor::File | Descriptor::Random => Ok(None),
        }
    }
}
