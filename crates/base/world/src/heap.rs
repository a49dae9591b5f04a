//! The queue of all future events of a world.

use std::cmp::Reverse;
use std::collections::BinaryHeap;
use std::task::Waker;

use protocol::run_time::Time;
use runtime::cause::{self, Cause};

use crate::disk::event::DiskEvent;
use crate::hardware::cores::Step;
use crate::ids::{FaultId, HostId, LaneId};
use crate::net::ids::{AttemptId, ConnId, ConnectOutcome, PipeId};

/// Identifies a scheduled event by its slot and its unique sequence number.
pub(crate) type Key = (u64, u64);

/// A future event.
#[derive(Debug)]
pub(crate) enum Scheduled {
    /// A timer wakes a task when the host's monotonic clock reaches `mono`.
    Timer { host: Option<HostId>, mono: u64, waker: Waker },
    /// The first flight of a pipe arrives.
    Deliver(PipeId),
    /// A blocked writer gets room in its window.
    Credit(PipeId),
    /// The network card can take more bytes of a pipe.
    Transmit(PipeId),
    /// The retransmission timer of a pipe expires.
    Retransmit(PipeId),
    /// An RST arrives at this socket of a connection.
    Reset(ConnId, usize),
    /// A SYN arrives.
    Syn(AttemptId),
    /// The response to a SYN arrives.
    ConnectResult(AttemptId, ConnectOutcome),
    /// The final ACK of a handshake arrives at the listener, after it has been lost this many times.
    Established(ConnId, u32),
    /// A disk operation completes.
    Disk(Box<DiskEvent>),
    /// The next step of a fault with several steps.
    Fault(FaultId, u32),
    /// A thread finishes a poll, or finishes waking up.
    Thread(Step),
    /// A sleeping process wakes up and checks its timers.
    SleepEnds(HostId),
    /// One of a process's own pauses, such as a garbage collection, ends.
    PauseEnds(HostId),
    /// The job that woke this lane ends.
    JobEnds(LaneId),
}

/// The event that caused a future event to be scheduled, and the time at which it was scheduled.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(crate) struct Origin {
    pub cause: Cause,
    pub at: Time,
}

impl Origin {
    pub const NONE: Self = Self { cause: Cause::NONE, at: Time::ZERO };
}

/// The number of stale positions that the queue may always contain.
const MIN_STALE_POSITIONS: usize = 64;

/// The future events, ordered by time and then by sequence number. Cancelling or moving an event leaves a stale
/// position in the queue, which is removed later.
#[derive(Default)]
pub(crate) struct Heap {
    /// Invariant: every event has a position here, and the first position is not stale.
    queue: BinaryHeap<Reverse<Position>>,
    /// The events themselves. A slot is reused once its event is gone.
    slots: Vec<Option<Entry>>,
    free: Vec<usize>,
    seq: u64,
    /// The current time.
    pub now: u64,
    /// The cause of new events while the world is handling an event. If it is `None`, the running task's cause applies.
    pub cause: Option<Cause>,
}

/// An event's position in the queue: its time, the sequence number that orders the events of one instant, and its slot.
/// As one number, positions are compared without a branch.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
struct Position(u128);

impl Position {
    const SLOT_BITS: u32 = 24;

    fn new(at: u64, seq: u64, slot: usize) -> Self {
        assert!(
            slot >> Self::SLOT_BITS == 0 && seq.leading_zeros() >= Self::SLOT_BITS,
            "the world has too many events"
        );
        Self(u128::from(at) << u64::BITS | u128::from(seq << Self::SLOT_BITS | slot as u64))
    }

    const fn at(self) -> u64 {
        (self.0 >> u64::BITS) as u64
    }

    const fn seq(self) -> u64 {
        self.0 as u64 >> Self::SLOT_BITS
    }

    const fn slot(self) -> usize {
        self.0 as usize % (1 << Self::SLOT_BITS)
    }
}

struct Entry {
    at: u64,
    seq: u64,
    origin: Origin,
    event: Scheduled,
}

impl Entry {
    fn is_at(&self, position: &Position) -> bool {
        (self.at, self.seq) == (position.at(), position.seq())
    }
}

impl Heap {
    /// The origin of an event that is scheduled now.
    pub fn origin(&self) -> Origin {
        Origin { cause: self.cause.unwrap_or_else(cause::current), at: Time(self.now) }
    }

    pub fn push(&mut self, at: u64, event: Scheduled) -> Key {
        self.seq += 1;
        let seq = self.seq;
        let slot = self.free.pop().unwrap_or(self.slots.len());
        let entry = Some(Entry { at, seq, origin: self.origin(), event });
        match self.slots.get_mut(slot) {
            Some(empty) => *empty = entry,
            None => self.slots.push(entry),
        }
        self.queue.push(Reverse(Position::new(at, seq, slot)));
        (slot as u64, seq)
    }

    pub fn cancel(&mut self, (slot, seq): Key) -> Option<Scheduled> {
        let slot = slot as usize;
        let entry = self.slots.get_mut(slot)?.take_if(|entry| entry.seq == seq)?;
        self.free.push(slot);
        self.drop_stale_positions();
        Some(entry.event)
    }

