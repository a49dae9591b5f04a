//! Builds synthetic runs of one minute for tests. Their true metrics follow from how they are built.

use std::ops::Range;

use collections::StableSort;
use history::{GroupInfo, History, LoadInfo, Read, ReadBack, Send, SendOutcome, SendRef, Transaction, Value, sample};
use proptest::prelude::*;
use protocol::{ErrorCode, Offset, TopicPartition};
use rand::{RngExt, SeedableRng};
use rand_chacha::ChaCha8Rng;

use crate::measure::{
    AbortedSends, Consumption, Delivery, FaultRow, FaultSpan, Input, Logs, Measured, Window, from_sources, gaps,
    groups_of, measure_with,
};

pub const MS: u64 = 1_000_000;
pub const S: u64 = 1_000 * MS;
/// The first fault, and the beginning of the second phase.
pub const FAULT: u64 = 15 * S;
pub const END: u64 = 60 * S;
/// The time from a send to its acknowledgement.
pub const ACK: u64 = 2 * MS;
/// The time from an acknowledgement to the read of the record.
pub const READ: u64 = MS;
/// The outcome of a failed send in tests.
pub const TIMED_OUT: SendOutcome = SendOutcome::Failed(ErrorCode::RequestTimedOut.code());

/// The intended sends of a steady, a sparse or a bursty load, in order.
pub fn arrivals() -> impl Strategy<Value = Vec<u64>> {
    let steady = (20..200u64).prop_map(|ms| (0..END).step_by((ms * MS) as usize).collect());
    let sparse = (30..1_500usize, any::<u64>()).prop_map(|(count, seed)| {
        let mut rng = ChaCha8Rng::seed_from_u64(seed);
        let mut times: Vec<u64> = (0..count).map(|_| rng.random_range(0..END)).collect();
        times.stable_sort();
        times
    });
    let bursty = (1..80usize, 700..11_000u64)
        .prop_map(|(size, ms)| (0..END).step_by((ms * MS) as usize).flat_map(|at| vec![at; size]).collect());
    prop_oneof![steady, sparse, bursty]
}

/// Postpones `at` to the end of `stop` if it lies within `stop`.
pub fn after(stop: &Range<u64>, at: u64) -> u64 {
    if stop.contains(&at) { stop.end } else { at }
}

/// A measured phase.
pub fn window(name: &str, time: Range<u64>) -> Window {
    Window { name: name.into(), start_ns: time.start, end_ns: time.end, measured: true }
}

/// A fault that took effect once, and cost one partition its leader.
pub fn fault_span(label: &str, kind: &str, time: Range<u64>) -> FaultSpan {
    let [label, kind, what] = [label, kind, kind].map(str::to_owned);
    FaultSpan {
        label,
        kind,
        action: what,
        leadership: None,
        start_ns: time.start,
        end_ns: time.end,
        hosts: vec![],
        partitions: 1,
        hits: 1,
    }
}

/// A send with acks=all that leaves on schedule at `at_ns`, and is acknowledged at `done_ns`.
pub fn acked_send(id: u64, offset: Offset, at_ns: u64, done_ns: u64) -> Send {
    Send { intended_ns: at_ns, sent_ns: at_ns, done_ns, ..sample::send(id, -1, SendOutcome::Ok(offset)) }
}

/// The recovery time of a fault, or else the time for which the service had certainly not recovered.
pub fn recovery_ns(row: &FaultRow) -> u64 {
    row.recover_ns.or(row.recover_after_ns).unwrap_or(0)
}

pub struct SyntheticRun {
    pub history: History,
    pub windows: Vec<Window>,
    pub faults: Vec<FaultSpan>,
    /// When the log start offset of every partition moves past all records that are acknowledged by then.
    pub deletion: Option<u64>,
}

/// All that is measured of a synthetic run.
pub struct Metrics {
    pub measured: Measured,
    pub delivery: Delivery,
    pub consumption: Consumption,
    pub history: History,
}

impl SyntheticRun {
    /// Two loads take turns to write `orders`, which has three partitions. Partition 0 answers nothing in `outage`.
    pub fn new(arrivals: &[u64], outage: Range<u64>) -> Self {
        let windows = vec![window("calm", 0..FAULT), window("hurt", FAULT..END)];
        let mut run = Self { history: History::default(), windows, faults: Vec::new(), deletion: None };
        run.add_fault("first", FAULT);
        let loads = ["even", "odd"].map(|name| run.load(name, "orders", true));
        for (number, at) in arrivals.iter().enumerate() {
            let partition = number % 3;
            let done = if partition == 0 { after(&outage, *at) } else { *at } + ACK;
            run.send(loads[number % 2], TopicPartition::new("orders", partition as i32), *at, done);
        }
        run
    }

