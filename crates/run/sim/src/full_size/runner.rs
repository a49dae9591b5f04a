//! Runs the scenarios of windows, each in a world of its own.

use std::sync::Mutex;

use report::Verdict;
use runtime::lock;
use scenario::Scenario;
use scenario::cost::Estimate;

use crate::outcome::{Finished, RunError};

/// Calls `work` with each number below `count`, on as many threads as the machine has room for. A call needs up to
/// `bytes_each` of memory.
pub type InParallel = fn(count: usize, bytes_each: u64, work: &(dyn Fn(usize) + Sync));

/// Runs a scenario, and reports its progress.
type RunWorld<'a> = &'a (dyn Fn(&Scenario, &mut dyn FnMut(u64)) -> Result<Finished, RunError> + Sync);

/// Why the windows were not completed.
pub(crate) enum Stop {
    /// The scenario of a window that failed a check.
    Violation {
        state: String,
        window: Box<Scenario>,
    },
    Interrupted,
    Error(RunError),
}

pub(crate) struct WindowRunner<'a> {
    pub run: RunWorld<'a>,
    pub in_parallel: Option<InParallel>,
    pub progress: &'a mut dyn FnMut(u64),
}

impl WindowRunner<'_> {
    /// Runs windows, each given with the description of its state, and returns what `keep` makes of each run and its
    /// index. The error is that of the first window in the list that has one, however many threads there are.
    pub fn run_all<T: Send>(
        &mut self,
        windows: &[(String, Scenario)],
        keep: &(dyn Fn(usize, Finished) -> T + Sync),
    ) -> Result<Vec<T>, Stop> {
        let run = self.run;
        let run_checked = |index: usize, progress: &mut dyn FnMut(u64)| {
            let (state, window) = &windows[index];
            let finished = run(window, progress).map_err(Stop::Error)?;
            if finished.result.findings.was_interrupted {
                return Err(Stop::Interrupted);
            }
            if finished.result.verdict() >= Verdict::Safety {
                return Err(Stop::Violation { state: state.clone(), window: Box::new(window.clone()) });
            }
            Ok(keep(index, finished))
        };

        let (Some(in_parallel), 2..) = (self.in_parallel, windows.len()) else {
            return (0..windows.len()).map(|index| run_checked(index, self.progress)).collect();
        };

        (self.progress)(0);
        let bytes_each = windows.iter().map(|(_, window)| Estimate::of(window).bytes as u64).max().unwrap_or(0);
        let outcomes = Vec::from_iter(windows.iter().map(|_| Mutex::new(None)));
        in_parallel(windows.len(), bytes_each, &|index| {
            let outcome = run_checked(index, &mut |_| {});
            *lock(&outcomes[index]) = Some(outcome);
        });
        outcomes.iter().map(|outcome| lock(outcome).take().expect("each window has run")).collect()
    }
}
