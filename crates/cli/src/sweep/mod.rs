//! `simctl sweep`: many seeds, each run in its own process, and one report of them. [`values`] sweeps over the values
//! of settings instead.

pub mod arguments;
mod start;
pub mod values;

use local_machine::{interrupt, pool};
use scenario::units::show_share;
use seed_search::child::{ChildRun, Report};
use seed_search::sweep::engine::Engine;
use seed_search::sweep::part::{Order, Part};
use serde_json::json;

use crate::seed_sweep::conclusion::{Conclusion, claim_files};
use crate::seed_sweep::progress::Printer;
use crate::seed_sweep::{announce_cost, empty_parts};
use crate::shared::error::CommandError;
use crate::shared::injected_bug::plant;
use crate::shared::load::load;
use crate::shared::other_broker;
use crate::shared::reading::read_all;
use crate::shared::terminal::Terminal;
use arguments::{MessageFormat, SweepArguments};

/// Runs `simctl sweep`.
pub fn sweep(arguments: &SweepArguments, terminal: &mut Terminal) -> Result<u8, CommandError> {
    let SweepArguments { files, seeds, sets, out, .. } = arguments;
    let &SweepArguments { shard, double_run, budget, no_cost, verbose, shrink, jobs, .. } = arguments;
    if arguments.quiet {
        terminal.hide_progress();
    }
    if arguments.message_format == MessageFormat::JsonLines {
        terminal.use_json_lines();
    }
    plant(arguments.plant.as_deref())?;

    if arguments.on.is_real() {
        let advice = "for seeds alone, use `simctl run FILE --seed 1..4 --on TARGET`";
        return Err(CommandError::Usage(format!(
            "a sweep on real brokers needs a list, like --set KEY=A,B,C\n  {advice}"
        )));
    }
    let Some(seeds) = seeds else { return Err(CommandError::usage("a sweep needs --seeds, like --seeds 100")) };

    let readings = read_all(load, files, sets, terminal)?;
    other_broker::warm_up_all(&readings, terminal)?;
    let night = arguments.night.read(terminal)?;
    let night = night.as_ref();

    let plant = arguments.plant.clone();
    let metrics = arguments.metrics.iter().map(|kind| kind.key.clone()).collect();
    let has_situations = arguments.situations;
    let order = Order { shard, plant, double_run, metrics, has_situations, ..Order::new(files, seeds, sets) };
    let mut parts = empty_parts(&order, &readings, terminal);
    interrupt::listen_for_sweep();
    claim_files(out, &parts).map_err(CommandError::in_folder(out))?;
    let mut appenders = start::open(&mut parts, out, arguments.resume, terminal)?;

    let at_once = pool::jobs(jobs);
    if !arguments.quiet {
        announce_cost(&parts, &readings, at_once, budget, terminal);
    }
    announce(&parts, at_once, arguments.quiet || terminal.is_brief(verbose), terminal);

    let child = |file: usize, seed: u64| ChildRun {
        sets: sets.clone(),
        plant: arguments.plant.clone(),
        out: out.clone(),
        has_situations,
        report: if arguments.keep { Report::Always } else { Report::UnlessPassed },
        ..ChildRun::new(&files[file], seed, arguments.timeout)
    };
    let max_fail = arguments.max_fail.0;
    let policy = night.map(|night| &night.policy);
    let engine = Engine { child: &child, room: at_once.into(), max_fail, policy, budget, no_cost };
    let ending = engine.run(&mut parts, &mut appenders, &mut Printer::new(terminal, verbose, true))?;
    drop(appenders);
    Ok(Conclusion { out, shrink, jobs, verbose, night }.publish(&parts, &ending, terminal))
}

/// Prints what is going to run.
fn announce(parts: &[Part], at_once: usize, quiet: bool, terminal: &mut Terminal) {
    let head = &parts[0].head;
    let order = &parts[0].head.order;
    let resumed = parts.iter().map(|part| part.records.len()).sum::<usize>();
    let planned = parts[0].planned() * parts.len();
    let event = json!({ "command": order.command(), "build": head.build, "planned": planned, "resumed": resumed, "canary": head.canary });
    terminal.event("started", event);
    let what = if parts.len() == 1 { head.scenario.clone() } else { format!("{} scenarios", parts.len()) };
    let mut text = format!("sweep {what}  {}  {at_once} at a time", order.seeds.describe());
    if let Some(shard) = order.shard {
        text.push_str(&format!("  shard {shard}"));
    }
    if order.double_run > 0 {
        text.push_str(&format!("  {} of the seeds twice", show_share(order.double_run)));
    }
    if resumed > 0 {
        text.push_str(&format!("  {resumed} of {planned} already done"));
    }
    if !quiet {
        drop(terminal.print(&text));
    }
}
