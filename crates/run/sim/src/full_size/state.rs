//! Divides a timeline into periods, and finds the distinct steady states among them.

use std::ops::Range;

use collections::SortedSet;
use protocol::run_time::SECOND;
use report::RunResult;
use report::measure::Window;
use scenario::offered::{Course, Schedule};
use scenario::{Load, PhaseRate, RateSource, RateStep, Scenario, Work};

use crate::full_size::conditions::{Condition, Effect};
use crate::full_size::transfers::Transfer;

/// Rates that differ by no more than this share have one window.
const RATE_TOLERANCE: f64 = 0.05;
/// A state that lasts for less time in all is a transition, unless it is a whole phase.
const MIN_STATE_NS: u64 = SECOND;
/// A recorded workload can have thousands of rates. Further ones count as the most similar state.
const MAX_STATES: usize = 64;

/// What one load does in a state.
#[derive(Clone, Copy, PartialEq)]
pub(super) struct Activity {
    /// In thousandths of a record per second.
    pub rate: u64,
    pub record: Option<u64>,
    /// 0 while the load is paused.
    pub clients: u32,
    /// When the current step of `process` began, counted from the first phase.
    pub process_from_ns: u64,
}

#[derive(Clone)]
pub(super) struct State {
    /// The index of the first phase that has this state.
    pub phase: usize,
    /// The rate of that phase, if it depends on the cluster. The rates in `loads` are then those of the timeline.
    pub open_rate: Option<PhaseRate>,
    /// One for each load of the scenario.
    pub loads: Vec<Activity>,
    pub effects: Vec<Effect>,
    /// The time for which the state is measured.
    pub length_ns: u64,
    pub is_wanted: bool,
}

pub(super) struct StatePeriod {
    pub phase: usize,
    pub time: Range<u64>,
    pub state: usize,
    /// Whether the period has that state, and not merely a similar one.
    pub is_exact: bool,
}

impl State {
    /// A state without faults, in which each load has the rate at which it sends a typical record.
    pub fn typical(scenario: &Scenario) -> Self {
        let schedule = Schedule::new(scenario, Course::Longest);
        let mut loads = Vec::new();
        for load in &scenario.loads {
            let mut records = 0.0;
            let mut weighted_rates = 0.0;
            let mut bytes = 0.0;
            if let Work::Produce(produce) = &load.work {
                for period in schedule.periods(load, produce.pace) {
                    records += period.records_per_s * period.seconds;
                    weighted_rates += period.records_per_s.powi(2) * period.seconds;
                    bytes += period.records_per_s * period.seconds * period.record_bytes;
                }
            }
            let rate = (weighted_rates / records * 1e3) as u64;
            let record = (rate > 0 && load.options.shape.sizes.is_none()).then_some((bytes / records).round() as u64);
            loads.push(Activity { rate, record, clients: load.clients * u32::from(rate > 0), process_from_ns: 0 });
        }
        let phase = scenario.phases.iter().position(|phase| phase.measure).unwrap_or(0);
        Self { phase, open_rate: None, loads, effects: Vec::new(), length_ns: 0, is_wanted: true }
    }

    pub fn transfers(&self) -> Vec<&Transfer> {
        self.effects.iter().filter_map(|it| if let Effect::Transfer(it) = it { Some(it) } else { None }).collect()
    }

    /// Whether this state has an effect or a higher rate than the other one.
    pub fn is_harder_than(&self, other: &Self) -> bool {
        self.effects.iter().any(|effect| !other.effects.contains(effect))
            || self.total_rate() as f64 > other.total_rate() as f64 * (1.0 + RATE_TOLERANCE)
    }

    pub fn total_rate(&self) -> u64 {
        self.loads.iter().map(|load| load.rate).sum()
    }

