//! The memory of responses that are not written yet. Nobody waits for it: when it gets scarce, responses to Fetch get
//! smaller, and connections that do not read are closed.

use std::sync::Arc;
use std::sync::atomic::{AtomicUsize, Ordering};
use std::time::Duration;

use super::limits::{ALLOWANCE, STALL_TIMEOUT};

/// A client has given up a response after this time (`request.timeout.ms`).
const GIVEN_UP: Duration = Duration::from_secs(30);

#[derive(Debug)]
pub(super) struct Responses {
    limit: usize,
    /// Invariant: the sum of all reservations.
    used: AtomicUsize,
}

impl Responses {
    pub(super) fn new(limit: usize) -> Arc<Self> {
        Arc::new(Self { limit, used: AtomicUsize::new(0) })
    }
}

/// Memory for a response. It goes back when this is dropped.
#[derive(Debug)]
pub struct Reservation {
    all: Arc<Responses>,
    /// What it has beyond [`ALLOWANCE`].
    bytes: usize,
}

impl Reservation {
    pub(super) fn new(all: &Arc<Responses>) -> Self {
        Self { all: Arc::clone(all), bytes: 0 }
    }

    /// Changes the reservation to `bytes`, whether or not there is room.
    pub fn set(&mut self, bytes: usize) {
        let bytes = bytes.saturating_sub(ALLOWANCE);
        if bytes != self.bytes {
            self.all.used.fetch_add(bytes.wrapping_sub(self.bytes), Ordering::Relaxed);
            self.bytes = bytes;
        }
    }

    /// Changes the reservation to at most `wanted` bytes of records, and returns how many these are. It takes a quarter
    /// of what is left, so that there is something for everybody. Consumers have half of the memory, and followers have
    /// a quarter beyond the limit, which no client can take from them.
    pub fn for_records(&mut self, wanted: usize, is_follower: bool) -> usize {
        let limit = self.all.limit;
        let limit = if is_follower { limit.saturating_add(limit / 4) } else { limit / 2 };
        let bytes = wanted.min(ALLOWANCE + limit.saturating_sub(self.others()) / 4);
        self.set(bytes);
        bytes
    }

    /// Whether this reservation has more than every connection may have, while the others alone reach the limit.
    pub fn is_excessive(&self) -> bool {
        self.is_held() && self.others() >= self.all.limit
    }

    pub(crate) const fn is_held(&self) -> bool {
        self.bytes > 0
    }

    /// Whether responses to Fetch are getting small.
    pub(crate) fn is_scarce(&self) -> bool {
        self.used() > self.all.limit / 8 * 3
    }

    /// How long a peer may leave a response unread; `None` while there is enough memory.
    pub(crate) fn patience(&self) -> Option<Duration> {
        if self.used() > self.all.limit / 4 * 3 { Some(STALL_TIMEOUT) } else { self.is_scarce().then_some(GIVEN_UP) }
    }

    fn used(&self) -> usize {
        self.all.used.load(Ordering::Relaxed)
    }

    fn others(&self) -> usize {
        self.used().saturating_sub(self.bytes)
    }
}

impl Drop for Reservation {
    fn drop(&mut self) {
        self.set(0);
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn consumers_share_half_and_leave_room_for_followers() {
        let all = Responses::new(64 << 20);
        let mut consumers: Vec<_> = (0..1000).map(|_| Reservation::new(&all)).collect();
        let given: Vec<_> = consumers.iter_mut().map(|it| it.for_records(50 << 20, false)).collect();
        assert_eq!((given[0], given[999]), (ALLOWANCE + (8 << 20), ALLOWANCE));
        assert!(given.iter().sum::<usize>() <= (32 << 20) + 1000 * ALLOWANCE);
        assert_eq!(Reservation::new(&all).for_records(10 << 20, true), 10 << 20);
        drop(consumers);
        assert_eq!(all.used.load(Ordering::Relaxed), 0);
    }
}
