//! The open work items. A work item is something undone that each state snapshot shows again; it is a violation once
//! its time is over.

use std::cell::RefCell;
use std::fmt::Arguments;
use std::sync::Arc;
use std::time::Duration;

use check::{Event, Reason, Rule, StoryLine, Tally, Violation};
use collections::SortedMap;
use history::Seconds;
use protocol::TopicPartition;
use protocol::hash::{fnv1a, mix64};
use protocol::run_time::Time;

use crate::disk::damage::DISK_FAILED;
use crate::model::Model;
use crate::snapshot::StateSnapshot;

check::reasons! {
    /// Used by `work-done`, which derives pending work from the committed metadata.
    FORKED: Unchecked = "metadata-log-diverged", "the nodes applied inconsistent metadata logs";
    /// Used by `work-done`. Covers pending work that ended before its deadline: the log was truncated; a role, a
    /// setting or a clock changed; or the process ended or began to stop.
    NOT_DUE: ByDesign = "work-not-due",
        "the background work was not yet due when its conditions changed or the run ended";
    /// Used by `work-done`. Like `work-not-due`, but only a fault had kept the work from becoming due.
    HINDERED: Unchecked = "work-delayed-by-fault",
        "a fault delayed the background work until its conditions changed or the run ended";
}

/// How long a host that nothing hinders may work on what has become due.
pub const WORK: Duration = Duration::from_millis(500);

/// That time is so much longer for each partition of the cluster, since all may become due together.
pub const WORK_EACH: Duration = Duration::from_millis(2);

/// How often a work item may be put off since a state snapshot last showed more urgent work.
const PUT_OFF_AT_MOST: u8 = 3;

/// Those whose state can end a work item that was not finished.
pub struct Parties {
    /// The worker and its peers.
    pub hosts: Vec<Arc<str>>,
    pub log: Option<TopicPartition>,
}

struct PendingWork {
    parties: Parties,
    /// A hash of their state at the last state snapshot that has shown the work item.
    circumstances: u64,
    /// The first and the last state snapshot that have shown it.
    since: Time,
    seen_at: Time,
    /// When a host that nothing hinders would have finished it.
    due_at: Time,
    longest_period: Duration,
    is_counted: bool,
    times_put_off: u8,
}

impl PendingWork {
    fn why_unfinished(&self) -> Reason {
        if self.seen_at <= self.due_at { NOT_DUE } else { HINDERED }
    }
}

#[derive(Default)]
pub struct Backlog {
    /// By a hash of the host, the rule, the subject and its state.
    open: SortedMap<u64, PendingWork>,
    pub tally: Tally,
}

impl Backlog {
    /// Closes the work items that this state snapshot has not shown. One counts as finished only if its circumstances
    /// are the same.
    pub fn close_finished(&mut self, snapshot: &StateSnapshot, circumstances: impl Fn(&Parties) -> u64) {
        for pending in self.open.values_mut().filter(|pending| !pending.is_counted) {
            let present = circumstances(&pending.parties);
            if pending.seen_at == snapshot.at {
                pending.circumstances = present;
            } else if pending.circumstances == present {
                self.tally.judged += 1;
            } else {
                self.tally.exempt(1, pending.why_unfinished());
            }
        }
        self.open.retain(|_, pending| pending.seen_at == snapshot.at);
    }

    /// Closes the work items that are open at the end of the run.
    pub fn close_all(&mut self) {
        for pending in std::mem::take(&mut self.open).values().filter(|pending| !pending.is_counted) {
            self.tally.exempt(1, pending.why_unfinished());
        }
    }
}

/// A hash that also depends on these numbers.
pub fn mixed(hash: u64, numbers: &[i64]) -> u64 {
    numbers.iter().fold(hash, |hash, number| mix64(hash ^ number.cast_unsigned()))
}

