//! Plans that give a failure more opportunities: more traffic, wider windows, and several rounds of the same faults.

use protocol::run_time::{MILLISECOND, SECOND};
use scenario::hardware::{disk_of, world_config};
use scenario::{Action, At, DiskAction, FaultLine, FaultOrigin, NetworkAction, Pace, Produce, Scenario, Work};

use crate::case::{Case, due, length, lengths_of};

/// No change takes a value beyond these limits, so that a run stays cheap and no load becomes an overload.
const MAX_LENGTH: u64 = 120 * SECOND;
const MAX_RECORDS_PER_SECOND: u64 = 200;
const MAX_CLIENTS: u32 = 8;
const MAX_PARTITIONS: u32 = 12;
const MAX_LATENCY: u64 = 30 * MILLISECOND;

/// Makes the phase of the last fault longer. If the faults are repeated, each round gets longer.
fn lengthen(plan: &mut Scenario, by: u64) {
    let rounds = plan.repeat_faults.map_or(1, |interval| length(plan) / interval);
    if let Some(interval) = &mut plan.repeat_faults {
        *interval += by;
    }
    add_time(plan, by * rounds.max(1));
}

fn add_time(plan: &mut Scenario, time: u64) {
    let last_fault = plan.faults.iter().map(|fault| due(plan, fault)).max().unwrap_or(0);
    let index = plan.phase_starts().partition_point(|start| *start <= last_fault).min(plan.phases.len()) - 1;
    plan.phases[index].length += time;
}

/// Applies `change` to all faults together, and then to each fault alone.
fn changing_faults(case: &Case, more_time: u64, change: impl Fn(&mut FaultLine)) -> Vec<Scenario> {
    let count = case.plan.faults.len();
    let mut plans = Vec::new();
    for range in std::iter::once(0..count).chain((0..count).map(|index| index..index + 1)) {
        let mut plan = case.plan.clone();
        for fault in &mut plan.faults[range] {
            change(fault);
        }
        if plan != case.plan {
            lengthen(&mut plan, more_time);
            plans.push(plan);
        }
    }
    plans
}

/// Whether a plan is still cheap enough for a regression test.
pub(crate) fn is_short(plan: &Scenario, first: &Scenario) -> bool {
    length(plan) <= MAX_LENGTH.max(length(first))
}

/// A run may pass although a fault had no effect. Without the bug, the event that a fault waits for may never happen.
pub(crate) fn optional_faults(case: &Case) -> Vec<Scenario> {
    changing_faults(case, 0, |fault| {
        if !fault.is_generated() {
            fault.within_budget = true;
            fault.origin = FaultOrigin::DeclaredGenerated;
        }
    })
}

/// One load has a higher rate, or never falls silent.
pub(crate) fn busier_loads(case: &Case) -> Vec<Scenario> {
    let mut plans = Vec::new();
    for index in 0..case.plan.loads.len() {
        plans.push(case.with(|plan| plan.loads[index].options.silence = 0));
        plans.push(case.with(|plan| {
            // Rates are in thousandths.
            if let Work::Produce(Produce { pace: Pace { rate, .. }, .. }) | Work::Fuzzer { rate, .. } =
                &mut plan.loads[index].work
                && *rate * 4 <= MAX_RECORDS_PER_SECOND * 1_000
            {
                *rate *= 4;
            }
        }));
    }
    plans
}

/// One load has more clients or more aborts, or one topic has more partitions.
pub(crate) fn more_clients(case: &Case) -> Vec<Scenario> {
    let mut plans = Vec::new();
    for (index, load) in case.plan.loads.iter().enumerate() {
        if load.clients * 2 <= MAX_CLIENTS {
            plans.push(case.with(|plan| plan.loads[index].clients *= 2));
        }
        if load.options.transacts() {
            // Shares are in parts per million.
            plans.extend([500_000, 900_000].map(|share| case.with(|plan| plan.loads[index].options.aborts = share)));
        }
    }
    for (index, topic) in case.plan.topics.iter().enumerate() {
        if topic.partitions * 3 <= MAX_PARTITIONS {
            plans.push(case.with(|plan| plan.topics[index].partitions *= 3));
        }
    }
    plans
}

/// The run goes on for longer, or the faults from one of them on begin later or earlier.
pub(crate) fn other_times(case: &Case) -> Vec<Scenario> {
    let mut plans = Vec::from([SECOND, 4 * SECOND].map(|by| case.with(|plan| lengthen(plan, by))));
    for first in &case.plan.faults {
        for shift_ms in [1_000, 250, -250] {
            let mut plan = case.plan.clone();
            for fault in plan.faults.iter_mut().filter(|fault| due(&case.plan, fault) >= due(&case.plan, first)) {
                let (At::Absolute(at) | At::Phase(_, at)) = &mut fault.at.value;
                *at = at.saturating_add_signed(shift_ms * MILLISECOND.cast_signed());
            }
            lengthen(&mut plan, shift_ms.max(0).cast_unsigned() * MILLISECOND);
            plans.push(plan);
        }
    }
    plans
}

