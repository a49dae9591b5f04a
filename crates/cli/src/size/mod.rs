//! `simctl size`: finds the fewest consumers, partitions or brokers with which a scenario meets its SLOs and keeps up
//! with its workload.
//!
//! Each candidate size gets a [`trial`]. The scenario runs with a few seeds, and if it meets its SLOs, a [`surge`]
//! tests whether the size can sustain the rate. The [`search`] picks the next size, and ends early if an
//! [`find_obstacle`] shows that no size can be enough.

mod answer;
pub mod arguments;
mod demand;
mod obstacle;
mod pace;
mod planner;
mod quota;
mod range;
mod run;
mod search;
mod storage;
mod subject;
mod surge;
mod table;
mod trial;

use std::ops::RangeInclusive;

use collections::StableSort;
use local_machine::folder::marked;
use local_machine::pool;
use report::document::{Block, Document};
use scenario::Scenario;

use crate::arguments::values::keys_of_sets;
use crate::shared::answers::batch::{self, FinishedRun};
use crate::shared::answers::cluster::{describe, describe_briefly};
use crate::shared::answers::racks;
use crate::shared::error::CommandError;
use crate::shared::estimate;
use crate::shared::load::load;
use crate::shared::other_broker;
use crate::shared::terminal::Terminal;
use arguments::SizeArguments;
use obstacle::{Miss, Obstacle};
use pace::Pace;
use planner::Planner;
use range::SizeRange;
use storage::Storage;
use subject::{Size, Subject};
use trial::{Outcome, SurgeRun, Trial};

/// The maximum number of clients in one workload.
const CLIENTS_MAX: u32 = 1_000;

