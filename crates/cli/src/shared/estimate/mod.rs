//! Estimates the CPU time and memory of a run, announces long runs, and reduces or refuses a run that exceeds the
//! limits.
//!
//! The limits are compared with the fixed prices of `scenario::cost`, so that a run is the same on every machine. For
//! display, [`on_this_machine`] scales an estimate by the measured speed of this machine.

mod pace;

use std::sync::OnceLock;
use std::time::Duration;

use history::Seconds;
use local_machine::pool;
use protocol::run_time::nanos;
use report::{count, times};
use scenario::cost::{self, Estimate};
use scenario::offered::{Course, Schedule};
use scenario::units::{show_duration, show_size};
use scenario::{Reading, Rejection, ScaleChoice, Scenario, code};

use crate::arguments::limits::Limits;
use crate::shared::terminal::Terminal;

const GIB: f64 = (1u64 << 30) as f64;

/// The speed of this machine is measured only for a run with at least this many estimated seconds.
const MEASURED_FROM_S: f64 = 3.0;

/// A command that is expected to end sooner does not announce its cost.
const ANNOUNCED_FROM_S: f64 = 5.0;

/// Reducing a run saves time only if it takes more than this multiple of its scaling budget, because the scaled
/// timeline and the full-size windows each use a whole budget.
const BUDGETS_WORTH_REDUCING: f64 = 1.5;

/// The limits above which this process refuses a scenario. If they are not set, it accepts every scenario.
static LIMITS: OnceLock<Limits> = OnceLock::new();

/// The limits above which this process scales a scenario down. If they are not set, it scales none down.
static REDUCTION_LIMITS: OnceLock<cost::Limits> = OnceLock::new();

/// Adjusts the time of an estimate to the measured speed of this machine.
pub fn on_this_machine(estimate: Estimate) -> Estimate {
    estimate.slower(slowdown_for(estimate.seconds()))
}

/// The factor by which this machine is slower than the fixed prices. It is not measured for short work.
fn slowdown_for(seconds: f64) -> f64 {
    static FACTOR: OnceLock<f64> = OnceLock::new();
    if seconds < MEASURED_FROM_S {
        return 1.0;
    }
    *FACTOR.get_or_init(|| pace::sample().map_or(1.0, |sample| slowdown_of(&sample)))
}

/// The CPU time that the sample run took, divided by its estimated CPU time.
fn slowdown_of(sample: &pace::Sample) -> f64 {
    sample.cpu_s / Estimate::of(&sample.scenario).seconds_in_process()
}

/// An estimate in words, such as `12 000 records, about 1.20s of CPU time and 0.1 GiB`.
pub fn describe(estimate: Estimate) -> String {
    let cpu = match estimate.seconds() {
        short @ ..3_600.0 => times::short(Duration::from_secs_f64(short)),
        long => format!("{:.0}h", long / 3_600.0),
    };
    let records = count(estimate.records.round() as u64);
    format!("{records} records, about {cpu} of CPU time and {:.1} GiB", estimate.bytes / GIB)
}

/// Says that a run is scaled down, or suggests how to scale down a long run.
pub(crate) fn scale_advice(scenario: &Scenario) -> Option<String> {
    let is_long = || seconds_per_run(scenario) > BUDGETS_WORTH_REDUCING * Seconds(scenario.scale.budget).as_f64();
    match scenario.scale.choice {
        ScaleChoice::Automatic if !scenario.factors().is_full() => {
            let records = count(Estimate::of(&scenario.at_full_size()).records.round() as u64);
            Some(format!("{records} real records are reduced to a scaled timeline and short full-size windows"))
        }
        ScaleChoice::Unset if scenario.why_irreducible().is_none() && is_long() => {
            Some("`--set scale=auto` reduces it to a scaled timeline and short full-size windows".to_owned())
        }
        _ => None,
    }
}

/// The expected CPU seconds of one run. For a scenario that generates its cluster, this is the mean of the first seeds.
pub(crate) fn seconds_per_run(scenario: &Scenario) -> f64 {
    const SAMPLES: u32 = 8;

    if scenario.swarm.is_empty() {
        return Estimate::of(scenario).seconds();
    }
    (1..=SAMPLES).map(|seed| Estimate::of(&scenario.derive(seed.into())).seconds()).sum::<f64>() / f64::from(SAMPLES)
}

/// The seconds that the phases of a scenario take at most in real time.
pub(crate) fn real_seconds_per_run(scenario: &Scenario) -> f64 {
    Schedule::new(&scenario.derive(1), Course::Longest).length().as_secs_f64()
}

