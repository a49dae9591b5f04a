//! Turns a shrunk plan, which may fail on a single seed, into one that fails on nearly every seed.
//!
//! A seed holds for one build, so only such a plan is a regression test. The search tries one change at a time on new
//! seeds, and keeps it if more of them fail in the same way. With an injected bug, the plan must also pass without it.

use collections::SortedSet;
use protocol::run_time::MILLISECOND;
use scenario::Scenario;

use crate::budget::Spending;
use crate::case::Case;
use crate::failure::Failure;
use crate::rate::{Rate, Strength};
use crate::runner::{Candidate, Runner};
use crate::text::parse;
use crate::{anchors, margins};

/// The number of seeds with which a change is tried. Expensive runs get fewer.
const MAX_TRIALS: usize = 40;
const MIN_TRIALS: usize = 6;

/// The number of seeds for the rates that the file states.
const FINAL_TRIALS: usize = 20;
const CONTROL_TRIALS: usize = 10;

/// A failure is rare if a smaller share of the seeds shows it.
const RARE_SHARE: f64 = 0.2;

type Step<'a> = &'a dyn Fn(&Case) -> Vec<Scenario>;

#[derive(Clone, Copy, PartialEq, Eq)]
enum Keep {
    /// For the anchors that other changes rely on.
    UnlessWorse,
    IfBetter,
}

pub(crate) struct Strengthening<'a, 'r, R> {
    pub best: Case,
    /// The plans through which the reduction went, beginning with the original one.
    earlier: &'a [Scenario],
    spending: &'a mut Spending<'r, R>,
    /// The measured rate of `best`.
    rate: Rate,
    /// Whether `best` passes without the injected bug, if there is one.
    passes_control: bool,
    next_seed: u64,
    tried: SortedSet<String>,
}

impl<'a, 'r, R: Runner> Strengthening<'a, 'r, R> {
    pub fn new(best: Case, earlier: &'a [Scenario], spending: &'a mut Spending<'r, R>) -> Self {
        let tried = SortedSet::from_iter([best.plan.resolved()]);
        Self { best, earlier, spending, rate: Rate::default(), passes_control: true, next_seed: 1_000, tried }
    }

    /// Changes the plan until all seeds fail, no change helps, or the budget is used up. Then measures the result.
    pub fn run(&mut self) -> Result<Strength, R::Error> {
        let runs_to_measure = (FINAL_TRIALS + CONTROL_TRIALS).min(self.spending.runs_left() / 3);
        self.spending.reserved_runs = runs_to_measure;
        let plan = self.best.plan.clone();
        self.rate = self.count_failures(&[plan.resolved()], self.trials(), 0.0)?.0;
        self.passes_control = self.check_control(&plan)?;

        // The reduction keeps a plan that fails on a single seed, so it may have removed what most seeds need.
        let earlier = self.earlier;
        if self.rate.share() < RARE_SHARE {
            self.apply(&|_| margins::less_reduced(earlier), Keep::IfBetter)?;
        }

        loop {
            while self.apply_all_steps()? {}
            let seemed_strong = self.is_strong();

            // The rate of the chosen plan is too high by chance, so it is measured again on new seeds.
            self.spending.reserved_runs = 0;
            let strength = self.measure()?;
            self.rate = strength.fails;
            self.spending.reserved_runs = runs_to_measure;
            if !seemed_strong || self.is_finished() {
                return Ok(strength);
            }
        }
    }

    fn measure(&mut self) -> Result<Strength, R::Error> {
        let text = self.best.plan.resolved();
        let mut passes_without_bug = None;
        if self.spending.runner.has_planted_bug() {
            let trials = CONTROL_TRIALS.min(self.spending.runs_left() / 3);
            passes_without_bug = Some(self.count_passes(&text, trials)?);
        }
        // A low rate needs more seeds.
        let trials = if self.rate.share() < RARE_SHARE { 10 * FINAL_TRIALS } else { FINAL_TRIALS };
        let texts = [text];
        let candidates = self.with_new_seeds(&texts, trials, false);
        let mut strength = Strength { passes_without_bug, ..Strength::default() };
        self.spending.run_all(&candidates, &mut |_, trial| {
            let is_same = trial.failure.as_ref().map(|failure| self.best.is_reproduced_by(failure));
            strength.fails.add(is_same == Some(true));
            strength.other_failures += usize::from(is_same == Some(false));
            true
        })?;
        Ok(strength)
    }

    /// The steps that help most often come first. Returns whether the plan has changed.
    fn apply_all_steps(&mut self) -> Result<bool, R::Error> {
        let before = self.best.plan.clone();
        if !self.passes_control {
            self.apply(&margins::optional_faults, Keep::IfBetter)?;
        }
        self.apply(&anchors::with_assignments, Keep::UnlessWorse)?;
        self.apply(&anchors::with_all_roles, Keep::UnlessWorse)?;

        // More load, more time or slower hardware would miss an SLO for other reasons.
        let may_add_margins = !self.best.failure.is_of_slo();
        if may_add_margins {
            self.apply(&margins::busier_loads, Keep::IfBetter)?;
            self.apply(&margins::more_rounds, Keep::IfBetter)?;
        }
        self.apply(&anchors::after_events, Keep::IfBetter)?;
        if may_add_margins {
            let first = &self.earlier[0];
            self.apply(&margins::slower_hardware, Keep::IfBetter)?;
            self.apply(&margins::wider_faults, Keep::IfBetter)?;
            self.apply(&margins::more_clients, Keep::IfBetter)?;
            self.apply(&margins::other_durations, Keep::IfBetter)?;
            self.apply(&margins::other_times, Keep::IfBetter)?;
            self.apply(&|case| margins::restored(case, first), Keep::IfBetter)?;
        }
        self.apply(&anchors::with_roles, Keep::IfBetter)?;
        self.apply(&anchors::with_message_conditions, Keep::IfBetter)?;
        Ok(self.best.plan != before)
    }

