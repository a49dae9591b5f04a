//! Runs the points of the standard report at rates that can be sustained, and marks the points where that is in doubt.
//!
//! A short run can measure how fast buffers fill: the leaders' logs ahead of their followers and consumers, and the
//! page cache. So a run counts only if no such backlog grows.

use collections::SortedMap;
use report::measure::bottleneck::Resource;
use scenario::{Scenario, Work};
use seed_search::child::ChildRun;

use super::rate_search::{Outcome, RateSearch, Stage};
use super::sections::{Section, show_digits};
use crate::grid::model::{GridPoint, Run, Status};
use crate::grid::plan::{Plan, Setup};
use crate::grid::runner;
use crate::shared::error::CommandError;
use crate::shared::load::load;
use crate::shared::terminal::Terminal;

/// A run at a fixed rate keeps up if this share of its records gets through. The backlog varies a little at any rate.
const MIN_SHARE: f64 = 0.98;
/// The same at full speed, where batches are larger and the backlog varies more.
const MIN_SHARE_AT_FULL_SPEED: f64 = 0.95;

/// The share of a run's acknowledged records that were written to disk and consumed without falling behind.
fn delivered_share(run: &Run) -> f64 {
    let consumed = run.details.consumed_share.unwrap_or(1.0).min(1.0);
    match &run.details.bottleneck {
        // A disk's utilization includes the write-back that the page cache has deferred.
        Some(it) if it.resource == Resource::Disk => consumed.min(1e4 / it.utilization_bp.max(1) as f64),
        _ => consumed,
    }
}

fn value_of(run: &Run, metric: &str) -> f64 {
    run.amount(metric).map_or(0.0, |amount| amount.value)
}

/// At a fixed rate, every seed must keep up with the offered records.
fn outcome_at_fixed_rate(runs: &[Run]) -> Outcome {
    let share = |run: &Run| delivered_share(run) * value_of(run, "throughput") / value_of(run, "offered").max(1e-9);
    let share = runs.iter().map(share).fold(f64::INFINITY, f64::min);
    if share < MIN_SHARE { Outcome::FellBehind { share } } else { Outcome::KeptUp }
}

/// At full speed, producers wait for the cluster, so only a backlog behind the acknowledgements can grow.
fn outcome_at_full_speed(runs: &[Run]) -> Outcome {
    let share = runs.iter().map(delivered_share).sum::<f64>() / runs.len() as f64;
    if share < MIN_SHARE_AT_FULL_SPEED { Outcome::FellBehind { share } } else { Outcome::KeptUp }
}

/// Why the runs of a point do not show that their throughput can be sustained.
fn find_doubt(point: &GridPoint, scenario: &Scenario) -> Option<String> {
    // A ramp ends in overload, and its capacity depends only on the acknowledgements and the disks.
    let is_ramp = point.spread("capacity").is_some();
    for load in &scenario.loads {
        let Work::Produce(produce) = &load.work else { continue };
        let topic = &produce.topic.value;
        let is_replicated = scenario.topic(topic).is_some_and(|topic| topic.replicas.value > 1);
        let is_followed = !is_ramp && scenario.loads.iter().any(|load| load.consumes(topic));
        if !is_followed && (produce.acks == 0 || produce.acks == 1 && is_replicated) {
            let witness = if is_ramp { "a ramp does not check" } else { "no consumer shows" };
            return Some(format!("with acks={}, {witness} that the brokers keep up", produce.acks));
        }
    }

    let outcome = if point.is_unthrottled { outcome_at_full_speed } else { outcome_at_fixed_rate };
    match outcome(&point.runs) {
        Outcome::FellBehind { share } if !is_ramp => {
            Some(format!("only {:.0} % of the records got through in time", (share * 100.0).floor()))
        }
        _ => None,
    }
}