pub fn size(arguments: &SizeArguments, terminal: &mut Terminal) -> Result<u8, CommandError> {
    let SizeArguments { file, sets, broker_down, zone_down, batch, .. } = arguments;
    let scenario = batch::accept_scenario(load(file, sets)?, terminal);
    other_broker::refuse_for_capacity(&scenario)?;
    refuse_unsizable(&scenario)?;
    let (subject, own) = Subject::of(arguments, &scenario)?;
    let key = subject.key();
    if keys_of_sets(sets).any(|set_key| set_key == key) {
        return Err(CommandError::Usage(format!("`{key}` is what this command varies; --max sets its limit")));
    }

    let mut mark = vec![scenario.resolved(), format!("{key} {broker_down}")];
    mark.extend(zone_down.then(|| "zone".to_owned()));
    mark.extend(arguments.storage.map(|bytes| bytes.to_string()));
    let out = batch::claim_folder(&batch.out, &marked(&format!("size-{}", scenario.name), &mark, None))?;
    let planner = Planner { arguments, subject: &subject, scenario: &scenario, out: out.clone() };
    let storage = matches!(subject, Subject::Brokers).then(|| Storage::measure(&scenario)).transpose()?;
    let range = SizeRange::of(&planner, own, storage.as_ref())?;

    // Each run that meets the SLOs is followed by a surge.
    let count = 2 * planner.plan(Size::of(range.least))?.len();
    let seconds = count as f64 * estimate::seconds_per_run(&scenario);
    let jobs = pool::jobs(batch.jobs).min(count / 2);
    estimate::announce_simulated(
        &format!("about {count} runs for each {} count", subject.noun()),
        seconds,
        jobs,
        terminal,
    );

    let mut search = Search {
        planner,
        terminal,
        range: &range,
        trials: Vec::new(),
        has_tried_instant: false,
        extra_runs: Vec::new(),
    };
    let obstacle = match search.run() {
        Ok(()) | Err(Stop::Unsafe) => None,
        Err(Stop::Obstacle(obstacle)) => Some(*obstacle),
        Err(Stop::Error(error)) => return Err(error),
    };
    let of_all = search.surge_with_all_consumers()?;
    let Search { mut trials, extra_runs, .. } = search;
    trials.stable_sort_by_key(|trial| trial.size);

    let slos: Vec<&str> = scenario.expect.slo.iter().map(|slo| slo.text.value.as_str()).collect();
    let mut document = Document::new(format!("size {} in {}", subject.title(), scenario.name));
    document.add(Block::note(format!("SLOs: {}", slos.join("; "))));
    document.add_notes([format!("as written: {}", describe(&scenario)), batch::conditions(&scenario)]);
    if *broker_down {
        document.add(Block::note("one down: each broker in turn shuts down at the start"));
    } else if *zone_down {
        let note = "one down: the nodes of each zone in turn shut down at the start, in place of the scenario's own \
                    faults of nodes; all clients stay up";
        document.add(Block::note(note));
    }
    document.caption = report::chart::describe_scenario(&scenario);

    // A run that violated an invariant leaves the search without an answer.
    let mut code = 0;
    if !extra_runs.iter().chain(of_all.iter().map(|surge| &surge.finished)).any(FinishedRun::is_unsafe) {
        code = answer::add(&mut document, &subject, &scenario.expect.slo, &trials, &range, obstacle.as_ref())?;
        if let Some(storage) = &storage {
            let enough = trials.iter().find(|trial| trial.outcome() == Outcome::Met);
            let brokers = enough.map(|trial| u64::from(trial.size.count) * scenario.scale.brokers);
            document.add_sentences(brokers.into_iter().flat_map(|brokers| storage.describe(brokers)));
            answer::add_real_brokers(&mut document, &trials, scenario.scale.brokers);
            if scenario.topics.iter().any(|topic| scenario.assignment(&topic.name.value).is_some()) {
                document
                    .add(Block::sentence("Other broker counts spread the replicas evenly and ignore `assignment`."));
            }
        }
        if *zone_down {
            document.add_sentences(racks::warn_of_nodes_without_rack(&scenario.cluster));
        }
        if let Some(surge) = &of_all {
            answer::add_other_readers(&mut document, surge)?;
        }
    }
    table::add(&mut document, &subject, &scenario.expect.slo, &trials)?;

    document.add(Block::labelled("setup", &describe_briefly(&scenario)));
    document.add(Block::labelled("model", &batch::describe_model(&scenario)));
    if let Some(trial) = trials.iter().find(|trial| trial.outcome() == Outcome::Met).or(trials.last()) {
        document.add(Block::command("next", trial::deciding_run(&trial.runs).save_for_rerun()?));
    }

    let mut runs = extra_runs;
    runs.extend(of_all.map(|surge| surge.finished));
    for trial in trials {
        runs.extend(trial.runs.into_iter().map(|run| run.finished));
        runs.extend(trial.surges.into_iter().map(|run| run.finished));
    }
    batch.publish(document, &runs, &out, terminal).map(|broken| if broken == 0 { code } else { broken })
}

/// Refuses a scenario that every size would pass, or whose cluster is generated from the seed.
fn refuse_unsizable(scenario: &Scenario) -> Result<(), CommandError> {
    let why = if scenario.expect.slo.is_empty() {
        "this scenario has no SLOs, so any size would do\n  \
         add SLOs to [expect], for example: slo = [\"e2e.p99 <= 1s\", \"lag <= 1000\"]"
    } else if scenario.allows("slo") {
        "this scenario allows its SLOs to be missed, so any size would do\n  remove `slo` from `allow`"
    } else if !scenario.swarm.is_empty() {
        "each seed of this scenario generates a different cluster\n  `simctl explain FILE --seed N -o \
         plan.toml` saves one of them as a fixed scenario"
    } else {
        return Ok(());
    };
    Err(CommandError::Usage(why.to_owned()))
}

/// Why a search ends early.
enum Stop {
    /// A run violated an invariant, which says nothing about the size.
    Unsafe,
    Obstacle(Box<Obstacle>),
    Error(CommandError),
}

impl From<CommandError> for Stop {
    fn from(error: CommandError) -> Self {
        Self::Error(error)
    }
}

