//! Tries smaller plans, and keeps each that fails in the same way.
//!
//! Any change of a plan changes the order of all later events, so a plan that can fail often does not with the same
//! seed. Each plan is therefore tried with several seeds, and with more of them as the runs get cheaper.

use std::time::Duration;

use collections::{SortedMap, SortedSet};
use scenario::Scenario;

use crate::budget::{Budget, Spending};
use crate::case::Case;
use crate::rate::Strength;
use crate::runner::{Candidate, Runner};
use crate::strengthen::Strengthening;
use crate::text::parse;
use crate::{cluster, faults, time};

/// A plan that was tried with so many seeds gets no more.
const SEEDS_ENOUGH: u64 = 48;

/// A plan with programs is tried so often if they run on the wall clock.
pub const TRIES: u64 = 3;

/// Makes plans that are smaller than that of a case, the most promising one first.
type Step<'a> = &'a dyn Fn(&Case) -> Vec<Scenario>;

/// Whether a case takes the place of the one before it.
type IsBetter<'a> = &'a dyn Fn(&Case, &Case) -> bool;

/// The result of a search.
#[derive(Clone, Debug)]
pub struct Found {
    pub best: Case,
    /// The smallest case, which strengthening may have made larger again.
    pub smallest: Case,
    /// The number of runs, with that of the first case.
    pub runs: usize,
    /// Whether the budget or an interrupt ended the search for a smaller case.
    pub has_stopped_early: bool,
    /// `None` if seeds do not control the runs, as with programs on the wall clock.
    pub strength: Option<Strength>,
}

/// Searches until nothing smaller fails, and then until nearly every seed fails. `on_smaller` gets each case that is
/// smaller.
pub fn search<R: Runner>(
    first: Case,
    budget: Budget,
    runner: &R,
    on_smaller: &mut dyn FnMut(&Case),
) -> Result<Found, R::Error> {
    let is_repeatable = !runner.has_programs() || runner.has_repeatable_programs();
    // A limit on runs is usually small, so strengthening then gets only what the reduction leaves.
    let percent_to_reduce = if matches!(budget, Budget::Runs(_)) { 100 } else { 60 };
    let mut search = Search {
        short: first.failure.simulated / 5,
        plans: vec![first.plan.clone()],
        best: first,
        spending: Spending::new(runner, budget.percent(percent_to_reduce)),
        runner,
        seeds: 1,
        tried: SortedMap::new(),
        on_smaller,
    };
    search.run()?;
    let has_stopped_early = search.must_stop();

    let Search { mut best, plans, mut spending, .. } = search;
    let smallest = best.clone();
    let mut strength = None;
    if is_repeatable {
        spending.limit = budget;
        let mut strengthening = Strengthening::new(best, &plans, &mut spending);
        strength = Some(strengthening.run()?);
        best = strengthening.best;
    }
    Ok(Found { best, smallest, runs: spending.runs, has_stopped_early, strength })
}

struct Search<'a, R> {
    /// The smallest case so far.
    best: Case,
    /// The plan of each case that has been the smallest.
    plans: Vec<Scenario>,
    spending: Spending<'a, R>,
    /// The simulated time that a case may take to count as small: a fifth of that of the first one.
    short: Duration,
    runner: &'a R,
    /// The number of seeds with which a plan is tried.
    seeds: u64,
    /// The seeds that were tried, by the text of their plan.
    tried: SortedMap<String, SortedSet<u64>>,
    on_smaller: &'a mut dyn FnMut(&Case),
}

/// One plan of a step with one seed.
struct Job<'a> {
    /// Among the plans of the step.
    index: usize,
    text: &'a str,
    seed: u64,
}

/// The result of a [`Job`].
#[derive(Default)]
struct Attempt {
    runs: usize,
    /// `None` unless it failed like the case before.
    case: Option<Case>,
}

