//! The runs of a scenario at one size, and what they say together.

use std::path::PathBuf;
use std::time::Duration;

use protocol::run_time::nanos;
use report::Verdict;
use scenario::{Action, At, FaultLine, NodeTerm, ProcessAction, Scenario, Spanned};
use search::child::ChildRun;

use super::arguments::SizeArguments;
use super::subject::{Size, Subject};
use crate::shared::answers::batch::{self, CommandError, FinishedRun};
use crate::shared::answers::cluster;
use crate::shared::load::load;

/// When a broker shuts down. Before that, the first clients make the cluster create the topics of groups and
/// transactions, which needs a broker for each replica.
const DOWN_FROM: Duration = Duration::from_millis(500);

/// Of several runs the last of these counts: one missed objective decides, whatever other runs leave open.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Debug)]
pub enum Outcome {
    Met,
    Inconclusive,
    Missed,
    /// A guarantee was broken.
    Unsafe,
}

impl Outcome {
    pub fn of(run: &FinishedRun) -> Self {
        let known = [(Verdict::Pass, Self::Met), (Verdict::Slo, Self::Missed), (Verdict::Safety, Self::Unsafe)];
        known.iter().find(|(verdict, _)| verdict.exit_code() == run.code).map_or(Self::Inconclusive, |it| it.1)
    }

    pub fn of_all(runs: &[FinishedRun]) -> Self {
        runs.iter().map(Self::of).max().unwrap_or(Self::Inconclusive)
    }
}

pub struct Trial {
    pub size: Size,
    pub runs: Vec<FinishedRun>,
    /// So many of the first runs have all brokers, and the others lack one.
    pub whole: usize,
}

impl Trial {
    pub fn outcome(&self) -> Outcome {
        Outcome::of_all(&self.runs)
    }
}

/// The first of the runs that decide their outcome.
pub fn deciding(runs: &[FinishedRun]) -> &FinishedRun {
    runs.iter().rev().max_by_key(|run| Outcome::of(run)).expect("a trial has runs")
}

pub struct Planner<'a> {
    pub arguments: &'a SizeArguments,
    pub subject: &'a Subject,
    pub out: PathBuf,
}

impl Planner<'_> {
    /// The runs of a size: one for each seed, and then those with a broker down.
    pub fn children(&self, size: Size) -> Result<Vec<ChildRun>, CommandError> {
        let SizeArguments { file, seeds, batch, broker_down, .. } = self.arguments;
        let sets = [self.arguments.sets.clone(), self.subject.sets(size)].concat();
        let scenario = load(file, &sets)?.scenario;
        let count = seeds.iter().count();
        batch::limit(count)?;
        let whole = |seed| ChildRun { sets: sets.clone(), ..ChildRun::new(file, seed, batch.timeout) };
        let mut children: Vec<ChildRun> = seeds.iter().map(whole).collect();
        if *broker_down {
            let hosts = scenario.cluster.broker_hosts();
            let plans = hosts.iter().map(|host| Ok((self.file(size, host), without(&scenario, host)?)));
            let plans = plans.collect::<Result<Vec<_>, CommandError>>()?;
            let seeds: Vec<u64> = seeds.iter().collect();
            // Every seed and every broker has a turn.
            let turns = plans.iter().cycle().zip(seeds.iter().cycle()).take(count.max(hosts.len()));
            children.extend(turns.map(|((file, plan), seed)| batch.child(file, plan, *seed)));
        }
        Ok(children)
    }

    fn file(&self, size: Size, host: &str) -> PathBuf {
        let more = if size.adds_partitions { "-and-partitions" } else { "" };
        self.out.join(format!("{}-{}s{more}-without-{host}.toml", size.count, self.subject.noun()))
    }
}

/// The scenario with a broker that shuts down at the start, and stays away.
fn without(scenario: &Scenario, host: &str) -> Result<Scenario, CommandError> {
    let mut plan = scenario.clone();
    let stop = ProcessAction::Stop(vec![Spanned::new(NodeTerm::Host(host.to_owned()), 0..0)]);
    let at = At::Absolute(nanos(DOWN_FROM));
    plan.faults.push(FaultLine::new(at, Action::Process(stop), "with-broker-down".to_owned()));
    Ok(cluster::made(&plan.name, &plan.resolved(), &[], false)?.scenario)
}

#[cfg(test)]
mod tests {
    use std::path::Path;

    use super::*;
    use search::line::Line;

    #[test]
    fn only_a_missed_objective_means_too_few() {
        let outcome = |codes: &[u8]| {
            let child = ChildRun::new(Path::new(""), 1, Duration::ZERO);
            let run = |code: &u8| FinishedRun { line: Line::default(), code: *code, child: child.clone() };
            Outcome::of_all(&codes.iter().map(run).collect::<Vec<_>>())
        };
        assert_eq!(outcome(&[0, 0]), Outcome::Met);
        assert_eq!(outcome(&[0, 4]), Outcome::Inconclusive);
        assert_eq!(outcome(&[0, 5]), Outcome::Inconclusive);
        assert_eq!(outcome(&[4, 3]), Outcome::Missed);
        assert_eq!(outcome(&[3, 1]), Outcome::Unsafe);
    }
}
