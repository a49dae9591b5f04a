//! The backlog of pending background work.
//!
//! A *work item* is something that a node still has to do, such as deleting an expired segment. A rule reports the item
//! at every state snapshot until the node has done it. An item that is still reported after its deadline is a
//! violation.

use std::cell::RefCell;
use std::fmt::Arguments;
use std::sync::Arc;
use std::time::Duration;

use collections::SortedMap;
use history::Seconds;
use history_checks::{Event, Reason, Rule, StoryLine, Tally, Violation};
use protocol::TopicPartition;
use protocol::hash::{fnv1a, mix64};
use protocol::run_time::Time;

use crate::disk::damage::DISK_FAILED;
use crate::model::Model;
use crate::snapshot::StateSnapshot;

history_checks::reasons! {
    /// Used by `work-done`, which derives pending work from the committed metadata.
    METADATA_LOG_DIVERGED: Unchecked = "metadata-log-diverged", "the nodes applied inconsistent metadata logs";
    /// Used by `work-done`. Covers pending work that ended before its deadline: the log was truncated; a role, a
    /// setting or a clock changed; or the process ended or began to stop.
    NOT_DUE: ByDesign = "work-not-due",
        "the background work was not yet due when its conditions changed or the run ended";
    /// Used by `work-done`. Like `work-not-due`, but only a fault had kept the work from becoming due.
    DELAYED_BY_FAULT: Unchecked = "work-delayed-by-fault",
        "a fault delayed the background work until its conditions changed or the run ended";
}

/// How long a healthy host may take to carry out work that has become due.
pub const WORK_ALLOWANCE: Duration = Duration::from_millis(500);

/// The time that is added to [`WORK_ALLOWANCE`] for each partition of the cluster, since all may become due together.
pub(crate) const ALLOWANCE_PER_PARTITION: Duration = Duration::from_millis(2);

/// How often a work item's deadline may be postponed. The count is reset whenever the host has more urgent work.
const MAX_POSTPONEMENTS: u8 = 3;

/// The hosts and the log on which a work item depends. If their state changes, the item may be dropped unfinished.
pub struct Dependencies {
    /// The host that must do the work, and the hosts that it needs for the work.
    pub hosts: Vec<Arc<str>>,
    pub log: Option<TopicPartition>,
}

/// One work item in the backlog.
struct PendingWork {
    dependencies: Dependencies,
    /// A hash of the state of `dependencies`, at the last state snapshot in which the item was reported.
    state_hash: u64,
    /// The times of the first and the last state snapshot in which the item was reported.
    first_seen_at: Time,
    last_seen_at: Time,
    /// The deadline that the item would have without any fault.
    due_at: Time,
    /// The longest period that the rule has allowed for this item so far.
    longest_period: Duration,
    /// Whether the item is already in the tally, as a violation or an exemption.
    is_counted: bool,
    postponements: u8,
}

impl PendingWork {
    fn why_unfinished(&self) -> Reason {
        if self.last_seen_at <= self.due_at { NOT_DUE } else { DELAYED_BY_FAULT }
    }
}

#[derive(Default)]
pub struct Backlog {
    /// The pending work, keyed by a hash of the host, the rule, the subject and the subject's state.
    items: SortedMap<u64, PendingWork>,
    pub tally: Tally,
}

impl Backlog {
    /// Removes the work items that no rule has reported in this state snapshot.
    ///
    /// Such an item counts as finished only if the state of its dependencies is unchanged. Otherwise the work may just
    /// have become unnecessary, for example because the log was truncated.
    pub(crate) fn close_finished(&mut self, snapshot: &StateSnapshot, state_hash: impl Fn(&Dependencies) -> u64) {
        for pending in self.items.values_mut().filter(|pending| !pending.is_counted) {
            let current_hash = state_hash(&pending.dependencies);
            if pending.last_seen_at == snapshot.at {
                pending.state_hash = current_hash;
            } else if pending.state_hash == current_hash {
                self.tally.checked += 1;
            } else {
                self.tally.exempt(1, pending.why_unfinished());
            }
        }
        self.items.retain(|_, pending| pending.last_seen_at == snapshot.at);
    }

    /// Counts the work items that are still pending at the end of the run as exempted.
    pub fn close_all(&mut self) {
        for pending in std::mem::take(&mut self.items).values().filter(|pending| !pending.is_counted) {
            self.tally.exempt(1, pending.why_unfinished());
        }
    }
}

/// Mixes `numbers` into `hash`, and returns the new hash.
pub(crate) fn mix_into_hash(hash: u64, numbers: &[i64]) -> u64 {
    numbers.iter().fold(hash, |hash, number| mix64(hash ^ number.cast_unsigned()))
}

