//! Messages between tasks. An inbox is bounded and counted, and carries the cause of each message.

use std::collections::VecDeque;
use std::future::poll_fn;
use std::sync::atomic::{AtomicUsize, Ordering};
use std::sync::{Arc, Mutex, MutexGuard};
use std::task::{Poll, Waker};

use crate::cause::{self, Cause};
use crate::sync::lock;

/// The inbox is full; the message comes back.
#[derive(Clone, Copy, PartialEq, Eq, Debug, thiserror::Error)]
#[error("inbox full")]
pub struct Full<T>(pub T);

/// The receiver has been dropped.
#[derive(Clone, Copy, PartialEq, Eq, Debug, thiserror::Error)]
#[error("inbox closed")]
pub struct Closed;

/// Makes an inbox for at most `capacity` messages, and the [`Post`] that sends to it.
pub fn inbox<T>(capacity: usize) -> (Post<T>, Inbox<T>) {
    let state = Mutex::new(State { queue: Queue::default(), receiver: None, senders_waiting: Vec::new(), open: true });
    let shared = Arc::new(Shared { posts: AtomicUsize::new(1), state });
    (Post { shared: Arc::clone(&shared), capacity }, Inbox { shared })
}

struct Shared<T> {
    /// The number of [`Post`]s. When the last one is dropped, the receiver learns that no more messages will come.
    posts: AtomicUsize,
    state: Mutex<State<T>>,
}

struct State<T> {
    queue: Queue<(Cause, T)>,
    receiver: Option<Waker>,
    senders_waiting: Vec<Waker>,
    open: bool,
}

/// Messages in order. Many inboxes serve one request and never hold two, so the first has a field of its own.
struct Queue<M> {
    /// Invariant: it is older than all `others`.
    first: Option<M>,
    others: VecDeque<M>,
}

impl<M> Default for Queue<M> {
    fn default() -> Self {
        Self { first: None, others: VecDeque::new() }
    }
}

impl<M> Queue<M> {
    fn len(&self) -> usize {
        usize::from(self.first.is_some()) + self.others.len()
    }

    fn is_empty(&self) -> bool {
        self.first.is_none() && self.others.is_empty()
    }

    #[inline]
    fn push_back(&mut self, message: M) {
        if self.is_empty() { self.first = Some(message) } else { self.others.push_back(message) }
    }

    #[inline]
    fn pop_front(&mut self) -> Option<M> {
        if self.first.is_some() { self.first.take() } else { self.others.pop_front() }
    }
}

/// Takes the first message, and wakes the senders that waited for its room.
#[inline]
fn take<T>(mut state: MutexGuard<'_, State<T>>) -> Option<T> {
    let (cause, message) = state.queue.pop_front()?;
    if !state.senders_waiting.is_empty() {
        let senders = std::mem::take(&mut state.senders_waiting);
        drop(state);
        for waker in senders {
            waker.wake();
        }
    }
    // A message that has waited for its receiver is handled because of the later event that has woken that.
    cause::set(cause.max(cause::current()));
    Some(message)
}

type SharedInbox<T> = Arc<Shared<T>>;

fn with<T, R>(shared: &SharedInbox<T>, f: impl FnOnce(&mut State<T>) -> R) -> R {
    f(&mut lock(&shared.state))
}

/// Sends messages to an inbox. Clones send to the same one.
pub struct Post<T> {
    shared: SharedInbox<T>,
    capacity: usize,
}

impl<T> Clone for Post<T> {
    fn clone(&self) -> Self {
        self.shared.posts.fetch_add(1, Ordering::Relaxed);
        Self { shared: Arc::clone(&self.shared), capacity: self.capacity }
    }
}

impl<T> Drop for Post<T> {
    fn drop(&mut self) {
        // The receiver reads the number while it holds the lock: it has seen 0, or its waker is there.
        if self.shared.posts.fetch_sub(1, Ordering::AcqRel) == 1
            && let Some(waker) = with(&self.shared, |shared| shared.receiver.take())
        {
            waker.wake();
        }
    }
}

impl<T> std::fmt::Debug for Post<T> {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.write_str("Post")
    }
}

impl<T> Post<T> {
    /// Sends a message even if the inbox is full. This is for completions and responses, which are bounded by the
    /// number of their requests. If the receiver has been dropped, so is the message.
    pub fn post(&self, message: T) {
        let mut state = lock(&self.shared.state);
        if !state.open {
            // The lock is released before the message is dropped.
            return;
        }
        state.queue.push_back((cause::current(), message));
        let waker = state.receiver.take();
        drop(state);
        if let Some(waker) = waker {
            waker.wake();
        }
    }

    /// Sends a message if there is room for it.
    pub fn try_send(&self, message: T) -> Result<(), Full<T>> {
        if with(&self.shared, |shared| shared.open && shared.queue.len() >= self.capacity) {
            return Err(Full(message));
        }
        self.post(message);
        Ok(())
    }

    /// Sends a message, and waits for room if there is none.
    pub async fn send(&self, message: T) -> Result<(), Closed> {
        let mut message = Some(message);
        poll_fn(|cx| {
            let room = with(&self.shared, |shared| {
                if shared.open && shared.queue.len() >= self.capacity {
                    shared.senders_waiting.push(cx.waker().clone());
                    return Poll::Pending;
                }
                Poll::Ready(if shared.open { Ok(()) } else { Err(Closed) })
            });
            match room {
                Poll::Ready(Ok(())) => {
                    self.post(message.take().expect("polled after the end"));
                    Poll::Ready(Ok(()))
                }
                other => other,
            }
        })
        .await
    }

    /// How many messages wait.
    pub fn waiting(&self) -> usize {
        with(&self.shared, |shared| shared.queue.len())
    }
}

/// Receives messages, in order.
pub struct Inbox<T> {
    shared: SharedInbox<T>,
}

impl<T> std::fmt::Debug for Inbox<T> {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.write_str("Inbox")
    }
}

impl<T> Inbox<T> {
    /// The next message. Its cause becomes the current one, unless that is later. `None` when every [`Post`] has been
    /// dropped.
    pub fn recv(&mut self) -> impl Future<Output = Option<T>> {
        poll_fn(|cx| self.poll_recv(cx))
    }

    /// Like [`Inbox::recv`], for futures written by hand.
    pub fn poll_recv(&mut self, cx: &mut std::task::Context<'_>) -> Poll<Option<T>> {
        let mut state = lock(&self.shared.state);
        if !state.queue.is_empty() || self.shared.posts.load(Ordering::Acquire) == 0 {
            return Poll::Ready(take(state));
        }
        match &mut state.receiver {
            Some(receiver) => receiver.clone_from(cx.waker()),
            none => *none = Some(cx.waker().clone()),
        }
        Poll::Pending
    }

    /// The next message if there is one. Its cause becomes the current one, unless that is later.
    pub fn try_recv(&mut self) -> Option<T> {
        take(lock(&self.shared.state))
    }

    /// How many messages wait.
    pub fn waiting(&self) -> usize {
        with(&self.shared, |shared| shared.queue.len())
    }
}

impl<T> Drop for Inbox<T> {
    fn drop(&mut self) {
        let (queue, wakers) = with(&self.shared, |shared| {
            shared.open = false;
            (std::mem::take(&mut shared.queue), std::mem::take(&mut shared.senders_waiting))
        });
        drop(queue);
        for waker in wakers {
            waker.wake();
        }
    }
}
