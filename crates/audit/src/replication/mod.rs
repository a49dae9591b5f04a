//! Checkers of the promises of replication, with a file for each promise.
//!
//! They share one [`Memory`], which holds a [`Shadow`](super::shadow::Shadow) of all logs. [`checkers`] returns one
//! [`Checker`] for each promise; the first one feeds the memory. *Committed* means: a leader's high watermark has
//! passed the offset, or it was acknowledged with acks=all. If the budget is [`Keep::Nothing`](history::Keep::Nothing),
//! the memory forgets offsets that a power failure took.

mod acks_one;
mod complete;
mod duplicate;
mod latest;
mod matching;
mod memory;
mod readable;
mod safe;
mod start;
mod starts;

use std::sync::{Arc, Mutex};

use check::{Judgement, Tally, Violation};
use history::Setup;
use protocol::TopicPartition;
use runtime::lock;

use crate::checker::Checker;
use crate::event::Stamped;
use crate::run_end::{HostDisk, RunEnd};
use memory::Memory;

#[cfg(test)]
mod tests;

/// The checkers. They share one memory: the first checker must see every event before the others judge.
pub fn checkers(setup: &Setup) -> Vec<Box<dyn Checker>> {
    let memory = Arc::new(Mutex::new(Memory::new(setup.clone())));
    let part = |promise| Box::new(PromiseChecker { promise, memory: Arc::clone(&memory) }) as Box<dyn Checker>;
    PROMISES.into_iter().map(part).collect()
}

#[derive(Clone, Copy, PartialEq, Eq)]
enum Promise {
    HighWatermarkSafe,
    LogMatching,
    LeaderComplete,
    AcksOne,
    Readable,
    Latest,
    LogStart,
    NoDuplicate,
}

impl Promise {
    /// Its tally, and why there may have been nothing to judge.
    fn tally(self, memory: &mut Memory) -> (&mut Tally, &'static str) {
        match self {
            Self::HighWatermarkSafe => (&mut memory.safe, "no leader's high watermark advanced"),
            Self::LogMatching => (&mut memory.matching, "no batch was on two replicas"),
            Self::LeaderComplete => (&mut memory.complete, "no leader was elected after a record was committed"),
            Self::AcksOne => (&mut memory.acks_one, "nothing was acknowledged with acks=1"),
            Self::Readable => (&mut memory.readable, "no consumer got a record"),
            Self::Latest => (&mut memory.latest, "no high watermark moved and no client asked for an end"),
            Self::LogStart => (&mut memory.log_start, "no log was opened"),
            Self::NoDuplicate => (&mut memory.no_duplicate, "no record was read that may be there only once"),
        }
    }
}

const PROMISES: [Promise; 8] = [
    Promise::HighWatermarkSafe,
    Promise::LogMatching,
    Promise::LeaderComplete,
    Promise::AcksOne,
    Promise::Readable,
    Promise::Latest,
    Promise::LogStart,
    Promise::NoDuplicate,
];

struct PromiseChecker {
    promise: Promise,
    memory: Arc<Mutex<Memory>>,
}

impl PromiseChecker {
    fn feeds(&self) -> bool {
        self.promise == PROMISES[0]
    }

    fn memory(&self) -> std::sync::MutexGuard<'_, Memory> {
        lock(&self.memory)
    }
}

impl Checker for PromiseChecker {
    fn id(&self) -> &'static str {
        match self.promise {
            Promise::HighWatermarkSafe => "C-HWSAFE",
            Promise::LogMatching => "C-LOGMATCH",
            Promise::LeaderComplete => "C-LEADERCOMP",
            Promise::AcksOne => "C-ACK1",
            Promise::Readable => "C-READ-HW",
            Promise::Latest => "C-HWMONO",
            Promise::LogStart => "C-START",
            Promise::NoDuplicate => "C-DUP",
        }
    }

    fn before_start(&mut self, disk: &HostDisk) {
        if self.feeds() {
            self.memory().before_start(disk);
        }
    }

    fn follows_records(&self) -> bool {
        self.feeds()
    }

    fn observe(&mut self, event: &Stamped) {
        if self.feeds() {
            self.memory().observe(event);
        }
    }

    fn breach(&self) -> Option<Violation> {
        self.promise.tally(&mut self.memory()).0.first()
    }

    fn finish(&mut self, run: &RunEnd) -> Judgement {
        let memory = &mut *self.memory();
        match self.promise {
            Promise::AcksOne => memory.judge_acks_one(&run.black_box()),
            Promise::LogStart => {
                memory.start_went_back(u64::MAX);
                memory.judge_deletions(run);
            }
            Promise::Readable => return check::vanished::judge(&run.black_box(), &mut memory.readable),
            Promise::NoDuplicate => return check::duplicates::judge(&run.black_box(), &mut memory.no_duplicate),
            Promise::Latest => {
                // No end is lower than what clients had been given, or told to be committed, when they asked.
                let shown = |partition: &TopicPartition| memory.partitions.get(partition).map(|known| &known.shown);
                return check::latest::judge_with(&run.black_box(), &mut memory.latest, shown);
            }
            _ => {}
        }
        let (tally, nothing) = self.promise.tally(memory);
        tally.verdict(nothing)
    }
}