/// Like [`announce`] for simulated runs, whose `seconds` are at the fixed prices.
pub fn announce_simulated(runs: &str, seconds: f64, jobs: usize, terminal: &mut Terminal) {
    announce(runs, seconds * slowdown_for(seconds), jobs, terminal);
}

/// Prints the expected cost of a long command on standard error. `seconds` is the sum over all runs.
pub fn announce(runs: &str, seconds: f64, jobs: usize, terminal: &mut Terminal) {
    let time = match seconds / jobs.max(1) as f64 {
        ..ANNOUNCED_FROM_S => return,
        wall @ ..100.0 => format!("{wall:.0} seconds"),
        wall @ ..6_000.0 => format!("{:.0} minutes", wall / 60.0),
        wall => format!("{:.0} hours", wall / 3_600.0),
    };
    terminal.error(&format!("expect {runs}, {jobs} at a time: roughly {time}"));
}

/// Runs the full-size windows of a reduced run on all cores, as far as `--max-run-memory` allows.
pub fn in_parallel(count: usize, bytes_each: u64, work: &(dyn Fn(usize) + Sync)) {
    let memory = LIMITS.get().map_or(cost::Limits::DEFAULT.memory, |limits| limits.max_run_memory);
    // The timeline keeps its share of the memory meanwhile.
    let room = (memory / bytes_each.max(1)).saturating_sub(1).max(1) as usize;
    // Three windows that share two cores end sooner than two windows followed by a third.
    let rounds = (count / pool::jobs(None)).max(1);
    let work = |index| {
        work(index);
        Ok(())
    };
    pool::run(count, count.div_ceil(rounds).min(room), &work, &mut |_| true).expect("the work has no errors");
}

/// Sets the limits above which [`reduce`] scales a scenario down. Limits below the defaults are ignored here and only
/// refuse runs, so that a reduced run can be repeated without the options.
pub fn reduce_above(limits: Limits) {
    let usual = cost::Limits::DEFAULT;
    REDUCTION_LIMITS.get_or_init(|| cost::Limits {
        memory: limits.max_run_memory.max(usual.memory),
        cpu: limits.max_run_cpu.max(usual.cpu),
    });
    seed_search::child::pass_options(raised_limit_options());
}

/// The options that pass the limits of this process to another process, as far as they are above the defaults.
fn raised_limit_options() -> Vec<String> {
    let usual = cost::Limits::DEFAULT;
    let limits = REDUCTION_LIMITS.get().unwrap_or(&usual);
    let mut options = Vec::new();
    if limits.memory > usual.memory {
        options.push(format!("--max-run-memory={}", show_size(limits.memory)));
    }
    if limits.cpu > usual.cpu {
        options.push(format!("--max-run-cpu={}", show_duration(nanos(limits.cpu))));
    }
    options
}

/// The `--max-run-*` options that a command needs to repeat a run of this scenario without reducing or refusing it.
pub(crate) fn needed_limit_options(scenario: &Scenario) -> Vec<String> {
    let options = raised_limit_options();
    if options.is_empty() || scenario.exceeds(cost::Limits::DEFAULT) { options } else { Vec::new() }
}

/// Scales a scenario down if it exceeds the limits of [`reduce_above`].
pub fn reduce(mut reading: Reading) -> Reading {
    if let Some(limits) = REDUCTION_LIMITS.get()
        && !sim::control::is_open(&reading.scenario)
    {
        let chosen = reading.scenario.scale.choice;
        reading.scenario.reduce_if_above(*limits);

        // Warn, because the unexpected size may come from a typing mistake.
        if reading.scenario.scale.choice != chosen
            && let Some(longest) = reading.scenario.phases.iter().max_by_key(|phase| phase.length)
        {
            let title = "this run is too large for full size, so it is reduced";
            let warning = reading.problems.warning(code::OUT_OF_RANGE, longest.name.span.clone(), title);
            warning.label("its longest phase").note("`scale = \"auto\"` does the same without this warning");
        }
    }
    reading
}

/// Sets the limits above which [`within_limits`] refuses a scenario.
pub fn limit(limits: Limits) {
    LIMITS.get_or_init(|| limits);
}

