//! Who runs the plans that a search tries.

use std::time::Duration;

use crate::failure::Failure;

/// A run that a search asks for.
#[derive(Clone, Copy, Debug)]
pub struct Candidate<'a> {
    /// The text of the plan.
    pub text: &'a str,
    pub seed: u64,
    /// Whether the injected bug is left out, to see if the plan passes without it.
    pub is_control: bool,
}

/// What the run of a [`Candidate`] has shown. The default is a run without a result.
#[derive(Clone, Debug, Default)]
pub struct Trial {
    pub failure: Option<Failure>,
    pub has_passed: bool,
    /// Whether it is inconclusive only because a load had no work, or a fault no effect.
    pub lacks_only_work: bool,
}

/// Runs plans for a search.
pub trait Runner: Sync {
    /// Why no more runs can be made. It ends the search.
    type Error;

    fn run(&self, candidate: Candidate<'_>) -> Result<Trial, Self::Error>;

    /// Does the jobs `0..count`, and gives `step` their results in that order until it returns `false`. A runner that
    /// can make several runs at a time may work ahead.
    fn in_order<T: Send>(
        &self,
        count: usize,
        work: &(dyn Fn(usize) -> Result<T, Self::Error> + Sync),
        step: &mut dyn FnMut(usize, T) -> bool,
    ) -> Result<(), Self::Error> {
        for job in 0..count {
            if !step(job, work(job)?) {
                break;
            }
        }
        Ok(())
    }

    /// All CPU time that the search and its runs have used, including the run of the first case.
    fn cpu_used(&self) -> Duration {
        Duration::ZERO
    }

    /// Whether a user's programs take part.
    fn has_programs(&self) -> bool;

    /// Whether the seed controls those programs too.
    fn has_repeatable_programs(&self) -> bool {
        false
    }

    /// Whether the runs have an injected bug.
    fn has_planted_bug(&self) -> bool {
        false
    }

    /// Whether the search is to end with what it has.
    fn is_interrupted(&self) -> bool {
        false
    }
}
