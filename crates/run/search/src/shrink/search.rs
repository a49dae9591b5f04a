//! Tries smaller plans, and keeps each that fails in the same way.
//!
//! Any change of a plan changes the order of all later events, so a plan that can fail often does not with the same
//! seed. Each plan is therefore tried with several seeds, and with more of them as the runs get cheaper.

use std::collections::BTreeSet;
use std::io;
use std::time::Duration;

use computer::pool;
use explain::symptom::OBJECTIVE;
use scenario::Scenario;

use super::case::Case;
use super::runner::{Candidate, Runner};
use super::{cluster, faults, time};
use crate::line::Line;
use crate::plan::valid;
use crate::token::digest;

/// A plan that was tried with so many seeds gets no more.
const SEEDS_ENOUGH: u64 = 48;

/// A plan with programs is tried so often, since no seed decides what they do.
pub const TRIES: u64 = 3;

/// Makes plans that are smaller than that of a case, the most promising one first.
type Step<'a> = &'a dyn Fn(&Case) -> Vec<Scenario>;

/// Whether a case takes the place of the one before it.
type IsBetter<'a> = &'a dyn Fn(&Case, &Case) -> bool;

pub struct Search<'a> {
    /// The smallest case so far.
    pub best: Case,
    /// The number of runs so far.
    pub runs: usize,
    /// Their CPU time.
    pub spent: Duration,
    /// No run starts once `spent` has reached this.
    limit: Duration,
    /// The simulated time that a case may take to count as small: a fifth of that of the first one.
    short_ns: u64,
    runner: &'a dyn Runner,
    at_once: usize,
    /// The number of seeds with which a plan is tried.
    seeds: u64,
    /// The plans and seeds that were tried.
    tried: BTreeSet<String>,
    /// Gets each case that is smaller.
    on_smaller: &'a mut dyn FnMut(&Case),
}

impl<'a> Search<'a> {
    pub fn new(best: Case, runner: &'a dyn Runner, at_once: usize, on_smaller: &'a mut dyn FnMut(&Case)) -> Self {
        let spent = best.line.cpu();
        let short_ns = best.line.virtual_ns / 5;
        Self {
            best,
            runs: 1,
            spent,
            limit: Duration::ZERO,
            short_ns,
            runner,
            at_once,
            seeds: 1,
            tried: BTreeSet::new(),
            on_smaller,
        }
    }

    /// Searches until nothing smaller fails, or this much CPU time is spent.
    pub fn run(&mut self, budget: Duration) -> io::Result<()> {
        self.limit = budget;
        if self.runner.has_programs() {
            return self.with_programs();
        }
        // Less load, less time or another cluster would miss an objective for other reasons.
        if self.best.line.symptoms[0].check == OBJECTIVE {
            self.fewer_faults()?;
            return self.apply(&faults::shorter);
        }
        self.apply(&|case| vec![case.with(|plan| plan.faults.iter_mut().for_each(|it| it.within_budget = true))])?;
        // A part of the budget is kept for the details.
        self.limit = budget * 3 / 4;
        for seeds in [1, 3] {
            self.seeds = seeds;
            self.outline()?;
        }
        self.with_more_seeds(2)?;
        self.seeds = 2;
        self.limit = budget;
        self.details()?;
        self.outline()?;
        // Other timeouts and fewer clients may have made room for less time.
        self.with_more_seeds(4)
    }

    /// Runs with programs take wall time, and programs rely on their cluster and topics. So only faults and time go.
    fn with_programs(&mut self) -> io::Result<()> {
        self.seeds = TRIES;
        self.fewer_faults()?;
        if self.best.line.symptoms[0].check != OBJECTIVE {
            self.apply(&time::earlier_end)?;
            self.apply(&|case| time::closer(case).into_iter().take(2).collect())?;
        }
        Ok(())
    }

    /// Repeats the outline, each time with `factor` times the seeds, until the case is small or has had enough of them.
    fn with_more_seeds(&mut self, factor: u64) -> io::Result<()> {
        while self.seeds < SEEDS_ENOUGH && !self.is_small() {
            self.seeds *= factor;
            self.outline()?;
        }
        Ok(())
    }

    /// Whether a person can follow the case, so that more seeds are not worth their time.
    fn is_small(&self) -> bool {
        let plan = &self.best.plan;
        plan.faults.len() <= 3 && plan.cluster.brokers <= 3 && self.best.line.virtual_ns <= self.short_ns
    }

    /// Whether the cluster may change. In a smaller one the same faults may break a promise without any bug, unless the
    /// fault budget prevents that or a run without the planted bug shows it.
    fn may_change_cluster(&self) -> bool {
        self.runner.has_planted_bug() || self.best.plan.faults.iter().all(|fault| fault.within_budget)
    }

