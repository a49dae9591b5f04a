//! Chooses between simulated time and the wall clock, and decides when the wall clock must repeat a run.

use std::sync::LazyLock;
use std::time::Duration;

use chrono::{NaiveDate, NaiveTime};
use gateway::SimulatedClock;
use local_machine::interrupt;
use report::{RunResult, Verdict};
use scenario::{Life, Scenario};

use super::state::shares_state;
use crate::arguments::commands::ClockOption;
use crate::arguments::test::TestArguments;

/// Why this system cannot run programs in simulated time.
static SYSTEM_OBSTACLE: LazyLock<Option<String>> =
    LazyLock::new(|| SimulatedClock::probe().err().map(|error| format!("simulated time does not work here: {error}")));

/// Another broker runs under the tracer, whose thread can have no other processes. So its programs do too.
pub(super) fn chosen_clock(arguments: &TestArguments, scenario: &Scenario) -> ClockOption {
    if scenario.traced_broker().is_some() { ClockOption::Simulated } else { arguments.commands.clock }
}

/// Why the run must use the wall clock from the start. `None` if it can begin in simulated time.
pub(crate) fn reason_for_wall_clock(arguments: &TestArguments, scenario: &Scenario) -> Option<String> {
    match chosen_clock(arguments, scenario) {
        ClockOption::Wall if arguments.one_of_many => Some("the command chose it for all its runs".to_owned()),
        ClockOption::Wall => Some("--clock wall".to_owned()),
        ClockOption::Simulated => None,
        // In simulated time, all repetitions of a seed would be identical.
        ClockOption::Auto if arguments.repeat.is_some() || arguments.turn.is_some() => Some("--repeat".to_owned()),
        // Such a program, typically a test suite, usually drives the control port and must not be started twice.
        ClockOption::Auto if scenario.programs.iter().any(|program| program.life == Life::Once) => {
            Some("a program has `once = true`".to_owned())
        }
        ClockOption::Auto if shares_state(scenario) => {
            Some("the runs share state, such as a database; see `state = \"per-run\"`".to_owned())
        }
        ClockOption::Auto => obstacle_to_simulated_time(arguments),
    }
}

/// Why the clock that was chosen cannot work.
pub fn problem(arguments: &TestArguments, scenario: &Scenario) -> Option<String> {
    let needs_wall_clock =
        arguments.commands.clock == ClockOption::Wall || arguments.repeat.is_some() || arguments.debug;
    if scenario.traced_broker().is_some() && needs_wall_clock {
        return Some("--broker runs only in simulated time, so not with --clock wall, --repeat or --debug".to_owned());
    }
    if arguments.commands.clock != ClockOption::Simulated {
        return None;
    }
    Some(format!("--clock simulated: {}; use --clock wall", obstacle_to_simulated_time(arguments)?))
}

fn obstacle_to_simulated_time(arguments: &TestArguments) -> Option<String> {
    if arguments.debug {
        return Some("a debugger cannot run under the tracer".to_owned());
    }
    SYSTEM_OBSTACLE.clone()
}

/// The time from 1970 until a day begins.
pub(super) fn midnight(day: NaiveDate) -> Duration {
    Duration::from_secs(day.and_time(NaiveTime::MIN).and_utc().timestamp().max(0) as u64)
}

/// Why the result of a run in simulated time does not count, so that the run must be repeated on the wall clock.
pub(super) fn reason_to_repeat(
    arguments: &TestArguments,
    result: &RunResult,
    has_kept_real_pace: bool,
) -> Option<String> {
    let clock = result.notes.clock.as_ref().filter(|clock| clock.is_simulated)?;
    if interrupt::is_requested() || result.identity.traced().is_some() {
        return None;
    }

    let leaks = clock.reasons.join("; ");
    let is_auto = arguments.commands.clock == ClockOption::Auto;
    let is_silent = result.findings.programs.iter().all(|program| program.activity.requests == 0);
    match result.verdict() {
        _ if is_auto && has_kept_real_pace => Some(leaks),
        Verdict::Pass => None,
        // Simulated time may have kept the program from starting. For example, `sudo` does not work under the tracer.
        _ if is_auto && is_silent && clock.is_repeatable => {
            Some("the program sent no request in simulated time".to_owned())
        }
        _ if clock.is_repeatable => None,
        Verdict::Inconclusive => is_auto.then(|| format!("a run in simulated time had no verdict ({leaks})")),
        _ => {
            let check = result.findings.violation().map_or("an SLO", |(check, _)| &check.slug);
            Some(format!("{check} failed in simulated time, but that run was not repeatable ({leaks})"))
        }
    }
}
