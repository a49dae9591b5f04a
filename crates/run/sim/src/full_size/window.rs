//! Builds the scenario of one full-size window.
//!
//! | phase | load | purpose |
//! |---|---|---|
//! | `connect` | a trickle | clients connect and groups form; then the lasting faults begin |
//! | `light` | light loads at their rate | gives slow topics enough samples, at little cost |
//! | `transfer` | the same | starts the transfers of old data |
//! | `lead-in` | full | fills batches and queues |
//! | `window` | full | is measured |
//! | `pauses` | full | pauses brokers on purpose |
//! | `lead-out` | full | keeps the last measured batches from lingering |
//! | `finish`, `drain` | none | lets the measured records arrive |

use protocol::run_time::{MILLISECOND, SECOND};
use scenario::{
    Action, At, FaultLine, NodeTerm, Phase, PhaseRate, ProcessAction, RateSource, RateStep, Requirement, Scenario,
    SlowRecord, Spanned, Work, timers,
};

use crate::full_size::conditions::Effect;
use crate::full_size::pauses::Pauses;
use crate::full_size::state::{State, follows_phases};
use crate::full_size::transfers;

pub(super) const LIGHT_PHASE: &str = "light";

/// The time for groups to form, and again for the cluster to adapt to the lasting faults.
const SETTLE_NS: u64 = 1_500 * MILLISECOND;
/// The time for a broker to start, or for a group to form, before it receives old data.
pub(super) const TRANSFER_START_NS: u64 = 800 * MILLISECOND;
const MAX_DRAIN_NS: u64 = 5 * SECOND;
/// The rate of each client in `connect`, in thousandths of a record per second.
const TRICKLE: u64 = 2_000;
/// Longer pauses and rarer bursts would have the wrong weight in a window, so they are left to the timeline.
const MAX_IRREGULARITY_NS: u64 = SECOND;

/// These timers only decide how soon the steady state is reached. In ms.
const SHORT_TIMERS: [(&str, u32); 5] = [
    ("group.initial.rebalance.delay.ms", 400),
    ("group.consumer.heartbeat.interval.ms", 300),
    ("group.consumer.min.heartbeat.interval.ms", 300),
    ("group.consumer.assignment.interval.ms", 70),
    ("broker.heartbeat.interval.ms", 300),
];

const SHORT_SHARE_TIMERS: [(&str, u32); 3] = [
    ("group.share.heartbeat.interval.ms", 300),
    ("group.share.min.heartbeat.interval.ms", 300),
    ("group.share.assignment.interval.ms", 70),
];

/// The lengths of the phases of a window.
pub(super) struct Layout {
    pub light_ns: u64,
    pub lead_in_ns: u64,
    pub window_ns: u64,
    /// A generous guess of a steady produce latency.
    pub latency_ns: u64,
    /// By load.
    pub is_light: Vec<bool>,
    /// The rate of the measured phase, unless the state gives each load its own.
    pub rate: Option<PhaseRate>,
    pub pauses: Option<Pauses>,
}

fn phase(name: &str, length: u64, rate: Option<PhaseRate>) -> Phase {
    let mut phase = Phase { name: Spanned::new(name.to_owned(), 0..0), length, ..Phase::default() };
    phase.pacing.rate = rate.map(|rate| Spanned::new(rate, 0..0));
    phase
}

/// One second of a state at full size.
pub(super) fn one_second(scenario: &Scenario, state: &State) -> Scenario {
    let mut steady = scenario.at_full_size();
    steady.about = format!("A full-size window of {}.", state.describe(scenario));
    steady.phases = vec![phase("connect", SECOND, None)];
    steady.faults.clear();
    steady.core_first = false;
    steady.early_end = true;
    steady.expect.slo.clear();
    steady.expect.reach.clear();
    steady.expect.allow.retain(|allow| !matches!(Requirement::read(&allow.what), Some(Requirement::Effect(_))));

    for (load, activity) in steady.loads.iter_mut().zip(&state.loads) {
        if activity.clients == 0 {
            steady.phases[0].pause.push(load.name.clone());
        } else {
            load.clients = activity.clients;
        }

        let shape = &mut load.options.shape;
        if matches!(load.work, Work::Produce(_)) {
            shape.rate = RateSource::Steps(vec![RateStep { from: 0, rate: activity.rate, record: activity.record }]);
        }
        shape.bursts.take_if(|(_, every)| *every > MAX_IRREGULARITY_NS);
        shape.handling.slow.take_if(|(which, time)| matches!(which, SlowRecord::At(_)) || *time > MAX_IRREGULARITY_NS);
        shape.handling.time = shape.handling.time_at(activity.process_from_ns).cloned();
        shape.handling.later_times.clear();
        shape.handling.members.clear();
        shape.handling.autoscale = None;
        shape.handling.poison = None;
    }

    for effect in &state.effects {
        add_effect(&mut steady, effect);
    }
    steady
}

