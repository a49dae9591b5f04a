//! Random fetches, acknowledgements, failed writes and reloads, against a model that keeps each record by itself.

use std::collections::BTreeSet;
use std::ops::Range;

use coordinator::share_partition::{Event, Limits, SharePartition, StoredRange, StoredState};
use protocol::{ErrorCode, Monotonic};
use rand::{RngExt, SeedableRng};
use rand_chacha::ChaCha8Rng;

use super::host::{ACCEPT, Host, LOCK, REJECT, RELEASE, RENEW};

const LIMITS: Limits = Limits::new(LOCK, 4, 20, true);
const BATCH: i64 = 7;
const END: i64 = 10 * BATCH;

#[derive(Clone, Default, Debug)]
struct Record {
    /// Neither compacted nor aborted.
    exists: bool,
    deliveries: i16,
    holder: Option<(&'static str, Monotonic)>,
    /// The acknowledgement, and how many writes end before its own.
    change: Option<(i8, u8)>,
    is_done: bool,
    stored: Option<(i16, StoredState)>,
}

impl Record {
    fn is_available(&self) -> bool {
        self.exists && !self.is_done && self.holder.is_none()
    }

    fn is_held_by(&self, member: &str) -> bool {
        self.change.is_none() && self.holder.is_some_and(|(holder, _)| holder == member)
    }

    fn give_up(&mut self, kind: i8) {
        self.holder = None;
        self.is_done = kind != RELEASE || self.deliveries == LIMITS.deliveries;
    }
}

struct Model {
    seed: u64,
    host: Host,
    records: Vec<Record>,
    stored_start: i64,
    stored_complete: i64,
    /// The records whose accept or reject has succeeded.
    confirmed: BTreeSet<i64>,
}

impl Model {
    fn fetch(&mut self, member: &'static str, most: i64, is_exact: bool) -> Vec<(Range<i64>, i16)> {
        let seed = self.seed;
        let acquired = self.host.fetch(member, most, is_exact);
        let slack = if is_exact { 0 } else { BATCH - 1 };
        let window_end = self.host.machine.view().start + LIMITS.window + slack;
        for (offsets, count) in &acquired {
            assert!(*count > 1 || offsets.end <= window_end, "seed {seed}: {offsets:?} is beyond the window");
            for offset in offsets.clone() {
                let record = &mut self.records[offset as usize];
                assert!(record.is_available() && !self.confirmed.contains(&offset), "seed {seed}: {record:?}");
                record.deliveries += 1;
                record.holder = Some((member, self.host.now + LOCK));
                assert_eq!(record.deliveries, *count, "seed {seed}");
            }
        }
        assert!(acquired.iter().map(|(it, _)| it.end - it.start).sum::<i64>() <= most + slack, "seed {seed}");
        acquired
    }

    fn acknowledge(&mut self, member: &'static str, offsets: Range<i64>, types: &[i8]) {
        let writes_before = u8::from(self.host.write.is_some());
        let records = &mut self.records[offsets.start as usize..offsets.end as usize];
        let is_taken = self.host.acknowledge(member, offsets, types).is_none_or(|error| error == ErrorCode::None);
        assert_eq!(is_taken, records.iter().all(|record| record.is_held_by(member)), "seed {}", self.seed);
        if is_taken {
            for (record, kind) in records.iter_mut().zip(types.iter().cycle()) {
                match *kind {
                    RENEW => record.holder = Some((member, self.host.now + LOCK)),
                    kind => record.change = Some((kind, writes_before)),
                }
            }
        }
    }

    fn end_session(&mut self, member: &str) {
        for record in self.records.iter_mut().filter(|record| record.is_held_by(member)) {
            record.change = Some((RELEASE, u8::from(self.host.write.is_some())));
        }
        self.host.step(Event::SessionEnded { member: &member.into() });
    }

