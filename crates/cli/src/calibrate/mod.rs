//! `simctl calibrate`: measures this machine, and writes its hardware profile.
//!
//! [`devices`] measures the disk and the wake-up of a thread directly. For the prices of work, real brokers take some
//! [`loads`], and the kernel says how much CPU time they used. The simulator counts the work in the same [`runs`], and
//! [`fit`] finds the prices that explain that time. No latency and no capacity goes into the prices. [`tails`] adds the
//! pauses and stalls that were seen, and how far the finished model is from the real runs.

mod devices;
mod fit;
mod loads;
mod runs;
mod tails;

use std::path::Path;
use std::time::Duration;

use runtime::Work;
use scenario::hardware::machine_of;
use scenario::show_price;

use crate::answers::batch::CommandError;
use crate::arguments::{CalibrateArguments, On};
use crate::local::{self, Scratch};
use crate::machine::Stopwatch;
use crate::terminal::Terminal;
use crate::times::nanos;
use crate::{folder, machine, target};
use fit::{Broker, Prices, Sample};
use loads::{Load, Loads};
use runs::Run;
use tails::Hiccups;

const HEAD: &str = "# A hardware profile, written by `simctl calibrate`";
/// How often the work is counted. It depends a little on the prices, since slower brokers get larger batches.
const ROUNDS: usize = 2;
/// How often each load runs at most, if its time is that of a measurement and not of a quick trial.
const PASSES: usize = 3;
/// No further pass begins if all would take longer than so many times `--each`.
const FOR_PASSES: u32 = 175;
/// By which share the CPU times of a load's runs differ at most on a steady machine.
const STEADY: f64 = 0.1;
/// More than any load writes in a ns of `--each`, with its warm-up, in bytes.
const WRITTEN: u64 = 1;

pub fn calibrate(arguments: &CalibrateArguments, terminal: &mut Terminal) -> Result<u8, CommandError> {
    let CalibrateArguments { out, each, on, .. } = arguments;
    let scratch = prepare(arguments)?;
    let loads = Loads { kafka: target::brokers(on).map_err(CommandError::Unfit)?, each_ns: nanos(*each) };
    let broker = if loads.kafka.is_some() { Broker::Kafka } else { Broker::Own };
    let mut warnings = Vec::from_iter(local::slow_build());
    warnings.iter().for_each(|warning| terminal.error(&format!("warning: {warning}")));

    terminal.progress("  the disk");
    let devices = devices::measure(&scratch.0, *each)
        .map_err(|error| CommandError::Unfit(format!("failed to measure: {error}")))?;
    let bursts = loads.bursts();
    let real = play(arguments, &bursts, broker, &scratch.0, terminal)?;
    warnings.extend(unsteadiness(&real));
    terminal.progress("  real brokers, pauses and stalls");
    let steady = loads.steady();
    let real_steady = steady.iter().map(|load| runs::real(on, load, 2 * WRITTEN * nanos(*each), &scratch.0));
    let real_steady = real_steady.collect::<Result<Vec<_>, _>>()?;

    let texts = || bursts.iter().map(|load| &load.text);
    let usual = scenario::prices(&runs::plan(&steady[0], "")?);
    let mut prices = usual;
    let mut misses = Vec::new();
    for round in 1..=ROUNDS {
        terminal.progress(&format!("  the same loads simulated, round {round} of {}", ROUNDS + 1));
        let counted = runs::simulated(texts(), &profile(&devices, &prices, broker))?;
        (prices, misses) = fit::fit(&usual, &samples(&bursts, &real, &counted), broker);
    }
    terminal.progress(&format!("  the same loads simulated, round {0} of {0}", ROUNDS + 1));
    let mut model = profile(&devices, &prices, broker);
    model += &hiccups(&steady, &real_steady, &model)?;
    model += &errors(&real, &runs::simulated(texts(), &model)?);

    let median = misses[misses.len() / 2] * 100.0;
    let worst = misses[misses.len() - 1] * 100.0;
    let mut text = format!("{HEAD}, {}.\n# {}\n", machine::now_utc(), devices.about);
    text.push_str(&format!(
        "# The prices miss the CPU time of {} loads by {median:.0} % (median), {worst:.0} % (worst). Runs of each: {}.\n",
        bursts.len(),
        real[0].len()
    ));
    text.extend(warnings.iter().map(|warning| format!("# Warning: {warning}.\n")));
    text.push_str(&model);
    terminal.print_result(&text);
    folder::save(out, text.as_bytes())?;
    let file = report::shell_word(&out.display().to_string());
    let against = if broker == Broker::Kafka { " --on kafka:HOST:PORT" } else { "" };
    terminal.print_result(&format!("\nwrote  {file}\nnext   simctl bench --target both --profile {file}{against}"));
    Ok(0)
}

