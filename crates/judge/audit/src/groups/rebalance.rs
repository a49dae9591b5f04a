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
    /// The coordinator's clock at its first step in this state.
    began_at: Option<Monotonic>,
    /// That clock at its first step after the end of the timeouts.
    overdue_at: Option<Monotonic>,
    /// Whether it has gone on working after that.
    was_running: bool,
}

/// C-GRP-LIVE: a coordinator waits for the members of a group no longer than their timeouts allow. A fault may hold
/// the coordinator itself up, or its clock.
pub struct RebalanceEnds {
    /// The longest time that a group of loads may spend in one state of a rebalance.
    of_loads: Duration,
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
            of_loads: Duration::from_nanos(setup.rebalance_ns),
            faults: BTreeSet::new(),
            calm_since: Time::ZERO,
            open: BTreeMap::new(),
            witness: witness.clone(),
            tally: Tally::default(),
        }
    }

    fn left(&mut self, group: &Str, waiting: &Waiting, at: Time) {
        let took = at - waiting.since.at();
        let most = longest_wait(&self.witness, group, self.of_loads);
        if took <= most {
            self.tally.judged += 1;
            return;
        }
        let was_held_up = waiting.since.at() < self.calm_since && !waiting.was_running;
        self.tally.count_breach(was_held_up.then_some("a fault held the coordinator up"), || {
            Violation::new("a group waited too long for its members")
                .with("took", format!("{}, the timeouts allow {}", Seconds(nanos(took)), Seconds(nanos(most))))
                .at(&waiting.since)
        });
    }

    /// Coordinators end, and the next ones begin anew.
    fn end(&mut self, at: Time, ends: impl Fn(&str, &Waiting) -> bool) {
        for (key, waiting) in std::mem::take(&mut self.open) {
            if ends(&key.0, &waiting) {
                self.left(&key.1, &waiting, at);
            } else {
                self.open.insert(key, waiting);
            }
        }
    }
}

/// The longest time that a group may spend in one state, by the timeouts that its members have sent. Those of a user's
/// program may be longer than those of the loads. Static members that are away may hold it up twice.
fn longest_wait(witness: &Shared, group: &Str, of_loads: Duration) -> Duration {
    let asked = witness.lock().join_timeouts(group);
    of_loads.max(2 * asked.rebalance + asked.session)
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
                    self.left(group, &waiting, event.at());
                }
                if matches!(*state, "PreparingRebalance" | "CompletingRebalance") {
                    let since = event.clone();
                    let partition = partition.clone();
                    self.open.insert(
                        key,
                        Waiting { since, partition, began_at: None, overdue_at: None, was_running: false },
                    );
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
        for ((_, group), waiting) in self.open.iter_mut().filter(|((host, _), waiting)| is_own(host, waiting)) {
            if now > *waiting.began_at.get_or_insert(now) + longest_wait(&self.witness, group, self.of_loads) {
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
