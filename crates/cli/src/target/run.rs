//! `simctl run --on`: runs on real brokers, one after the other, each with the report of a simulated run.

use std::io;
use std::path::Path;

use report::conclusion::blank;
use report::{RealTarget, RunResult, Verdict, closing, shell_word};
use scenario::units::show_size;
use scenario::{Reading, Scenario, code};

use super::order::{Order, abilities, impossible};
use super::play::{How, play};
use crate::answers::batch::CommandError::{self, Rejected, Unfit, Usage};
use crate::answers::batch::{explain, folder_of};
use crate::arguments::{On, RealArguments, RunArguments};
use crate::check::read_all_with;
use crate::diagnosis::Diagnosis;
use crate::exit::{INTERRUPTED, UNFIT, USAGE};
use crate::load::load;
use crate::machine::Meter;
use crate::played::Played;
use crate::program::build;
use crate::seeds::Seeds;
use crate::terminal::Terminal;
use crate::{folder, interrupt, run_report};

/// Whether the arguments have an option for real brokers.
pub fn is_real(RunArguments { real, .. }: &RunArguments) -> bool {
    let RealArguments { target, skip_faults, dry_run, generator, run, start_at, .. } = real;
    let has_option = *skip_faults || *dry_run || generator.is_some() || run.is_some() || start_at.is_some();
    target
        .on
        .as_ref()
        .is_some_and(|on| *on != On::Sim || has_option || target.hooks.is_some() || target.max_bytes.is_some())
}

/// Runs the command.
pub fn run(arguments: &RunArguments, terminal: &mut Terminal) -> io::Result<u8> {
    let simulated = [
        ("--expect", arguments.expect.is_some()),
        ("--plant", arguments.plant.is_some()),
        ("--twice", arguments.twice),
        ("--trace", arguments.trace.is_some()),
    ];
    if arguments.real.target.on == Some(On::Sim) {
        return Ok(terminal.refuse("`--on sim` takes none of the options for real brokers"));
    }
    if let Some((option, _)) = simulated.iter().find(|(_, is_given)| *is_given) {
        return Ok(terminal.refuse(&format!("`{option}` needs the simulation")));
    }
    let Some(readings) = read_all_with(load, &arguments.files, &arguments.sets, terminal) else { return Ok(USAGE) };
    interrupt::listen_for_signals();
    let result = all(arguments, readings, terminal);
    explain(result, terminal)
}

fn all(arguments: &RunArguments, readings: Vec<Reading>, terminal: &mut Terminal) -> Result<u8, CommandError> {
    let seeds = arguments.seed.clone().unwrap_or_else(|| Seeds::one(crate::run::random_seed()));
    let is_one = readings.len() == 1 && seeds.only().is_some();
    if !is_one && (arguments.history.is_some() || arguments.real.start_at.is_some()) {
        return Err(Usage("--history and --start-at need exactly one file and one seed".to_owned()));
    }
    let first = seeds.iter().next().unwrap_or(0);
    let scenarios = readings.into_iter().map(|reading| possible(reading, first, &arguments.real));
    let scenarios = scenarios.collect::<Result<Vec<_>, _>>()?;
    let mut codes = Vec::new();
    for (scenario, file) in scenarios.iter().zip(&arguments.files) {
        if !arguments.real.dry_run {
            folder_of(&arguments.out, &scenario.name)?;
        }
        for seed in seeds.iter().take_while(|_| !interrupt::is_requested()) {
            codes.push(one(arguments, &scenario.derive(seed), file, seed, terminal)?);
        }
    }
    let order = [INTERRUPTED, 70, 1, UNFIT, 4, 3];
    Ok(order.into_iter().find(|code| codes.contains(code)).unwrap_or(0))
}

/// The scenario, unless it has faults that the target cannot do.
fn possible(mut reading: Reading, seed: u64, arguments: &RealArguments) -> Result<Scenario, CommandError> {
    let (abilities, _) = abilities(arguments).map_err(Usage)?;
    let Reading { scenario, problems, .. } = &mut reading;
    if scenario.chaos.is_some() && !arguments.skip_faults {
        return Err(Usage(format!(
            "[chaos] needs the simulation, whose fault budget decides on each fault; `simctl explain FILE --seed {seed}` \
             prints the faults, which real brokers take without `within_budget`"
        )));
    }
    problems.list.clear();
    for (index, why) in impossible(scenario, &abilities, arguments).into_iter().filter(|_| !arguments.skip_faults) {
        let fault = &scenario.faults[index];
        let title = format!("the fault {} is not possible on this target", fault.label);
        problems.error(code::CANNOT_WORK, fault.span.clone(), title).label(why).note("--skip-faults leaves it out");
    }
    let Reading { scenario, problems, source } = reading;
    if problems.has_errors() { Err(Rejected(Box::new(scenario::Rejection { problems, source }))) } else { Ok(scenario) }
}

