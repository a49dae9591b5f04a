//! The trait of a check that follows a simulated run.

use std::time::Duration;

use check::{Check, Excused, Judgement, Violation};
use collections::SortedMap;
use history::{LogFacts, Run};
use protocol::run_time::nanos;
use protocol::{NodeId, Str};

use crate::borders::Border;
use crate::event::{Stamped, StampedFact};
use crate::run_end::{HostDisk, RunEnd};
use crate::survey::Survey;
use crate::takeovers::DiskChange;

/// How often a user was held up.
#[derive(Clone, Default, Debug)]
#[non_exhaustive]
pub struct Hindered {
    pub failed_logins: u64,
    /// Requests with a denial.
    pub denied: u64,
    /// Requests with a wait, and the sum of these.
    pub throttled: u64,
    pub throttled_ns: u64,
}

impl Hindered {
    pub(crate) fn muted(&mut self, wait: Duration) {
        self.throttled += 1;
        self.throttled_ns = self.throttled_ns.saturating_add(nanos(wait));
    }
}

/// A checker judges one promise.
pub trait Checker: Send {
    /// Its id in the documentation (`docs/checks.md`): `C-ACK`. The defaults of slug and unit are in its row of the
    /// table.
    fn id(&self) -> &'static str;

    /// Its name in scenarios and reports: `acked-durable`.
    fn slug(&self) -> &'static str {
        Check::of(self.id()).map_or(self.id(), |check| check.slug)
    }

    /// What [`Judgement::Held`] counts: `acknowledged records`.
    fn unit(&self) -> &'static str {
        Check::of(self.id()).map_or("items", |check| check.unit)
    }

    /// A process is about to start on a host. `disk` is what its disk holds at this moment.
    fn before_start(&mut self, disk: &HostDisk) {
        let _ = disk;
    }

    /// The next [`DiskReplaced`](runtime::Observation::DiskReplaced) of a node is no wipe: some of its disks may stay,
    /// and a former content may return.
    fn before_disk_change(&mut self, node: NodeId, change: DiskChange) {
        let _ = (node, change);
    }

    /// Whether it judges only metadata logs. It is then not told of a replaced disk that has none.
    fn judges_only_quorum(&self) -> bool {
        false
    }

    /// A node is about to delete the beginning of its metadata log, or has a new snapshot, which lets it delete older
    /// ones. `disk` is what its disk holds of that log at this moment.
    fn before_trim(&mut self, disk: &HostDisk) {
        let _ = disk;
    }

    /// The last event has moved the start of a log. `disk` has that log's segments up to the new start.
    fn before_deletion(&mut self, disk: &HostDisk) {
        let _ = disk;
    }

    /// Whether it takes events and facts at all. One of several checkers with a common model may feed that for all.
    fn follows_events(&self) -> bool {
        true
    }

    /// Whether [`Self::observe`] needs the events that each batch of records causes: `Appended`, `HighWatermark`,
    /// `Acknowledged` and `Served`. They are most of a run's events.
    fn follows_records(&self) -> bool {
        false
    }

    /// Takes an event. This is called for the events of the run, in order of time.
    fn observe(&mut self, event: &Stamped) {
        let _ = event;
    }

    /// Takes an event of a process that is not its node, because another one with the same id has registered.
    fn observe_superseded(&mut self, event: &Stamped) {
        let _ = event;
    }

    /// Whether [`Self::observe_fact`] needs the requests and responses, which are most of a run's facts.
    fn follows_messages(&self) -> bool {
        false
    }

    /// Takes a fact, in order with the events.
    fn observe_fact(&mut self, fact: &StampedFact) {
        let _ = fact;
    }

    /// Takes a survey of the hosts, in order with the events.
    fn observe_survey(&mut self, survey: &Survey) {
        let _ = survey;
    }

    /// Adds to the history of the run what this checker has seen and black-box checks need.
    fn add_to_history(&self, end: &RunEnd, run: &mut Run<'_>) {
        let _ = (end, run);
    }

    /// The first breach that the events so far have shown. [`Self::finish`] reports it too, whatever follows. A checker
    /// that needs the end of the run has none.
    fn breach(&self) -> Option<Violation> {
        None
    }

    /// Adds what the checker has seen of logs and clocks to the facts that all checks get. This is called once, before
    /// any checker finishes.
    fn add_facts(&mut self, run: &RunEnd, facts: &mut LogFacts) {
        let _ = (run, facts);
    }

    /// Judges the whole run. This is called once.
    fn finish(&mut self, run: &RunEnd) -> Judgement;

    /// What logins, ACLs and quotas have done to each user.
    fn users(&self) -> SortedMap<Str, Hindered> {
        SortedMap::new()
    }

    /// The borders so far. One checker knows them.
    fn borders(&self) -> Vec<Border> {
        Vec::new()
    }

    /// Whether this transactional id has crossed a border, and none is open. The same checker knows that.
    fn is_past_border(&self, transactional_id: &Str) -> bool {
        let _ = transactional_id;
        false
    }

    /// What was excused. It is complete after [`Self::finish`].
    fn excused(&self) -> Excused {
        Excused::new()
    }
}