    /// Reduces what makes a story long: faults, brokers, loads and time.
    fn outline(&mut self) -> io::Result<()> {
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
            let short_ns = self.short_ns;
            let step =
                |case: &Case| if case.line.virtual_ns > short_ns { time::twice_as_fast(case) } else { Vec::new() };
            self.apply_if(&step, &|case, before| case.line.virtual_ns < before.line.virtual_ns / 20 * 19)?;
        }
        Ok(())
    }

    /// Reduces the rest. It comes later, because it makes the failure rarer.
    fn details(&mut self) -> io::Result<()> {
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

    fn fewer_faults(&mut self) -> io::Result<()> {
        self.apply(&faults::without_idle)?;
        self.halving(|case| case.plan.faults.len(), faults::without)
    }

    /// Drops all items, then halves, quarters and so on, down to single ones.
    fn halving(&mut self, count: fn(&Case) -> usize, without: fn(&Case, usize) -> Vec<Scenario>) -> io::Result<()> {
        let mut size = count(&self.best);
        while size > 0 {
            self.apply(&|case| without(case, size))?;
            size = if size == 1 { 0 } else { size.min(count(&self.best)).div_ceil(2) };
        }
        Ok(())
    }

    pub fn is_out_of_time(&self) -> bool {
        self.spent >= self.limit || self.runner.is_interrupted()
    }

    /// Goes through the plans of a step once. After one that fails, it goes on at the same place among the new plans.
    fn apply(&mut self, step: Step<'_>) -> io::Result<()> {
        let short_ns = self.short_ns;
        // The length of a run with programs varies by itself.
        let has_programs = self.runner.has_programs();
        self.apply_if(step, &|case, before| has_programs || !case.is_slower(before, short_ns))
    }

    fn apply_if(&mut self, step: Step<'_>, is_better: IsBetter<'_>) -> io::Result<()> {
        let mut from = 0;
        while !self.is_out_of_time()
            && let Some(index) = self.first_that_fails(step(&self.best).get(from..).unwrap_or_default(), is_better)?
        {
            from += index;
            (self.on_smaller)(&self.best);
        }
        Ok(())
    }

    /// Makes the first plan that fails the best one, and returns its index.
    fn first_that_fails(&mut self, plans: &[Scenario], is_better: IsBetter<'_>) -> io::Result<Option<usize>> {
        let present = self.best.plan.resolved();
        let texts: Vec<String> = plans.iter().map(Scenario::resolved).collect();
        let key = |index: usize, seed: u64| format!("{} {seed}", digest(&texts[index]));
        let mut jobs = Vec::new();
        for (index, text) in
            texts.iter().enumerate().filter(|(index, text)| **text != present && !texts[..*index].contains(text))
        {
            let seeds = (0..self.seeds).map(|more| self.best.line.seed.wrapping_add(more) % u64::MAX);
            jobs.extend(seeds.filter(|seed| !self.tried.contains(&key(index, *seed))).map(|seed| (index, text, seed)));
        }
        let runner = self.runner;
        let before = self.best.clone();
        let mut found = None;
        let work = |job: usize| attempt(runner, &before, jobs[job].1, jobs[job].2);
        pool::in_order(jobs.len(), self.at_once, &work, &mut |job, (costs, case)| {
            let (index, _, seed) = jobs[job];
            self.tried.insert(key(index, seed));
            self.runs += costs.len();
            self.spent += costs.iter().sum::<Duration>();
            if let Some(case) = case.filter(|case| is_better(case, &before)) {
                self.best = case;
                found = Some(index);
            }
            found.is_none() && !self.is_out_of_time()
        })?;
        Ok(found)
    }
}

/// Whether a run has the same first wrong step as a case.
pub fn fails_like(line: &Line, case: &Case) -> bool {
    line.symptoms.first().is_some_and(|symptom| symptom.key() == case.line.symptoms[0].key())
}

/// Runs a plan. Returns the CPU time of each run that this took, and the case if it fails like the one before.
fn attempt(runner: &dyn Runner, before: &Case, text: &str, seed: u64) -> io::Result<(Vec<Duration>, Option<Case>)> {
    let Some(plan) = valid(text) else { return Ok((Vec::new(), None)) };
    let candidate = Candidate { text, seed, is_control: false };
    let outcome = runner.run(candidate)?;
    let mut costs = vec![outcome.cpu];
    let mut line = outcome.line.filter(|line| fails_like(line, before));
    let is_guarded = (&plan.cluster, plan.early_end) == (&before.plan.cluster, before.plan.early_end)
        && plan.faults.iter().all(|fault| fault.within_budget);
    if line.is_some() && runner.has_planted_bug() && !is_guarded {
        let control = runner.run(Candidate { is_control: true, ..candidate })?;
        costs.push(control.cpu);
        line = line.filter(|_| control.has_passed);
    }
    Ok((costs, line.map(|line| Case { plan, line })))
}
