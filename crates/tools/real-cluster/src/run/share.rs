//! What one shard of a run has counted and found, and the result of all shards together.

use std::collections::BTreeMap;

use cluster_checks::event::Stamped;
use collections::StableSort;
use history::counts::Counts;
use history::exchanges::Exchanges;
use protocol::run_time::Time;
use report::conclusion::{RunTimeline, TargetMeasurements, conclude_counted};
use report::measure::{FaultSpan, Window};
use report::played::{MissedFault, PlayedFault, spans};
use report::{CheckOutcome, CheckRow, Exemption, NotChecked, ReachRow, RunFindings, RunIdentity, RunResult};
use scenario::{Scenario, Sides};
use serde::{Deserialize, Serialize};

use super::cluster_view::ClusterView;
use super::saved::SavedEvent;

#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct Share {
    counts: Counts,
    #[serde(deserialize_with = "super::old_shards::read_checks")]
    checks: Vec<CheckRow>,
    excused: Vec<Exemption>,
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    by_design: Vec<Exemption>,
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    not_judged: Vec<NotChecked>,
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    reasons: BTreeMap<String, String>,
    #[serde(rename = "misses")]
    inconclusive_reasons: Vec<String>,
    windows: Vec<Window>,
    faults: Vec<FaultSpan>,
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    missed_faults: Vec<MissedFault>,
    sides: Vec<Option<Sides>>,
    events: Vec<(u64, SavedEvent)>,
    controller_lost: Vec<bool>,
    reached: Vec<ReachRow>,
    end_ns: u64,
    /// `None` if an earlier build has written a shard.
    exchanges: Option<Exchanges>,
    /// How many shards were added to this one.
    #[serde(skip)]
    added: i32,
}

impl Share {
    pub(super) fn of(result: &RunResult, course: &RunTimeline<'_>, counts: Counts) -> Self {
        Self {
            counts,
            checks: result.findings.checks.clone(),
            excused: result.findings.exempted.clone(),
            by_design: result.findings.by_design.clone(),
            not_judged: result.findings.not_checked.clone(),
            reasons: result.findings.reasons.clone(),
            inconclusive_reasons: result.findings.obstacles.clone(),
            windows: course.windows.to_vec(),
            faults: spans(course.faults),
            missed_faults: course.missed_faults.to_vec(),
            sides: course.faults.iter().map(|fault| fault.sides.clone()).collect(),
            events: course.milestones.iter().filter_map(|it| Some((it.at_ns, SavedEvent::of(it)?))).collect(),
            controller_lost: course.faults.iter().map(|fault| fault.hit_controller).collect(),
            reached: result.findings.reached.clone(),
            end_ns: course.end_ns,
            exchanges: result.measurements.counters.exchanges.clone(),
            added: 0,
        }
    }

