//! `simctl bench`: the metrics of a scenario on simulated hardware and on real brokers, side by side.

mod advice;
mod answer;
pub mod arguments;
mod baseline;
mod rate_search;
mod real_runs;
mod sections;
mod standard;
mod sustained;

use std::path::Path;

use local_machine::folder::{self, marked};
use real_cluster::local;
use real_cluster::measure::{brokers, check_measurable};
use report::document::{Block, Document, Tone, text};
use report::{Style, Verdict};
use runtime::Address;
use scenario::Reading;

use crate::arguments::target::On;
use crate::shared::answers::batch;
use crate::shared::error::CommandError;
use crate::shared::estimate;
use crate::shared::load::load;
use crate::shared::other_broker;
use crate::shared::terminal::Terminal;
use arguments::{BenchArguments, Target};
use real_runs::RealRuns;

/// Decides where to run. If `--on` names real brokers, they are compared with the simulation unless `--target` is
/// `local`.
fn target_of(BenchArguments { target, on, .. }: &BenchArguments) -> Result<Target, CommandError> {
    match (&on.on, *target) {
        (None, _) | (Some(On::Sim), Target::Sim) | (Some(On::Local | On::Kafka(_)), Target::Local) => Ok(*target),
        (Some(On::Sim), _) => Err(CommandError::Usage("--on sim has no real brokers; leave out --target".to_owned())),
        (Some(_), _) => Ok(Target::Both),
    }
}

/// Reads the scenario, and returns it with its `--set` options. For a comparison with real brokers, options are added
/// that make the simulated brokers resemble them.
fn read(
    BenchArguments { file, on, sets, .. }: &BenchArguments,
    target: Target,
) -> Result<(Reading, Vec<String>), CommandError> {
    let is_here = |address: &Address| ["localhost", "127.0.0.1", "::1"].contains(&&*address.host);
    let shares = target == Target::Both && on.foreign().unwrap_or_default().iter().all(is_here);
    let mut sets = sets.clone();
    if shares {
        sets.insert(0, local::ONE_MACHINE.to_owned());
    }
    let mut reading = load(file, &sets)?;
    other_broker::refuse_for_capacity(&reading.scenario)?;
    if on.foreign().is_some() && reading.scenario.cluster.named_compatibility_mode().is_none() {
        sets.push("cluster.conduct=kafka".to_owned());
        reading = load(file, &sets)?;
    }
    if target == Target::Both
        && let Some(real) = brokers(&on.cluster())?
        && real != reading.scenario.cluster.brokers
    {
        let real_ones = wording::counted(real, "broker");
        return Err(CommandError::Usage(format!(
            "the cluster has {real_ones}, but the scenario has {}; --brokers {real} makes them comparable",
            reading.scenario.cluster.brokers
        )));
    }
    Ok((reading, sets))
}

pub fn bench(arguments: &BenchArguments, terminal: &mut Terminal) -> Result<u8, CommandError> {
    if arguments.report {
        return standard::report(arguments, terminal);
    }
    let BenchArguments { repeat, batch, on, .. } = arguments;
    let target = target_of(arguments)?;
    let (reading, sets) = read(arguments, target)?;
    let scenario = batch::accept_scenario(reading, terminal);
    let real_runs = if target == Target::Sim { 0 } else { *repeat };
    let simulated_runs = if target == Target::Local { 0 } else { *repeat };

    // The faults that an external cluster supports depend on its hooks, so they are checked when its first run is
    // planned.
    if on.foreign().is_none() {
        for seed in 1..=real_runs {
            check_measurable(&scenario.derive(seed)).map_err(CommandError::usage)?;
        }
    }
    let out = batch::claim_folder(&batch.out.join(&scenario.name), &marked("bench", &sets, None))?;

    let simulated_s = simulated_runs as f64 * estimate::seconds_per_run(&scenario);
    if real_runs == 0 {
        batch.announce(simulated_runs as usize, simulated_s, terminal);
    } else {
        let real_s = real_runs as f64 * estimate::real_seconds_per_run(&scenario);
        estimate::announce(&wording::counted(real_runs + simulated_runs, "run"), real_s + simulated_s, 1, terminal);
    }

    let real = RealRuns::measure(arguments, &scenario, real_runs, &out, terminal)?;
    let file = out.join("scenario.toml");
    let children = Vec::from_iter((1..=simulated_runs).map(|seed| batch.child(&file, &scenario, seed)));
    let simulated = batch.run("simulation", &children, terminal)?;

    let mut document = answer::document(&scenario, on, &real, &simulated)?;
    let real_code = report_checks(&mut document, &real, &out, batch.verbose, terminal)?;
    if let Some(first) = simulated.first() {
        document.add(Block::command("next", first.save_for_rerun()?));
    }
    let code = batch.publish(document, &simulated, &out, terminal)?;
    Ok(if code == 0 { real_code } else { code })
}

/// Stores the checks of the worst real run, and makes a failure of that run the verdict. Returns its exit code.
fn report_checks(
    document: &mut Document,
    real: &RealRuns,
    out: &Path,
    verbose: bool,
    terminal: &mut Terminal,
) -> Result<u8, CommandError> {
    let Some((seed, worst)) = real.checked.iter().max_by_key(|(_, checked)| checked.verdict) else { return Ok(0) };
    let title = format!("real brokers, run {seed}");
    let report = |style| text::write_blocks(&worst.full_report(&title, style), style);
    if !terminal.is_brief(verbose) {
        terminal.print_result(&report(terminal.style(false)));
    }
    let file = out.join("checks.txt");
    folder::save(&file, report(Style::default()).as_bytes())?;

    if worst.verdict != Verdict::Pass {
        document.set_verdict(worst.verdict.word(), Tone::Bad);
        document.prepend([Block::sentence(format!("Real brokers, run {seed}: {}", worst.why))]);
        document.add(Block::command("checks", file.display()));
    }
    Ok(worst.verdict.exit_code())
}