    fn end_write(&mut self, is_stored: bool) {
        let write = self.host.end_write(is_stored);
        assert!(write.start >= self.stored_start, "seed {}", self.seed);
        if is_stored {
            self.stored_start = write.start;
            self.stored_complete = write.complete;
            for range in write.ranges {
                for record in &mut self.records[range.offsets.start as usize..range.offsets.end as usize] {
                    record.stored = record.stored.max(Some((range.deliveries, range.state)));
                }
            }
        }
        for (record, offset) in self.records.iter_mut().zip(0..) {
            match record.change.take() {
                Some((kind, 1)) => record.change = Some((kind, 0)),
                Some((kind, _)) if is_stored => {
                    record.give_up(kind);
                    assert_eq!(record.stored.map(|(count, _)| count), Some(record.deliveries), "seed {}", self.seed);
                    if record.is_done {
                        self.confirmed.insert(offset);
                    }
                }
                _ => {}
            }
        }
    }

    fn reload(&mut self) {
        let mut ranges = Vec::new();
        for (record, offset) in self.records.iter_mut().zip(0..).skip(self.stored_start as usize) {
            let (deliveries, state) = record.stored.unwrap_or((0, StoredState::Available));
            *record =
                Record { deliveries, is_done: state != StoredState::Available, holder: None, change: None, ..*record };
            if record.stored.is_some() {
                ranges.extend(StoredRange::read(offset, offset, state as i8, deliveries));
            }
        }
        self.host.machine = SharePartition::load(LIMITS, self.stored_start, &ranges);
        self.host.write = None;
    }

    /// Ends the locks that are due. Then the machine may have passed only what is done, and withholds nothing.
    fn compare(&mut self) {
        let view = self.host.machine.view();
        for (record, offset) in self.records.iter_mut().zip(0..) {
            if record.change.is_none() && record.holder.is_some_and(|(_, until)| until <= self.host.now) {
                record.give_up(RELEASE);
            }
            assert!(offset >= view.start || record.is_done || !record.exists, "seed {}: {record:?}", self.seed);
            if record.is_available() && (record.deliveries > 0 || offset < view.start + LIMITS.window) {
                assert!(view.next.is_some_and(|next| next <= offset), "seed {}: {offset} {view:?}", self.seed);
            }
        }
    }
}

/// Returns how many records were confirmed before the faults ended.
fn run(seed: u64) -> usize {
    let mut rng = ChaCha8Rng::seed_from_u64(seed);
    let mut host = Host::new(LIMITS, BATCH);
    host.log.remove(rng.random_range(0..9));
    host.log[rng.random_range(0..9)].1 = true;
    let exists = |offset| host.log.iter().any(|(offsets, is_aborted)| offsets.contains(&offset) && !is_aborted);
    let records = (0..END).map(|offset| Record { exists: exists(offset), ..Record::default() }).collect();
    let mut model = Model { seed, host, records, stored_start: 0, stored_complete: 0, confirmed: BTreeSet::new() };
    for _ in 0..300 {
        let member = if rng.random() { "a" } else { "b" };
        match rng.random_range(0..100) {
            0..20 => drop(model.fetch(member, rng.random_range(1..15), rng.random())),
            20..70 => {
                let kinds = [ACCEPT, ACCEPT, RELEASE, REJECT, RENEW];
                let types: Vec<i8> = (0..rng.random_range(1..4)).map(|_| kinds[rng.random_range(0..5)]).collect();
                let first = model.host.machine.view().start + rng.random_range(0..15);
                let end = first + types.len() as i64;
                if end <= END {
                    model.acknowledge(member, first..end, &types);
                }
            }
            70..88 if model.host.write.is_some() => model.end_write(rng.random_bool(0.8)),
            88..96 => model.host.wait(LOCK / 3),
            96..99 => model.end_session(member),
            99 => model.reload(),
            _ => {}
        }
        model.compare();
    }
    let confirmed = model.confirmed.len();
    for _ in 0..END {
        while model.host.write.is_some() {
            model.end_write(true);
        }
        model.host.wait(LOCK);
        model.compare();
        for (offsets, _) in model.fetch("c", END, false) {
            model.acknowledge("c", offsets, &[ACCEPT]);
        }
    }
    assert_eq!(model.host.machine.view().start, END, "seed {seed}");
    assert_eq!(END - model.stored_start - model.stored_complete, 0, "seed {seed}: the lag");
    confirmed
}

#[test]
fn a_share_partition_agrees_with_a_model_of_single_records() {
    let confirmed: usize = (0..300).map(run).sum();
    assert!(confirmed > 3_000, "the seeds did too little: {confirmed}");
}