    /// Adds another shard. The clock and the faults stay those of this one.
    pub fn add(&mut self, other: Self) {
        let own_clock = |at: Time| Time((at.0 + self.counts.origin_ns).saturating_sub(other.counts.origin_ns));
        self.added += 1;
        for (at_ns, mut event) in other.events {
            match &mut event {
                SavedEvent::Partition { .. } => {}
                SavedEvent::Group { shard, .. } => *shard = self.added,
                _ => continue,
            }
            self.events.push((own_clock(Time(at_ns)).0, event));
        }
        match (&mut self.exchanges, &other.exchanges) {
            (Some(own), Some(others)) => {
                for (load, exchanges) in others {
                    own.entry(load.clone()).or_default().add(exchanges, &own_clock);
                }
            }
            _ => self.exchanges = None,
        }
        self.counts.add(&other.counts);
        self.excused.extend(other.excused);
        self.by_design.extend(other.by_design);
        self.not_judged.extend(other.not_judged);
        self.reasons.extend(other.reasons);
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

    /// Measures and checks the whole plan. `inconclusive_reasons` are added to those of the shards.
    /// Also returns what the shards saw of the cluster.
    pub fn conclude(
        mut self,
        plan: &Scenario,
        identity: RunIdentity,
        inconclusive_reasons: Vec<String>,
    ) -> (RunResult, Vec<Stamped>) {
        let mut measured = TargetMeasurements::default();
        measured.counters.virtual_ns = self.end_ns;
        measured.counters.exchanges = self.exchanges;

        let mut found = RunFindings {
            checks: self.checks,
            reasons: self.reasons,
            reached: self.reached,
            obstacles: [inconclusive_reasons, self.inconclusive_reasons].concat(),
            ..RunFindings::default()
        };
        for exemption in self.excused {
            exemption.add_to(&mut found.exempted);
        }
        for row in self.by_design {
            row.add_to(&mut found.by_design);
        }
        for row in self.not_judged {
            row.add_to(&mut found.not_checked);
        }

        let mut view = ClusterView::default();
        self.events.stable_sort_by_key(|(at_ns, _)| *at_ns);
        for (at_ns, event) in self.events {
            event.replay(Time(at_ns), &mut view);
        }
        // The stored form has a list for each field of the faults.
        let mut faults = Vec::new();
        for ((span, sides), hit_controller) in self.faults.into_iter().zip(self.sides).zip(self.controller_lost) {
            faults.push(PlayedFault { span, sides, hit_controller });
        }
        let course = RunTimeline {
            scenario: plan,
            setup: &view.setup(plan),
            windows: &self.windows,
            faults: &faults,
            fault_lines: &plan.faults,
            missed_faults: &self.missed_faults,
            active_controllers: &view.active_controllers,
            elections: &view.elections,
            candidacies: &[],
            milestones: &view.milestones,
            gauges: view.gauges.over_time(),
            end_ns: self.end_ns,
        };
        (conclude_counted(&course, identity, measured, found, &self.counts), view.milestones)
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

#[cfg(test)]
mod tests {
    use history::counts::ReaderCounts;
    use history::exchanges::Trouble;
    use protocol::run_time::SECOND;
    use report::Build;

    use super::*;

    const PLAN: &str = r#"schema = 2
name = "shared"
about = "A group."
cluster.brokers = 1
topics.t = { partitions = 2 }
load.w = { produce = "t", rate = "10/s" }
load.r = { consume = "t", group = "g" }
timeline.phases = [{ name = "work", for = "9s" }]
expect = {}"#;

    /// Its group rebalances for 2 s, and its writer loses a connection when that begins.
    fn shard(origin_ns: u64, after_ns: u64) -> Share {
        let began_ns = origin_ns + after_ns;
        let end_ns = origin_ns + 9 * SECOND;
        let group = |is_stable| SavedEvent::Group { name: "g".into(), is_stable, generation: 1, members: 1, shard: 0 };
        let reader = ReaderCounts { name: "g".to_owned(), is_group: true, ..ReaderCounts::default() };
        let mut counts = Counts { origin_ns, end_ns: 9 * SECOND, ..Counts::default() };
        counts.readers.push(reader);
        counts.loads.push(Default::default());
        let mut exchanges = Exchanges::new();
        exchanges.entry("w".to_owned()).or_default().troubled(None, Time(began_ns), Trouble::ConnectionLost);
        Share {
            missed_faults: Vec::new(),
            counts,
            checks: Vec::new(),
            excused: Vec::new(),
            by_design: Vec::new(),
            not_judged: Vec::new(),
            reasons: BTreeMap::new(),
            inconclusive_reasons: Vec::new(),
            windows: vec![
                Window::setup(origin_ns),
                Window { name: "work".to_owned(), start_ns: origin_ns, end_ns, measured: true },
            ],
            faults: Vec::new(),
            sides: Vec::new(),
            events: vec![(began_ns, group(false)), (began_ns + 2 * SECOND, group(true))],
            controller_lost: Vec::new(),
            reached: Vec::new(),
            end_ns,
            exchanges: Some(exchanges),
            added: 0,
        }
    }

    fn merged(second: Share) -> RunResult {
        let plan = scenario::good(PLAN);
        let identity = RunIdentity::new(&plan, "", &[], 1, &Build::default());
        let mut sum = shard(SECOND, 0);
        sum.add(second);
        sum.conclude(&plan, identity, Vec::new()).0
    }

    #[test]
    fn the_rebalances_and_errors_of_all_shards_count_on_the_clock_of_the_first() {
        let result = merged(shard(5 * SECOND, SECOND));
        let rebalances = result.measurements.measured.groups[0].rebalances.iter();
        let seconds: Vec<_> = rebalances.map(|it| it.start_ns / SECOND..it.end_ns / SECOND).collect();
        assert_eq!(seconds, [1..3, 2..4]);
        let lost = &result.measurements.counters.exchanges.as_ref().unwrap()["w"].errors[0];
        assert_eq!([lost.times, lost.first_ns, lost.last_ns], [2, SECOND, 2 * SECOND]);
    }

    #[test]
    fn a_sum_is_absent_if_a_shard_has_not_recorded_its_part() {
        assert_eq!(merged(Share { exchanges: None, ..shard(SECOND, 0) }).measurements.counters.exchanges, None);
    }
}