/// Marks the points of a finished plan whose throughput is not shown to be sustainable.
pub(crate) fn mark_doubts(plan: &mut Plan) -> Result<(), CommandError> {
    for (point, child) in plan.grid.points.iter_mut().zip(&plan.children) {
        if point.status() < Status::Invalid {
            point.doubt = find_doubt(point, &load(&child.file, &child.sets)?.scenario);
        }
    }
    Ok(())
}

/// The jobs that run a point at a fixed rate instead of at full speed.
pub(crate) fn jobs_at_rate(
    plan: &Plan,
    index: usize,
    rate: &str,
    seeds: &[u64],
) -> Result<Vec<(usize, ChildRun)>, CommandError> {
    let mut child = plan.children[index].clone();
    child.sets.extend(Section::Rate.sets(&load(&child.file, &child.sets)?.scenario, &[rate]));
    Ok(jobs_of(&child, index, seeds))
}

fn jobs_of(child: &ChildRun, index: usize, seeds: &[u64]) -> Vec<(usize, ChildRun)> {
    seeds.iter().map(|&seed| (index, ChildRun { seed, ..child.clone() })).collect()
}

/// The search of one point.
struct PointSearch {
    index: usize,
    /// The point's resolved scenario.
    scenario: String,
    search: RateSearch,
    /// The first seed's run at full speed.
    first: Run,
    /// The point with its latest runs.
    point: GridPoint,
}

impl PointSearch {
    fn begin(index: usize, scenario: String, first: Run, planned: &GridPoint) -> Self {
        let runs = vec![first.clone()];
        let throughput = value_of(&first, "throughput");
        let mut search = RateSearch::after_full_speed(throughput, outcome_at_full_speed(&runs));
        if first.status >= Status::Invalid || throughput <= 0.0 {
            search.stage = Stage::Done;
        }
        Self { index, scenario, search, first, point: GridPoint { runs, ..planned.clone() } }
    }

    fn jobs(&self, plan: &Plan, seeds: &[u64]) -> Result<Vec<(usize, ChildRun)>, CommandError> {
        let rate = show_digits(self.search.rate, 3);
        match self.search.stage {
            Stage::Probe => jobs_at_rate(plan, self.index, &rate, &seeds[..1]),
            Stage::Confirm => jobs_at_rate(plan, self.index, &rate, seeds),
            Stage::FullSpeed => Ok(jobs_of(&plan.children[self.index], self.index, &seeds[1..])),
            Stage::Done => Ok(Vec::new()),
        }
    }

    fn advance(&mut self, mut runs: Vec<Run>) {
        self.point.is_unthrottled = self.search.stage == Stage::FullSpeed;
        if self.point.is_unthrottled {
            runs.insert(0, self.first.clone());
        }
        if self.point.is_unthrottled || runs.iter().any(|run| run.status >= Status::Invalid) {
            // A violation or a crash is the result, at whatever rate it happened.
            self.search.stage = Stage::Done;
        } else {
            self.search.advance(outcome_at_fixed_rate(&runs));
        }

        // A run that keeps up with a fixed rate has reached no limit, so the limit is that of full speed.
        self.point.limit = if self.point.is_unthrottled { None } else { self.first.details.bottleneck.clone() };
        self.point.runs = runs;
    }
}

/// The finished searches of a report by their resolved scenarios, because several sections include the baseline.
#[derive(Default)]
pub struct Searches(SortedMap<String, GridPoint>);