/// Reports work items of one host in one state snapshot.
///
/// The builder methods describe a work item: its subject, its dependencies and its exemptions. [`Self::must_finish`]
/// then adds the item to the backlog, or checks its deadline if the item is already there.
#[derive(Clone, Copy)]
pub struct Worker<'a> {
    backlog: &'a RefCell<Backlog>,
    model: &'a Model,
    snapshot: &'a StateSnapshot,
    host: &'a Arc<str>,
    partition: Option<&'a TopicPartition>,
    depends_on_log: bool,
    /// The other hosts that the work needs, such as the leader from which a follower fetches.
    peers: &'a [&'a Arc<str>],
    /// A hash that identifies the work item from one state snapshot to the next.
    identity: u64,
    not_before: Time,
    /// The host's actions are visible to the checks only up to this time.
    known_until: Time,
    /// If set, an overdue item counts as exempted for this reason.
    exemption: Option<Reason>,
    /// The directory of the work, if the broker does not retry the work after a disk error there.
    unretried_directory: Option<&'a str>,
    postponement_reason: Option<Reason>,
    has_more_urgent_work: bool,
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
            depends_on_log: false,
            peers: &[],
            identity: fnv1a(host.bytes()),
            not_before: Time::ZERO,
            known_until: snapshot.at,
            exemption: model.metadata.is_inconsistent.then_some(METADATA_LOG_DIVERGED),
            unretried_directory: None,
            postponement_reason: None,
            has_more_urgent_work: false,
            keeps_period: false,
        }
    }

    /// Sets the partition that the work is about.
    pub fn on(self, partition: &'a TopicPartition) -> Self {
        Self { partition: Some(partition), ..self }
            .keyed_by_name(&partition.topic)
            .keyed_by_state(&[partition.partition.into()])
    }

    /// Sets the open log that the work is about. Each truncation of the log drops the log's pending work items.
    pub(crate) fn on_log(self, partition: &'a TopicPartition, truncated_at: Time) -> Self {
        Self { depends_on_log: true, ..self }.on(partition).keyed_by_state(&[truncated_at.0.cast_signed()])
    }

    /// Adds a name that distinguishes the work item from other items of the same rule.
    pub(crate) fn keyed_by_name(self, name: &str) -> Self {
        self.keyed_by_state(&[fnv1a(name.bytes()).cast_signed()])
    }

    /// Adds `numbers` to the item's identity. When one of them changes, the work counts as a new item with a new
    /// deadline.
    pub fn keyed_by_state(self, numbers: &[i64]) -> Self {
        Self { identity: mix_into_hash(self.identity, numbers), ..self }
    }

    /// Sets the other hosts that the work needs. Faults that delay these hosts also extend the deadline.
    pub(crate) const fn with_peers(self, peers: &'a [&'a Arc<str>]) -> Self {
        Self { peers, ..self }
    }

    /// Lets the item's period begin no earlier than `at`.
    pub fn not_before(self, at: Time) -> Self {
        Self { not_before: self.not_before.max(at), ..self }
    }

    /// Declares that the host's actions after `at` are not visible yet, so only an earlier deadline can be missed.
    pub(crate) fn known_until(self, at: Time) -> Self {
        Self { known_until: self.known_until.min(at), ..self }
    }

    /// If the condition holds, an overdue item is exempted for the reason `why` instead of being a violation.
    pub(crate) fn exempt_if(self, condition: bool, why: Reason) -> Self {
        Self { exemption: self.exemption.or(condition.then_some(why)), ..self }
    }

    /// If the condition holds, an overdue item counts as one exemption and gets a new deadline. This happens at most
    /// [`MAX_POSTPONEMENTS`] times.
    pub(crate) fn postpone_if(self, condition: bool, why: Reason) -> Self {
        Self { postponement_reason: condition.then_some(why), ..self }
    }

    /// If the condition holds, the host has more urgent work of the same kind, which resets the count of postponements.
    pub(crate) const fn with_more_urgent_work_if(self, condition: bool) -> Self {
        Self { has_more_urgent_work: condition, ..self }
    }

    /// Exempts an overdue item if the disk has failed in `directory`, because the broker does not retry this work.
    pub(crate) const fn not_retried_after_error_in(self, directory: &'a str) -> Self {
        Self { unretried_directory: Some(directory), ..self }
    }

    /// Declares that the work is queued behind other work. The item keeps its longest period even if that queue
    /// shrinks.
    pub(crate) const fn queued_behind_other_work(self) -> Self {
        Self { keeps_period: true, ..self }
    }

    pub const fn now(&self) -> Time {
        self.snapshot.at
    }

    /// The latest time at which a timer fires that the host set at `since` for `period`.
    pub(crate) fn timer_end(&self, since: Time, period: Duration) -> Time {
        self.model.clocks.for_host(self.host).deadline(since, period, []).at
    }

    /// How long the host may take for work that has become due, in a cluster with this number of partitions.
    fn work_allowance(&self) -> Duration {
        WORK_ALLOWANCE
            + ALLOWANCE_PER_PARTITION * u32::try_from(self.model.metadata.partition_count()).unwrap_or(u32::MAX)
    }

    /// Whether the deadline has passed for work that was due `period` after `since`.
    ///
    /// Half of the work allowance comes before the period, for setting the timer, and half after it, for the work
    /// itself. Each of the three parts is extended by the faults that delayed the host or its peers.
    pub fn is_overdue(&self, since: Time, period: Duration) -> bool {
        let work = self.work_allowance();
        if since == Time::NEVER || self.known_until <= since + period + work {
            return false;
        }

        let hosts = || self.peers.iter().copied().chain([self.host]).map(|host| self.model.clocks.for_host(host));
        let begins_at = hosts().fold(since, |at, clock| at.max(clock.latest_completion(since, work / 2)));
        let mut due_at = begins_at + period;
        for clock in hosts() {
            if due_at >= self.known_until {
                return false;
            }
            due_at = clock.deadline(begins_at, due_at - begins_at, []).at;
        }

        hosts().all(|clock| clock.latest_completion(due_at, work / 2) < self.known_until)
    }

    fn new_pending_work(&self, period: Duration) -> PendingWork {
        let now = self.snapshot.at;
        let hosts = self.peers.iter().copied().chain([self.host]).cloned().collect();
        let log = if self.depends_on_log { self.partition.cloned() } else { None };
        let due_at = now + period + self.work_allowance();
        PendingWork {
            dependencies: Dependencies { hosts, log },
            state_hash: 0,
            first_seen_at: now,
            last_seen_at: now,
            due_at,
            longest_period: period,
            is_counted: false,
            postponements: 0,
        }
    }

    /// Counts one exemption for the whole time during which no rule checks this process.
    pub(crate) fn count_unchecked_process(&self, why: Reason) {
        let Backlog { items, tally } = &mut *self.backlog.borrow_mut();
        let pending = items.entry(self.identity).or_insert_with(|| self.new_pending_work(Duration::ZERO));
        pending.last_seen_at = self.snapshot.at;
        if !std::mem::replace(&mut pending.is_counted, true) {
            tally.exempt(1, why);
        }
    }

    /// Reports pending work that the host must finish within `period`, and records a violation of `rule` if the work is
    /// overdue. `detail` describes the state that shows the work to be pending.
    #[track_caller]
    pub fn must_finish(&self, period: Duration, rule: &Rule, detail: Arguments<'_>) {
        let now = self.snapshot.at;
        let Backlog { items, tally } = &mut *self.backlog.borrow_mut();
        let pending =
            items.entry(self.keyed_by_name(rule.name).identity).or_insert_with(|| self.new_pending_work(period));
        pending.last_seen_at = now;

        if self.has_more_urgent_work {
            pending.postponements = 0;
        }
        pending.longest_period = pending.longest_period.max(period);
        let period = if self.keeps_period { pending.longest_period } else { period };
        let since = pending.first_seen_at.max(self.not_before);
        if pending.is_counted || !self.is_overdue(since, period) {
            return;
        }

        if let Some(why) = self.postponement_reason
            && pending.postponements < MAX_POSTPONEMENTS
        {
            *pending = PendingWork { postponements: pending.postponements + 1, ..self.new_pending_work(period) };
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
            .at(&MissedDeadline { worker: self, detail });

        let has_failed = self.unretried_directory.is_some_and(|directory| {
            self.model.hosts[self.host].has_failed_operation(directory, pending.first_seen_at)
        });
        tally.count_violation(self.exemption.or(has_failed.then_some(DISK_FAILED)), || violation);
    }
}

/// The line of a failure timeline which says that a host has missed a deadline.
struct MissedDeadline<'a> {
    worker: &'a Worker<'a>,
    detail: Arguments<'a>,
}

impl Event for MissedDeadline<'_> {
    fn story_line(&self) -> StoryLine {
        let Worker { snapshot, host, .. } = self.worker;
        let text = format!("misses a deadline: {}", self.detail);
        StoryLine { id: snapshot.after, at_ns: snapshot.at.0, host: Arc::clone(host), text }
    }

    fn partition(&self) -> Option<TopicPartition> {
        self.worker.partition.cloned()
    }
}