    pub fn add_fault(&mut self, label: &str, start_ns: u64) {
        self.faults.push(fault_span(label, "cut", start_ns..END));
    }

    fn load(&mut self, name: &str, topic: &str, produces: bool) -> u16 {
        let group = (!produces).then(|| GroupInfo { name: name.into(), is_modern: false, session_ns: S });
        let name = name.to_owned();
        let topic = topic.to_owned();
        self.history.loads.push(LoadInfo { name, topic, produces, idempotent: true, in_flight: 1, group });
        self.history.loads.len() as u16 - 1
    }

    fn send(&mut self, load: u16, partition: TopicPartition, at: u64, done_ns: u64) -> u64 {
        let history = &mut self.history;
        let last = history.sends.iter().rfind(|send| *send.partition == partition);
        let offset = last.map_or(Offset(0), |last| offset_of(last).plus(1));
        if last.is_none() {
            history.partitions.push(partition.clone());
        }
        let id = history.sends.len() as u64;
        history.sends.push(Send { load, partition, size: 100, ..acked_send(id, offset, at, done_ns) });
        id
    }

    /// Adds a group that reads nothing in `stall`, and returns its reads. It misses what is deleted before it reads.
    pub fn group(&mut self, name: &str, topic: &str, stall: Range<u64>) -> Vec<Read> {
        let load = self.load(name, topic, false);
        let History { sends, partitions, reads, .. } = &mut self.history;
        let own = sends.iter().filter(|send| send.partition.topic == topic).filter_map(|send| {
            let at_ns = after(&stall, send.done_ns + READ);
            let partition = partitions.iter().position(|it| *it == *send.partition)? as u32;
            let is_deleted = self.deletion.is_some_and(|at| (send.done_ns + 1..at_ns).contains(&at));
            let read = Read { load, client: 0, partition, offset: offset_of(send), value: Value::Of(send.id), at_ns };
            (!is_deleted && at_ns < END).then_some(read)
        });
        let own: Vec<Read> = own.collect();
        reads.edit(|reads| {
            reads.extend(&own);
            reads.sort_by_key(|read| read.at_ns);
        });
        own
    }

    /// Adds a pipeline that copies each record as soon as it has read it, and reads nothing in `stall`.
    pub fn pipeline(&mut self, name: &str, from: &str, to: &str, stall: Range<u64>) {
        let mut reads = self.group(name, from, stall);
        reads.sort_by_key(|read| read.at_ns);
        let writes = self.load(name, to, true);
        for Read { load, partition, offset, value, at_ns, .. } in reads {
            let copy = self.send(writes, TopicPartition::new(to, 0), at_ns, at_ns + ACK);
            self.history.transactions.push(Transaction {
                load,
                sends: vec![copy],
                inputs: vec![history::Input { partition, offset, value }],
                asked_ns: Some(at_ns + ACK),
                committed_ns: Some(at_ns + ACK),
                ..Transaction::default()
            });
        }
    }

    pub fn logs(&self) -> Logs {
        let mut logs = Logs::of(&self.history, &ReadBack::default());
        for (log, partition) in logs.removed.iter_mut().zip(&self.history.partitions) {
            let Some(at) = self.deletion else { break };
            let deleted = self.history.sends.iter().filter(|it| *it.partition == *partition && it.done_ns < at);
            log.start.raise(at, Offset(deleted.count() as i64));
        }
        logs
    }

    pub fn measure(&self) -> Metrics {
        self.measure_with(&self.logs(), &|_, _| false)
    }

    pub fn measure_with(&self, logs: &Logs, is_paused: &dyn Fn(&str, &str) -> bool) -> Metrics {
        let history = from_sources(&self.history, logs, END).into_owned();
        let gaps = &gaps(&history, END);
        let Self { windows, faults, .. } = self;
        let input = Input { history: &history, gaps, windows, faults, gauges: &[], end_ns: END };
        let consumption = Consumption::of(&input, logs, is_paused);
        let (measured, delivery) = measure_with(&input, &consumption, &AbortedSends::default());
        let measured = Measured { groups: groups_of(&input, &consumption, &[]), ..measured };
        Metrics { measured, delivery, consumption, history: history.clone() }
    }
}

pub fn offset_of(send: SendRef<'_>) -> Offset {
    let SendOutcome::Ok(offset) = send.outcome else { panic!("{send:?} has no offset") };
    offset
}

/// A send every 100 ms.
pub fn steady() -> Vec<u64> {
    (0..END).step_by(100 * MS as usize).collect()
}