impl<R: Runner> Search<'_, R> {
    fn run(&mut self) -> Result<(), R::Error> {
        if self.runner.has_programs() {
            return self.with_programs();
        }
        // Less load, less time or another cluster would miss an SLO for other reasons.
        if self.best.failure.is_of_slo() {
            self.fewer_faults()?;
            return self.apply(&faults::shorter);
        }
        self.apply(&faults::within_budget)?;
        // A part of the budget is kept for the details.
        let budget = self.spending.limit;
        self.spending.limit = budget.percent(75);
        for seeds in [1, 3] {
            self.seeds = seeds;
            self.outline()?;
        }
        self.with_more_seeds(2)?;
        self.seeds = 2;
        self.spending.limit = budget;
        self.details()?;
        self.outline()?;
        // Other timeouts and fewer clients may have made room for less time.
        self.with_more_seeds(4)
    }

    /// Programs rely on their cluster and topics, and real ones take wall time. So only faults and time go.
    fn with_programs(&mut self) -> Result<(), R::Error> {
        self.seeds = if self.runner.has_repeatable_programs() { 1 } else { TRIES };
        self.fewer_faults()?;
        self.apply(&crate::program_cases::fewer)?;
        // The times of a run are not those of its plan if a phase has waited for the program.
        let has_fixed_times = !self.best.plan.phases.iter().any(|phase| phase.pacing.follows_program());
        if has_fixed_times && !self.best.failure.is_of_slo() {
            self.apply(&time::earlier_end)?;
            self.apply(&|case| time::closer(case).into_iter().take(2).collect())?;
        }
        Ok(())
    }

    /// Repeats the outline, each time with `factor` times the seeds, until the case is small or has had enough of them.
    fn with_more_seeds(&mut self, factor: u64) -> Result<(), R::Error> {
        while self.seeds < SEEDS_ENOUGH && !self.is_small() {
            self.seeds *= factor;
            self.outline()?;
        }
        Ok(())
    }

    /// Whether a person can follow the case, so that more seeds are not worth their time.
    fn is_small(&self) -> bool {
        let plan = &self.best.plan;
        plan.faults.len() <= 3 && plan.cluster.brokers <= 3 && self.best.failure.simulated <= self.short
    }

    /// Whether the cluster may change. In a smaller one the same faults may violate a guarantee without any bug, unless
    /// the fault budget prevents that or a run without the injected bug shows it.
    fn may_change_cluster(&self) -> bool {
        self.runner.has_planted_bug() || self.best.plan.faults.iter().all(|fault| fault.within_budget)
    }

    /// Reduces what makes a failure timeline long: faults, brokers, loads and time.
    fn outline(&mut self) -> Result<(), R::Error> {
        self.apply(&time::earlier_end)?;
        self.apply(&time::failing_fast)?;
        self.apply(&time::shorter_recovery)?;
        self.apply(&|case| cluster::less_load(case, 50))?;
        self.fewer_faults()?;
        self.apply(&time::earlier_end)?;
        self.apply(&time::closer)?;
        if self.may_change_cluster() {
            self.apply(&|case| cluster::fewer_brokers(case, 3))?;
        }
        self.apply(&cluster::fewer_loads)?;
        self.apply(&faults::pinned)?;
        // Other times make the file longer, so the other steps get their chance first.
        if self.seeds > 3 && self.may_change_cluster() {
            let short = self.short;
            let step =
                |case: &Case| if case.failure.simulated > short { time::twice_as_fast(case) } else { Vec::new() };
            self.apply_if(&step, &|case, before| case.failure.simulated < before.failure.simulated / 20 * 19)?;
        }
        Ok(())
    }

    /// Reduces the rest. It comes later, because it makes the failure rarer.
    fn details(&mut self) -> Result<(), R::Error> {
        self.apply(&cluster::fewer_partitions)?;
        self.apply(&cluster::fewer_clients)?;
        if self.may_change_cluster() {
            self.apply(&time::faster)?;
            self.apply(&cluster::fewer_controllers)?;
            self.halving(cluster::properties, cluster::without_properties)?;
            self.apply(&|case| cluster::fewer_brokers(case, 1))?;
        }
        self.apply(&faults::shorter)?;
        self.apply(&faults::without_details)?;
        self.apply(&|case| cluster::less_load(case, 5))?;
        self.apply(&cluster::steady_loads)?;
        self.apply(&cluster::plain_hardware)?;
        self.apply(&cluster::without_security)?;
        self.apply(&faults::plainer)
    }

    fn fewer_faults(&mut self) -> Result<(), R::Error> {
        self.apply(&faults::without_idle)?;
        self.halving(|case| case.plan.faults.len(), faults::without)
    }

    /// Drops all items, then halves, quarters and so on, down to single ones.
    fn halving(
        &mut self,
        count: fn(&Case) -> usize,
        without: fn(&Case, usize) -> Vec<Scenario>,
    ) -> Result<(), R::Error> {
        let mut size = count(&self.best);
        while size > 0 {
            self.apply(&|case| without(case, size))?;
            size = if size == 1 { 0 } else { size.min(count(&self.best)).div_ceil(2) };
        }
        Ok(())
    }

    fn must_stop(&self) -> bool {
        self.spending.runs_left() == 0
    }

    /// Goes through the plans of a step once. After one that fails, it goes on at the same place among the new plans.
    fn apply(&mut self, step: Step<'_>) -> Result<(), R::Error> {
        let short = self.short;
        // The length of a run with programs varies by itself.
        let has_programs = self.runner.has_programs();
        self.apply_if(step, &|case, before| has_programs || !case.is_slower(before, short))
    }

    fn apply_if(&mut self, step: Step<'_>, is_better: IsBetter<'_>) -> Result<(), R::Error> {
        let mut from = 0;
        while !self.must_stop() {
            let plans = step(&self.best);
            let untried = plans.get(from..).unwrap_or_default();
            let Some(index) = self.first_that_fails(untried, is_better)? else { break };
            from += index;
            self.plans.push(self.best.plan.clone());
            (self.on_smaller)(&self.best);
        }
        Ok(())
    }

    /// Makes the first plan that fails the best one, and returns its index.
    fn first_that_fails(&mut self, plans: &[Scenario], is_better: IsBetter<'_>) -> Result<Option<usize>, R::Error> {
        let texts: Vec<String> = plans.iter().map(Scenario::resolved).collect();
        let jobs = self.jobs(&texts);
        let runner = self.runner;
        let before = self.best.clone();
        let mut found = None;
        let work = |number: usize| attempt(runner, &before, &jobs[number]);
        runner.in_order(jobs.len(), &work, &mut |number, attempt: Attempt| {
            let job = &jobs[number];
            self.tried.entry(job.text.to_owned()).or_default().insert(job.seed);
            self.spending.count_runs(attempt.runs);
            if let Some(case) = attempt.case
                && is_better(&case, &before)
            {
                self.best = case;
                found = Some(job.index);
            }
            found.is_none() && !self.must_stop()
        })?;
        Ok(found)
    }

    /// Each new plan with each seed that it has not been tried with.
    fn jobs<'t>(&self, texts: &'t [String]) -> Vec<Job<'t>> {
        let present = self.best.plan.resolved();
        let mut jobs = Vec::new();
        for (index, text) in texts.iter().enumerate() {
            if *text == present || texts[..index].contains(text) {
                continue;
            }
            let tried = self.tried.get(text);
            for offset in 0..self.seeds {
                let seed = self.best.failure.seed.wrapping_add(offset) % u64::MAX;
                if tried.is_none_or(|seeds| !seeds.contains(&seed)) {
                    jobs.push(Job { index, text, seed });
                }
            }
        }
        jobs
    }
}

