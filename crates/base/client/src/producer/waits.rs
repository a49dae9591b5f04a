//! Measures how long a producer is held back by its own buffer or by its connections.

use std::time::Duration;

use protocol::Monotonic;

/// Requests are considered to queue on a connection if a response takes this many times as long as the fastest one.
const QUEUEING_FACTOR: u32 = 2;

/// How long a producer has been held back so far.
#[derive(Clone, Copy, PartialEq, Eq, Default, Debug)]
pub struct ProducerWaits {
    /// The time in which records were blocked by a `buffer.memory` that was too small: all of its batches were in
    /// flight, or they were mostly empty.
    pub for_buffer: Duration,
    /// The time in which at least half of the in-flight requests were on connections where requests queued.
    pub for_connection: Duration,
}

/// Sums up [`ProducerWaits`].
#[derive(Default)]
pub(super) struct WaitClock {
    pub(super) total: ProducerWaits,
    buffer_since: Option<Monotonic>,
    connection_since: Option<Monotonic>,
}

impl WaitClock {
    /// Records what the producer waits for from now on.
    pub(super) fn record(&mut self, now: Monotonic, for_buffer: bool, for_connection: bool) {
        self.total.for_buffer += self.buffer_since.map_or(Duration::ZERO, |since| now.since(since));
        self.total.for_connection += self.connection_since.map_or(Duration::ZERO, |since| now.since(since));
        self.buffer_since = for_buffer.then_some(now);
        self.connection_since = for_connection.then_some(now);
    }
}

/// How long a broker has taken to respond to Produce requests.
#[derive(Clone, Copy)]
pub(super) struct ResponseTimes {
    fastest: Duration,
    latest: Duration,
}

impl Default for ResponseTimes {
    fn default() -> Self {
        Self { fastest: Duration::MAX, latest: Duration::ZERO }
    }
}

impl ResponseTimes {
    pub(super) fn record(&mut self, time: Duration) {
        self.fastest = self.fastest.min(time);
        self.latest = time;
    }

    /// Whether requests queue behind each other. The number in flight cannot tell: a high-latency link also has many,
    /// but each is as fast as a single one.
    pub(super) fn show_queueing(self) -> bool {
        self.latest / QUEUEING_FACTOR > self.fastest
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn slow_responses_show_queueing_only_after_a_faster_one() {
        let queues = |millis: &[u64]| {
            let mut times = ResponseTimes::default();
            for time in millis {
                times.record(Duration::from_millis(*time));
            }
            times.show_queueing()
        };
        assert!(queues(&[3, 1, 5]));
        assert!(!queues(&[]) && !queues(&[300, 100, 105]) && !queues(&[1, 5, 1]));
    }
}
