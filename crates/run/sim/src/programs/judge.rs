//! Connects the checker of programs to a run. It needs no outside: any host can be followed.

use std::sync::{Arc, Mutex};
use std::time::Duration;

use load::read_back::ProgramTimeouts;
use program_checks::{Ending, Standing, Subject, Traffic, Verdict, Wait};
use program_host::{Bridge, Note};
use report::GroupProtocol;
use report::measure::FaultSpan;
use report::slo::ProgramRecovery;
use runtime::lock;
use scenario::timers::{self, SECOND};
use scenario::{Load, LoadOptions, Requirement, Scenario, Work, client_host, setup};
use world::World;

use crate::control::is_open;
use crate::recovery;
use crate::timeline::Driver;
use crate::watch::Watch;

/// The time between two looks at how far the programs have come.
const POLL_INTERVAL: Duration = Duration::from_millis(100);

/// The least time that the cluster gets to become whole, and the patience with a load that is checked like a program.
const MIN_RECOVERY_TIME: u64 = 60 * SECOND;

/// What the checker says of the programs of a run.
#[derive(Default)]
pub(crate) struct ProgramResults {
    pub verdict: Verdict,
    /// One for each SLO of the scenario.
    pub recoveries: Vec<ProgramRecovery>,
}

/// What follows the programs of a scenario; `None` if it has none. `with_loads`: whether loads count as programs.
pub(crate) fn traffic(scenario: &Scenario, bridge: Option<&Bridge>, with_loads: bool) -> Option<Arc<Mutex<Traffic>>> {
    if scenario.programs.is_empty() && !with_loads {
        return None;
    }
    let mut traffic = Traffic::default();
    traffic.set_share_session(Duration::from_nanos(timers::ms(scenario, "group.share.session.timeout.ms")));
    for topic in setup::setup(scenario).compacted.keys() {
        traffic.set_compacted(topic);
    }
    for load in &scenario.loads {
        if let (Some(topic), Some(avro)) = (load.written(), &load.options.shape.avro) {
            traffic.set_avro_schema(&topic.value, avro);
        }
    }
    for program in &scenario.programs {
        for host in program.hosts() {
            traffic.follow(program.into(), &host);
        }
    }
    let loads = if with_loads { &scenario.loads[..] } else { &[] };
    for load in loads {
        let Some(subject) = subject_of(load) else { continue };
        for client in 0..load.clients {
            traffic.follow(subject.clone(), &client_host(&load.name.value, client));
        }
    }
    let traffic = Arc::new(Mutex::new(traffic));
    if let Some(bridge) = bridge {
        let traffic = Arc::clone(&traffic);
        bridge.subscribe(Box::new(move |Note { at, host, what, .. }| lock(&traffic).note(at, &host, &what)));
    }
    Some(traffic)
}

/// A load as a program, unless it is told to make a program's mistakes. Only a plain reader outlasts the phases.
fn subject_of(load: &Load) -> Option<Subject> {
    let LoadOptions { shape, copies_to, .. } = &load.options;
    let patience = match &load.work {
        Work::Produce(produce) if produce.idempotent => None,
        Work::Consume { .. } if load.queue().is_none() => {
            (copies_to.is_none() && !shape.handling.works()).then_some(MIN_RECOVERY_TIME)
        }
        _ => return None,
    };
    Some(Subject::guest(&load.name.value, patience))
}

fn ending_of<'a>(scenario: &Scenario, faults: &'a [FaultSpan]) -> Ending<'a> {
    Ending {
        faults,
        keep: scenario.expect.keep,
        consumer_session: Duration::from_nanos(timers::ms(scenario, "group.consumer.session.timeout.ms")),
        ..Ending::default()
    }
}

