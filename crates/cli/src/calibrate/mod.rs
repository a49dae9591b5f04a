//! `simctl calibrate`: measures this machine, and writes its hardware profile.
//!
//! [`devices`] measures the disk and the wake-up of a thread directly. For the prices of work, real brokers take some
//! [`loads`], and the kernel says how much CPU time they used. The simulator counts the work in the same loads, and
//! [`fit`] finds the prices that explain that time. No latency and no capacity goes into a profile.

mod devices;
mod fit;
mod loads;

use std::path::Path;
use std::time::Duration;

use runtime::Work;
use scenario::{Scenario, show_price};
use sim::Options;

use crate::answers::batch::CommandError;
use crate::arguments::CalibrateArguments;
use crate::local::{self, Scratch};
use crate::terminal::Terminal;
use crate::times::nanos;
use crate::{folder, load, machine, pool};
use fit::{Prices, Sample};

const HEAD: &str = "# A hardware profile, written by `simctl calibrate`";
/// How often the work is counted. It depends a little on the prices, since slower brokers get larger batches.
const ROUNDS: usize = 2;
/// How often each load runs, if its time is that of a measurement and not of a quick trial.
const PASSES: usize = 3;
/// By which share the CPU times of a load's runs differ at most on a steady machine.
const STEADY: f64 = 0.1;
/// More than any load writes in a ns of its measured time, with its warm-up, in bytes.
const WRITTEN: u64 = 2;

pub fn calibrate(arguments: &CalibrateArguments, terminal: &mut Terminal) -> Result<u8, CommandError> {
    let CalibrateArguments { out, dir, each } = arguments;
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
    let mut warnings = Vec::from_iter(local::slow_build());
    warnings.iter().for_each(|warning| terminal.error(&format!("warning: {warning}")));

    terminal.progress("  the disk");
    let devices = devices::measure(&scratch.0, *each)
        .map_err(|error| CommandError::Unfit(format!("failed to measure: {error}")))?;
    let texts = loads::all(nanos(*each));
    let usual = scenario::prices(&plan(&texts[0], "")?);
    let (used, spread) = play(&texts, *each, &scratch.0, terminal)?;
    warnings.extend(
        (spread > STEADY)
            .then(|| format!("the machine is unsteady: the CPU time of one load varies by {:.0} %", spread * 100.0)),
    );

    let mut prices = usual;
    let mut errors = Vec::new();
    for round in 1..=ROUNDS {
        terminal.progress(&format!("  the same loads simulated, round {round} of {ROUNDS}"));
        let plans = texts.iter().map(|text| plan(text, &profile(&devices, &prices))).collect::<Result<Vec<_>, _>>()?;
        let mut samples = Vec::new();
        pool::in_order(plans.len(), pool::jobs(None), &|index| count(&plans[index]), &mut |index, work| {
            samples
                .extend(work.chunks(Work::WORDS.len()).zip(used[index]).map(|(work, cpu_ns)| Sample::of(work, cpu_ns)));
            true
        })?;
        (prices, errors) = fit::fit(&usual, &samples);
    }
    let median = errors[errors.len() / 2] * 100.0;
    let worst = errors[errors.len() - 1] * 100.0;
    let mut text = format!("{HEAD}, {}.\n# {}\n", machine::now_utc(), devices.about);
    text.push_str(&format!(
        "# The prices miss the CPU time of {} loads by {median:.0} % (median), {worst:.0} % (worst).\n",
        texts.len()
    ));
    text.extend(warnings.iter().map(|warning| format!("# Warning: {warning}.\n")));
    text.push_str(&profile(&devices, &prices));
    terminal.print_result(&text);
    folder::save(out, text.as_bytes())?;
    let file = report::shell_word(&out.display().to_string());
    terminal.print_result(&format!("\nwrote  {file}\nnext   simctl bench --target both --profile {file}"));
    Ok(0)
}

/// The median CPU time of the nodes and of the clients in each load, and the median share by which their runs differ.
/// The loads take turns, so that a slow minute of the machine affects all of them alike.
fn play(
    texts: &[String],
    each: Duration,
    dir: &Path,
    terminal: &mut Terminal,
) -> Result<(Vec<[u64; 2]>, f64), CommandError> {
    let passes = if each < Duration::from_millis(500) { 1 } else { PASSES };
    let mut runs = vec![[Vec::new(), Vec::new()]; texts.len()];
    for turn in 0..passes * texts.len() {
        terminal.progress(&format!("  real brokers, run {} of {}", turn + 1, passes * texts.len()));
        let index = turn % texts.len();
        let run = crate::target::measure(&Default::default(), &plan(&texts[index], "")?, 1, WRITTEN * nanos(each), dir)
            .map_err(CommandError::Unfit)?;

        runs[index].iter_mut().zip(run.cpu_ns).for_each(|(times, time)| times.push(time));
    }
    runs.iter_mut().flatten().for_each(|times| times.sort_unstable());
    let mut spreads: Vec<f64> = runs
        .iter()
        .flatten()
        .map(|times| (times[passes - 1] - times[0]) as f64 / times[passes / 2].max(1) as f64)
        .collect();
    spreads.sort_by(f64::total_cmp);
    Ok((runs.into_iter().map(|sides| sides.map(|times| times[passes / 2])).collect(), spreads[spreads.len() / 2]))
}

fn profile(devices: &devices::Devices, prices: &Prices) -> String {
    let mut text =
        "\n# Links and network cards are not measured. They are those of this preset:\nprofile = \"nvme-plp\"\n\n"
            .to_owned();
    text.push_str(&devices.lines(prices[Work::Wake as usize].each + prices[Work::Switch as usize].each));
    text.extend(
        Work::WORDS.iter().zip(prices).map(|((word, _), price)| format!("cpu.{word} = \"{}\"\n", show_price(*price))),
    );
    text
}

fn plan(load: &str, profile: &str) -> Result<Scenario, CommandError> {
    Ok(load::of_text("calibration", &format!("{load}\n[hardware]\n{profile}"), &[local::ONE_MACHINE.to_owned()])?
        .scenario)
}

/// The work of the nodes, and then that of the clients.
fn count(plan: &Scenario) -> std::io::Result<Vec<report::WorkRow>> {
    let options = Options {
        path: plan.name.clone(),
        sets: Vec::new(),
        seed: 1,
        trace: None,
        build: crate::program::build(),
        record: None,
    };
    Ok(sim::run(plan, &options, &mut |_| {}).map_err(std::io::Error::other)?.result.usage.work)
}
