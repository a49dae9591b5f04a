//! A number of bytes that connections borrow, and wait for.

use std::collections::VecDeque;
use std::sync::{Arc, Mutex};

use runtime::lock;
use tokio::sync::oneshot;

/// Lends bytes up to a limit. A claim above the limit is granted when nothing else is lent.
#[derive(Debug)]
pub(crate) struct Pool {
    limit: usize,
    state: Mutex<State>,
}

#[derive(Default, Debug)]
struct State {
    /// Invariant: the sum of all leases.
    lent: usize,
    /// In the order of their arrival.
    waiting: VecDeque<(usize, oneshot::Sender<Lease>)>,
    /// The oldest and the newest claim are granted in turn. So none waits for ever, and a newcomer need not wait for a
    /// whole crowd that holds its leases as long as it may.
    newest_is_next: bool,
}

impl Pool {
    pub(super) fn new(limit: usize) -> Arc<Self> {
        Arc::new(Self { limit, state: Mutex::default() })
    }

    /// Lends `bytes` now, or else later through the receiver.
    pub(crate) fn claim(self: &Arc<Self>, bytes: usize) -> Result<Lease, oneshot::Receiver<Lease>> {
        let mut state = lock(&self.state);
        if state.waiting.is_empty() && self.fits(&state, bytes) {
            return Ok(self.lend(&mut state, bytes));
        }
        let (sender, receiver) = oneshot::channel();
        state.waiting.push_back((bytes, sender));
        drop(state);
        self.give_back(0);
        Err(receiver)
    }

    /// Lends `bytes` if nobody waits and half of the pool stays free.
    pub(crate) fn spare(self: &Arc<Self>, bytes: usize) -> Option<Lease> {
        let mut state = lock(&self.state);
        (state.waiting.is_empty() && state.lent + bytes <= self.limit / 2).then(|| self.lend(&mut state, bytes))
    }

    const fn fits(&self, state: &State, bytes: usize) -> bool {
        state.lent == 0 || state.lent + bytes <= self.limit
    }

    fn lend(self: &Arc<Self>, state: &mut State, bytes: usize) -> Lease {
        state.lent += bytes;
        Lease { pool: Arc::clone(self), bytes }
    }

    /// Takes `bytes` back, and grants the claims that fit now.
    fn give_back(self: &Arc<Self>, bytes: usize) {
        let mut granted = Vec::new();
        let mut state = lock(&self.state);
        state.lent -= bytes;
        while let Some(last) = state.waiting.len().checked_sub(1) {
            let next = if state.newest_is_next { last } else { 0 };
            let (bytes, sender) = &state.waiting[next];
            let is_wanted = !sender.is_closed();
            if is_wanted && !self.fits(&state, *bytes) {
                break;
            }
            let (bytes, sender) = state.waiting.remove(next).expect("looked at above");
            if is_wanted {
                state.newest_is_next ^= true;
                granted.push((sender, self.lend(&mut state, bytes)));
            }
        }
        // A lease that is no longer wanted comes back at once, which takes the lock.
        drop(state);
        for (sender, lease) in granted {
            drop(sender.send(lease));
        }
    }
}

/// Bytes of a pool. They go back when this is dropped.
#[derive(Debug)]
pub(crate) struct Lease {
    pool: Arc<Pool>,
    bytes: usize,
}

impl Lease {
    /// Whether another connection waits for the pool.
    pub(crate) fn is_wanted(&self) -> bool {
        lock(&self.pool.state).waiting.iter().any(|(_, sender)| !sender.is_closed())
    }

    /// Whether more than half of the pool is lent.
    pub(crate) fn is_scarce(&self) -> bool {
        lock(&self.pool.state).lent > self.pool.limit / 2
    }
}

impl Drop for Lease {
    fn drop(&mut self) {
        self.pool.give_back(self.bytes);
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_oldest_and_the_newest_claim_are_granted_in_turn() {
        let pool = Pool::new(10);
        let mut held = pool.claim(100).expect("alone, it may exceed the limit");
        let mut waiting: Vec<_> = (0..5).map(|_| pool.claim(6).expect_err("the pool is full")).collect();
        waiting[4].close();
        for next in [0, 3, 1, 2] {
            assert!(held.is_wanted() && pool.spare(1).is_none());
            drop(held);
            held = waiting[next].try_recv().expect("its turn");
            assert_eq!(lock(&pool.state).lent, 6);
        }
        assert!(!held.is_wanted());
        drop(held);
        assert!(pool.spare(6).is_none() && pool.spare(5).is_some());
    }
}