/// Faults last longer or shorter, or follow their events at another distance.
pub(crate) fn other_durations(case: &Case) -> Vec<Scenario> {
    let mut plans = Vec::new();
    for (percent, more_time) in [(200, 2 * SECOND), (50, 0)] {
        plans.extend(changing_faults(case, more_time, |fault| {
            let scale = |time: u64| (time * percent / 100).next_multiple_of(MILLISECOND);
            for length in lengths_of(fault) {
                *length = scale(*length);
            }
            if let Action::Network(NetworkAction::LateMessage { by, .. }) = &mut fault.action {
                *by = scale(*by);
            }
        }));
    }
    for factor in [0, 2] {
        plans.extend(changing_faults(case, 0, |fault| {
            if let Some(trigger) = &mut fault.on {
                trigger.delay *= factor;
            }
        }));
    }
    plans
}

/// Faults hit more messages, more stored bytes or more events.
pub(crate) fn wider_faults(case: &Case) -> Vec<Scenario> {
    let mut plans = changing_faults(case, 0, |fault| match &mut fault.action {
        Action::Network(NetworkAction::LateMessage { nth, .. } | NetworkAction::LostMessage { nth, .. }) => {
            *nth = None;
            fault.lasts.get_or_insert(SECOND);
        }
        Action::Disk(DiskAction::BitRot { share, .. }) => *share = (*share * 4).clamp(200_000, 1_000_000),
        _ => {}
    });
    plans.extend(changing_faults(case, 4 * SECOND, |fault| {
        if let Some(trigger) = &mut fault.on {
            *trigger = scenario::Trigger { skip: 0, times: 20, wait: None, ..trigger.clone() };
        }
    }));
    plans
}

/// The time that a message takes on a link without settings of its own.
pub(crate) fn link_latency(plan: &Scenario) -> u64 {
    world_config(plan).link.latency.as_nanos() as u64
}

/// Links or disks are slower, so that each step of the protocol leaves a wider window.
pub(crate) fn slower_hardware(case: &Case) -> Vec<Scenario> {
    let slower = |time: u64| Some((time * 10).clamp(MILLISECOND, MAX_LATENCY).max(time));
    let disk = disk_of(&case.plan, "");
    vec![
        case.with(|plan| plan.hardware.link.latency = slower(link_latency(&case.plan))),
        case.with(|plan| plan.hardware.disk.fsync = slower(disk.sync.as_nanos() as u64)),
        case.with(|plan| plan.hardware.disk.write = slower(disk.write.as_nanos() as u64)),
    ]
}

/// The first of the `earlier` plans that has nearly as few faults as the last one, and the one halfway from there.
pub(crate) fn less_reduced(earlier: &[Scenario]) -> Vec<Scenario> {
    let max_faults = earlier.last().map_or(0, |last| last.faults.len()) + 2;
    let first = earlier.iter().position(|plan| plan.faults.len() <= max_faults).unwrap_or(0);
    vec![earlier[first.midpoint(earlier.len())].clone(), earlier[first].clone()]
}

/// The hardware, the properties or the behaviour of the loads are again those of `first`, the plan before shrinking.
pub(crate) fn restored(case: &Case, first: &Scenario) -> Vec<Scenario> {
    let mut with_properties = case.plan.clone();
    with_properties.cluster.config =
        first.cluster.config.clone().into_iter().chain(case.plan.cluster.config.clone()).collect();
    for topic in &mut with_properties.topics {
        let original = first.topic(&topic.name.value).map(|topic| topic.config.clone()).unwrap_or_default();
        topic.config = original.into_iter().chain(topic.config.clone()).collect();
    }

    let mut with_options = case.plan.clone();
    for load in &mut with_options.loads {
        if let Some(original) = first.loads.iter().find(|original| original.name.value == load.name.value) {
            load.options = original.options.clone();
        }
    }
    vec![with_options, case.with(|plan| plan.hardware = first.hardware.clone()), with_properties]
}

/// All faults are injected four times, with a short or a long time to recover; or three times as often as before.
pub(crate) fn more_rounds(case: &Case) -> Vec<Scenario> {
    let round = length(&case.plan);
    if case.plan.repeat_faults.is_some() || case.plan.faults.is_empty() {
        return vec![case.with(|plan| add_time(plan, 2 * round))];
    }

    let with_pause = |pause: u64| {
        let mut plan = case.plan.clone();
        for fault in &mut plan.faults {
            // A fault that lasted until the end of the run now lasts until the end of its round.
            let time_left = round.saturating_sub(due(&case.plan, fault)).max(SECOND / 10);
            if fault.action.has_length() {
                fault.lasts.get_or_insert(time_left);
            }
            if fault.action.may_stop_process() {
                fault.restart_after.get_or_insert(time_left);
            }
        }
        plan.repeat_faults = Some(round + pause);
        add_time(&mut plan, 3 * (round + pause));
        plan
    };
    Vec::from([SECOND, 4 * SECOND].map(with_pause))
}