/// A host in one state snapshot. It knows what a work item is about, so a rule adds only a period and details.
#[derive(Clone, Copy)]
pub struct Worker<'a> {
    backlog: &'a RefCell<Backlog>,
    model: &'a Model,
    snapshot: &'a StateSnapshot,
    host: &'a Arc<str>,
    partition: Option<&'a TopicPartition>,
    is_of_log: bool,
    /// The hosts without which it cannot finish.
    peers: &'a [&'a Arc<str>],
    identity: u64,
    not_before: Time,
    /// Until when its actions are known.
    known_until: Time,
    unknown: Option<Reason>,
    /// The directory of work that is not repeated after an error of the disk.
    tried_once_in: Option<&'a str>,
    why_later: Option<Reason>,
    is_outranked: bool,
    keeps_period: bool,
}

impl<'a> Worker<'a> {
    pub fn new(
        backlog: &'a RefCell<Backlog>,
        model: &'a Model,
        snapshot: &'a StateSnapshot,
        host: &'a Arc<str>,
    ) -> Self {
        Self {
            backlog,
            model,
            snapshot,
            host,
            partition: None,
            is_of_log: false,
            peers: &[],
            identity: fnv1a(host.bytes()),
            not_before: Time::ZERO,
            known_until: snapshot.at,
            unknown: model.metadata.is_unknown.then_some(FORKED),
            tried_once_in: None,
            why_later: None,
            is_outranked: false,
            keeps_period: false,
        }
    }

    pub fn on(self, partition: &'a TopicPartition) -> Self {
        Self { partition: Some(partition), ..self }.named(&partition.topic).in_state(&[partition.partition.into()])
    }

    /// For work on an open log. A cut of the log, which was at this time, ends its work items.
    pub fn on_log(self, partition: &'a TopicPartition, cut_at: Time) -> Self {
        Self { is_of_log: true, ..self }.on(partition).in_state(&[cut_at.0.cast_signed()])
    }

    /// Tells the work item from others of its rule.
    pub fn named(self, name: &str) -> Self {
        self.in_state(&[fnv1a(name.bytes()).cast_signed()])
    }

    /// When one of these numbers changes, the work item ends, and another one may begin.
    pub fn in_state(self, numbers: &[i64]) -> Self {
        Self { identity: mixed(self.identity, numbers), ..self }
    }

