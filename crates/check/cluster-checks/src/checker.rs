//! The trait through which the auditor runs checks.

use std::time::Duration;

use collections::SortedMap;
use history::LogFacts;
use history_checks::{Judgement, Tally};
use protocol::Str;
use protocol::run_time::nanos;

use crate::event::{Stamped, StampedFact};
use crate::host_disk::HostDisk;
use crate::model::Model;
use crate::run_end::RunEnd;
use crate::snapshot::StateSnapshot;

/// Disk contents or host state that the simulator shows to the checks between two events.
#[derive(Clone, Copy)]
pub enum Inspection<'a> {
    /// A process is about to start on this disk.
    BeforeStart(&'a HostDisk),
    /// A node is about to delete the beginning of its metadata log, or older snapshots. The `HostDisk` contains only
    /// the metadata log.
    BeforeTrim(&'a HostDisk),
    /// The last event has advanced a log start offset. The `HostDisk` contains that log's segments up to the new start.
    BeforeDeletion(&'a HostDisk),
    /// The periodic snapshot of all hosts.
    Snapshot(&'a StateSnapshot),
}

/// What the checkers have collected for the black-box checks and for the report.
#[derive(Default)]
pub(crate) struct CollectedFacts {
    pub logs: LogFacts,
    pub users: SortedMap<Str, UserAccessStats>,
}

/// How often authentication, ACLs and quotas have rejected or delayed one user.
#[derive(Clone, Default, Debug)]
pub struct UserAccessStats {
    pub failed_logins: u64,
    /// The number of requests with an authorization failure.
    pub denied: u64,
    /// The number of requests that a quota has throttled.
    pub throttled: u64,
    /// The sum of the throttle times.
    pub throttled_ns: u64,
}

impl UserAccessStats {
    pub(crate) fn record_throttle(&mut self, wait: Duration) {
        self.throttled += 1;
        self.throttled_ns = self.throttled_ns.saturating_add(nanos(wait));
    }
}

/// A callback that receives the id of a check, such as `C-ACK`, and the check's tally.
pub(crate) type TallyVisitor<'a> = &'a mut dyn FnMut(&'static str, &Tally);

/// Runs one check, or several checks that share their state. All inputs arrive in order of time.
pub(crate) trait Checker: Send {
    /// Calls `visit` for each check of this checker, in the order of the report.
    fn tallies(&self, model: &Model, visit: TallyVisitor<'_>);

    /// Whether this checker needs the inputs that every request causes, which are most of a run: the events `Appended`,
    /// `HighWatermark`, `Acknowledged` and `Served`, all messages, and the facts `BatchWritten` and `Busy`.
    fn follows_traffic(&self) -> bool {
        false
    }

    /// Checks an event that the model has not applied yet.
    fn before_event(&mut self, _model: &Model, _event: &Stamped) {}

    /// Checks an event that the model has applied.
    fn observe(&mut self, _model: &Model, _event: &Stamped) {}

    /// Checks an event of a process whose node id another process has taken.
    fn observe_superseded(&mut self, _model: &Model, _event: &Stamped) {}

    fn observe_fact(&mut self, _model: &Model, _fact: &StampedFact) {}

    fn inspect(&mut self, _model: &Model, _inspection: Inspection<'_>) {}

    /// Adds what this checker has observed to `collected`. The auditor calls this once, before any checker finishes.
    fn collect(&mut self, _model: &Model, _run: &RunEnd, _collected: &mut CollectedFacts) {}

    /// Checks the end of the run. Returns a result for each check, in the order of [`Self::tallies`].
    fn finish(&mut self, model: &Model, run: &RunEnd) -> Vec<Judgement>;
}
