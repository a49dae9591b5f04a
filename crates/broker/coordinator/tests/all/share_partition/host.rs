//! A share-partition with a log and a clock.

use std::ops::Range;
use std::time::Duration;

use coordinator::share_partition::{
    Acknowledgements, Acquired, Demand, Effect, Event, Limits, LogRead, SharePartition, Token, Write,
};
use protocol::{ErrorCode, Monotonic, Now, Timestamp};

pub const ACCEPT: i8 = 1;
pub const RELEASE: i8 = 2;
pub const REJECT: i8 = 3;
pub const RENEW: i8 = 4;

pub const LOCK: Duration = Duration::from_secs(30);

pub struct Host {
    pub machine: SharePartition,
    /// The batches, and whether each is aborted.
    pub log: Vec<(Range<i64>, bool)>,
    pub now: Monotonic,
    /// That of the latest request.
    pub token: Token,
    pub write: Option<Write>,
    pub answers: Vec<(Token, ErrorCode)>,
}

impl Host {
    /// Its log has ten batches of this size.
    pub fn new(limits: Limits, size: i64) -> Self {
        let log = (0..10).map(|batch| (batch * size..(batch + 1) * size, false)).collect();
        let machine = SharePartition::load(limits, 0, &[]);
        Self { machine, log, now: Monotonic(0), token: 0, write: None, answers: Vec::new() }
    }

    pub fn step(&mut self, event: Event<'_>) -> Vec<Acquired> {
        let mut effects = Vec::new();
        self.machine.step(Now { mono: self.now, wall: Timestamp(0) }, event, &mut effects);
        self.machine.check_invariants();
        assert!(self.machine.deadline().is_none_or(|deadline| deadline > self.now));
        let mut delivered = Vec::new();
        for effect in effects {
            match effect {
                Effect::Deliver { acquired, .. } => delivered = acquired,
                Effect::Answer { token, error } => self.answers.push((token, error)),
                Effect::Write(write) => assert_eq!(self.write.replace(write), None, "two writes are under way"),
            }
        }
        delivered
    }

    /// Offers four batches. Returns the acquired offsets with their delivery counts.
    pub fn fetch(&mut self, member: &str, records: i64, is_exact: bool) -> Vec<(Range<i64>, i16)> {
        let Some(from) = self.machine.view().next else { return Vec::new() };
        let mut read = LogRead::new(from);
        for (offsets, is_aborted) in self.log.iter().filter(|(offsets, _)| offsets.end > from).take(4) {
            read.push(offsets.clone(), *is_aborted);
        }
        let demand = Demand::new(member.into(), records, 20, is_exact);
        let acquired = self.step(Event::Offer { token: 0, demand: &demand, read: &read });
        acquired.into_iter().map(|entry| (entry.offsets, entry.deliveries)).collect()
    }

    /// Returns the answer if it comes at once.
    pub fn acknowledge(&mut self, member: &str, offsets: Range<i64>, types: &[i8]) -> Option<ErrorCode> {
        let mut acknowledgements = Acknowledgements::default();
        acknowledgements.add(offsets.start, offsets.end - 1, types, true).unwrap();
        self.token += 1;
        self.answers.clear();
        self.step(Event::Acknowledge {
            token: self.token,
            member: &member.into(),
            acknowledgements: &acknowledgements,
        });
        self.answers.pop().map(|(_, error)| error)
    }

    pub fn end_write(&mut self, is_stored: bool) -> Write {
        let write = self.write.take().expect("a write is under way");
        self.answers.clear();
        self.step(Event::Written(if is_stored { Ok(()) } else { Err(ErrorCode::CoordinatorNotAvailable) }));
        write
    }

    /// The machine gets a tick only if it has asked for one.
    pub fn wait(&mut self, time: Duration) {
        self.now = self.now + time;
        if self.machine.deadline().is_some_and(|deadline| deadline <= self.now) {
            self.step(Event::Tick);
        }
    }
}
