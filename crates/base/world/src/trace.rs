//! The trace hash, a rolling hash of everything that has happened. Two runs with the same seed must have the same hash.
//!
//! To find where two runs diverge, their [`Checkpoint`]s first narrow down the range of events. Then a second pair of
//! runs records every event in that range ([`Recorded`]).

use std::fmt;
use std::hash::Hasher;
use std::ops::Range;

use protocol::run_time::Time;
use runtime::Observation;
use runtime::cause::Cause;

use crate::ids::HostId;
use crate::tape::{SentFrame, Tape};
use crate::words::{NO_HOST, describe_event};

/// 128 bits that depend on time, host, kind, size, batch CRCs and draws of all events so far.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct TraceHash(pub u128);

impl fmt::Display for TraceHash {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{:032x}", self.0)
    }
}

impl fmt::Debug for TraceHash {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        fmt::Display::fmt(self, f)
    }
}

/// The trace hash after a number of events. Two lists of checkpoints show where two runs begin to differ.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct Checkpoint {
    /// The true time in ns.
    pub at: u64,
    /// The number of events.
    pub events: u64,
    pub hash: TraceHash,
}

/// The number of events between two checkpoints.
pub const CHECKPOINT_EVERY: u64 = 1_000;

/// An event of a recorded window, with everything that the trace hash contains of it.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct Recorded {
    /// Its number in the run, from 1.
    pub id: u64,
    /// The true time.
    pub at: Time,
    /// The host; `None` for an event of the whole world.
    pub host: Option<HostId>,
    /// The event in a few words; empty for an observation.
    pub text: String,
    /// The observation, if it is one.
    pub what: Option<Observation>,
    /// The event that caused it, if known.
    pub cause: Cause,
    /// The hash before the event. It differs between two runs if anything before the event differed.
    pub before: TraceHash,
}

/// The rolling hash. It has two halves, and each word costs two multiplications.
pub(crate) struct Trace {
    a: u64,
    b: u64,
    pub events: u64,
    pub checkpoints: Vec<Checkpoint>,
    /// The numbers of the events to record.
    pub window: Range<u64>,
    pub recorded: Vec<Recorded>,
    pub frames: Tape<SentFrame>,
}

impl Trace {
    pub fn new(seed: u64) -> Self {
        let mut trace = Self {
            a: 0x243f_6a88_85a3_08d3,
            b: 0x1319_8a2e_0370_7344,
            events: 0,
            checkpoints: Vec::new(),
            window: 0..0,
            recorded: Vec::new(),
            frames: Tape::default(),
        };
        trace.mix_word(seed);
        trace
    }

    /// Adds an event and returns its number, from 1.
    #[inline]
    pub fn event(&mut self, at: u64, host: u32, kind: u8, size: u64) -> u64 {
        if self.window.contains(&(self.events + 1)) {
            self.record(at, host, kind, size);
        }
        self.mix_word(at);
        self.mix_word((u64::from(host) << 48) | (u64::from(kind) << 40) | (size & 0xff_ffff_ffff));
        self.events += 1;
        if self.events.is_multiple_of(CHECKPOINT_EVERY) {
            self.checkpoints.push(Checkpoint { at, events: self.events, hash: self.hash() });
        }
        self.events
    }

    #[cold]
    fn record(&mut self, at: u64, host: u32, kind: u8, size: u64) {
        let host = (host != NO_HOST).then_some(HostId(host));
        let text = describe_event(kind, size);
        let id = self.events + 1;
        let before = self.hash();
        self.recorded.push(Recorded { id, at: Time(at), host, text, what: None, cause: Cause::NONE, before });
    }

    /// Adds the cause and the observation to the last event, if that event is being recorded.
    pub fn annotate_last_event(&mut self, cause: Cause, what: &Observation) {
        if let Some(last) = self.recorded.last_mut()
            && last.id == self.events
        {
            last.cause = cause;
            last.what = Some(what.clone());
        }
    }

    #[inline]
    pub fn mix_word(&mut self, x: u64) {
        self.a = fold(self.a ^ x, 0xa076_1d64_78bd_642f);
        self.b = fold(self.b.rotate_left(29) ^ x.wrapping_add(0x9e37_79b9_7f4a_7c15), 0xe703_7ed1_a0b4_28db);
    }

    pub fn hash(&self) -> TraceHash {
        TraceHash((u128::from(self.a) << 64) | u128::from(self.b))
    }
}

#[inline]
fn fold(x: u64, k: u64) -> u64 {
    let product = u128::from(x) * u128::from(k);
    ((product >> 64) as u64) ^ (product as u64) ^ x.rotate_left(17)
}

/// Adds a value by its derived `Hash`. The result is the same on all machines with the same word size and byte order.
impl Hasher for Trace {
    fn finish(&self) -> u64 {
        self.a ^ self.b
    }

    fn write(&mut self, bytes: &[u8]) {
        let (words, rest) = bytes.as_chunks();
        for word in words {
            self.mix_word(u64::from_le_bytes(*word));
        }
        if !rest.is_empty() {
            let mut last = [0; 8];
            last[..rest.len()].copy_from_slice(rest);
            self.mix_word(u64::from_le_bytes(last) ^ ((rest.len() as u64) << 56));
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn recording_a_window_of_events_does_not_change_the_hash() {
        let trace_of = |window: Range<u64>| {
            let mut trace = Trace::new(1);
            trace.window = window;
            for at in 1..=5 {
                trace.event(at, 0, 1, 0);
            }
            trace
        };
        let kept = trace_of(2..4);
        let plain = trace_of(0..0);
        assert_eq!(kept.hash(), plain.hash());
        assert_eq!(kept.recorded.iter().map(|event| (event.id, event.at.0)).collect::<Vec<_>>(), [(2, 2), (3, 3)]);
        assert!(plain.recorded.is_empty());
    }

    #[test]
    fn hash_depends_on_the_order_of_events_and_on_every_field() {
        let trace_of = |events: &[(u64, u32, u8, u64)]| {
            let mut trace = Trace::new(1);
            for &(at, host, kind, size) in events {
                trace.event(at, host, kind, size);
            }
            trace.hash()
        };
        let base = trace_of(&[(1, 2, 3, 4), (5, 6, 7, 8)]);
        for other in [
            trace_of(&[(5, 6, 7, 8), (1, 2, 3, 4)]),
            trace_of(&[(2, 2, 3, 4), (5, 6, 7, 8)]),
            trace_of(&[(1, 1, 3, 4), (5, 6, 7, 8)]),
            trace_of(&[(1, 2, 2, 4), (5, 6, 7, 8)]),
            trace_of(&[(1, 2, 3, 5), (5, 6, 7, 8)]),
            trace_of(&[(1, 2, 3, 4)]),
        ] {
            assert_ne!(base, other);
        }
    }
}
