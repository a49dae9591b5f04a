//! Lets code say which of its timers has run out, so that a wait can be named with the property that sets it.
//!
//! A task has one alarm for many deadlines, so the world alone cannot tell which of them was due. The report changes
//! nothing that the code does, and costs one read of a value of the thread unless a world listens.

use std::cell::Cell;
use std::time::Duration;

/// A timer, as users know it. Declare it as a `const` beside the code that sees it run out.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Debug)]
pub struct Timer {
    pub kind: TimerKind,
    /// What sets it: a property of the node or client that waits, or a key of its load. `None` if it is fixed.
    pub property: Option<&'static str>,
    /// What is waited for, to follow "waited for": "the session of an unresponsive broker to expire".
    pub what: &'static str,
}

/// What a timer is for. If several run out at one instant, the last in this order explains what follows.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Debug)]
pub enum TimerKind {
    /// After it the code looks or tries again: a period, or a back-off. It delays the reaction to a change by at most
    /// its length, and does not explain why the change came late.
    Repeat,
    /// Time that is meant to pass: `linger.ms`, a throttle, the work on a record.
    Delay,
    /// It ends an attempt that got no response.
    Timeout,
    /// It starts over with each sign of life, and ends with the decision that the other side is gone.
    Silence,
}

/// A timer that has just run out.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct RanOut {
    pub timer: Timer,
    /// The time since it began, by the clock of its host.
    pub length: Duration,
    /// The node whose silence it measured.
    pub node: Option<i32>,
}

thread_local! {
    static LISTENER: Cell<Option<fn(RanOut)>> = const { Cell::new(None) };
}

/// Gives the reports of this thread to `listener` from now on.
pub fn listen(listener: Option<fn(RanOut)>) {
    LISTENER.set(listener);
}

impl Timer {
    /// A timer that this property sets.
    #[must_use]
    pub const fn of(kind: TimerKind, property: &'static str, what: &'static str) -> Self {
        Self { kind, property: Some(property), what }
    }

    /// A timer that no setting changes.
    #[must_use]
    pub const fn fixed(kind: TimerKind, what: &'static str) -> Self {
        Self { kind, property: None, what }
    }

    /// Reports that it has run out now, `length` after it began. Call it once, before doing what follows from that.
    #[inline]
    pub fn ran_out(self, length: Duration) {
        if let Some(listener) = LISTENER.get() {
            listener(RanOut { timer: self, length, node: None });
        }
    }

    /// The same for a timer that measured the silence of this node.
    pub fn ran_out_for(self, node: i32, length: Duration) {
        if let Some(listener) = LISTENER.get() {
            listener(RanOut { timer: self, length, node: Some(node) });
        }
    }
}
