//! The runs of a scenario at one size, and what they say together.

use report::Verdict;

use super::pace::{Measurement, Pace};
use super::quota::ThrottledUser;
use super::run::Run;
use super::subject::Size;
use crate::shared::answers::batch::FinishedRun;

/// Of several runs the last of these counts: one missed SLO decides, whatever other runs leave open.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Debug)]
pub enum Outcome {
    Met,
    /// The SLOs are met, but no surge has shown whether the size keeps up.
    Undecided,
    Inconclusive,
    /// The SLOs are met, but the lag or the writers' backlog grows.
    Behind,
    Missed,
    /// A guarantee was broken.
    Unsafe,
}

impl Outcome {
    pub fn of(run: &Run) -> Self {
        let known = [(Verdict::Pass, Self::Met), (Verdict::Slo, Self::Missed), (Verdict::Safety, Self::Unsafe)];
        known.iter().find(|(verdict, _)| verdict.exit_code() == run.finished.code).map_or(Self::Inconclusive, |it| it.1)
    }

    pub fn of_all(runs: &[Run]) -> Self {
        runs.iter().map(Self::of).max().unwrap_or(Self::Inconclusive)
    }
}

/// The run of a surge.
pub struct SurgeRun {
    pub finished: FinishedRun,
    /// `None` if it has measured nothing.
    pub measurement: Option<Measurement>,
    /// The groups, and the loads without a group, that fell behind.
    pub readers_behind: Vec<String>,
    pub throttled: Option<ThrottledUser>,
    /// Whether one broker was down.
    pub is_down: bool,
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
            Some(Pace::TooClose | Pace::Sheds) => Outcome::Undecided,
            Some(Pace::ReadersBehind | Pace::WritersBehind) => Outcome::Behind,
        }
    }
}

pub struct Trial {
    pub size: Size,
    pub runs: Vec<Run>,
    /// So many of the first runs have all brokers, and the others lack one.
    pub whole: usize,
    /// The last surge of each run, if all runs have met the SLOs.
    pub surges: Vec<SurgeRun>,
}

impl Trial {
    pub fn outcome(&self) -> Outcome {
        self.surges.iter().map(SurgeRun::outcome).fold(Outcome::of_all(&self.runs), Outcome::max)
    }
}

/// The first of the runs that decide their outcome.
pub fn deciding(runs: &[Run]) -> &FinishedRun {
    &runs.iter().rev().max_by_key(|run| Outcome::of(run)).expect("a trial has runs").finished
}

/// Of the surges that decide their outcome, the one that took longest.
pub fn slowest<'a>(surges: impl IntoIterator<Item = &'a SurgeRun>) -> Option<&'a SurgeRun> {
    surges.into_iter().max_by_key(|it| (it.outcome(), it.measurement.map(|it| it.percent() as u64)))
}

#[cfg(test)]
mod tests {
    use std::path::Path;
    use std::time::Duration;

    use search::child::ChildRun;
    use search::run_summary::RunSummary;

    use super::*;

    #[test]
    fn only_a_missed_slo_means_too_few() {
        let outcome = |codes: &[u8]| {
            let child = ChildRun::new(Path::new(""), 1, Duration::ZERO);
            let run = |code: &u8| Run {
                finished: FinishedRun { line: RunSummary::default(), code: *code, child: child.clone() },
                is_unrecovered: false,
                is_throttled: false,
                struck: Vec::new(),
            };
            Outcome::of_all(&codes.iter().map(run).collect::<Vec<_>>())
        };
        assert_eq!(outcome(&[0, 0]), Outcome::Met);
        assert_eq!(outcome(&[0, 4]), Outcome::Inconclusive);
        assert_eq!(outcome(&[0, 5]), Outcome::Inconclusive);
        assert_eq!(outcome(&[4, 3]), Outcome::Missed);
        assert_eq!(outcome(&[3, 1]), Outcome::Unsafe);
    }
}