/// After the healing: waits until the cluster is whole, and then until the programs have caught up or their time is up.
pub(crate) async fn await_caught_up(
    world: &World,
    scenario: &Scenario,
    watch: &Arc<Mutex<Watch>>,
    driver: &mut Driver<'_>,
    is_interrupted: &dyn Fn() -> bool,
) {
    let Some(traffic) = lock(watch).programs.traffic.clone() else { return };
    let patience = scenario.programs.iter().map(|program| program.patience).fold(MIN_RECOVERY_TIME, u64::max);
    if !recovery::await_whole(world, watch, driver, world.now() + Duration::from_nanos(patience)).await {
        return;
    }
    let since = world.now();
    let faults = Vec::from_iter(driver.timeline.faults.iter().map(|fault| fault.span.clone()));
    while !is_interrupted() {
        let wait = Wait { since, now: world.now() };
        let standing = Standing::of(&lock(&traffic), ending_of(scenario, &faults), wait);
        if standing.is_final() {
            lock(watch).programs.standing = Some(standing);
            return;
        }
        driver.wait_until((wait.now + POLL_INTERVAL).0).await;
    }
}

/// How many inputs a program has finished without an effect so far.
pub(super) fn count_missing_effects(scenario: &Scenario, watch: &Watch, name: &str) -> usize {
    let Some(traffic) = watch.programs.traffic.as_deref().map(lock) else { return 0 };
    program_checks::count_missing_effects(&traffic, ending_of(scenario, &[]), watch.programs.standing.as_ref(), name)
}

/// No transaction has a longer timeout than the brokers allow, whatever its program has asked for.
pub(crate) fn transaction_timeouts(scenario: &Scenario, watch: &Watch) -> ProgramTimeouts {
    let mut timeouts = ProgramTimeouts::new();
    if let Some(traffic) = &watch.programs.traffic
        && !scenario.programs.is_empty()
    {
        let longest = Duration::from_nanos(timers::ms(scenario, "transaction.max.timeout.ms"));
        for (id, asked) in &lock(traffic).transaction_timeouts {
            timeouts.insert(id.clone(), longest.min(*asked));
        }
    }
    timeouts
}

/// `violated` is a check of the cluster that has failed. `is_cut_short`: whether the programs could not finish.
pub(crate) fn judge(
    scenario: &Scenario,
    watch: &Watch,
    faults: &[FaultSpan],
    violated: Option<&str>,
    is_cut_short: bool,
) -> ProgramResults {
    let Some(traffic) = watch.programs.traffic.as_deref().map(lock) else { return ProgramResults::default() };
    let mut ending = ending_of(scenario, faults);
    ending.is_cut_short = is_cut_short;
    let mut may_idle: Vec<&str> = scenario.programs.iter().map(|program| program.name.value.as_str()).collect();
    may_idle.retain(|name| scenario.why_not_owed(Requirement::Work(name)).is_some());
    ending.may_idle = &may_idle;
    let violation = violated.map(|slug| format!("{slug} was violated"));
    let violation = violation.or_else(|| Some(format!("{} has crashed", watch.processes.crashes.first()?.host)));
    let mut verdict = program_checks::judge(&traffic, ending, watch.programs.standing.as_ref(), violation.as_deref());
    for program in &verdict.programs {
        if watch.processes.are_traced
            && program.activity.groups.iter().any(|group| group.protocol == GroupProtocol::Share)
        {
            // Only Wavetank's broker reports which records a member has acquired.
            verdict
                .obstacles
                .push(format!("{} uses a share group, which cannot be checked on another broker", program.name));
        }
    }
    let is_unused = verdict.programs.iter().all(|program| program.activity.requests == 0);
    // A cluster that is served needs no client from outside if it has loads.
    let needs_no_program = is_unused && is_open(scenario) && !scenario.loads.is_empty();
    // What has cut the run short is its obstacle.
    if is_cut_short || needs_no_program {
        verdict.obstacles.clear();
        verdict.was_machine_busy = false;
    }
    let recoveries = scenario.expect.slo.iter().map(|slo| program_checks::recovery(&traffic, ending, slo)).collect();
    ProgramResults { verdict, recoveries }
}