    /// The largest relative difference of a rate, plus 1 for each other difference.
    pub fn distance(&self, other: &Self) -> f64 {
        let pairs = || self.loads.iter().zip(&other.loads);
        let relative = |a: u64, b: u64| a.abs_diff(b) as f64 / a.max(b).max(1) as f64;
        if self.open_rate.is_some() {
            return 0.0;
        }

        let mut distance: f64 = 0.0;
        for (a, b) in pairs() {
            distance = distance.max(relative(a.rate, b.rate));
            distance = distance.max(relative(a.record.unwrap_or(0), b.record.unwrap_or(0)));
        }
        distance
            + f64::from(pairs().any(|(a, b)| a.clients != b.clients || a.process_from_ns != b.process_from_ns))
            + f64::from(self.effects != other.effects)
            + f64::from(other.effects.iter().any(|effect| !self.effects.contains(effect)))
            + f64::from(self.open_rate != other.open_rate)
    }

    /// For example `steady at 100k/s with b3 down`.
    pub fn describe(&self, scenario: &Scenario) -> String {
        let mut text = scenario.phases[self.phase].name.value.clone();
        if self.open_rate.is_none() {
            text += &format!(" at {}", report::rate(self.total_rate() as f64 / 1e3));
        }
        if !self.effects.is_empty() {
            let readers = Vec::from_iter(self.effects.iter().filter_map(Effect::reader));
            let others = self.effects.iter().filter(|effect| effect.reader().is_none() || readers.len() == 1);
            let mut effects = Vec::from_iter(others.map(|effect| effect.describe(scenario)));
            effects.extend((readers.len() > 1).then(|| format!("{} reading backlogs", readers.join(", "))));
            effects.dedup();
            text += &format!(" with {}", effects.join(" and "));
        }
        text
    }
}

#[derive(Default)]
pub(super) struct States {
    pub states: Vec<State>,
    /// In order of time.
    pub periods: Vec<StatePeriod>,
}

impl States {
    pub fn find(scenario: &Scenario, timeline: &RunResult, conditions: &[Condition]) -> Self {
        // The first window of a result is the setup.
        let played = timeline.measurements.windows.get(1..).unwrap_or_default();
        let origin_ns = played.first().map_or(0, |window| window.start_ns);
        let changes = find_changes(scenario, conditions, origin_ns);
        let sharing = scenario.loads.iter().filter(|load| follows_phases(load)).count().max(1) as u64;

        let mut found = Self::default();
        let mut rate = PhaseRate::Fixed(0);
        for (index, (phase, window)) in scenario.phases.iter().zip(played).enumerate() {
            rate = match (&phase.pacing.rate, rate) {
                (Some(own), _) => own.value,
                (None, PhaseRate::Ramp(_)) => PhaseRate::Fixed(offered_rate(scenario, timeline, window)),
                (None, inherited) => inherited,
            };
            let (open_rate, shared_rate) = match rate {
                PhaseRate::Fixed(rate) => (None, rate),
                // A falling ramp finds no capacity. Its first step is its hardest.
                PhaseRate::Ramp(ramp) if ramp.to < ramp.from => (None, ramp.from),
                open => (Some(open), offered_rate(scenario, timeline, window)),
            };
            let is_ramp = matches!(open_rate, Some(PhaseRate::Ramp(_)));

            let mut edges = vec![window.start_ns];
            edges.extend(changes.iter().filter(|at| !is_ramp && window.start_ns < **at && **at < window.end_ns));
            edges.push(window.end_ns);
            for time in edges.windows(2).map(|edge| edge[0]..edge[1]).filter(|time| !time.is_empty()) {
                let at_ns = time.start.midpoint(time.end);
                let active = conditions.iter().filter(|condition| condition.time.contains(&at_ns));
                let effects = Vec::from_iter(active.map(|condition| condition.effect.clone()));

                let mut loads = Vec::new();
                for load in &scenario.loads {
                    let RateStep { rate, record, .. } = step_at(load, at_ns - origin_ns, shared_rate / sharing);
                    let clients = clients_at(load, at_ns - origin_ns, timeline);
                    let is_active = !scenario.pauses(&load.name.value, &window.name);
                    loads.push(Activity {
                        rate: rate * u64::from(is_active),
                        record,
                        clients: clients * u32::from(is_active),
                        process_from_ns: process_changes(load).rfind(|from| origin_ns + from <= at_ns).unwrap_or(0),
                    });
                }

                let counts = window.measured || is_ramp;
                let length_ns = if counts { time.end - time.start } else { 0 };
                let is_wanted = counts && edges.len() == 2;
                found.add(State { phase: index, open_rate, loads, effects, length_ns, is_wanted }, time);
            }
        }

        for state in &mut found.states {
            state.is_wanted = (state.is_wanted || state.length_ns >= MIN_STATE_NS) && state.total_rate() > 0;
        }
        found
    }

