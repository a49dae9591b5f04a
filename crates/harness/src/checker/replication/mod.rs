//! Checkers of the promises of replication, with a file for each promise.
//!
//! They share one [`Memory`], which holds a [`Shadow`](super::shadow::Shadow) of all logs. [`checkers`] returns one
//! [`Checker`] for each promise; the first one feeds the memory. *Committed* means: a leader's high watermark has
//! passed the offset, or it was acknowledged with acks=all. If the budget is [`Keep::Nothing`](super::Keep::Nothing),
//! the memory forgets offsets that a power failure took.

mod acks_one;
mod complete;
mod duplicate;
mod latest;
mod matching;
mod memory;
mod readable;
mod safe;
mod shown;
mod start;
mod starts;

use std::sync::{Arc, Mutex};

use crate::checker::judgement::{Checker, Judgement, Violation};
use crate::checker::run_end::{HostDisk, RunEnd};
use crate::checker::setup::Setup;
use crate::checker::tally::Tally;
use crate::event::Stamped;
use memory::Memory;
use runtime::lock;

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

    fn slug(&self) -> &'static str {
        match self.promise {
            Promise::HighWatermarkSafe => "high-watermark-safe",
            Promise::LogMatching => "log-matching",
            Promise::LeaderComplete => "leader-complete",
            Promise::AcksOne => "acks-one",
            Promise::Readable => "reads-below-high-watermark",
            Promise::Latest => "latest-never-back",
            Promise::LogStart => "log-start-monotone",
            Promise::NoDuplicate => "no-duplicate",
        }
    }

    fn unit(&self) -> &'static str {
        match self.promise {
            Promise::HighWatermarkSafe => "high watermark advances",
            Promise::LogMatching => "batches",
            Promise::LeaderComplete => "elections",
            Promise::AcksOne => "records acknowledged with acks=1",
            Promise::Readable => "fetches and records read",
            Promise::Latest => "ends told and moved",
            Promise::LogStart => "log starts",
            Promise::NoDuplicate => "records that may be there once",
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
        let mut memory = self.memory();
        match self.promise {
            Promise::AcksOne => memory.judge_acks_one(run),
            Promise::Readable => memory.judge_vanished(run),
            Promise::Latest => memory.judge_latest(run),
            Promise::LogStart => {
                memory.start_went_back(u64::MAX);
                memory.judge_deletions(run);
            }
            Promise::NoDuplicate => memory.judge_duplicates(run),
            _ => {}
        }
        let (tally, nothing) = self.promise.tally(&mut memory);
        tally.verdict(nothing)
    }
}