    /// The number of seeds for one change, such that the budget still allows several changes.
    fn trials(&self) -> usize {
        (self.spending.runs_left() / 5).clamp(MIN_TRIALS, MAX_TRIALS)
    }

    const fn is_strong(&self) -> bool {
        self.rate.hits == self.rate.runs && self.passes_control
    }

    fn is_finished(&self) -> bool {
        self.is_strong() || self.spending.runs_left() < 2 * MIN_TRIALS
    }

    /// Tries each plan of a step once. A plan that is kept is the base for the remaining ones.
    fn apply(&mut self, step: Step<'_>, keep: Keep) -> Result<(), R::Error> {
        let mut index = 0;
        let mut plans = step(&self.best);
        while let Some(plan) = plans.get(index)
            && !self.is_finished()
        {
            if self.try_plan(plan, keep)? {
                plans = step(&self.best);
            } else {
                index += 1;
            }
        }
        Ok(())
    }

    /// Makes `plan` the best one if enough seeds fail.
    fn try_plan(&mut self, plan: &Scenario, keep: Keep) -> Result<bool, R::Error> {
        let text = plan.resolved();
        if !margins::is_short(plan, &self.earlier[0]) || !self.tried.insert(text.clone()) {
            return Ok(false);
        }
        let Some(plan) = parse(&text) else { return Ok(false) };
        if !self.passes_control && !self.check_control(&plan)? {
            return Ok(false);
        }

        // An anchor that describes the failed run correctly also fails with the seed of that run.
        let failure = if keep == Keep::UnlessWorse { self.run_with_own_seed(&text)? } else { None };

        let trials = self.trials();
        let needed = if keep == Keep::IfBetter && self.passes_control {
            self.rate.clearly_higher_share()
        } else {
            self.rate.share() - self.rate.standard_error()
        };
        // Every other seed has slower links, so that the plan does not depend on the timing of this build.
        let mut slower = plan.clone();
        slower.hardware.link.latency = Some(margins::link_latency(&plan) + MILLISECOND / 8);
        let (rate, new_failure) = self.count_failures(&[text, slower.resolved()], trials, needed)?;

        let Some(failure) = new_failure.or(failure) else { return Ok(false) };
        if rate.runs < trials || rate.share() < needed || self.passes_control && !self.check_control(&plan)? {
            return Ok(false);
        }
        self.best = Case { plan, failure, kept_harm: self.best.kept_harm.take() };
        self.rate = rate;
        self.passes_control = true;
        Ok(true)
    }

    fn run_with_own_seed(&mut self, text: &str) -> Result<Option<Failure>, R::Error> {
        let candidate = Candidate { text, seed: self.best.failure.seed, is_control: false };
        let mut failure = None;
        self.spending.run_all(&[candidate], &mut |_, trial| {
            failure = trial.failure.filter(|failure| self.best.is_reproduced_by(failure));
            true
        })?;
        Ok(failure)
    }

    /// Runs `texts` in turn with new seeds, and stops once a rate of `needed` has become unlikely. Also returns the
    /// first failure of the first text.
    fn count_failures(
        &mut self,
        texts: &[String],
        trials: usize,
        needed: f64,
    ) -> Result<(Rate, Option<Failure>), R::Error> {
        let candidates = self.with_new_seeds(texts, trials, false);
        let mut rate = Rate::default();
        let mut first_failure = None;
        self.spending.run_all(&candidates, &mut |index, trial| {
            let failure = trial.failure.filter(|failure| self.best.is_reproduced_by(failure));
            rate.add(failure.is_some());
            if first_failure.is_none() && index % texts.len() == 0 {
                first_failure = failure;
            }
            rate.may_reach(needed)
        })?;
        Ok((rate, first_failure))
    }

    /// Whether the plan passes without the injected bug. An inconclusive run is no pass.
    fn check_control(&mut self, plan: &Scenario) -> Result<bool, R::Error> {
        if !self.spending.runner.has_planted_bug() {
            return Ok(true);
        }
        let rate = self.count_passes(&plan.resolved(), self.trials().div_ceil(4))?;
        Ok(rate.runs > 0 && rate.hits == rate.runs)
    }

    fn count_passes(&mut self, text: &str, trials: usize) -> Result<Rate, R::Error> {
        let texts = [text.to_owned()];
        let candidates = self.with_new_seeds(&texts, trials, true);
        let mut rate = Rate::default();
        self.spending.run_all(&candidates, &mut |_, trial| {
            rate.add(trial.has_passed);
            true
        })?;
        Ok(rate)
    }

    fn with_new_seeds<'t>(&mut self, texts: &'t [String], count: usize, is_control: bool) -> Vec<Candidate<'t>> {
        let seeds = self.next_seed..self.next_seed + count as u64;
        self.next_seed = seeds.end;
        seeds.zip(texts.iter().cycle()).map(|(seed, text)| Candidate { text, seed, is_control }).collect()
    }
}
