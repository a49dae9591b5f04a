//! What C-GRP-LIVE reads in the events: rebalances end.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::time::Duration;

use check::{Excused, Judgement, Tally, Violation};
use history::{Seconds, Setup};
use protocol::run_time::{Time, nanos};
use protocol::{Monotonic, Str, TopicPartition};
use runtime::{CoordinatorStep, Fact, Observation};

use crate::checker::Checker;
use crate::event::{Stamped, StampedFact};
use crate::groups::witness::Shared;
use crate::run_end::RunEnd;

/// A coordinator that takes a step has handled the timeouts that were due so long before its last one.
const HANDLED: Duration = Duration::from_millis(100);

/// A state of a rebalance.
struct Waiting {
    since: Stamped,
    partition: TopicPartition,
    /// When the timeouts end by the coordinator's clock, counted from its first step in this state.
    due_at: Option<Monotonic>,
    /// That clock at its first step after that.
    overdue_at: Option<Monotonic>,
    /// Whether it has gone on working after that.
    was_running: bool,
}

/// C-GRP-LIVE: a coordinator waits for the members of a group no longer than their timeouts allow. A fault may hold
/// the coordinator itself up, or its clock.
pub struct RebalanceEnds {
    /// The longest time that a group may spend in one state of a rebalance.
    most: Duration,
    /// Faults that act now.
    faults: BTreeSet<String>,
    /// When the last fault ended; `Time::NEVER` while one acts.
    calm_since: Time,
    /// By the coordinator's host and the group.
    open: BTreeMap<(Arc<str>, Str), Waiting>,
    witness: Shared,
    tally: Tally,
}

impl RebalanceEnds {
    pub fn new(setup: &Setup, witness: &Shared) -> Self {
        Self {
            most: Duration::from_nanos(setup.rebalance_ns),
            faults: BTreeSet::new(),
            calm_since: Time::ZERO,
            open: BTreeMap::new(),
            witness: witness.clone(),
            tally: Tally::default(),
        }
    }

    fn left(&mut self, waiting: &Waiting, at: Time) {
        let took = at - waiting.since.at();
        if took <= self.most {
            self.tally.judged += 1;
            return;
        }
        let was_held_up = waiting.since.at() < self.calm_since && !waiting.was_running;
        self.tally.count_breach(was_held_up.then_some("a fault held the coordinator up"), || {
            Violation::new("a group waited too long for its members")
                .with("took", format!("{}, the timeouts allow {}", Seconds(nanos(took)), Seconds(nanos(self.most))))
                .at(&waiting.since)
        });
    }

    /// Coordinators end, and the next ones begin anew.
    fn end(&mut self, at: Time, ends: impl Fn(&str, &Waiting) -> bool) {
        for (key, waiting) in std::mem::take(&mut self.open) {
            if ends(&key.0, &waiting) {
                self.left(&waiting, at);
            } else {
                self.open.insert(key, waiting);
            }
        }
    }
}

impl Checker for RebalanceEnds {
    fn id(&self) -> &'static str {
        "C-GRP-LIVE"
    }

    fn observe(&mut self, event: &Stamped) {
        match &event.what {
            Observation::FaultBegan { label, .. } => {
                self.faults.insert(label.clone());
                self.calm_since = Time::NEVER;
            }
            Observation::FaultEnded { label } => {
                self.faults.remove(label);
                if self.faults.is_empty() {
                    self.calm_since = event.at();
                }
            }
            Observation::GroupState { partition, group, state, .. } => {
                let key = (Arc::clone(&event.host), group.clone());
                if let Some(waiting) = self.open.remove(&key) {
                    self.left(&waiting, event.at());
                }
                if matches!(*state, "PreparingRebalance" | "CompletingRebalance") {
                    let since = event.clone();
                    let partition = partition.clone();
                    self.open
                        .insert(key, Waiting { since, partition, due_at: None, overdue_at: None, was_running: false });
                }
            }
            Observation::ProcessEnded { .. } => self.end(event.at(), |_, it| it.since.node == event.node),
            _ => {}
        }
    }

    fn observe_fact(&mut self, fact: &StampedFact) {
        let Fact::Coordinator { partition, now, step } = &fact.what else { return };
        let is_own = |host: &str, waiting: &Waiting| *host == *fact.host && waiting.partition == *partition;
        if matches!(step, CoordinatorStep::Refused(_) | CoordinatorStep::Ended) {
            return self.end(fact.at(), is_own);
        }
        let now = now.mono;
        for (_, waiting) in self.open.iter_mut().filter(|((host, _), waiting)| is_own(host, waiting)) {
            if now > *waiting.due_at.get_or_insert(now + self.most) {
                waiting.was_running = now >= *waiting.overdue_at.get_or_insert(now) + HANDLED;
            }
        }
    }

    fn breach(&self) -> Option<Violation> {
        self.tally.first()
    }

    fn finish(&mut self, run: &RunEnd) -> Judgement {
        self.end(Time(run.groups_ended_ns), |_, _| true);
        check::groups::members::judge(&self.witness.run(run), &mut self.tally)
    }

    fn excused(&self) -> Excused {
        self.tally.excused.clone()
    }
}
