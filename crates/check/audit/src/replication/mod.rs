//! Checkers of the promises of replication, with a file for each promise.
//!
//! They share one [`Memory`], and ask the [ledger](crate::ledger) what is committed. [`checkers`] returns one
//! [`Checker`] for each promise; the first one feeds the memory and the ledger.

pub(crate) mod acks_one;
pub(crate) mod complete;
pub(crate) mod duplicate;
mod facts;
pub(crate) mod latest;
pub(crate) mod matching;
pub(crate) mod memory;
pub(crate) mod readable;
pub(crate) mod safe;
pub(crate) mod start;
mod starts;

use std::sync::Arc;

use check::{Excused, Judgement, Tally, Violation};
use history::{LogFacts, Setup};
use protocol::run_time::Time;
use protocol::{NodeId, TopicPartition};
use runtime::{Fact, SpinGuard, SpinLock};

use crate::checker::Checker;
use crate::event::{Stamped, StampedFact};
use crate::ledger;
use crate::run_end::{HostDisk, RunEnd};
use crate::takeovers::DiskChange;
use memory::Memory;

#[cfg(test)]
mod excuse_tests;
#[cfg(test)]
mod tests;

/// The checkers. They share one memory: the first checker must see every event before the others judge.
pub fn checkers(setup: &Setup, ledger: &ledger::Shared) -> Vec<Box<dyn Checker>> {
    let memory = Arc::new(SpinLock::new(Memory::new(setup.clone())));
    let part = |promise| {
        Box::new(PromiseChecker { promise, memory: Arc::clone(&memory), ledger: ledger.clone() }) as Box<dyn Checker>
    };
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
    const fn tally(self, memory: &Memory) -> &Tally {
        match self {
            Self::HighWatermarkSafe => &memory.safe,
            Self::LogMatching => &memory.matching,
            Self::LeaderComplete => &memory.complete,
            Self::AcksOne => &memory.acks_one,
            Self::Readable => &memory.readable,
            Self::Latest => &memory.latest,
            Self::LogStart => &memory.log_start,
            Self::NoDuplicate => &memory.no_duplicate,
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
    memory: Arc<SpinLock<Memory>>,
    ledger: ledger::Shared,
}

impl PromiseChecker {
    fn feeds(&self) -> bool {
        self.promise == PROMISES[0]
    }

    fn memory(&self) -> SpinGuard<'_, Memory> {
        self.memory.lock()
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

    fn before_disk_change(&mut self, node: NodeId, change: DiskChange) {
        if self.feeds() {
            self.ledger.lock().note_disk_change(node, change);
        }
    }

    fn before_start(&mut self, disk: &HostDisk) {
        if self.feeds() {
            self.memory().before_start(&mut self.ledger.lock(), disk);
        }
    }

    fn before_deletion(&mut self, disk: &HostDisk) {
        if self.feeds() {
            self.memory().read_deleted(&self.ledger.lock(), disk);
        }
    }

    fn follows_records(&self) -> bool {
        self.feeds()
    }

    fn observe(&mut self, event: &Stamped) {
        if self.feeds() {
            self.memory().observe(&mut self.ledger.lock(), event);
        }
    }

    fn observe_superseded(&mut self, event: &Stamped) {
        if self.feeds() {
            self.ledger.lock().observe_superseded(event);
            self.memory().observe_superseded(event);
        }
    }

    fn follows_messages(&self) -> bool {
        self.feeds()
    }

    fn observe_fact(&mut self, fact: &StampedFact) {
        if !self.feeds() || fact.what.message().is_some_and(|message| !ledger::Ledger::follows(message)) {
            return;
        }
        self.ledger.lock().observe_fact(fact);
        match &fact.what {
            Fact::ProducerExpired { partition, id, .. } => {
                self.memory().expired(&self.ledger.lock(), fact, partition, *id)
            }
            Fact::RefusedBatch { records } => self.memory().refused_records = Some(*records),
            Fact::ClockSet { before_ns, after_ns, .. } => {
                self.memory().clocks.set(&fact.host, fact.at(), *before_ns, *after_ns)
            }
            _ => {}
        }
    }

    fn add_facts(&mut self, run: &RunEnd, facts: &mut LogFacts) {
        if self.feeds() {
            self.memory().add_facts(&self.ledger.lock(), run, facts);
        }
    }

    fn excused(&self) -> Excused {
        self.promise.tally(&self.memory()).excused.clone()
    }

    fn breach(&self) -> Option<Violation> {
        self.promise.tally(&self.memory()).first()
    }

    fn finish(&mut self, run: &RunEnd) -> Judgement {
        let memory = &mut *self.memory();
        let ledger = &self.ledger.lock();
        match self.promise {
            Promise::HighWatermarkSafe => memory.safe.verdict("no leader's high watermark advanced"),
            Promise::LogMatching => memory.matching.verdict("no batch was on two replicas"),
            Promise::LeaderComplete => memory.complete.verdict("no leader was elected after a record was committed"),
            Promise::AcksOne => {
                memory.judge_acks_one(ledger, &run.black_box());
                memory.acks_one.verdict("nothing was acknowledged with acks=1")
            }
            Promise::LogStart => {
                memory.start_went_back(Time::NEVER);
                memory.judge_deletions(ledger, run);
                memory.log_start.verdict("no log was opened")
            }
            Promise::Readable => check::vanished::judge(&run.black_box(), &mut memory.readable),
            Promise::NoDuplicate => {
                let run = run.black_box();
                memory.judge_expiries(ledger, &run);
                check::duplicates::judge(&run, &mut memory.no_duplicate)
            }
            Promise::Latest => {
                // No end is lower than what clients had been given or had seen committed when they sent their request.
                let shown = |partition: &TopicPartition| memory.partitions.get(partition).map(|known| &known.shown);
                check::latest::judge_with(&run.black_box(), &mut memory.latest, shown)
            }
        }
    }
}
