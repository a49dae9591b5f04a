//! The names of the timers of a connection. Clients and the parts of a node set them by different properties.

use std::time::Duration;

use instrument::{Timer, TimerKind};

/// What a [`Channel`](super::Channel) reports when one of its timers has run out.
#[derive(Clone, Copy, Debug)]
pub struct ChannelTimers {
    /// The wait for a connection.
    pub connect: Timer,
    /// The wait for a response.
    pub request: Timer,
    /// The rest between two attempts to connect.
    pub backoff: Timer,
    /// That rest once it does not grow any more.
    pub backoff_max: Timer,
}

impl ChannelTimers {
    /// Those of a client.
    pub const CLIENT: Self = Self {
        connect: Timer::of(
            TimerKind::Timeout,
            "socket.connection.setup.timeout.ms",
            "a connection attempt to time out",
        ),
        request: Timer::of(TimerKind::Timeout, "request.timeout.ms", "a request to time out"),
        backoff: Timer::of(TimerKind::Repeat, "reconnect.backoff.ms", "the next attempt to connect"),
        backoff_max: Timer::of(TimerKind::Repeat, "reconnect.backoff.max.ms", "the next attempt to connect"),
    };

    /// Those of a node that sets only the timeout of its requests.
    pub const fn of_node(request: Timer) -> Self {
        let backoff = Timer::fixed(TimerKind::Repeat, "a node's next attempt to connect");
        let connect = Timer::fixed(TimerKind::Timeout, "a connection attempt between nodes to time out");
        Self { connect, request, backoff, backoff_max: backoff }
    }
}

/// How long a request waits for its response.
#[derive(Clone, Copy, Debug)]
pub(super) struct Patience {
    pub(super) length: Duration,
    /// `None` for the timer of the connection.
    pub(super) timer: Option<&'static Timer>,
}

impl From<Duration> for Patience {
    fn from(length: Duration) -> Self {
        Self { length, timer: None }
    }
}
