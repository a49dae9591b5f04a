//! `simctl sweep --set KEY=A,B,C`: finds the lists among the options, and runs their grid.

use local_machine::folder::{self, marked};
use seed_search::child::{ChildRun, Report};
use seed_search::run_summary::RunSummary;
use seed_search::sweep::export;
use seed_search::sweep::record::Record;
use seed_search::sweep::verdict::SweepVerdict;

use super::arguments::{MessageFormat, SweepArguments};
use crate::arguments::nightly::{NightlyOptions, SweepNightlyOptions};
use crate::arguments::target::RealArguments;
use crate::arguments::values::{keys_of_sets, split_list};
use crate::grid::answer::Answer;
use crate::grid::model::List;
use crate::grid::model::{Grid, Run, Status};
use crate::grid::plan::{Plan, Setup, check_size};
use crate::grid::{output, runner, stored};
use crate::shared::answers::batch;
use crate::shared::error::CommandError;
use crate::shared::injected_bug;
use crate::shared::load::load;
use crate::shared::output::{kafka_risk_blocks, publish};
use crate::shared::terminal::Terminal;

/// A `--set` option whose value is a comma-separated list.
struct ListOption<'a> {
    /// The option's position among all `--set` options.
    index: usize,
    key: &'a str,
    values: Vec<&'a str>,
}

fn lists(sets: &[String]) -> Vec<ListOption<'_>> {
    let mut lists = Vec::new();
    for (index, set) in sets.iter().enumerate() {
        let Some((key, text)) = set.split_once('=') else { continue };
        let values = split_list(text);
        if values.len() > 1 {
            lists.push(ListOption { index, key: key.trim(), values });
        }
    }
    lists
}

/// The options to sweep over. If there are several lists, an option that is valid with its commas counts as one value.
fn swept_lists(SweepArguments { files, sets, .. }: &SweepArguments) -> Vec<ListOption<'_>> {
    let all = lists(sets);
    let fixed = fixed_sets(sets, &all);
    let mut swept = lists(sets);
    swept.retain(|list| load(&files[0], &[&fixed[..], &sets[list.index..=list.index]].concat()).is_err());
    if swept.is_empty() { all } else { swept }
}