    /// The fault-adjusted clocks of these hosts count, too.
    pub const fn with_peers(self, peers: &'a [&'a Arc<str>]) -> Self {
        Self { peers, ..self }
    }

    /// The period begins at this time at the earliest.
    pub fn not_before(self, at: Time) -> Self {
        Self { not_before: self.not_before.max(at), ..self }
    }

    /// What the host has done after this time cannot be seen yet.
    pub fn known_until(self, at: Time) -> Self {
        Self { known_until: self.known_until.min(at), ..self }
    }

    /// If the condition holds, a work item whose time is over is counted for this reason, and is no violation.
    pub fn unless(self, condition: bool, why: Reason) -> Self {
        Self { unknown: self.unknown.or(condition.then_some(why)), ..self }
    }

    /// If the condition holds, a work item whose time is over is counted for this reason, and its time begins again.
    /// That has an end.
    pub fn put_off_if(self, condition: bool, why: Reason) -> Self {
        Self { why_later: condition.then_some(why), ..self }
    }

    /// If the condition holds, the host has more urgent work of the same kind.
    pub const fn outranked_if(self, condition: bool) -> Self {
        Self { is_outranked: condition, ..self }
    }

    /// For work in a directory that a process does not repeat after an error of its disk there.
    pub const fn tried_once_in(self, directory: &'a str) -> Self {
        Self { tried_once_in: Some(directory), ..self }
    }

    /// For work that waits behind other work. Its period does not get shorter when that work is gone.
    pub const fn behind_others(self) -> Self {
        Self { keeps_period: true, ..self }
    }

    pub const fn now(&self) -> Time {
        self.snapshot.at
    }

    /// When a timer of the host has run for so long.
    pub fn after(&self, since: Time, period: Duration) -> Time {
        self.model.clocks.of(self.host).deadline(since, period, []).at
    }

    fn work(&self) -> Duration {
        WORK + WORK_EACH * u32::try_from(self.model.metadata.partition_count()).unwrap_or(u32::MAX)
    }

    /// Whether the period is over. The host may have to work before its timer begins, and after it has ended.
    pub fn is_over(&self, since: Time, period: Duration) -> bool {
        let work = self.work();
        if since == Time::NEVER || self.known_until <= since + period + work {
            return false;
        }
        let hosts = || self.peers.iter().copied().chain([self.host]).map(|host| self.model.clocks.of(host));
        let begins_at = hosts().fold(since, |at, clock| at.max(clock.done_by(since, work / 2)));
        let mut due_at = begins_at + period;
        for clock in hosts() {
            if due_at >= self.known_until {
                return false;
            }
            due_at = clock.deadline(begins_at, due_at - begins_at, []).at;
        }
        hosts().all(|clock| clock.done_by(due_at, work / 2) < self.known_until)
    }

    fn new_pending_work(&self, period: Duration) -> PendingWork {
        let now = self.snapshot.at;
        let hosts = self.peers.iter().copied().chain([self.host]).cloned().collect();
        let log = if self.is_of_log { self.partition.cloned() } else { None };
        let due_at = now + period + self.work();
        PendingWork {
            parties: Parties { hosts, log },
            circumstances: 0,
            since: now,
            seen_at: now,
            due_at,
            longest_period: period,
            is_counted: false,
            times_put_off: 0,
        }
    }

    /// Counts one item for all the time in which no rule looks at this process.
    pub fn is_not_followed(&self, why: Reason) {
        let Backlog { open, tally } = &mut *self.backlog.borrow_mut();
        let pending = open.entry(self.identity).or_insert_with(|| self.new_pending_work(Duration::ZERO));
        pending.seen_at = self.snapshot.at;
        if !std::mem::replace(&mut pending.is_counted, true) {
            tally.exempt(1, why);
        }
    }

    /// Notes something undone, which the host may leave so for `period`. `detail` has the values that show it.
    #[track_caller]
    pub fn must_finish(&self, period: Duration, rule: &Rule, detail: Arguments<'_>) {
        let now = self.snapshot.at;
        let Backlog { open, tally } = &mut *self.backlog.borrow_mut();
        let pending = open.entry(self.named(rule.name).identity).or_insert_with(|| self.new_pending_work(period));
        pending.seen_at = now;
        if self.is_outranked {
            pending.times_put_off = 0;
        }
        pending.longest_period = pending.longest_period.max(period);
        let period = if self.keeps_period { pending.longest_period } else { period };
        let since = pending.since.max(self.not_before);
        if pending.is_counted || !self.is_over(since, period) {
            return;
        }
        if let Some(why) = self.why_later
            && pending.times_put_off < PUT_OFF_AT_MOST
        {
            *pending = PendingWork { times_put_off: pending.times_put_off + 1, ..self.new_pending_work(period) };
            return tally.exempt(1, why);
        }
        pending.is_counted = true;
        let mut violation = Violation::of(rule);
        violation.evidence.extend(self.partition.map(|partition| ("partition", partition.to_string())));
        let violation = violation
            .with("undone", detail.to_string())
            .with(
                "due",
                format!("on {} at {}; still pending at {}", self.host, Seconds((since + period).0), Seconds(now.0)),
            )
            .about_times([(since + period).0, now.0])
            .at(&Undone { worker: self, detail });
        let has_failed = self
            .tried_once_in
            .is_some_and(|directory| self.model.hosts[self.host].has_failed(directory, pending.since));
        tally.count_violation(self.unknown.or(has_failed.then_some(DISK_FAILED)), || violation);
    }
}

/// The step of a host that should have acted by now.
struct Undone<'a> {
    worker: &'a Worker<'a>,
    detail: Arguments<'a>,
}

impl Event for Undone<'_> {
    fn story_line(&self) -> StoryLine {
        let Worker { snapshot, host, .. } = self.worker;
        let text = format!("misses a deadline: {}", self.detail);
        StoryLine { id: snapshot.after, at_ns: snapshot.at.0, host: Arc::clone(host), text }
    }

    fn partition(&self) -> Option<TopicPartition> {
        self.worker.partition.cloned()
    }
}