/// The options that choose the target, each after a blank.
fn options(arguments: &RealArguments) -> String {
    let target = &arguments.target;
    let mut words = Vec::from_iter(target.on.as_ref().map(|on| format!(" --on {}", shell_word(&on.to_string()))));
    words.extend(target.hooks.as_ref().map(|file| format!(" --hooks {}", shell_word(&file.display().to_string()))));
    words.extend(target.max_bytes.map(|most| format!(" --max-bytes {}", show_size(most))));
    words.extend(arguments.skip_faults.then(|| " --skip-faults".to_owned()));
    words.extend(arguments.generator.map(|it| format!(" --generator {it:?}").to_lowercase()));
    words.extend(arguments.shard.map(|it| format!(" --shard {}/{} --run ID --start-at TIME", it.number, it.of)));
    words.concat()
}

fn one(
    arguments: &RunArguments,
    plan: &Scenario,
    file: &Path,
    seed: u64,
    terminal: &mut Terminal,
) -> Result<u8, CommandError> {
    let real = &arguments.real;
    let meter = Meter::start();
    let history_file = arguments.history.as_deref().filter(|_| !real.dry_run).map(crate::run::create).transpose();
    let history_file = history_file.map_err(|error| Usage(format!("--history: {error}")))?;
    let order = runtime::os::run(".", None, async |env| Order::new(&env, real, plan).await)?;
    if real.dry_run {
        terminal.print(&order.describe())?;
        return Ok(0);
    }
    let length = report::duration(plan.phase_starts().last().copied().unwrap_or(0));
    terminal.progress(&format!("  {}  seed {seed}  the phases take up to {length}", plan.name));
    let how = How { seed, is_judged: true, warm: 0, start_at: real.start_at, out: &arguments.out };
    let (finished, cleaned) = runtime::os::run(".", None, async |env| play(&env, &order, &how).await);
    terminal.clear();
    if let Err(why) = &cleaned {
        terminal.error(&format!("error: {why}"));
    }
    let finished = finished.map_err(Unfit)?;

    let mut result = blank(&order.plan, &file.display().to_string(), &arguments.sets, seed, &build());
    let mut target = RealTarget::default();
    target.notes = order.notes.clone();
    target.notes.push(("clean-up".to_owned(), cleaned.clone().unwrap_or_else(|why| format!("failed: {why}"))));
    target.options = options(real);
    target.is_shard = real.shard.is_some_and(|shard| shard.of > 1);
    on_target(&mut result, real.target.on.as_ref().map_or("local", On::word), target);
    let evidence = finished.conclude(&order.plan, &mut result);
    let (run, _) = evidence.judged.unwrap_or_default();
    history_file.map(|file| history::file::write(&run, file)).transpose()?;

    let name = format!("{}-{}", folder::marked(&seed.to_string(), &arguments.sets, None), result.target);
    let evidence =
        sim::Evidence { milestones: evidence.milestones, history: run.history.into_owned(), ..Default::default() };
    let played = Played::of_real(order.plan, result, evidence);
    let shown = Shown { out: &arguments.out, name: &name, is_quiet: arguments.quiet, is_verbose: arguments.verbose };
    let code = shown.report(played, &meter, Vec::new(), terminal)?;
    Ok(if code == 0 && cleaned.is_err() { UNFIT } else { code })
}

/// Makes a result one of real brokers.
pub(super) fn on_target(result: &mut RunResult, word: &str, target: RealTarget) {
    word.clone_into(&mut result.target);
    "real".clone_into(&mut result.hardware);
    result.usage.real = Some(target);
}

/// Where and how a run is reported.
pub(super) struct Shown<'a> {
    pub out: &'a Path,
    /// The name of its folder.
    pub name: &'a str,
    pub is_quiet: bool,
    pub is_verbose: bool,
}

impl Shown<'_> {
    /// Prints the report and writes its folder, with `more` files. Returns the exit code.
    pub fn report(
        &self,
        mut played: Played,
        meter: &Meter,
        more: Vec<(&'static str, Vec<u8>)>,
        terminal: &mut Terminal,
    ) -> io::Result<u8> {
        let cost = meter.cost();
        let diagnosis = Diagnosis::of(&mut played);
        let result = &played.outcome.result;
        let style = terminal.style(self.is_verbose);
        terminal.print_result(&if self.is_quiet {
            format!("{}   {}  seed {}  {}", result.verdict.word(), result.scenario, result.seed, result.why.join(" "))
        } else {
            run_report::summary(result, diagnosis.as_ref(), style, false)
        });
        let files = [run_report::contents(&played, diagnosis.as_ref(), &cost), more].concat();
        let folder = folder::write_as(self.out, &result.scenario, self.name, &files)?;
        terminal.print_result(&format!("page   {}", folder.join("report.html").display()));
        terminal.print_result(&closing(
            result,
            Some(&folder.join("summary.txt").display().to_string()),
            Some(&cost),
            style,
        ));
        Ok(if interrupt::is_requested() && result.verdict != Verdict::Safety {
            INTERRUPTED
        } else {
            result.verdict.exit_code()
        })
    }
}
