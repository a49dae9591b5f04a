//! `simctl run --on`: runs on real brokers, one after the other, each with the report of a simulated run.
//!
//! A sweep over values makes its real runs with [`measure`].

pub mod shards;
mod shown;

use std::io::{self, Write};
use std::ops::ControlFlow;
use std::path::Path;
use std::time::Duration;

use explain::diagnosis::Diagnosis;
use explain::played::RecordedRun;
use local_machine::exit::{INTERRUPTED, UNFIT};
use local_machine::machine::Meter;
use local_machine::program::build;
use local_machine::{folder, interrupt};
use real_cluster::measure::brokers;
use real_cluster::options::{OpenCounts, Options};
use real_cluster::order::{Order, abilities, impossible};
use real_cluster::play::{Outcome, PlayError, PlayOptions, play};
use real_cluster::run::{RunError, StopReason, WatchOptions};
use report::RunIdentity;
use report::{RealTarget, RunResult, Verdict, shell_word};
use scenario::units::show_size;
use scenario::{Reading, Scenario, code};
use seed_search::child::{ChildRun, Report};
use seed_search::seeds::Seeds;
use seed_search::versioned;

use crate::arguments::run::RunArguments;
use crate::arguments::target::{On, RealArguments};
use crate::shared::error::CommandError::{self, Rejected, Unfit, Usage};
use crate::shared::estimate;
use crate::shared::load::load;
use crate::shared::output::create_file;
use crate::shared::reading::read_all;
use crate::shared::run_report;
use crate::shared::terminal::Terminal;
use shards::{Head, ShardFile};
use shown::OutputOptions;

/// Whether the arguments have an option for real brokers.
pub fn is_real(RunArguments { real, .. }: &RunArguments) -> bool {
    let RealArguments { target, skip_faults, dry_run, generator, run, start_at, until_interrupted, .. } = real;
    let has_option =
        *skip_faults || *dry_run || *until_interrupted || generator.is_some() || run.is_some() || start_at.is_some();
    target.on.as_ref().is_some_and(|on| {
        *on != On::Sim
            || has_option
            || target.hooks.is_some()
            || target.broker.is_some()
            || target.command_config.is_some()
            || target.max_bytes.is_some()
            || target.prefix.is_some()
    })
}

/// Runs the command.
pub fn run(arguments: &RunArguments, terminal: &mut Terminal) -> Result<u8, CommandError> {
    let simulated = [
        ("--expect", arguments.expect.is_some()),
        ("--plant", arguments.plant.is_some()),
        ("--twice", arguments.twice),
        ("--trace", arguments.trace.is_some()),
    ];
    if arguments.real.target.on == Some(On::Sim) {
        return Err(CommandError::usage("`--on sim` takes none of the options for real brokers"));
    }
    if let Some((option, _)) = simulated.iter().find(|(_, is_given)| *is_given) {
        return Err(CommandError::Usage(format!("`{option}` works only in simulation, not on real brokers")));
    }
    let sets = sets_on_target(arguments);
    let readings = read_all(load, &arguments.files, &sets, terminal)?;
    if arguments.real.until_interrupted {
        interrupt::listen_for_watch()
    } else {
        interrupt::listen_for_signals()
    }
    let result = run_all(arguments, readings, terminal);
    if result.is_err() && interrupt::is_requested() { Ok(INTERRUPTED) } else { result }
}

fn sets_on_target(arguments: &RunArguments) -> Vec<String> {
    // An OpenMessaging workload file does not describe a cluster, so take the broker count from the target. If the
    // target is unreachable, that is reported when the run is planned.
    let are_workloads = arguments.files.iter().all(|file| scenario::is_workload(&file.to_string_lossy()));
    let mut sets = arguments.sets.clone();
    if are_workloads
        && let Ok(Some(brokers)) = brokers(&arguments.real.target.cluster())
        && sets.iter().all(|set| !set.starts_with("cluster.brokers"))
    {
        sets.insert(0, format!("cluster.brokers={brokers}"));
    }
    if are_workloads {
        // The simulator keeps all records, so it stops a search for the highest rate once it is found. Real runs hold
        // that rate.
        sets.insert(0, "holdRate=true".to_owned());
    }
    sets
}

/// The result of one real run of a sweep over values.
pub struct Measurement {
    pub result: RunResult,
    /// Whether the run's topics and groups were removed afterwards.
    pub is_clean: bool,
}

