//! A trial: the runs of a scenario at one size, and their combined outcome.

use report::Verdict;

use super::pace::{Measurement, Pace};
use super::quota::ThrottledUser;
use super::run::Run;
use super::subject::Size;
use crate::shared::answers::batch::FinishedRun;

/// The outcome of a run or a trial, from best to worst. A trial has the worst outcome of its runs, so one missed SLO
/// decides it even if other runs are inconclusive.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Debug)]
pub enum Outcome {
    Met,
    /// The SLOs are met, but no surge has shown whether the size keeps up.
    Undecided,
    Inconclusive,
    /// The SLOs are met, but the consumer lag, the producers' backlog or the unwritten data of a disk grows.
    Behind,
    Missed,
    /// An invariant was violated.
    Unsafe,
}

impl Outcome {
    pub fn of(run: &Run) -> Self {
        let known = [(Verdict::Pass, Self::Met), (Verdict::Slo, Self::Missed), (Verdict::Safety, Self::Unsafe)];
        let found = known.iter().find(|(verdict, _)| verdict.exit_code() == run.finished.code);
        let outcome = found.map_or(Self::Inconclusive, |(_, outcome)| *outcome);
        if run.overload.is_some() { outcome.max(Self::Behind) } else { outcome }
    }

    pub(crate) fn of_all(runs: &[Run]) -> Self {
        runs.iter().map(Self::of).max().unwrap_or(Self::Inconclusive)
    }
}

/// The run of a surge.
pub struct SurgeRun {
    pub finished: FinishedRun,
    /// `None` if the run ended before the surge, or no record was acknowledged.
    pub measurement: Option<Measurement>,
    /// The consumer groups that fell behind, and the workloads without a group that did.
    pub readers_behind: Vec<String>,
    pub throttled: Option<ThrottledUser>,
    /// `broker` or `zone`, if one was down.
    pub down: Option<&'static str>,
}

impl SurgeRun {
    pub fn pace(&self) -> Option<Pace> {
        self.measurement.as_ref().map(Measurement::pace)
    }

    pub fn outcome(&self) -> Outcome {
        match self.pace() {
            _ if self.finished.is_unsafe() => Outcome::Unsafe,
            None => Outcome::Inconclusive,
            Some(Pace::KeepsUp) => Outcome::Met,
            Some(Pace::TooClose | Pace::DropsRecords) => Outcome::Undecided,
            Some(Pace::ReadersBehind | Pace::WritersBehind) => Outcome::Behind,
        }
    }
}

pub struct Trial {
    pub size: Size,
    pub runs: Vec<Run>,
    /// The number of runs with all brokers up. They come first in `runs`, and the others have a broker or a zone down.
    pub all_up_runs: usize,
    /// `broker` or `zone`.
    pub down: &'static str,
    /// The final surge of each run. Empty unless all runs met the SLOs.
    pub surges: Vec<SurgeRun>,
}

impl Trial {
    pub fn outcome(&self) -> Outcome {
        self.surges.iter().map(SurgeRun::outcome).fold(Outcome::of_all(&self.runs), Outcome::max)
    }
}

/// The first run with the worst outcome.
pub(crate) fn deciding_run(runs: &[Run]) -> &FinishedRun {
    &runs.iter().rev().max_by_key(|run| Outcome::of(run)).expect("a trial has runs").finished
}

/// The slowest of the surges with the worst outcome.
pub fn slowest<'a>(surges: impl IntoIterator<Item = &'a SurgeRun>) -> Option<&'a SurgeRun> {
    surges.into_iter().max_by_key(|it| (it.outcome(), it.measurement.map(|it| it.percent() as u64)))
}

#[cfg(test)]
mod tests {
    use std::path::Path;
    use std::time::Duration;

    use seed_search::child::ChildRun;
    use seed_search::run_summary::RunSummary;

    use super::*;

    #[test]
    fn a_trial_has_the_worst_outcome_of_its_runs() {
        let outcome = |codes: &[u8]| {
            let child = ChildRun::new(Path::new(""), 1, Duration::ZERO);
            let run = |code: &u8| Run {
                finished: FinishedRun { line: RunSummary::default(), code: *code, child: child.clone() },
                is_unrecovered: false,
                is_throttled: false,
                overload: None,
                bottleneck: None,
                faulted_hosts: Vec::new(),
            };
            Outcome::of_all(&codes.iter().map(run).collect::<Vec<_>>())
        };
        let [pass, inconclusive, nondeterminism, slo, safety] =
            [Verdict::Pass, Verdict::Inconclusive, Verdict::Nondeterminism, Verdict::Slo, Verdict::Safety]
                .map(Verdict::exit_code);
        assert_eq!(outcome(&[pass, pass]), Outcome::Met);
        assert_eq!(outcome(&[pass, inconclusive]), Outcome::Inconclusive);
        assert_eq!(outcome(&[pass, nondeterminism]), Outcome::Inconclusive);
        assert_eq!(outcome(&[inconclusive, slo]), Outcome::Missed);
        assert_eq!(outcome(&[slo, safety]), Outcome::Unsafe);
    }
}