    pub fn get_mut(&mut self, (slot, seq): Key) -> Option<&mut Scheduled> {
        let entry = self.slots.get_mut(slot as usize)?.as_mut()?;
        (entry.seq == seq).then_some(&mut entry.event)
    }

    /// The time of the next event.
    pub fn next(&self) -> Option<u64> {
        self.queue.peek().map(|Reverse(position)| position.at())
    }

    /// Removes and returns the next event, if it is due at `now`.
    pub fn pop_due(&mut self, now: u64) -> Option<(Origin, Scheduled)> {
        if self.next()? > now {
            return None;
        }
        let Reverse(position) = self.queue.pop()?;
        let entry = self.slots[position.slot()].take().expect("the first turn is that of an event");
        self.free.push(position.slot());
        self.drop_stale_positions();
        Some((entry.origin, entry.event))
    }

    /// Reschedules the timers of `host`. `time` converts a deadline on its monotonic clock to true time.
    pub fn move_timers(&mut self, host: HostId, time: impl Fn(u64) -> u64) {
        for (slot, entry) in self.slots.iter_mut().enumerate() {
            if let Some(Entry { at, seq, event: Scheduled::Timer { host: Some(owner), mono, .. }, .. }) = entry
                && *owner == host
            {
                *at = time(*mono);
                self.queue.push(Reverse(Position::new(*at, *seq, slot)));
            }
        }
        self.drop_stale_positions();
    }

    /// Removes the stale positions at the front, and all others too if there are many.
    fn drop_stale_positions(&mut self) {
        if self.queue.len() > 4 * self.len() + MIN_STALE_POSITIONS {
            let slots = &self.slots;
            self.queue.retain(|Reverse(position)| is_current(slots, position));
        }
        while let Some(Reverse(position)) = self.queue.peek()
            && !is_current(&self.slots, position)
        {
            self.queue.pop();
        }
    }

    pub fn len(&self) -> usize {
        self.slots.len() - self.free.len()
    }

    /// Removes all events, which the caller drops.
    pub fn clear(&mut self) -> Self {
        let seq = self.seq;
        std::mem::replace(self, Self { seq, ..Self::default() })
    }
}

/// Whether a position still belongs to an event that has been neither cancelled nor moved.
#[inline]
fn is_current(slots: &[Option<Entry>], position: &Position) -> bool {
    slots[position.slot()].as_ref().is_some_and(|entry| entry.is_at(position))
}

#[cfg(test)]
mod tests {

    use collections::SortedMap;
    use proptest::prelude::*;

    use super::*;

    fn timer(host: u32, mono: u64) -> Scheduled {
        Scheduled::Timer { host: Some(HostId(host)), mono, waker: Waker::noop().clone() }
    }

    fn deadline_of(event: Option<Scheduled>) -> Option<u64> {
        event.map(|event| match event {
            Scheduled::Timer { mono, .. } => mono,
            other => unreachable!("{other:?} was not pushed"),
        })
    }

    proptest! {
        /// Each step is a kind and a number. It pushes an event, cancels one, moves a host's timers, or pops the next
        /// event.
        #[test]
        fn events_are_popped_by_time_and_then_sequence_number_despite_cancellations_and_moves(
            steps in prop::collection::vec((0..8_u8, 0..200_u64), 0..400),
        ) {
            let mut heap = Heap::default();
            let mut model = SortedMap::new();
            let mut keys = Vec::new();
            for (what, number) in steps {
                match what {
                    0..4 => {
                        let key = heap.push(number, timer(u32::from(what) % 2, number));
                        keys.push(key);
                        model.insert((number, key.1), (u32::from(what) % 2, number));
                    }
                    4..6 if !keys.is_empty() => {
                        let key = keys[number as usize % keys.len()];
                        let slot = model.keys().find(|slot| slot.1 == key.1).copied();
                        let expected = slot.and_then(|slot| model.remove(&slot)).map(|(_, mono)| mono);
                        prop_assert_eq!(heap.get_mut(key).is_some(), expected.is_some());
                        prop_assert_eq!(deadline_of(heap.cancel(key)), expected);
                    }
                    6 => {
                        let later = |mono: u64| mono.saturating_add(number).saturating_sub(100);
                        heap.move_timers(HostId(1), later);
                        let moved = |((at, seq), (host, mono)): ((u64, u64), (u32, u64))| {
                            ((if host == 1 { later(mono) } else { at }, seq), (host, mono))
                        };
                        model = model.into_iter().map(moved).collect();
                    }
                    _ => {
                        let next = model.first_key_value().map(|((at, _), _)| *at);
                        prop_assert_eq!(heap.next(), next);
                        let now = next.unwrap_or(0);
                        let expected = model.pop_first().map(|(_, (_, mono))| mono);
                        prop_assert_eq!(deadline_of(heap.pop_due(now).map(|(_, event)| event)), expected);
                    }
                }
                prop_assert_eq!(heap.len(), model.len());
                prop_assert!(heap.queue.len() <= 4 * heap.len() + MIN_STALE_POSITIONS);
            }
        }
    }
}
