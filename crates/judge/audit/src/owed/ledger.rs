//! The open debts. A debt is something undone that each survey shows again; it is a breach once its time is over.

use std::cell::RefCell;
use std::collections::BTreeMap;
use std::fmt::Arguments;
use std::sync::Arc;
use std::time::Duration;

use check::{Event, Reason, StoryLine, Tally, Violation};
use history::Seconds;
use protocol::TopicPartition;
use protocol::hash::{fnv1a, mix64};
use protocol::run_time::Time;

use crate::owed::model::cluster::Cluster;
use crate::survey::Survey;

/// How long a host that nothing hinders may work on what has become due.
pub const WORK: Duration = Duration::from_millis(500);

/// That time is so much longer for each partition of the cluster, since all may become due together.
pub const WORK_EACH: Duration = Duration::from_millis(2);

const FORKED: Reason = Reason::unjudged("the nodes have not applied one sound metadata log");

struct Debt {
    /// The first and the last survey that have shown it.
    since: Time,
    seen_at: Time,
    is_counted: bool,
}

#[derive(Default)]
pub struct Ledger {
    /// By a hash of the host, the rule, the subject and its state.
    debts: BTreeMap<u64, Debt>,
    pub tally: Tally,
}

impl Ledger {
    /// Closes the debts that this survey has not shown.
    pub fn close_all_but_of(&mut self, survey: &Survey) {
        let tally = &mut self.tally;
        self.debts.retain(|_, debt| {
            let is_open = debt.seen_at == survey.at;
            tally.judged += u64::from(!is_open && !debt.is_counted);
            is_open
        });
    }
}

/// A host in one survey. It knows what a debt is about, so a rule gives only its claim, its period and its figures.
#[derive(Clone, Copy)]
pub struct Debtor<'a> {
    ledger: &'a RefCell<Ledger>,
    cluster: &'a Cluster,
    survey: &'a Survey,
    host: &'a Arc<str>,
    partition: Option<&'a TopicPartition>,
    /// The hosts without which it cannot pay.
    peers: &'a [&'a Arc<str>],
    identity: u64,
    not_before: Time,
    /// Until when its conduct is known.
    known_until: Time,
    unknown: Option<Reason>,
}

impl<'a> Debtor<'a> {
    pub fn new(ledger: &'a RefCell<Ledger>, cluster: &'a Cluster, survey: &'a Survey, host: &'a Arc<str>) -> Self {
        Self {
            ledger,
            cluster,
            survey,
            host,
            partition: None,
            peers: &[],
            identity: fnv1a(host.bytes()),
            not_before: Time::ZERO,
            known_until: survey.at,
            unknown: cluster.metadata.is_unknown.then_some(FORKED),
        }
    }

    pub fn on(self, partition: &'a TopicPartition) -> Self {
        Self { partition: Some(partition), ..self }.named(&partition.topic).in_state(&[partition.partition.into()])
    }

    /// Tells the debt from others of its rule.
    pub fn named(self, name: &str) -> Self {
        self.in_state(&[fnv1a(name.bytes()).cast_signed()])
    }

    /// When one of these numbers changes, the debt ends, and another one may begin.
    pub fn in_state(self, numbers: &[i64]) -> Self {
        let identity = numbers.iter().fold(self.identity, |hash, number| mix64(hash ^ number.cast_unsigned()));
        Self { identity, ..self }
    }

    /// The stopwatches of these hosts count, too.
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

    /// If the condition holds, a debt whose time is over is counted for this reason, and is no breach.
    pub fn unless(self, condition: bool, why: Reason) -> Self {
        Self { unknown: self.unknown.or(condition.then_some(why)), ..self }
    }

    pub const fn now(&self) -> Time {
        self.survey.at
    }

    /// When a timer of the host has run for so long.
    pub fn after(&self, since: Time, period: Duration) -> Time {
        self.cluster.stopwatches.of(self.host).deadline(since, period, []).at
    }

    /// Whether the period is over. The host may have to work before its timer begins, and after it has ended.
    pub fn is_over(&self, since: Time, period: Duration) -> bool {
        let partitions = u32::try_from(self.cluster.metadata.partition_count()).unwrap_or(u32::MAX);
        let work = WORK + WORK_EACH * partitions;
        if since == Time::NEVER || self.known_until <= since + period + work {
            return false;
        }
        let hosts = || self.peers.iter().copied().chain([self.host]).map(|host| self.cluster.stopwatches.of(host));
        let begins_at = hosts().fold(since, |at, stopwatch| at.max(stopwatch.done_by(since, work / 2)));
        let mut due_at = begins_at + period;
        for stopwatch in hosts() {
            if due_at >= self.known_until {
                return false;
            }
            due_at = stopwatch.deadline(begins_at, due_at - begins_at, []).at;
        }
        hosts().all(|stopwatch| stopwatch.done_by(due_at, work / 2) < self.known_until)
    }

    /// Notes something undone, which the host may leave so for `period`. `detail` has the figures that show it.
    #[track_caller]
    pub fn owes(&self, period: Duration, claim: &'static str, detail: Arguments<'_>) {
        let now = self.survey.at;
        let Ledger { debts, tally } = &mut *self.ledger.borrow_mut();
        let debt =
            debts.entry(self.named(claim).identity).or_insert(Debt { since: now, seen_at: now, is_counted: false });
        debt.seen_at = now;
        let since = debt.since.max(self.not_before);
        if debt.is_counted || !self.is_over(since, period) {
            return;
        }
        debt.is_counted = true;
        let mut violation = Violation::new(claim);
        violation.evidence.extend(self.partition.map(|partition| ("partition", partition.to_string())));
        let violation = violation
            .with("undone", detail.to_string())
            .with(
                "due",
                format!("on {} at {}, and still at {}", self.host, Seconds((since + period).0), Seconds(now.0)),
            )
            .at(&Undone { debtor: self, detail });
        tally.count_breach(self.unknown, || violation);
    }
}

/// The step of a host that should have acted by now.
struct Undone<'a> {
    debtor: &'a Debtor<'a>,
    detail: Arguments<'a>,
}

impl Event for Undone<'_> {
    fn story_line(&self) -> StoryLine {
        let Debtor { survey, host, .. } = self.debtor;
        let text = format!("has not acted: {}", self.detail);
        StoryLine { id: survey.after, at_ns: survey.at.0, host: Arc::clone(host), text }
    }

    fn partition(&self) -> Option<TopicPartition> {
        self.debtor.partition.cloned()
    }
}