/// Refuses what would fail later, and makes the folder for the brokers' data.
fn prepare(CalibrateArguments { out, dir, each, on }: &CalibrateArguments) -> Result<Scratch, CommandError> {
    if on.on == Some(On::Sim) {
        return Err(CommandError::Usage(
            "a calibration measures real brokers: --on is local or kafka:HOST:PORT".to_owned(),
        ));
    }
    if out.exists() && !folder::read(out).is_ok_and(|text| text.starts_with(HEAD)) {
        return Err(CommandError::Usage(format!(
            "{} exists and is no calibrated profile; name another file with --out",
            out.display()
        )));
    }
    if !(Duration::from_millis(100)..=Duration::from_secs(10)).contains(each) {
        return Err(CommandError::Usage("--each is from 100ms to 10s".to_owned()));
    }
    // The first one shows that the profile can be written.
    let scratch = Scratch::within(&out.with_file_name("")).map(drop).and_then(|()| Scratch::within(dir));
    let scratch = scratch.map_err(|error| CommandError::Usage(error.to_string()))?;
    if machine::cpu_ns_of(std::process::id()) == 0 {
        return Err(CommandError::Unfit(
            "this system does not report the CPU time of threads; calibration needs Linux".to_owned(),
        ));
    }
    Ok(scratch)
}

/// The real runs of each load. The loads take turns, so that a slow minute of the machine affects all of them alike.
fn play(
    CalibrateArguments { on, each, .. }: &CalibrateArguments,
    loads: &[Load],
    broker: Broker,
    dir: &Path,
    terminal: &mut Terminal,
) -> Result<Vec<Vec<Run>>, CommandError> {
    let passes = if *each < Duration::from_millis(500) { 1 } else { PASSES };
    // In the first pass a JVM compiles its code.
    let discarded = usize::from(broker == Broker::Kafka);
    let watch = Stopwatch::start();
    let mut all = Vec::from_iter(loads.iter().map(|_| Vec::new()));
    for pass in 0..discarded + passes {
        if pass > discarded && watch.elapsed() / pass as u32 * (pass as u32 + 1) > *each * FOR_PASSES {
            break;
        }
        for (index, (load, runs)) in loads.iter().zip(&mut all).enumerate() {
            terminal.progress(&format!("  real brokers, pass {}, load {} of {}", pass + 1, index + 1, loads.len()));
            let run = runs::real(on, &load.text, WRITTEN * nanos(*each), dir)?;
            runs.extend((pass >= discarded).then_some(run));
        }
    }
    Ok(all)
}

/// The CPU times for a record in the runs of a load, the least first: of the nodes, and of the clients.
fn cpu_times(runs: &[Run]) -> [Vec<f64>; 2] {
    [0, 1].map(|side| {
        let mut times = Vec::from_iter(runs.iter().map(|run| run.cpu_per_record()[side]));
        times.sort_by(f64::total_cmp);
        times
    })
}

fn median(sorted: &[f64]) -> f64 {
    sorted[(sorted.len() - 1) / 2].midpoint(sorted[sorted.len() / 2])
}

fn unsteadiness(real: &[Vec<Run>]) -> Option<String> {
    let all = real.iter().flat_map(|runs| cpu_times(runs));
    let mut spreads = Vec::from_iter(all.map(|times| (times[times.len() - 1] - times[0]) / median(&times).max(1.0)));
    spreads.sort_by(f64::total_cmp);
    let spread = median(&spreads);
    (spread > STEADY)
        .then(|| format!("the machine is unsteady: the CPU time of one load varies by {:.0} %", spread * 100.0))
}

/// The simulated work of each load, with the real CPU time for as many records.
fn samples(loads: &[Load], real: &[Vec<Run>], counted: &[Run]) -> Vec<Sample> {
    let mut samples = Vec::new();
    for ((load, runs), counted) in loads.iter().zip(real).zip(counted) {
        let sides = counted.work.chunks(Work::WORDS.len()).zip(cpu_times(runs));
        samples.extend(sides.map(|(work, times)| Sample::of(work, median(&times) * counted.acked as f64, load.weight)));
    }
    samples
}