/// The state of the search for the smallest size.
struct Search<'a> {
    planner: Planner<'a>,
    terminal: &'a mut Terminal,
    range: &'a SizeRange,
    trials: Vec<Trial>,
    /// Whether [`Self::try_instant`] was already called.
    has_tried_instant: bool,
    /// The runs that belong to no trial. They have consumers without processing time, and test for an obstacle.
    extra_runs: Vec<FinishedRun>,
}

impl Search<'_> {
    /// Tries the sizes of the range until one is enough.
    fn run(&mut self) -> Result<(), Stop> {
        let SizeRange { least, most, .. } = *self.range;
        if let Subject::Consumers { max_share_members: Some(room), .. } = *self.planner.subject {
            return self.search_range(least..=most.min(room), false).map(drop);
        }
        let Subject::Consumers { partitions, .. } = *self.planner.subject else {
            return self.search_range(least..=most, false).map(drop);
        };

        // Consumers are searched in three steps: up to the partition count, one spare consumer, and then more consumers
        // together with more partitions.
        // A consumer without a partition may still help, as a spare for one that fails.
        let spare = least.max(partitions + 1);
        let is_found = self.search_range(least..=most.min(partitions), false)?
            || self.search_range(spare..=most.min(spare), false)?;
        if !is_found && self.trials.last().is_some_and(|last| last.outcome() != Outcome::Inconclusive) {
            self.search_range(spare..=most, true)?;
        }
        Ok(())
    }

    /// Runs a surge at the size of the answer in which all consumers take their real processing time. Returns `None` if
    /// the scenario has no consumers besides the sized ones.
    fn surge_with_all_consumers(&mut self) -> Result<Option<SurgeRun>, CommandError> {
        let Planner { scenario, subject, .. } = self.planner;
        let sized = scenario.loads.iter().find(|load| Some(load.name.value.as_str()) == subject.load());
        let enough = self.trials.iter().filter(|trial| trial.outcome() == Outcome::Met).map(|trial| trial.size).min();
        if let (Some(sized), Some(size)) = (sized, enough)
            && scenario.loads.iter().any(|load| load.consumed().is_some() && !surge::share_partitions(sized, load))
        {
            return self.planner.surge_with_all_consumers(size, self.terminal);
        }
        Ok(None)
    }

    /// Searches these numbers, and returns whether one is enough.
    fn search_range(&mut self, counts: RangeInclusive<u32>, adds_partitions: bool) -> Result<bool, Stop> {
        let guess = demand::estimate_size(self.planner.scenario, self.planner.subject);
        let step = self.range.step;
        let multiples = counts.start() / step..=counts.end() / step;
        let try_multiple = |multiple| self.try_size(Size { adds_partitions, count: multiple * step });
        let found = search::least(multiples, guess.div_ceil(step), try_multiple)?;
        Ok(found.is_some())
    }

    /// Makes the trial of one size, and returns whether the size is enough.
    fn try_size(&mut self, size: Size) -> Result<bool, Stop> {
        let planned = self.planner.plan(size)?;
        let runs = self.planner.run_until_decided(&planned, self.terminal)?;
        let all_up_runs = runs.len().min(self.planner.arguments.seeds().len());
        let mut trial = Trial { size, runs, all_up_runs, down: self.planner.arguments.down(), surges: Vec::new() };
        if trial.outcome() == Outcome::Met {
            trial.surges = self.planner.surges(&planned, self.terminal)?;
        }

        let outcome = trial.outcome();
        self.trials.push(trial);
        match outcome {
            Outcome::Unsafe => Err(Stop::Unsafe),
            Outcome::Met => Ok(true),
            Outcome::Inconclusive => Ok(false),
            Outcome::Undecided | Outcome::Behind | Outcome::Missed => match self.find_obstacle()? {
                Some(obstacle) => Err(Stop::Obstacle(Box::new(obstacle))),
                None => Ok(false),
            },
        }
    }

    /// Why no size can be enough, if the last trial shows that.
    fn find_obstacle(&mut self) -> Result<Option<Obstacle>, Stop> {
        let Planner { scenario, subject, .. } = self.planner;
        let Some(last) = self.trials.last() else { return Ok(None) };
        if self.trials.iter().any(|trial| trial.outcome() == Outcome::Met) {
            return Ok(None);
        }

        if let Some(obstacle) = Obstacle::of_arithmetic(scenario, subject, &obstacle::missed(scenario, last)) {
            return Ok(Some(obstacle));
        }
        if let Some(obstacle) = self.try_quota()? {
            return Ok(Some(obstacle));
        }

        let Some(last) = self.trials.last() else { return Ok(None) };
        let Subject::Consumers { load, partitions, max_share_members, .. } = subject else {
            let is_largest = last.size.count == self.range.most;
            return Ok(Obstacle::of_outage(scenario, subject, &self.trials, is_largest).map_err(CommandError::from)?);
        };
        if last.surges.iter().any(|surge| surge.pace() == Some(Pace::WritersBehind)) {
            return Ok(Some(Obstacle::Writers));
        }
        // In a share group, more members may help even without processing time, because each fetches from fewer
        // leaders.
        if max_share_members.is_none()
            && !self.has_tried_instant
            && *partitions < CLIENTS_MAX
            && obstacle::consumers_may_not_help(scenario, &self.trials)
        {
            return self.try_instant(load, partitions + 1);
        }
        Ok(None)
    }

    /// If a quota throttled the last trial, tests whether the quota also holds back consumers without processing time.
    fn try_quota(&mut self) -> Result<Option<Obstacle>, Stop> {
        let Some(last) = self.trials.last() else { return Ok(None) };
        let is_throttled = match last.outcome() {
            Outcome::Missed => last.runs.iter().any(|run| run.is_throttled),
            _ => last.surges.iter().any(|surge| surge.throttled.is_some()),
        };
        if !is_throttled {
            return Ok(None);
        }
        let planned = self.planner.plan_instant(last.size)?;
        let Some(surge) = self.planner.surges(&planned[..1], self.terminal)?.pop() else { return Ok(None) };
        let obstacle = Obstacle::of_quota(self.planner.subject, &surge).map_err(CommandError::from)?;
        self.record_extra_runs(vec![surge.finished])?;
        Ok(obstacle)
    }

    /// Records runs that belong to no trial, and stops the search if one of them violated an invariant.
    fn record_extra_runs(&mut self, runs: Vec<FinishedRun>) -> Result<(), Stop> {
        let is_unsafe = runs.iter().any(FinishedRun::is_unsafe);
        self.extra_runs.extend(runs);
        if is_unsafe { Err(Stop::Unsafe) } else { Ok(()) }
    }

    /// Tries the best case for consumers: one for each partition, one spare, and no processing time. If that misses an
    /// SLO, no number of consumers can meet it.
    fn try_instant(&mut self, load: &str, consumers: u32) -> Result<Option<Obstacle>, Stop> {
        let planned = self.planner.plan_instant(Size::of(consumers))?;
        let runs = self.planner.run(&planned, self.terminal)?;
        let mut obstacle = None;
        let mut made = Vec::new();
        if let Some(Miss { slo, run }) = Miss::worst(self.planner.scenario, load, &runs) {
            // If even these consumers fall behind, their fetches or commits are the limit, and more partitions may
            // help.
            let surges = self.planner.surges(&planned[run..=run], self.terminal)?;
            if surges.iter().all(|surge| matches!(surge.pace(), Some(Pace::KeepsUp | Pace::WritersBehind))) {
                obstacle = Some(Obstacle::of_instant(consumers, slo, &runs[run]).map_err(CommandError::from)?);
            }
            made.extend(surges.into_iter().map(|surge| surge.finished));
        }
        made.extend(runs.into_iter().map(|run| run.finished));
        self.has_tried_instant = true;
        self.record_extra_runs(made)?;
        Ok(obstacle)
    }
}
