//! Finds the blocked threads whose descriptors have got an event, without polling each descriptor.

use std::io;
use std::mem::MaybeUninit;
use std::os::fd::{AsRawFd, OwnedFd, RawFd};
use std::rc::{Rc, Weak};
use std::time::Duration;

use collections::SortedMap;
use rustix::event::epoll::{self, CreateFlags, EventData, EventFlags};
use rustix::event::{PollFd, PollFlags, Timespec};
use rustix::io::Errno;

use crate::linux::descriptor::{Stream, poll_for};
use crate::linux::scheduler::ThreadId;

const EVENTS_PER_CALL: usize = 64;

struct Watched {
    stream: Weak<Stream>,
    /// The threads that wait for it, each with the events that it wants.
    waiters: Vec<(ThreadId, PollFlags)>,
}

/// An edge-triggered epoll instance with every stream for which a thread has ever waited.
pub struct Readiness {
    epoll: OwnedFd,
    /// By the number of the tracer's copy.
    watched: SortedMap<RawFd, Watched>,
}

impl Readiness {
    pub fn new() -> io::Result<Self> {
        Ok(Self { epoll: epoll::create(CreateFlags::CLOEXEC)?, watched: SortedMap::new() })
    }

    /// The stream must not have one of the events yet.
    pub(crate) fn add_waiter(&mut self, stream: &Rc<Stream>, thread: ThreadId, events: PollFlags) -> io::Result<()> {
        let fd = stream.copy.as_raw_fd();
        if let Some(watched) = self.watched.get_mut(&fd)
            && watched.stream.as_ptr() == Rc::as_ptr(stream)
        {
            watched.waiters.push((thread, events));
            return Ok(());
        }

        let edges = EventFlags::IN | EventFlags::OUT | EventFlags::PRI | EventFlags::RDHUP | EventFlags::ET;
        match epoll::add(&self.epoll, &stream.copy, EventData::new_u64(fd as u64), edges) {
            // An earlier copy of the same stream had this number.
            Ok(()) | Err(Errno::EXIST) => {}
            Err(error) => return Err(error.into()),
        }
        self.watched.insert(fd, Watched { stream: Rc::downgrade(stream), waiters: vec![(thread, events)] });
        Ok(())
    }

    pub(crate) fn remove_waiter(&mut self, stream: &Stream, thread: ThreadId) {
        if let Some(watched) = self.watched.get_mut(&stream.copy.as_raw_fd()) {
            watched.waiters.retain(|(waiter, _)| *waiter != thread);
        }
    }

    /// Sleeps in real time until any stream has a new event.
    pub fn sleep(&self, timeout: Duration) -> io::Result<()> {
        poll_for(&mut [PollFd::new(&self.epoll, PollFlags::IN)], timeout).map(drop)
    }

    /// Calls `wake` with each waiter that has got one of its events since the last call.
    pub fn collect(&self, mut wake: impl FnMut(ThreadId)) -> io::Result<()> {
        let mut space = [MaybeUninit::uninit(); EVENTS_PER_CALL];
        loop {
            let (events, _) = epoll::wait(&self.epoll, &mut space, Some(&Timespec::default()))?;
            for event in &*events {
                let epoll::Event { flags, data, .. } = *event;
                let Some(watched) = self.watched.get(&(data.u64() as RawFd)) else { continue };
                let occurred = PollFlags::from_bits_retain(flags.bits() as u16);
                for (thread, wanted) in &watched.waiters {
                    if occurred.intersects(*wanted | PollFlags::ERR | PollFlags::HUP) {
                        wake(*thread);
                    }
                }
            }
            if events.len() < EVENTS_PER_CALL {
                return Ok(());
            }
        }
    }
}
