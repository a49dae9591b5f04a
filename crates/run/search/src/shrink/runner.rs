//! Who runs the plans that a search tries.

use std::io;
use std::time::Duration;

use computer::interrupt;

use crate::child::ChildRun;
use crate::line::Line;

/// A run that a search asks for.
#[derive(Clone, Copy, Debug)]
pub struct Candidate<'a> {
    /// The text of the plan.
    pub text: &'a str,
    pub seed: u64,
    /// Whether the planted bug is left out, to see if the plan passes without it.
    pub is_control: bool,
}

/// What the run of a [`Candidate`] has shown.
#[derive(Clone, Debug)]
pub struct Trial {
    /// `None` if the run had no result.
    pub line: Option<Line>,
    pub has_passed: bool,
    /// What it counts for in the budget of the search.
    pub cpu: Duration,
}

/// Runs plans for a search, possibly on several threads at a time.
pub trait Runner: Sync {
    fn run(&self, candidate: Candidate<'_>) -> io::Result<Trial>;

    /// Whether real programs take part, so that no seed decides a run.
    fn has_programs(&self) -> bool;

    /// Whether the runs have a planted bug.
    fn has_planted_bug(&self) -> bool;

    /// Whether the search is to end with what it has.
    fn is_interrupted(&self) -> bool;
}

/// Each candidate runs in a process of its own, like this run but for its plan and its seed.
impl Runner for ChildRun {
    fn run(&self, Candidate { text, seed, is_control }: Candidate<'_>) -> io::Result<Trial> {
        let mut child = Self { text: Some(text.to_owned()), seed, ..self.clone() };
        if is_control {
            child.plant = None;
        }
        let outcome = ChildRun::run(&child)?;
        Ok(Trial { cpu: outcome.cpu(), has_passed: outcome.code == 0, line: outcome.line })
    }

    fn has_programs(&self) -> bool {
        self.commands.is_some()
    }

    fn has_planted_bug(&self) -> bool {
        self.plant.is_some()
    }

    fn is_interrupted(&self) -> bool {
        interrupt::is_requested()
    }
}