impl Searches {
    /// Fills the plan's grid with the runs at the highest sustainable rate of each point.
    pub fn run(
        &mut self,
        plan: &mut Plan,
        setup: &Setup,
        step: &str,
        terminal: &mut Terminal,
    ) -> Result<(), CommandError> {
        let mut scenarios = Vec::new();
        let mut jobs = Vec::new();
        for (index, (point, child)) in plan.grid.points.iter_mut().zip(&plan.children).enumerate() {
            if point.invalid.is_some() {
                continue;
            }
            let scenario = load(&child.file, &child.sets)?.scenario.resolved();
            if let Some(known) = self.0.get(&scenario) {
                *point = GridPoint { indexes: point.indexes.clone(), ..known.clone() };
            } else {
                scenarios.push((index, scenario));
                jobs.extend(jobs_of(child, index, &setup.seeds[..1]));
            }
        }

        let mut searches = Vec::new();
        for ((index, scenario), run) in scenarios.into_iter().zip(runner::run_jobs(&jobs, setup, step, terminal)?) {
            searches.push(PointSearch::begin(index, scenario, run, &plan.grid.points[index]));
        }
        while searches.iter().any(|it| it.search.stage != Stage::Done) {
            jobs.clear();
            for search in &searches {
                jobs.extend(search.jobs(plan, &setup.seeds)?);
            }
            let runs = runner::run_jobs(&jobs, setup, step, terminal)?;
            for search in searches.iter_mut().filter(|it| it.search.stage != Stage::Done) {
                let own = jobs.iter().zip(&runs).filter(|((index, _), _)| *index == search.index);
                search.advance(own.map(|(_, run)| run.clone()).collect());
            }
        }

        plan.grid.is_searched = true;
        for PointSearch { index, scenario, point, .. } in searches {
            plan.grid.points[index] = point.clone();
            self.0.insert(scenario, point);
        }
        runner::add_sources_caption(&mut plan.grid);
        Ok(())
    }
}

#[cfg(test)]
mod tests {
    use report::metrics::Amount;

    use super::*;

    const SCENARIO: &str = r#"schema = 2
name = "doubts"
about = "A producer with acks=1 and a consumer."
cluster = { brokers = 3 }
topics.t = { partitions = 3, replicas = 3 }
load.w = { produce = "t", rate = "1k/s", acks = 1 }
load.r = { consume = "t" }
timeline.phases = [{ name = "steady", for = "1s" }]
expect = {}
"#;

    fn point(throughput: f64, consumed_share: Option<f64>) -> GridPoint {
        let mut run = Run::default();
        for (key, value) in [("offered", 1_000.0), ("throughput", throughput)] {
            run.metrics.insert(key.to_owned(), Amount::exact(value));
        }
        run.details.consumed_share = consumed_share;
        GridPoint { runs: vec![run], ..GridPoint::default() }
    }

    #[test]
    fn a_backlog_that_grows_anywhere_is_not_sustained() {
        let doubt = |point: &GridPoint| find_doubt(point, &scenario::good(SCENARIO));
        assert_eq!(doubt(&point(995.0, Some(1.0))), None);
        assert!(doubt(&point(900.0, Some(1.2))).unwrap().contains("only 90 %"));
        assert!(doubt(&point(1_000.0, Some(0.5))).unwrap().contains("only 50 %"));

        let full_speed = |share| GridPoint { is_unthrottled: true, ..point(300.0, Some(share)) };
        assert_eq!(doubt(&full_speed(0.97)), None);
        assert!(doubt(&full_speed(0.33)).is_some());

        let mut cached = point(1_000.0, Some(1.0));
        let disk = r#"{"phase": "", "resource": "disk", "host": "b1", "is_client": false, "utilization_bp": 12500,
            "is_saturated": true, "setting": ""}"#;
        cached.runs[0].details.bottleneck = Some(serde_json::from_str(disk).unwrap());
        assert!(doubt(&cached).unwrap().contains("only 80 %"));
    }

    #[test]
    fn without_consumers_only_acks_all_shows_that_replication_keeps_up() {
        let unread = SCENARIO.replace("load.r = { consume = \"t\" }\n", "");
        let doubt = |text: &str| find_doubt(&point(1_000.0, None), &scenario::good(text));
        assert!(doubt(&unread).unwrap().contains("no consumer"));
        assert_eq!(doubt(&unread.replace(", acks = 1", "")), None);
        assert_eq!(doubt(&unread.replace("replicas = 3", "replicas = 1")), None);
    }
}
