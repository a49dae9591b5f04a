//! Shrinks a run that failed, with runs in this process.

use std::convert::Infallible;

use shrink::{Budget, Candidate, Case, Failure, Found, Runner, Strength, Trial};

use crate::error::Error;
use crate::runs::{Report, Scenario};

impl Scenario {
    /// Finds a small scenario that fails like this one with this seed, as `simctl shrink` does. It tries fewer faults,
    /// brokers, loads and less time, and keeps each scenario whose earliest failure breaks the same rule of the same
    /// check. For a missed SLO only faults are dropped and shortened. It then changes the result until most other
    /// seeds fail too, and states their rate at the top of [`Shrunk::text`].
    ///
    /// The search ends when nothing smaller fails, or after `max_runs` runs. The run that is to be shrunk is always
    /// made, and counts as the first. One more run checks the result. The same arguments give the same result.
    ///
    /// ```no_run
    /// let shrunk = wavetank::Scenario::read("failover.toml", &[])?.shrink(7, 500)?;
    /// std::fs::write("small.toml", shrunk.text())?;
    /// println!("{}", shrunk.scenario().explain(shrunk.seed())?);
    /// # Ok::<(), Box<dyn std::error::Error>>(())
    /// ```
    ///
    /// # Errors
    /// [`Error::NothingToShrink`] if the run has no failure, and [`Error::NotRepeatable`] if the result does not fail
    /// again; otherwise as [`Self::run`].
    ///
    /// # Panics
    /// Inside a tokio runtime.
    pub fn shrink(&self, seed: u64, max_runs: usize) -> Result<Shrunk, Error> {
        smallest(self, seed, max_runs, &Self::run)
    }
}

/// The smallest scenario that a search has found, with the seed in which it fails.
#[derive(Clone, Debug)]
#[non_exhaustive]
pub struct Shrunk {
    scenario: Scenario,
    seed: u64,
    text: String,
    check: String,
    runs: usize,
    has_stopped_early: bool,
}

impl Shrunk {
    /// The scenario.
    pub const fn scenario(&self) -> &Scenario {
        &self.scenario
    }

    /// The seed in which it fails. This need not be the seed with which the search began.
    pub const fn seed(&self) -> u64 {
        self.seed
    }

    /// The scenario as a file, for [`Scenario::parse`] and `simctl`.
    pub fn text(&self) -> &str {
        &self.text
    }

    /// The earliest failure of both runs: the slug of a check, `crash`, or `objective`.
    pub fn check(&self) -> &str {
        &self.check
    }

    /// The number of runs of the search.
    pub const fn runs(&self) -> usize {
        self.runs
    }

    /// Whether the search has used all its runs. Then shrinking the result may make it smaller still.
    pub const fn has_stopped_early(&self) -> bool {
        self.has_stopped_early
    }
}

/// Runs a scenario with a seed.
type Run<'a> = &'a (dyn Fn(&Scenario, u64) -> Result<Report, Error> + Sync);

pub(crate) fn smallest(scenario: &Scenario, seed: u64, max_runs: usize, run: Run<'_>) -> Result<Shrunk, Error> {
    let report = run(scenario, seed)?;
    let Some(failure) = Failure::of(report.result()) else {
        return Err(Error::NothingToShrink { seed, verdict: report.verdict() });
    };
    let first = Case::first(scenario.plan(seed), failure);
    let runner = InProcess { run, has_programs: !scenario.programs().is_empty() };
    let Ok(Found { best, runs, has_stopped_early, strength, .. }) =
        shrink::search(first, Budget::Runs(max_runs), &runner, &mut |_| {});

    let seed = best.failure.seed;
    let mut comments = vec![format!("Fails with seed {seed}.")];
    comments.extend(strength.iter().flat_map(Strength::describe));
    let text = shrink::file_text(&best.plan, &comments);
    let scenario = Scenario::parse(&text, &[])?;
    let again = Failure::of(run(&scenario, seed)?.result());
    if again.is_none_or(|again| !again.repeats(&best.failure)) {
        return Err(Error::NotRepeatable { seed });
    }
    Ok(Shrunk { scenario, seed, text, check: best.failure.symptom.check, runs, has_stopped_early })
}

/// Makes one run after the other, and measures no CPU time.
struct InProcess<'a> {
    run: Run<'a>,
    has_programs: bool,
}

impl Runner for InProcess<'_> {
    type Error = Infallible;

    fn run(&self, candidate: Candidate<'_>) -> Result<Trial, Infallible> {
        let report = Scenario::parse(candidate.text, &[]).and_then(|scenario| (self.run)(&scenario, candidate.seed));
        // A smaller plan may be one that cannot start or end. The search goes on with the next.
        let Ok(report) = report else { return Ok(Trial::default()) };
        let lacks_only_work = report.result().why().lacks_only_work();
        Ok(Trial { failure: Failure::of(report.result()), has_passed: report.passed(), lacks_only_work })
    }

    fn has_programs(&self) -> bool {
        self.has_programs
    }
}
