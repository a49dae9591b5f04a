//! How long the clients of a load work on each record, and which of them are members of their group.

use std::sync::{Arc, OnceLock};
use std::time::Duration;

use instrument::{Timer, TimerKind};
use protocol::run_time::{Time, nanos};
use protocol::{Monotonic, Offset, TopicPartition};
use rand_chacha::ChaCha8Rng;
use scenario::{Handling, Shape, SlowRecord};

const WORK: Timer = Timer::of(TimerKind::Delay, "process", "the work on records");
const SLOW_WORK: Timer = Timer::of(TimerKind::Delay, "slow_record", "the work on a slow record");

/// Kafka's default of `max.poll.records`.
const POLL_RECORDS: u64 = 500;

/// Clones are for the clients of one load.
#[derive(Clone)]
pub struct Worker {
    pub handling: Handling,
    /// `max.poll.records`. Clients that do not work take all that they have got.
    pub poll_records: usize,
    /// When the first phase begins.
    origin: u64,
    /// The record of [`SlowRecord::At`], once a client has come to it.
    slow: Arc<OnceLock<(TopicPartition, Offset)>>,
}

impl Worker {
    pub fn new(shape: &Shape, origin: u64) -> Self {
        let most = shape.number("max.poll.records").unwrap_or(POLL_RECORDS);
        let poll_records = if shape.handling.works() { most as usize } else { usize::MAX };
        Self { handling: shape.handling.clone(), poll_records, origin, slow: Arc::default() }
    }

    /// The time for a record that a client begins now.
    pub fn time(&self, partition: &TopicPartition, offset: Offset, now: Monotonic, rng: &mut ChaCha8Rng) -> Duration {
        let slow = self.handling.slow.filter(|(which, _)| match *which {
            SlowRecord::At(at) if now.0 >= self.origin + at => {
                let (of, at) = self.slow.get_or_init(|| (partition.clone(), offset));
                (of, *at) == (partition, offset)
            }
            SlowRecord::Every(every) => (offset.0.cast_unsigned() + 1).is_multiple_of(every),
            _ => false,
        });
        let usual = || self.handling.time.as_ref().map_or(0, |time| time.draw(rng));
        Duration::from_nanos(slow.map_or_else(usual, |(_, takes)| takes))
    }

    /// Reports the end of the work on a record, which was to take `planned` and has made the client wait for `waited`.
    pub(crate) fn report(&self, planned: Duration, waited: Duration) {
        let is_slow = self.handling.slow.is_some_and(|(_, takes)| takes == nanos(planned));
        if !waited.is_zero() {
            let timer = if is_slow { SLOW_WORK } else { WORK };
            timer.ran_out(waited);
        }
    }

    /// Whether `members` has a client at this time.
    pub fn has_member(&self, client: u16, at: Time) -> bool {
        self.handling.has_member(client, nanos(at - Time(self.origin)))
    }
}