    fn add(&mut self, state: State, time: Range<u64>) {
        let mut period = StatePeriod { phase: state.phase, time, state: self.states.len(), is_exact: true };
        let distances = self.states.iter().map(|known| state.distance(known)).enumerate();
        match distances.min_by(|(_, a), (_, b)| a.total_cmp(b)) {
            Some((index, distance)) if distance <= RATE_TOLERANCE => {
                let known = &mut self.states[index];
                if known.length_ns == 0 && state.length_ns > 0 {
                    *known = state;
                } else {
                    known.length_ns += state.length_ns;
                    known.is_wanted |= state.is_wanted;
                }
                period.state = index;
            }
            Some((index, _)) if self.states.len() >= MAX_STATES => {
                period.state = index;
                period.is_exact = false;
            }
            _ => self.states.push(state),
        }

        match self.periods.last_mut() {
            Some(last)
                if last.phase == period.phase && last.state == period.state && last.is_exact == period.is_exact =>
            {
                last.time.end = period.time.end;
            }
            _ => self.periods.push(period),
        }
    }
}

pub(super) fn follows_phases(load: &Load) -> bool {
    load.options.shape.rate == RateSource::Phases
}

/// The instants at which a rate, the size of a group or a lasting fault changes.
fn find_changes(scenario: &Scenario, conditions: &[Condition], origin_ns: u64) -> SortedSet<u64> {
    let mut changes = SortedSet::from_iter(conditions.iter().flat_map(|it| [it.time.start, it.time.end]));
    for load in &scenario.loads {
        if let RateSource::Steps(steps) = &load.options.shape.rate {
            changes.extend(steps.iter().map(|step| origin_ns + step.from));
        }
        changes.extend(load.options.shape.handling.members.iter().map(|(from, _)| origin_ns + from));
        changes.extend(process_changes(load).map(|from| origin_ns + from));
    }
    changes
}

/// When the processing time changes, counted from the first phase.
fn process_changes(load: &Load) -> impl DoubleEndedIterator<Item = u64> {
    load.options.shape.handling.later_times.iter().map(|(from, _)| *from)
}

/// The mean rate that the loads with `rate = "phase"` had in a phase of the timeline.
fn offered_rate(scenario: &Scenario, timeline: &RunResult, window: &Window) -> u64 {
    let names = SortedSet::from_iter(scenario.loads.iter().filter(|it| follows_phases(it)).map(|it| &it.name.value));
    let rows = timeline
        .measurements
        .measured
        .phases
        .iter()
        .filter(|row| row.phase == window.name && names.contains(&&row.load));
    (rows.map(|row| row.offered as f64 / row.seconds()).sum::<f64>() * 1e3) as u64
}

fn step_at(load: &Load, since_origin_ns: u64, phase_rate: u64) -> RateStep {
    let Work::Produce(produce) = &load.work else { return RateStep::default() };
    match &load.options.shape.rate {
        RateSource::Steps(steps) => {
            let begun = &steps[..steps.partition_point(|step| step.from <= since_origin_ns)];
            begun.last().copied().unwrap_or_default()
        }
        RateSource::Phases => RateStep { rate: phase_rate, ..RateStep::default() },
        RateSource::Fixed => RateStep { rate: produce.pace.rate, ..RateStep::default() },
    }
}

/// An autoscaled group has its largest size. The timeline has the backlog of the time in which it was smaller.
fn clients_at(load: &Load, since_origin_ns: u64, timeline: &RunResult) -> u32 {
    let handling = &load.options.shape.handling;
    if handling.autoscale.is_some() {
        let sizes = timeline.measurements.delivery.group_sizes.iter().filter(|size| size.group == load.reader());
        return sizes.map(|size| size.members).max().unwrap_or(0).min(load.clients);
    }
    let step = handling.members.iter().rfind(|(from, _)| *from <= since_origin_ns);
    step.map_or(load.clients, |(_, members)| *members)
}
