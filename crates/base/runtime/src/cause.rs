//! The event of the world that led to what is happening now.
//!
//! The world sets the current cause while it polls a task; an [`Inbox`](crate::Inbox) carries the sender's cause to the
//! receiver. On the operating system the cause is always [`Cause::NONE`] and costs one thread-local read.

use std::cell::Cell;

/// The id of an event of the world.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Debug, Default)]
pub struct Cause(pub u64);

impl Cause {
    /// No cause is known.
    pub const NONE: Self = Self(0);
}

thread_local! {
    static CURRENT: Cell<Cause> = const { Cell::new(Cause::NONE) };
}

/// The cause of the code that runs now.
#[inline]
pub fn current() -> Cause {
    CURRENT.get()
}

/// Makes `cause` the cause of everything that follows on this thread. Returns the previous one.
#[inline]
pub fn set(cause: Cause) -> Cause {
    CURRENT.replace(cause)
}
