//! What one shard of a run has counted and found, and the result of all shards together.

use audit::event::Stamped;
use history::counts::Counts;
use protocol::run_time::Time;
use report::conclusion::Course;
use report::measure::{FaultSpan, Window};
use report::played::{PlayedFault, spans};
use report::{CheckOutcome, CheckRow, Excuse, ReachRow, RunResult};
use scenario::{Scenario, Sides};
use serde::{Deserialize, Serialize};

use super::cluster_view::ClusterView;
use super::saved::SavedEvent;

#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct Share {
    counts: Counts,
    checks: Vec<CheckRow>,
    excused: Vec<Excuse>,
    #[serde(rename = "misses")]
    inconclusive_reasons: Vec<String>,
    windows: Vec<Window>,
    faults: Vec<FaultSpan>,
    sides: Vec<Option<Sides>>,
    events: Vec<(u64, SavedEvent)>,
    controller_lost: Vec<bool>,
    reached: Vec<ReachRow>,
    end_ns: u64,
}

impl Share {
    pub(super) fn of(
        result: &RunResult,
        course: &Course<'_>,
        counts: Counts,
        inconclusive_reasons: Vec<String>,
    ) -> Self {
        Self {
            counts,
            checks: result.checks.clone(),
            excused: result.excused.clone(),
            inconclusive_reasons,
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
        for (at_ns, event) in other.events {
            if matches!(event, SavedEvent::Partition { .. }) {
                let on_own_clock = (at_ns + self.counts.origin_ns).saturating_sub(other.counts.origin_ns);
                self.events.push((on_own_clock, event));
            }
        }
        self.counts.add(&other.counts);
        self.excused.extend(other.excused);
        let mut new_reasons = other.inconclusive_reasons;
        new_reasons.retain(|reason| !self.inconclusive_reasons.contains(reason));
        self.inconclusive_reasons.extend(new_reasons);
        for row in other.checks {
            match self.checks.iter_mut().find(|own| own.id == row.id) {
                Some(own) => add_outcome(&mut own.outcome, row.outcome),
                None => self.checks.push(row),
            }
        }
    }

    /// Measures and judges the whole plan. `inconclusive_reasons` are added to those of the shards.
    /// Returns what the shards saw.
    pub fn conclude(
        mut self,
        plan: &Scenario,
        result: &mut RunResult,
        inconclusive_reasons: Vec<String>,
    ) -> Vec<Stamped> {
        result.checks = self.checks;
        result.reached = self.reached;
        result.virtual_ns = self.end_ns;
        for excuse in self.excused {
            match result.excused.iter_mut().find(|own| own.slug == excuse.slug && own.why == excuse.why) {
                Some(own) => own.items += excuse.items,
                None => result.excused.push(excuse),
            }
        }
        let mut view = ClusterView::default();
        self.events.sort_by_key(|(at_ns, _)| *at_ns);
        for (at_ns, event) in self.events {
            event.replay(Time(at_ns), &mut view);
        }
        // The stored form has a list for each field of the faults.
        let mut faults = Vec::new();
        for ((span, sides), hit_controller) in self.faults.into_iter().zip(self.sides).zip(self.controller_lost) {
            faults.push(PlayedFault { span, sides, hit_controller });
        }
        let course = Course {
            scenario: plan,
            setup: &view.setup(plan),
            windows: &self.windows,
            faults: &faults,
            active_controllers: &view.active_controllers,
            elections: &view.elections,
            candidacies: &[],
            milestones: &view.milestones,
            gauges: view.gauges.over_time(),
            end_ns: self.end_ns,
        };
        course.conclude_counted(result, &self.counts, [inconclusive_reasons, self.inconclusive_reasons].concat());
        view.milestones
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
