//! `simctl size`: the least number of consumers, partitions or brokers with which a scenario meets its objectives.

mod answer;
pub mod arguments;
mod search;
mod subject;
mod table;
mod trial;

use std::ops::RangeInclusive;

use computer::folder::marked;
use pages::sheet::Sheet;
use scenario::{Scenario, Severity};

use crate::shared::answers::batch::{self, CommandError};
use crate::shared::answers::cluster::describe;
use crate::shared::load::load;
use crate::shared::terminal::Terminal;
use arguments::SizeArguments;
use subject::{Size, Subject};
use trial::{Outcome, Planner, Trial};

/// The least quorum that survives the loss of a voter.
const VOTERS: u32 = 3;

pub fn size(arguments: &SizeArguments, terminal: &mut Terminal) -> Result<u8, CommandError> {
    let SizeArguments { file, sets, broker_down, max, batch, .. } = arguments;
    let scenario = batch::warned(load(file, sets)?, terminal);
    refuse_unfit(&scenario)?;
    let (subject, own) = Subject::of(arguments, &scenario)?;
    let key = subject.key();
    if sets.iter().any(|set| set.split_once('=').is_some_and(|(set, _)| set.trim() == key)) {
        return Err(CommandError::Usage(format!("`{key}` is what this command varies; --max sets its limit")));
    }
    let mark = [scenario.resolved(), format!("{key} {broker_down}")];
    let out = batch::folder_of(&batch.out, &marked(&format!("size-{}", scenario.name), &mark, None))?;
    let planner = Planner { arguments, subject: &subject, out: out.clone() };
    let most = max.unwrap_or(subject.most(own));
    let (least, obstacle) = least_possible(&planner, most.min(own.max(VOTERS)))?;

    let mut search = Search { planner, terminal, trials: Vec::new() };
    match search.all(least, most) {
        Ok(()) | Err(Stop::Unsafe) => {}
        Err(Stop::Error(error)) => return Err(error),
    }
    let mut trials = search.trials;
    trials.sort_by_key(|trial| trial.size);

    let objectives: Vec<&str> = scenario.expect.slo.iter().map(|slo| slo.text.value.as_str()).collect();
    let mut notes = vec![
        format!("objectives: {}", objectives.join("; ")),
        format!("as written: {}", describe(&scenario)),
        batch::conditions(&scenario),
    ];
    if *broker_down {
        notes.push("one down: each broker in turn shuts down at the start".to_owned());
    }
    let mut sheet =
        Sheet { title: format!("size {} in {}", subject.title(), scenario.name), notes, ..Sheet::default() };
    let code = answer::add(&mut sheet, &subject, &trials, obstacle)?;
    table::add(&mut sheet, &subject, &scenario.expect.slo, &trials)?;
    let runs: Vec<_> = trials.into_iter().flat_map(|trial| trial.runs).collect();
    batch::publish(sheet, &runs, &out, terminal).map(|broken| if broken == 0 { code } else { broken })
}

/// Refuses a scenario that no size can fail, or whose size is not its own.
fn refuse_unfit(scenario: &Scenario) -> Result<(), CommandError> {
    let why = if scenario.expect.slo.is_empty() {
        "this scenario has no objectives, so any size would do\n  \
         say what is enough in [expect], like: slo = [\"e2e.p99 <= 1s\", \"lag <= 1000\"]"
    } else if scenario.allows("slo") {
        "this scenario allows its objectives to be missed, so any size would do\n  take `slo` out of `allow`"
    } else if !scenario.swarm.is_empty() {
        "each seed of this scenario draws another cluster\n  `simctl explain FILE --seed N -o plan.toml` writes one"
    } else {
        return Ok(());
    };
    Err(CommandError::Usage(why.to_owned()))
}

/// The least number up to `most` that makes a valid scenario, and why the one below it does not.
fn least_possible(planner: &Planner<'_>, most: u32) -> Result<(u32, Option<String>), CommandError> {
    let mut obstacle = None;
    for count in 1..most {
        match planner.children(Size::of(count)) {
            Err(CommandError::Rejected(it)) => {
                obstacle = it.problems.list.into_iter().find(|it| it.severity == Severity::Error).map(|it| it.title);
            }
            other => return other.map(|_| (count, obstacle)),
        }
    }
    Ok((most, obstacle))
}

/// Why a search ends early.
enum Stop {
    /// A guarantee was broken, which says nothing about the size.
    Unsafe,
    Error(CommandError),
}

struct Search<'a> {
    planner: Planner<'a>,
    terminal: &'a mut Terminal,
    trials: Vec<Trial>,
}

impl Search<'_> {
    fn all(&mut self, least: u32, most: u32) -> Result<(), Stop> {
        let Subject::Consumers { partitions, .. } = *self.planner.subject else {
            return self.finds(least..=most, false).map(drop);
        };
        // A consumer without a partition may still help, as a spare for one that fails.
        let spare = least.max(partitions + 1);
        let is_found =
            self.finds(least..=most.min(partitions), false)? || self.finds(spare..=most.min(spare), false)?;
        if !is_found && self.trials.last().is_some_and(|last| last.outcome() == Outcome::Missed) {
            self.finds(spare..=most, true)?;
        }
        Ok(())
    }

    /// Searches these numbers, and returns whether one meets the objectives.
    fn finds(&mut self, counts: RangeInclusive<u32>, adds_partitions: bool) -> Result<bool, Stop> {
        search::least(counts, |count| self.passes(Size { adds_partitions, count })).map(|found| found.is_some())
    }

    fn passes(&mut self, size: Size) -> Result<bool, Stop> {
        let SizeArguments { seeds, batch, .. } = self.planner.arguments;
        let children = self.planner.children(size).map_err(Stop::Error)?;
        let runs = batch.run(&children, self.terminal).map_err(Stop::Error)?;
        let outcome = Outcome::of_all(&runs);
        self.trials.push(Trial { size, runs, whole: seeds.iter().count() });
        if outcome == Outcome::Unsafe { Err(Stop::Unsafe) } else { Ok(outcome == Outcome::Met) }
    }
}