/// Refuses a scenario that exceeds a limit even if its phases end as early as possible. Warns if the scenario exceeds a
/// limit only when no phase ends early.
pub fn within_limits(mut reading: Reading) -> Result<Reading, Box<Rejection>> {
    let Some(limits) = LIMITS.get() else { return Ok(reading) };
    if sim::control::is_open(&reading.scenario) {
        return Ok(reading);
    }
    let memory_max = limits.max_run_memory as f64;

    for course in [Course::Shortest, Course::Longest] {
        let (total, parts) = Estimate::parts(&reading.scenario, course);
        let (option, cost_of): (_, fn(&Estimate) -> f64) = if total.bytes > memory_max {
            ("--max-run-memory", |estimate| estimate.bytes)
        } else if total.cpu_s > limits.max_run_cpu.as_secs_f64() {
            ("--max-run-cpu", |estimate| estimate.cpu_s)
        } else {
            continue;
        };
        let largest = parts.into_iter().max_by(|(_, a), (_, b)| cost_of(a).total_cmp(&cost_of(b)));
        let (largest, _) = largest.expect("there is a phase");

        let title = format!("this run is too large: {}", describe(total));
        let problem = match course {
            Course::Shortest => reading.problems.error(code::OUT_OF_RANGE, largest.span, title),
            Course::Longest => {
                reading.problems.warning(code::OUT_OF_RANGE, largest.span, format!("if no phase ends early, {title}"))
            }
        };

        problem.label(format!("{} contributes most to the cost", largest.value));
        let memory = show_size(limits.max_run_memory);
        let cpu = show_duration(nanos(limits.max_run_cpu));
        problem.note(format!("make it smaller, or raise {option}; the limits are {memory} and {cpu}"));
        problem.note(match (reading.scenario.why_irreducible(), reading.scenario.scale.choice) {
            (Some(why), _) => format!("it cannot be scaled down, because {why}"),
            (None, ScaleChoice::Automatic) => {
                "this is its size after scaling, which keeps its length and hosts".to_owned()
            }
            (None, _) => "`--set scale=auto` scales it down".to_owned(),
        });
        break;
    }

    if !reading.problems.has_errors() {
        reading.scenario.check_byte_factor(&mut reading.problems);
    }
    if reading.problems.has_errors() {
        return Err(Box::new(Rejection { problems: reading.problems, source: reading.source }));
    }
    Ok(reading)
}

#[cfg(test)]
mod tests {
    use super::*;

    fn estimate(loads: &str) -> Estimate {
        let text = format!(
            r#"schema = 2
name = "cost"
about = "Five seconds of one load."
cluster = {{ brokers = 3 }}
timeline.phases = [{{ name = "steady", for = "5s" }}]
expect = {{}}
{loads}"#
        );
        let Ok(reading) = scenario::read("cost.toml", text.as_bytes(), &[]) else { panic!("{text} is refused") };
        Estimate::of(&reading.scenario)
    }

    #[test]
    fn the_shown_time_assumes_a_shared_core_and_the_limit_a_fast_core() {
        let estimate = estimate(
            r#"topics.orders = { partitions = 3, replicas = 3 }
load.writers = { produce = "orders", rate = "1800/s", record = "100B", linger = "0ms" }"#,
        );
        assert!(describe(estimate).contains(" records, about 3."), "{}", describe(estimate));
        assert!((0.9..1.1).contains(&estimate.cpu_s), "{}", estimate.cpu_s);
    }

    #[test]
    fn a_faster_machine_lowers_the_estimated_time_but_not_the_memory() {
        let sample = pace::sample().expect("the CPU time of a run");
        let factor = |cpu_s| slowdown_of(&pace::Sample { scenario: sample.scenario.clone(), cpu_s });
        let usual = Estimate::of(&sample.scenario);
        let faster = usual.slower(factor(0.25) / factor(0.5));
        assert_eq!(faster.seconds(), usual.seconds() / 2.0);
        assert_eq!(faster.bytes, usual.bytes);
    }

    #[test]
    fn a_sticky_producer_sends_fewer_batches_unless_it_has_keys() {
        let cpu_s = |keys: &str| {
            let writers = format!(r#"produce = "orders", rate = "2k/s", linger = "5ms", {keys}"#);
            estimate(&format!("topics.orders = {{ partitions = 12, replicas = 3 }}\nload.writers = {{ {writers} }}"))
                .cpu_s
        };
        let in_turn = cpu_s(r#"partitioner = "round-robin""#);
        assert!(3.0 * cpu_s(r#"partitioner = "sticky""#) < in_turn);
        assert_eq!(cpu_s(r#"partitioner = "sticky", keys = "seq""#), in_turn);
    }

    #[test]
    fn an_echo_message_costs_less_than_a_produced_batch() {
        let estimate = estimate(r#"load.east = { echo = "b1 -> b2", rate = "2000/s", record = "100B" }"#);
        assert!(estimate.seconds() < 0.4, "{}", describe(estimate));
    }
}