/// Makes a run without printing its report. A real run cannot be repeated, so a violation always gets a folder.
pub fn measure(real: &RealArguments, run: &ChildRun, terminal: &mut Terminal) -> Result<Measurement, CommandError> {
    let arguments = RunArguments {
        files: vec![run.file.clone()],
        sets: run.sets.clone(),
        out: run.out.clone(),
        quiet: true,
        real: real.clone(),
        ..RunArguments::default()
    };
    let reading = load(&run.file, &sets_on_target(&arguments))?;
    let options = Options { open_counts: OpenCounts::of(&reading), seed: run.seed, ..real.options() };
    let meter = Meter::start_for_threads();
    let ControlFlow::Continue(Recording { mut played, folder, more, is_clean }) =
        record(&arguments, &options, &check_faults_possible(reading, real)?, &run.file, terminal)?
    else {
        unreachable!("a sweep makes no dry run and no watch");
    };

    if run.report == Report::Always || played.result.verdict() == Verdict::Safety {
        let diagnosis = Diagnosis::of(&mut played);
        let mut files = run_report::contents(&played, diagnosis.as_ref(), &meter.cost());
        files.extend(more);
        folder::prepare(&run.out, &played.result.identity.scenario, None)?;
        folder.write(&files, None)?;
    }
    Ok(Measurement { result: played.result, is_clean })
}

/// Runs each scenario with each seed, and returns the most severe exit code.
fn run_all(arguments: &RunArguments, readings: Vec<Reading>, terminal: &mut Terminal) -> Result<u8, CommandError> {
    let seeds = arguments.seed.clone().unwrap_or_else(|| Seeds::one(local_machine::machine::random_seed()));
    let is_one = readings.len() == 1 && seeds.only().is_some();
    if !is_one && (arguments.history.is_some() || arguments.real.start_at.is_some()) {
        return Err(Usage("--history and --start-at need exactly one file and one seed".to_owned()));
    }
    if !is_one && arguments.real.until_interrupted {
        return Err(Usage("--until-interrupted needs exactly one file and one seed".to_owned()));
    }
    let open_counts: Vec<OpenCounts> = readings.iter().map(OpenCounts::of).collect();
    let scenarios = readings.into_iter().map(|reading| check_faults_possible(reading, &arguments.real));
    let scenarios = scenarios.collect::<Result<Vec<_>, _>>()?;

    if !arguments.quiet && !arguments.real.dry_run && !arguments.real.until_interrupted {
        let seeds = seeds.iter().count();
        let seconds = scenarios.iter().map(estimate::real_seconds_per_run).sum::<f64>() * seeds as f64;
        estimate::announce(&wording::counted(scenarios.len() * seeds, "run"), seconds, 1, terminal);
    }

    let mut codes = Vec::new();
    let mut failed = Vec::new();
    for ((scenario, file), open_counts) in scenarios.iter().zip(&arguments.files).zip(open_counts) {
        let mut order_options = Options { open_counts, ..arguments.real.options() };
        if !arguments.real.dry_run {
            folder::prepare(&arguments.out, &scenario.name, None).map_err(CommandError::in_folder(&arguments.out))?;
        }
        for seed in seeds.iter() {
            if interrupt::is_requested() {
                break;
            }
            order_options.seed = seed;
            let code = run_single(arguments, &order_options, scenario, file, terminal)?;
            if code != 0 {
                failed.push(format!("  {}  seed {seed}  exit {code}", scenario.name));
            }
            codes.push(code);
        }
    }
    if codes.len() > 1 && !arguments.real.dry_run {
        terminal.print_result(&format!("\n{} runs: {} passed", codes.len(), codes.len() - failed.len()));
        for line in failed.iter() {
            terminal.print_result(line);
        }
    }
    let [bug, violation, inconclusive, slo] =
        [Verdict::Bug, Verdict::Safety, Verdict::Inconclusive, Verdict::Slo].map(Verdict::exit_code);
    let order = [INTERRUPTED, bug, violation, UNFIT, inconclusive, slo];
    Ok(order.into_iter().find(|code| codes.contains(code)).unwrap_or(0))
}

