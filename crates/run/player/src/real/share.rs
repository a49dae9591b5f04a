//! What one shard of a run has counted and found, and the result of all shards together.

use audit::event::Stamped;
use history::counts::Counts;
use report::conclusion::Course;
use report::measure::{FaultSpan, Window};
use report::{CheckOutcome, CheckRow, ReachRow, RunResult};
use scenario::{Scenario, Sides};
use serde::{Deserialize, Serialize};

use super::saved::SavedEvent;
use super::seen::Seen;

#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct Share {
    counts: Counts,
    checks: Vec<CheckRow>,
    /// The slug of a check, the number of items, and the reason.
    excused: Vec<(String, u64, String)>,
    misses: Vec<String>,
    windows: Vec<Window>,
    faults: Vec<FaultSpan>,
    sides: Vec<Option<Sides>>,
    events: Vec<(u64, SavedEvent)>,
    controller_lost: Vec<bool>,
    reached: Vec<ReachRow>,
    end_ns: u64,
}

impl Share {
    pub(super) fn of(result: &RunResult, course: &Course<'_>, counts: Counts, misses: Vec<String>) -> Self {
        let excused =
            result.usage.excused.iter().map(|(slug, items, why)| ((*slug).to_owned(), *items, (*why).to_owned()));
        Self {
            counts,
            checks: result.checks.clone(),
            excused: excused.collect(),
            misses,
            windows: course.windows.to_vec(),
            faults: course.faults.to_vec(),
            sides: course.sides.to_vec(),
            events: course.milestones.iter().filter_map(|it| Some((it.at_ns, SavedEvent::of(it)?))).collect(),
            controller_lost: course.controller_lost.to_vec(),
            reached: result.reached.clone(),
            end_ns: course.end_ns,
        }
    }

    /// Adds another shard. The clock, the faults and the rebalances stay those of this one.
    pub fn add(&mut self, other: Self) {
        let on_own_clock = |at_ns: u64| (at_ns + self.counts.origin_ns).saturating_sub(other.counts.origin_ns);
        let of_partitions = other.events.into_iter().filter(|(_, event)| matches!(event, SavedEvent::Partition { .. }));
        self.events.extend(of_partitions.map(|(at_ns, event)| (on_own_clock(at_ns), event)));
        self.counts.add(&other.counts);
        self.excused.extend(other.excused);
        self.misses.extend(other.misses.into_iter().filter(|miss| !self.misses.contains(miss)).collect::<Vec<_>>());
        for row in other.checks {
            match self.checks.iter_mut().find(|own| own.id == row.id) {
                Some(own) => add_outcome(&mut own.outcome, row.outcome),
                None => self.checks.push(row),
            }
        }
    }

    /// Measures and judges the whole plan. `misses` make the result inconclusive. Returns what the shards saw.
    pub fn conclude(mut self, plan: &Scenario, result: &mut RunResult, misses: Vec<String>) -> Vec<Stamped> {
        result.checks = self.checks;
        result.reached = self.reached;
        result.virtual_ns = self.end_ns;
        for (slug, items, why) in self.excused {
            match result.usage.excused.iter_mut().find(|own| own.0 == slug && own.2 == why) {
                Some(own) => own.1 += items,
                // A result has the texts of the checks, which last as long as the program.
                None => result.usage.excused.push((slug.leak(), items, why.leak())),
            }
        }
        let mut seen = Seen::default();
        self.events.sort_by_key(|(at_ns, _)| *at_ns);
        self.events.into_iter().for_each(|(at_ns, event)| event.replay(at_ns, &mut seen));
        let course = Course {
            scenario: plan,
            setup: &seen.setup(plan),
            windows: &self.windows,
            faults: &self.faults,
            sides: &self.sides,
            controller_lost: &self.controller_lost,
            active_controllers: &seen.active_controllers,
            elections: &seen.elections,
            candidacies: &[],
            milestones: &seen.milestones,
            gauges: seen.gauges.over_time(),
            end_ns: self.end_ns,
        };
        course.conclude_counted(result, &self.counts, [misses, self.misses].concat());
        seen.milestones
    }
}

fn add_outcome(own: &mut CheckOutcome, other: CheckOutcome) {
    match (own, other) {
        (CheckOutcome::Violated(own), CheckOutcome::Violated(other)) => own.count += other.count,
        (CheckOutcome::Held { judged, .. }, CheckOutcome::Held { judged: more, .. }) => *judged += more,
        (CheckOutcome::Violated(_), _) => {}
        (own, other @ (CheckOutcome::Violated(_) | CheckOutcome::Held { .. })) => *own = other,
        _ => {}
    }
}
