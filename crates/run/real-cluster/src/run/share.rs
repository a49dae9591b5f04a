//! What one shard of a run has counted and found, and the result of all shards together.

use audit::event::Stamped;
use history::counts::Counts;
use report::conclusion::Course;
use report::measure::{FaultSpan, Window};
use report::played::{PlayedFault, spans};
use report::{CheckOutcome, CheckRow, Excuse, ReachRow, RunResult};
use scenario::{Scenario, Sides};
use serde::{Deserialize, Serialize};

use super::saved::SavedEvent;
use super::seen::Seen;

#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct Share {
    counts: Counts,
    checks: Vec<CheckRow>,
    excused: Vec<Excuse>,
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
        Self {
            counts,
            checks: result.checks.clone(),
            excused: result.excused.clone(),
            misses,
            windows: course.windows.to_vec(),
            faults: spans(course.faults),
            sides: course.faults.iter().map(|fault| fault.sides.clone()).collect(),
            events: course.milestones.iter().filter_map(|it| Some((it.at_ns, SavedEvent::of(it)?))).collect(),
            controller_lost: course.faults.iter().map(|fault| fault.hit_controller).collect(),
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
        for excuse in self.excused {
            match result.excused.iter_mut().find(|own| own.slug == excuse.slug && own.why == excuse.why) {
                Some(own) => own.items += excuse.items,
                None => result.excused.push(excuse),
            }
        }
        let mut seen = Seen::default();
        self.events.sort_by_key(|(at_ns, _)| *at_ns);
        self.events.into_iter().for_each(|(at_ns, event)| event.replay(at_ns, &mut seen));
        // The stored form has a list for each field of the faults.
        let mut faults = Vec::new();
        for ((span, sides), hit_controller) in self.faults.into_iter().zip(self.sides).zip(self.controller_lost) {
            faults.push(PlayedFault { span, sides, hit_controller });
        }
        let course = Course {
            scenario: plan,
            setup: &seen.setup(plan),
            windows: &self.windows,
            faults: &faults,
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