/// Runs a plan. If its failure may have another cause than the injected bug, it is also run without that.
fn attempt<R: Runner>(runner: &R, before: &Case, job: &Job<'_>) -> Result<Attempt, R::Error> {
    let Some(plan) = parse(job.text) else { return Ok(Attempt::default()) };
    let candidate = Candidate { text: job.text, seed: job.seed, is_control: false };
    let trial = runner.run(candidate)?;
    let mut runs = 1;
    let Some(failure) = trial.failure.filter(|failure| before.is_reproduced_by(failure)) else {
        return Ok(Attempt { runs, case: None });
    };
    let is_guarded = plan.cluster == before.plan.cluster
        && plan.early_end == before.plan.early_end
        && plan.faults.iter().all(|fault| fault.within_budget);
    if runner.has_planted_bug() && !is_guarded {
        let control = runner.run(Candidate { is_control: true, ..candidate })?;
        runs += 1;
        // In a smaller plan, a load may have no work, and a fault no effect. Strengthening requires a real pass.
        if !control.has_passed && !control.lacks_only_work {
            return Ok(Attempt { runs, case: None });
        }
    }
    Ok(Attempt { runs, case: Some(Case { plan, failure, kept_harm: before.kept_harm.clone() }) })
}

#[cfg(test)]
mod tests {
    use protocol::run_time::Time;
    use report::symptom::{LOSS, Symptom};

    use super::*;
    use crate::failure::Failure;
    use crate::runner::Trial;

    const PLAN: &str = r#"schema = 2
name = "harm"
about = "Two faults."
cluster = { brokers = 3 }
topics.orders = { partitions = 1, replicas = 3 }
load.writers = { produce = "orders", rate = "5/s" }
timeline.phases = [{ name = "steady", for = "3s" }]
timeline.faults = [{ at = "1s", pause = "b2", for = "1s" }, { at = "2s", kill = "b1" }]
expect.safety = "all"
"#;

    fn loss() -> Symptom {
        Symptom { check: LOSS.to_owned(), ..Symptom::default() }
    }

    /// Every plan fails, but only a plan that kills a broker loses a record.
    fn failure(plan: &str) -> Failure {
        Failure {
            seed: 1,
            trace_hash: String::new(),
            symptom: Symptom::default(),
            later_symptoms: Vec::from_iter(plan.contains("kill = ").then(loss)),
            faults: Vec::new(),
            origin: Time::ZERO,
            simulated: Duration::ZERO,
            acked: 0,
            anchors: report::Anchors::default(),
        }
    }

    struct FakeRunner;

    impl Runner for FakeRunner {
        type Error = ();

        fn run(&self, candidate: Candidate<'_>) -> Result<Trial, ()> {
            Ok(Trial { failure: Some(failure(candidate.text)), ..Trial::default() })
        }

        fn has_programs(&self) -> bool {
            false
        }
    }

    #[test]
    fn a_fault_that_only_the_harm_needs_is_kept_on_request() {
        for (kept_harm, faults) in [(None, 0), (Some(loss()), 1)] {
            let first = Case { kept_harm, ..Case::first(parse(PLAN).unwrap(), failure(PLAN)) };
            let found = search(first, Budget::Runs(40), &FakeRunner, &mut |_| {}).unwrap();
            assert_eq!(found.best.plan.faults.len(), faults);
        }
    }
}