/// The lines of the pauses and stalls in the real runs of the steady loads.
fn hiccups(steady: &[String; 2], real: &[Run], model: &str) -> Result<String, CommandError> {
    let counted = runs::simulated(steady.iter(), model)?;
    let fsync = machine_of(&runs::plan(&steady[1], model)?, "").drive.expect("a profile has a drive").sync;
    let mean_ns = (0..1_000).map(|step| fsync.at(step * 1_000 + 500)).sum::<u64>() / 1_000;
    let pauses = Hiccups::of(&real[0].gaps, real[0].p50, 0);
    let stalls = Hiccups::of(&real[1].gaps, real[1].p50, pauses.longest().max(fsync.at(999_000)));
    let of_fsyncs = counted[1].work[Work::Sync as usize].times * mean_ns;
    Ok(format!("\n{}{}", pauses.lines("cpu.pause", counted[0].of_tasks_ns()), stalls.lines("disk.stall", of_fsyncs)))
}

/// The lines of the errors that the finished model makes in the runs of the calibration. A capacity is as much too
/// high as the CPU time of a record is too low.
fn errors(real: &[Vec<Run>], simulated: &[Run]) -> String {
    let pairs = || real.iter().zip(simulated).flat_map(|(runs, model)| runs.iter().map(move |run| (run, model)));
    let cpu = |run: &Run| run.cpu_per_record().iter().sum::<f64>();
    format!(
        "\n{}{}{}",
        tails::errors("capacity", pairs().map(|(real, model)| cpu(model) / cpu(real))),
        tails::errors("p50", pairs().map(|(real, model)| real.p50 as f64 / model.p50 as f64)),
        tails::errors("p99", pairs().map(|(real, model)| real.p99 as f64 / model.p99 as f64))
    )
}

fn profile(devices: &devices::Devices, prices: &Prices, broker: Broker) -> String {
    let mut text =
        "\n# Links and network cards are not measured. They are those of this preset:\nprofile = \"nvme-plp\"\n\n"
            .to_owned();
    text.extend((broker == Broker::Kafka).then_some("prices_of = \"kafka\"\n\n"));
    text.push_str(&devices.lines(prices[Work::Wake as usize].each + prices[Work::Switch as usize].each));
    text.extend(
        Work::WORDS.iter().zip(prices).map(|((word, _), price)| format!("cpu.{word} = \"{}\"\n", show_price(*price))),
    );
    text
}

#[cfg(test)]
mod tests {
    use scenario::hardware::{pauses_of, stalls_of};

    use super::*;

    #[test]
    fn what_the_runs_show_becomes_a_profile_that_reads_back() {
        const MS: u64 = 1_000_000;
        let steady = Loads { kafka: Some(1), each_ns: 20 * MS }.steady();
        let model = "prices_of = \"kafka\"\ndisk.fsync = \"quantiles(p0=1ms, p100=1ms)\"\n";
        let simulated = runs::simulated(steady.iter(), model).unwrap();
        let real = |of: &Run, gaps: &[u64]| Run {
            acked: of.acked,
            p50: of.p50,
            p99: 3 * of.p99,
            cpu_ns: of.cpu_ns.map(|nanos| 4 * nanos),
            gaps: gaps.iter().map(|ms| ms * MS + of.p50).collect(),
            work: Vec::new(),
        };
        let real = [real(&simulated[0], &[1, 30]), real(&simulated[1], &[30, 200, 200])];
        let tails = hiccups(&steady, &real, model).unwrap() + &errors(&real.map(|run| vec![run]), &simulated);
        let plan = runs::plan(&steady[0], &format!("{model}{tails}")).unwrap();

        let (pause, every) = pauses_of(&plan, "b1").unwrap();
        assert_eq!((pause.median(), every / MS), (30 * MS, simulated[0].of_tasks_ns() / MS));
        // The disk is at work for most of the 240 ms.
        let (stall, every) = stalls_of(&plan, "b1").unwrap();
        assert!(stall.at(0) == 200 * MS && (50..=125).contains(&(every / MS)), "{tails}");
        let errors = &plan.hardware.costs.errors;
        assert_eq!(errors[1..], [("p50", [0, 0]), ("p99", [200, 200])]);
        assert!(errors[0].1.iter().all(|percent| percent.abs_diff(-75) <= 1), "{tails}");
        assert!(report::Whose::of(&plan).unwrap().sentence.ends_with("fitted to Apache Kafka"));
    }
}
