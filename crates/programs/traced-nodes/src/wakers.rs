//! Lets tasks of the world wait for real descriptors.

use std::future::poll_fn;
use std::io;
use std::os::fd::{AsFd, BorrowedFd};
use std::sync::{Arc, Mutex};
use std::task::{Poll, Waker};

use collections::SortedMap;
use runtime::lock;
use rustix::event::{PollFd, PollFlags, Timespec, poll};
use rustix::io::Errno;

struct Waiter {
    descriptor: Arc<dyn AsFd + Send + Sync>,
    events: PollFlags,
    waker: Waker,
}

#[derive(Default)]
struct State {
    /// By the order in which the waits began.
    waiters: SortedMap<u64, Waiter>,
    last_id: u64,
    has_new_wait: bool,
}

/// Clones are handles of the same waits.
#[derive(Clone, Default)]
pub(crate) struct Wakers(Arc<Mutex<State>>);

/// Ends a wait whose task was dropped.
struct Wait<'a> {
    wakers: &'a Wakers,
    id: u64,
}

impl Drop for Wait<'_> {
    fn drop(&mut self) {
        lock(&self.wakers.0).waiters.remove(&self.id);
    }
}

impl Wakers {
    /// Returns once [`Self::take_ready`] has seen one of the events, an error or a hang-up.
    pub async fn wait(&self, descriptor: Arc<dyn AsFd + Send + Sync>, events: PollFlags) {
        let mut unregistered = Some(descriptor);
        let mut wait = Wait { wakers: self, id: 0 };
        poll_fn(|cx| {
            let mut state = lock(&self.0);
            let Some(descriptor) = unregistered.take() else {
                return if state.waiters.contains_key(&wait.id) { Poll::Pending } else { Poll::Ready(()) };
            };
            state.last_id += 1;
            state.has_new_wait = true;
            wait.id = state.last_id;
            state.waiters.insert(wait.id, Waiter { descriptor, events, waker: cx.waker().clone() });
            Poll::Pending
        })
        .await;
    }

    /// Whether a wait has begun since the last call.
    pub fn take_has_new_wait(&self) -> bool {
        std::mem::take(&mut lock(&self.0).has_new_wait)
    }

    /// Ends the waits whose descriptors are ready, and returns the wakers of their tasks.
    pub fn take_ready(&self) -> io::Result<Vec<Waker>> {
        let mut state = lock(&self.0);
        let descriptors = Vec::<BorrowedFd<'_>>::from_iter(state.waiters.values().map(|it| it.descriptor.as_fd()));
        let mut polled = Vec::from_iter(
            descriptors.iter().zip(state.waiters.values()).map(|(fd, waiter)| PollFd::new(fd, waiter.events)),
        );
        match poll(&mut polled, Some(&Timespec::default())) {
            Ok(0) | Err(Errno::INTR) => return Ok(Vec::new()),
            result => result?,
        };

        let ready = state.waiters.keys().zip(&polled).filter(|(_, polled)| !polled.revents().is_empty());
        let ready = Vec::from_iter(ready.map(|(id, _)| *id));
        Ok(ready.iter().filter_map(|id| Some(state.waiters.remove(id)?.waker)).collect())
    }
}
