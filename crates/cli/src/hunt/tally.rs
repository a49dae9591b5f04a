//! Counts the seeds that find one injected bug, by all checks and by the black-box checks alone.

use std::time::Duration;

use history_checks::{CHECKS, Input};
use injected_bugs::Plant;
use pages::odds;
use report::symptom::{CRASH, SLO};
use seed_search::sweep::groups::distinct;

/// One run with the bug.
pub struct Trial {
    /// The checks that failed in the run, the earliest first.
    pub checks: Vec<String>,
    pub cpu: Duration,
    /// The run's trace hash. `None` if the run never executed the bug's code.
    pub trace: Option<String>,
}

/// Why no seed has found a bug.
#[derive(Clone, PartialEq, Eq, Debug)]
pub enum Miss {
    /// No run executed the bug's code.
    NeverReached,
    /// Every run has the same trace as without the bug.
    NeverActed,
    /// These seeds pass, although the bug changed their traces.
    Unnoticed { seeds: Vec<u64> },
    /// The runs without the bug were skipped or interrupted.
    NotCompared,
}

/// A seed that found the bug.
pub struct Find {
    pub seed: u64,
    /// The checks that failed in the run, the earliest first. There is at least one.
    pub checks: Vec<String>,
}

/// The runs with one bug.
pub struct Tally {
    pub plant: &'static Plant,
    /// The number of seeds that were tried, without those that also fail without the bug.
    pub seeds: usize,
    pub finds: Vec<Find>,
    pub cpu: Duration,
    /// `None` if the bug was found, or if no seed counts.
    pub miss: Option<Miss>,
}

/// How many of the tried seeds found a bug.
#[derive(Clone, Copy)]
pub struct Rate {
    pub finds: usize,
    pub seeds: usize,
}

impl Rate {
    pub fn share(self) -> f64 {
        self.finds as f64 / self.seeds.max(1) as f64
    }

    pub fn interval(self) -> (f64, f64) {
        odds::interval(self.finds, self.seeds)
    }

    /// The number of seeds that find the bug with this probability.
    pub fn seeds_to_find(self, probability: f64) -> Option<u64> {
        odds::seeds_to_find(self.share(), probability)
    }
}

/// A number of finds, and the CPU time that it took to get them. Control runs without the bug are not included.
#[derive(Clone, Copy)]
pub struct FindSpeed {
    pub finds: usize,
    pub cpu: Duration,
}

impl FindSpeed {
    /// The sum over all these bugs.
    pub fn of(tallies: &[Tally]) -> Self {
        Self { finds: tallies.iter().map(|it| it.finds.len()).sum(), cpu: tallies.iter().map(|it| it.cpu).sum() }
    }

    /// `None` if no time was measured.
    pub(crate) fn per_core_minute(self) -> Option<f64> {
        (!self.cpu.is_zero()).then(|| self.finds as f64 * 60.0 / self.cpu.as_secs_f64())
    }
}

impl Tally {
    pub fn new(plant: &'static Plant) -> Self {
        Self { plant, seeds: 0, finds: Vec::new(), cpu: Duration::ZERO, miss: None }
    }

    /// Counts the run of a seed. `trial` is `None` if the seed does not count.
    pub fn add(&mut self, seed: u64, trial: Option<Trial>) {
        let Some(Trial { checks, cpu, .. }) = trial else { return };
        self.seeds += 1;
        self.cpu += cpu;
        if !checks.is_empty() {
            self.finds.push(Find { seed, checks });
        }
    }

    /// The first seed that found the bug, or else the first seed in which the bug changed the run unnoticed.
    pub fn first_seed(&self) -> Option<u64> {
        match &self.miss {
            Some(Miss::Unnoticed { seeds }) => seeds.first().copied(),
            _ => self.finds.first().map(|find| find.seed),
        }
    }

    pub fn all(&self) -> Rate {
        Rate { finds: self.finds.len(), seeds: self.seeds }
    }

    pub(crate) fn find_speed(&self) -> FindSpeed {
        FindSpeed { finds: self.finds.len(), cpu: self.cpu }
    }

    /// The rate of finds by checks that use only what clients can observe.
    pub fn black_box(&self) -> Rate {
        let of_clients = || CHECKS.iter().filter(|check| check.inputs == [Input::Clients]);
        let is_black_box = |slug: &String| slug == SLO || of_clients().any(|check| check.slug == slug);
        Rate { finds: self.finds.iter().filter(|find| find.checks.iter().any(is_black_box)).count(), ..self.all() }
    }

    /// Whether the bug was found, and each time an assertion or another crash came before any check.
    pub(crate) fn is_found_by_crashes(&self) -> bool {
        self.checks() == [CRASH]
    }

    /// The distinct checks that failed first in some run, in the order of the seeds.
    pub fn checks(&self) -> Vec<&str> {
        distinct(self.finds.iter().map(|find| find.checks[0].as_str()))
    }
}