/// Returns the scenario, or refuses it if it has faults that the target cannot inject.
fn check_faults_possible(mut reading: Reading, arguments: &RealArguments) -> Result<Scenario, CommandError> {
    let (abilities, _) = abilities(&arguments.options()).map_err(CommandError::usage)?;
    let Reading { scenario, problems, .. } = &mut reading;
    problems.list.clear();
    if !arguments.skip_faults {
        for (index, why) in impossible(scenario, &abilities, &arguments.options()) {
            let fault = &scenario.faults[index];
            let title = format!("the fault {} is not possible on this target", fault.label);
            problems
                .error(code::CANNOT_WORK, fault.span.clone(), title)
                .label(why.to_string())
                .note("--skip-faults leaves it out");
        }
    }
    let Reading { scenario, problems, source } = reading;
    if problems.has_errors() { Err(Rejected(Box::new(scenario::Rejection { problems, source }))) } else { Ok(scenario) }
}

/// The command-line options that select this target, each preceded by a space.
pub fn options(arguments: &RealArguments) -> String {
    let target = &arguments.target;
    let mut words = Vec::from_iter(target.on.as_ref().map(|on| format!(" --on {}", shell_word(&on.to_string()))));
    for (option, file) in
        [("hooks", &target.hooks), ("broker", &target.broker), ("command-config", &target.command_config)]
    {
        words.extend(file.as_ref().map(|file| format!(" --{option} {}", shell_word(&file.display().to_string()))));
    }
    words.extend(target.prefix.as_ref().map(|prefix| format!(" --prefix={prefix}")));
    words.extend(target.max_bytes.map(|most| format!(" --max-bytes {}", show_size(most))));
    if arguments.skip_faults {
        words.push(" --skip-faults".to_owned());
    }
    if arguments.until_interrupted {
        words.push(" --until-interrupted".to_owned());
    }
    words.extend(arguments.generator.map(|it| format!(" --generator {it:?}").to_lowercase()));
    words.extend(arguments.shard.map(|it| format!(" --shard {}/{} --run ID --start-at TIME", it.number, it.of)));
    words.concat()
}

/// The notes and options that the report shows about the real cluster.
fn real_target(real: &RealArguments, order: &Order, clean_up: String) -> RealTarget {
    let mut target = RealTarget { notes: order.notes.clone(), ..RealTarget::default() };
    target.notes.push(("clean-up".to_owned(), clean_up));
    target.options = options(real);
    target.is_watch = real.until_interrupted;
    target.is_shard = real.shard.is_some_and(|shard| shard.of > 1);
    if target.is_shard {
        let slos = "shard 1 injects the faults, and `simctl report merge` checks the SLOs";
        target.notes.push(("shard".to_owned(), slos.to_owned()));
    }
    target
}

/// The options of `--until-interrupted`, which watches a cluster until Ctrl-C. `None` for other runs.
fn watch_options(arguments: &RunArguments) -> Option<WatchOptions> {
    let real = &arguments.real;
    real.until_interrupted.then(|| WatchOptions {
        every: real.every.unwrap_or(Duration::from_secs(10)),
        metrics: real.metrics.clone(),
        // The watch continues even if standard output is closed.
        print: if arguments.quiet { |_| {} } else { |line| drop(writeln!(io::stdout(), "{line}")) },
        has_ended: interrupt::has_watch_ended,
    })
}

/// Makes one run, reports it, and returns its exit code.
fn run_single(
    arguments: &RunArguments,
    order_options: &Options,
    scenario: &Scenario,
    file: &Path,
    terminal: &mut Terminal,
) -> Result<u8, CommandError> {
    let meter = Meter::start_for_threads();
    let Recording { played, folder, more, is_clean } = match record(arguments, order_options, scenario, file, terminal)?
    {
        ControlFlow::Continue(recording) => recording,
        ControlFlow::Break(code) => return Ok(code),
    };

    // A screen for each of several runs would push the earlier verdicts out of sight.
    let is_one_of_several =
        arguments.files.len() > 1 || arguments.seed.as_ref().is_some_and(|seeds| seeds.only().is_none());
    let is_quiet = arguments.quiet || is_one_of_several && terminal.is_brief(arguments.verbose);
    let shown = OutputOptions { folder, is_quiet, is_verbose: arguments.verbose };
    let code = shown.report(played, &meter, more, terminal)?;
    Ok(if code == 0 && !is_clean { UNFIT } else { code })
}

/// A finished run that is not yet reported.
struct Recording {
    played: RecordedRun,
    folder: folder::RunFolder,
    /// The files that only a real run has.
    more: Vec<(String, Vec<u8>)>,
    is_clean: bool,
}