fn add_effect(window: &mut Scenario, effect: &Effect) {
    let label = format!("lasting-{}", window.faults.len() + 1);
    let at = At::Absolute(SETTLE_NS);
    match effect {
        // It depends on the length of the window.
        Effect::Transfer(_) => {}
        Effect::Fault(action, details) => {
            let mut line = FaultLine::new(at, (**action).clone(), label);
            line.details = (**details).clone();
            window.faults.push(line);
        }
        Effect::Down(hosts) => {
            let mut nodes = Vec::new();
            for host in &window.relocate_clients(hosts) {
                match window.client_on(host).map(|(load, _)| &mut window.loads[usize::from(load)]) {
                    Some(load) if load.group().is_some() && load.clients > 1 => load.clients -= 1,
                    Some(_) => {}
                    None => nodes.push(Spanned::new(NodeTerm::Host(host.clone()), 0..0)),
                }
            }
            if !nodes.is_empty() {
                window.faults.push(FaultLine::new(at, Action::Process(ProcessAction::Stop(nodes)), label));
            }
        }
    }
}

fn running_brokers(scenario: &Scenario, state: &State) -> Vec<String> {
    let mut brokers = scenario.cluster.broker_hosts();
    for effect in &state.effects {
        if let Effect::Down(hosts) = effect {
            brokers.retain(|broker| !hosts.contains(broker));
        }
    }
    brokers
}

fn live_bytes_per_s(scenario: &Scenario, state: &State) -> f64 {
    let mut bytes = 0.0;
    for (load, activity) in scenario.loads.iter().zip(&state.loads) {
        if let Work::Produce(produce) = &load.work {
            bytes += activity.rate as f64 / 1e3 * activity.record.unwrap_or(produce.pace.record) as f64;
        }
    }
    bytes
}

pub(super) fn build(scenario: &Scenario, state: &State, layout: &Layout) -> Scenario {
    let mut window = one_second(scenario, state);
    for (name, millis) in SHORT_TIMERS {
        if timers::number(scenario, name) > millis.into() {
            window.cluster.config.insert(name.to_owned(), millis.to_string());
        }
    }
    if scenario.queues().next().is_some() {
        window.cluster.config.extend(SHORT_SHARE_TIMERS.map(|(name, millis)| (name.to_owned(), millis.to_string())));
    }

    let transfers = state.transfers();
    let has_faults = !window.faults.is_empty() || !transfers.is_empty();
    let connect_ns = if has_faults { 2 * SETTLE_NS } else { SETTLE_NS };
    let lead_out_ns = layout.latency_ns / 2;
    let transfer_ns = if transfers.is_empty() { 0 } else { TRANSFER_START_NS };
    let pauses_ns = layout.pauses.as_ref().map_or(0, |pauses| pauses.length_ns(layout.latency_ns));
    let full_from = connect_ns + layout.light_ns + transfer_ns;
    let measured_until = full_from + layout.lead_in_ns + layout.window_ns;
    let full_until = measured_until + pauses_ns + lead_out_ns;

    if let Some(pauses) = &layout.pauses {
        pauses.add_to_window(&mut window, &running_brokers(scenario, state), measured_until, layout.latency_ns);
    }
    let transfer_time = full_from - transfer_ns..full_until;
    let live_bytes_per_s = live_bytes_per_s(scenario, state);
    let mut resume = transfers::add_to_window(&mut window, &transfers, SETTLE_NS, &transfer_time, live_bytes_per_s);
    resume.retain(|load| !window.phases[0].pause.contains(load));
    window.phases[0].pause.extend(resume.iter().cloned());

    let mut shared_trickle = 0;
    for (index, (load, activity)) in window.loads.iter_mut().zip(&state.loads).enumerate() {
        if !matches!(load.work, Work::Produce(_)) {
            continue;
        }
        let shape = &mut load.options.shape;
        if has_faults {
            // A trickle does not reach every partition, so errors alone would not reveal all new leaders in time.
            shape.config.insert("metadata.max.age.ms".to_owned(), (SETTLE_NS / 2 / MILLISECOND).to_string());
        }

        let trickle = (TRICKLE * u64::from(load.clients)).min(activity.rate / 10);
        if layout.rate.is_some() && follows_phases(&scenario.loads[index]) {
            shape.rate = RateSource::Phases;
            shared_trickle += trickle;
        } else {
            let step = |from, rate| RateStep { from, rate, record: activity.record };
            let from = if layout.is_light[index] { connect_ns } else { full_from };
            shape.rate = RateSource::Steps(vec![step(0, trickle), step(from, activity.rate), step(full_until, 0)]);
        }
    }

    let fixed = |rate| layout.rate.map(|_| PhaseRate::Fixed(rate));
    let pause = std::mem::take(&mut window.phases[0].pause);
    let mut measured = Phase { measure: true, ..phase("window", layout.window_ns, layout.rate) };
    let edge_rate = measured.pacing.ramp().map_or(layout.rate, |ramp| fixed(ramp.from));
    measured.pacing.stops_when_saturated = measured.pacing.ramp().is_some();
    let has_consumers = window.loads.iter().any(|load| load.consumed().is_some());
    window.phases = vec![
        Phase { pause, ..phase("connect", connect_ns, fixed(shared_trickle)) },
        phase(LIGHT_PHASE, layout.light_ns, None),
        Phase { resume, ..phase("transfer", transfer_ns, None) },
        phase("lead-in", layout.lead_in_ns, edge_rate),
        measured,
        phase("pauses", pauses_ns, None),
        phase("lead-out", lead_out_ns, edge_rate),
        phase("finish", (4 * layout.latency_ns).max(layout.lead_in_ns), fixed(0)),
        Phase { until_no_lag: true, ..phase("drain", if has_consumers { MAX_DRAIN_NS } else { 0 }, None) },
    ];
    window.phases.retain(|phase| phase.length > 0);
    window
}