fn fixed_sets(sets: &[String], lists: &[ListOption<'_>]) -> Vec<String> {
    let indexes = (0..sets.len()).filter(|index| lists.iter().all(|list| list.index != *index));
    indexes.map(|index| sets[index].clone()).collect()
}

/// Refuses a later `--set` with the same key as a list, because it would override every value of the list.
fn refuse_repeated_keys(sets: &[String], lists: &[ListOption<'_>]) -> Result<(), CommandError> {
    for ListOption { index, key, .. } in lists {
        if keys_of_sets(&sets[index + 1..]).any(|other| other == *key) {
            return Err(CommandError::Usage(format!("`{key}` is set twice; put all its values into one --set")));
        }
    }
    Ok(())
}

fn real_target(arguments: &SweepArguments) -> Result<Option<RealArguments>, CommandError> {
    let &SweepArguments { ref on, skip_faults, generator, .. } = arguments;
    if on.is_real() && arguments.plant.is_some() {
        return Err(CommandError::usage("`--plant` works only in simulation, not on real brokers"));
    }
    Ok(on.is_real().then(|| RealArguments { target: on.clone(), skip_faults, generator, ..RealArguments::default() }))
}

/// Whether the sweep is over values instead of over seeds alone. A value that is valid with its commas, like
/// `compact,delete`, is not a list.
pub(crate) fn has_values(arguments: &SweepArguments) -> bool {
    !lists(&arguments.sets).is_empty()
        && (arguments.seeds.is_none() || load(&arguments.files[0], &arguments.sets).is_err())
}

pub fn values(arguments: &SweepArguments, terminal: &mut Terminal) -> Result<u8, CommandError> {
    let SweepArguments {
        files,
        sets,
        plant,
        shard: None,
        budget: None,
        resume: false,
        shrink: None,
        situations: false,
        double_run: 0,
        night: SweepNightlyOptions { suspects: false, common: NightlyOptions { known: None, .. } },
        ..
    } = arguments
    else {
        return Err(CommandError::usage(
            "a sweep over values does not support --shard, --budget, --resume, --shrink, --known, --suspects, \
             --situations or --double-run",
        ));
    };

    let [file] = &files[..] else { return Err(CommandError::usage("a sweep over values takes one scenario")) };
    if arguments.message_format == MessageFormat::JsonLines {
        terminal.use_json_lines();
    }
    injected_bug::plant(plant.as_deref())?;

    let seeds: Vec<u64> = arguments.seeds.as_ref().map_or(vec![1], |seeds| seeds.iter().collect());
    let options = swept_lists(arguments);
    refuse_repeated_keys(sets, &options)?;
    check_size(&Vec::from_iter(options.iter().map(|list| list.values.len())), seeds.len())?;

    let &SweepArguments { jobs, timeout, verbose, .. } = arguments;
    let setup = Setup { seeds, real: real_target(arguments)?, jobs };
    let child_of = |values: &[&str]| {
        let mut sets = sets.clone();
        for (list, value) in options.iter().zip(values) {
            sets[list.index] = format!("{}={value}", list.key);
        }
        let report = if arguments.keep { Report::Always } else { Report::Never };
        ChildRun { sets, plant: plant.clone(), report, out: arguments.out.clone(), ..ChildRun::new(file, 0, timeout) }
    };

    let mut plan = Plan::new(options.iter().map(|list| List::new(list.key, &list.values)).collect(), &child_of, &setup);
    plan.refuse_unusable_values()?;
    plan.print_warnings(terminal);
    let fixed = report::command_options(&fixed_sets(sets, &options), plant.as_deref());
    if !fixed.is_empty() {
        plan.grid.caption.insert(1, format!("With{fixed}"));
    }

    let name = marked("values", sets, plant.as_deref()) + &setup.folder_suffix();
    let out = batch::claim_folder(&arguments.out.join(&plan.grid.scenario), &name)?;
    if arguments.quiet {
        terminal.hide_progress();
    } else {
        runner::announce(&plan, plan.valid_points(), plan.seconds, &setup, terminal);
    }
    runner::run(&mut plan, &setup, "sweep", terminal)?;

    let answer = Answer::of(&plan.grid, &arguments.metrics);
    let mut risks = report::KafkaRiskTally::default();
    for point in &plan.grid.points {
        for run in &point.runs {
            risks.add_run(&run.details.kafka_risks, &format_args!("{}, seed {}", plan.grid.name(point), run.seed));
        }
    }
    let mut document = output::document(&plan, &answer, &arguments.metrics);
    document.prepend(kafka_risk_blocks(&risks.sentences()));
    let code = output::report_failure(&[&plan.grid], &setup, &mut document);
    document.add_report_sentences(risks.sentences());
    publish(document, &out, verbose, terminal)?;
    stored::save(&plan.grid, &out)?;
    folder::save(&out.join("junit.xml"), &junit(&plan.grid, &fixed))?;
    Ok(code)
}

/// A test case for each run. `fixed` has the options that all runs share.
fn junit(grid: &Grid, fixed: &str) -> Vec<u8> {
    let mut cases = Vec::new();
    for point in &grid.points {
        for Run { seed, status, why, command, .. } in &point.runs {
            let verdict = match status {
                Status::Passed => SweepVerdict::Pass,
                Status::Violated | Status::NotPassed => SweepVerdict::Fail,
                Status::MissedSlo => SweepVerdict::Slo,
                Status::Inconclusive => SweepVerdict::Inconclusive,
                Status::Invalid | Status::NoResult => SweepVerdict::Bug,
            };
            let line = RunSummary { seed: *seed, why: why.clone(), command: command.clone(), ..RunSummary::default() };
            cases.push((format!("{}, seed {seed}", grid.name(point)), Record::of(line, verdict, None, 0.0)));
        }
    }
    let cases = cases.iter().map(|(name, record)| (name.clone(), record));
    export::junit(&format!("{}{fixed}", grid.scenario), cases, &[], "")
}