/// Makes one run on real brokers. Returns `Break` with an exit code if there is nothing to report, as after
/// `--dry-run`.
fn record(
    arguments: &RunArguments,
    order_options: &Options,
    scenario: &Scenario,
    file: &Path,
    terminal: &mut Terminal,
) -> Result<ControlFlow<u8, Recording>, CommandError> {
    let real = &arguments.real;
    let seed = order_options.seed;
    let history_file = match &arguments.history {
        Some(path) if !real.dry_run => Some(create_file(path).map_err(|error| Usage(format!("--history: {error}")))?),
        _ => None,
    };

    let order = runtime::os::run(".", None, async |env| Order::new(&env, order_options, scenario).await)?;
    if order.is_generated && history_file.is_some() {
        return Err(Usage("the high-rate load generator keeps no history; --history needs --generator off".to_owned()));
    }
    if real.dry_run {
        terminal.print(&order.describe())?;
    }
    order.refuse_too_much()?;
    if real.dry_run {
        return Ok(ControlFlow::Break(0));
    }

    if !arguments.quiet {
        for line in order.announcement().lines() {
            terminal.error(line);
        }
    }
    let watch = watch_options(arguments);
    if watch.is_none() && !arguments.quiet {
        let length = report::duration(order.plan.phase_starts().last().copied().unwrap_or(0));
        terminal.progress(&format!("  {}  seed {seed}  the phases take up to {length}", scenario.name));
    }

    let target_word = real.target.on.as_ref().map_or("local", On::word);
    let name =
        if real.shard.is_some() { order.name.clone() } else { folder::run_name(seed, None, &arguments.sets, None) };
    let folder = folder::RunFolder::new(&arguments.out, &order.plan.name, &format!("{name}-{target_word}"), false);
    folder.remove_earlier_verdict();
    let warm = real.warm.unwrap_or(0);
    let how = PlayOptions { seed, is_checked: true, warm, start_at: real.start_at, out: &arguments.out, watch };
    let Outcome { finished, cleaned } = runtime::os::run(".", None, async |env| play(&env, &order, &how).await);
    terminal.clear();

    if let Err(why) = &cleaned {
        terminal.error(&format!("error: {why}"));
    }
    let after = cleaned.as_ref().ok().filter(|done| !done.is_empty()).map(|done| format!("\nclean-up: {done}"));
    if let Err(PlayError::Run(RunError::Stopped(StopReason::WatchEnded))) = finished {
        terminal.error(&format!("the watch was interrupted before its clients started{}", after.unwrap_or_default()));
        return Ok(ControlFlow::Break(INTERRUPTED));
    }
    let finished = finished.map_err(|why| Unfit(format!("{why}{}", after.unwrap_or_default())))?;

    let identity = RunIdentity::new(&order.plan, &file.display().to_string(), &arguments.sets, seed, &build());
    let clean_up = match &cleaned {
        Ok(done) => done.clone(),
        Err(why) => format!("failed: {why}"),
    };
    let target = real_target(real, &order, clean_up);
    let (result, evidence) = finished.conclude(&order.plan, identity.on_real_brokers(target_word, target));
    let (run, _) = evidence.judged.unwrap_or_default();
    if let Some(file) = history_file {
        history::file::write(&run, file)?;
    }

    let mut more = Vec::new();
    if !evidence.surprises.is_empty() {
        more.push(("conduct.txt".to_owned(), evidence.surprises.into_bytes()));
    }
    if !evidence.node_logs.is_empty() {
        more.push(("nodes.log".to_owned(), evidence.node_logs.into_bytes()));
    }
    if let (Some(shard), Some(share), Some(run), Some(start)) = (real.shard, evidence.share, &real.run, real.start_at) {
        let head = Head { run: run.clone(), start_ms: start.0, shards: shard.of, plan: order.whole.resolved() };
        let file = ShardFile {
            head,
            shard: shard.number,
            path: result.identity.path.clone(),
            sets: result.identity.sets.clone(),
            seed,
            options: options(real),
            notes: order.notes,
            failed_clean_up: cleaned.as_ref().err().map(ToString::to_string),
            share,
        };
        let json = versioned::to_json(&file, shards::SCHEMA_VERSION).map_err(io::Error::other)?;
        more.push((shards::FILE.to_owned(), json));
    }

    let evidence =
        sim::Evidence { milestones: evidence.milestones, history: run.history.into_owned(), ..Default::default() };
    let played = RecordedRun::of_real(order.plan, result, evidence);
    Ok(ControlFlow::Continue(Recording { played, folder, more, is_clean: cleaned.is_ok() }))
}
