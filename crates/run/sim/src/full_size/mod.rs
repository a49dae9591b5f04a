//! Runs short full-size windows after a scaled timeline, one for each steady state that the budget allows.
//!
//! Each window is an ordinary scenario in a world of its own. That repeats the setup of the cluster, but an overloaded
//! window cannot disturb the next, and a window that violates an invariant can be replayed and shrunk by itself.
//! `report::reduced` combines the windows with the timeline.

mod conditions;
pub(crate) mod disturbances;
mod pauses;
mod runner;
mod sizing;
mod state;
mod stored_sizes;
mod transfers;
mod window;

use std::cmp::Reverse;

use collections::{SortedMap, StableSort};
use history::Seconds;
use report::RunResult;
use report::reduced::{self, Backlog, FullSize, FullSizeWindow, Pace, Period, RecordBytes, Trend};
use scenario::{Metric, PhaseRate, Ramp, ScaleChoice, Scenario, When};

use crate::outcome::Finished;
use pauses::Pauses;
pub use runner::InParallel;
pub(crate) use runner::{Stop, WindowRunner};
use sizing::Sizing;
use state::{State, StatePeriod, States, follows_phases};
pub use stored_sizes::StoredSize;
pub(crate) use stored_sizes::{measure_stored_sizes, stored_sizes};
use window::{LIGHT_PHASE, Layout};

/// This many states get a window even if the budget is used up.
const MIN_WINDOWS: usize = 2;
/// This many do if latency SLOs depend on them.
const MAX_NEEDED_WINDOWS: usize = 5;
/// A state that takes less than this share of its phase does not decide a p99.
const MIN_DECIDING_SHARE: f64 = 0.01;
/// The selection counts no window as cheaper than this, which limits their number.
const MIN_WINDOW_COST_S: f64 = 2.5;
/// No window runs whose shortest form costs more than this many budgets.
const MAX_BUDGETS_PER_WINDOW: f64 = 10.0;
/// In a shorter window, the latencies of one of many loads may rise throughout by chance.
const CONVINCING_WINDOW_NS: u64 = 2_000_000_000;
/// The share of the budget that pays for load. The rest is for starting and checking the clusters.
const LOAD_SHARE: f64 = 0.6;
/// A period with fewer simulated records can have too many bytes by chance, such as the rest of a backlog.
const MIN_COMPARED_RECORDS: f64 = 100.0;
/// Such a period can also lack the bytes of this many records.
const UNCERTAIN_RECORDS: f64 = 4.0;
/// A `sustainable` phase stays at about this share of the highest throughput.
const SUSTAINABLE_SHARE: f64 = 0.95;

/// Runs the windows that a timeline needs.
pub(crate) fn run_windows(timeline: &Finished, runner: WindowRunner<'_>) -> Result<FullSize, Stop> {
    let scenario = &timeline.plan;
    let result = &timeline.result;
    let States { mut states, periods } = States::find(scenario, result, &conditions::find(timeline));
    if scenario.scale.choice != ScaleChoice::Automatic && !reduced::needs_windows(result, scenario) {
        for state in &mut states {
            state.is_wanted &= state.open_rate.is_some();
        }
    }

    let budget_s = Seconds(scenario.scale.window_budget()).as_f64();
    let chosen = choose(scenario, &states, &find_needed(timeline, &states, &periods), budget_s);
    let mut measurer = Measurer {
        scenario,
        timeline: result,
        runner,
        budget_s: LOAD_SHARE * budget_s / chosen.len().max(1) as f64,
        spare_s: budget_s,
        capacity_per_s: None,
    };
    let mut full_size =
        FullSize { disturbances: disturbances::find(&timeline.evidence.milestones), ..FullSize::default() };
    full_size.windows = measurer.measure(&Vec::from_iter(chosen.iter().map(|index| &states[*index])))?;
    full_size.record_bytes = compare_record_bytes(timeline, &states, &periods, &chosen, &full_size.windows);

    for period in periods {
        let state = &states[period.state];
        let own = chosen.iter().position(|index| *index == period.state);
        let distance = |window: &usize| state.distance(&states[chosen[*window]]);
        let nearest = (0..chosen.len()).min_by(|a, b| distance(a).total_cmp(&distance(b)));
        let window = if state.open_rate.is_none() { own.or(nearest) } else { own };
        let phase = &scenario.phases[period.phase];
        full_size.periods.push(Period {
            phase: phase.name.value.clone(),
            is_measured: phase.measure,
            time: period.time,
            window,
            is_harder: window.is_some_and(|window| state.is_harder_than(&states[chosen[window]])),
            is_covered: own.is_some() && period.is_exact,
        });
    }
    for (index, state) in states.iter().enumerate() {
        if state.is_wanted && !chosen.contains(&index) {
            full_size.states_without_window.push(state.describe(scenario));
        }
    }

    Ok(full_size)
}

/// Compares the bytes per record of a window with those of the timeline, in the longest steady period.
fn compare_record_bytes(
    timeline: &Finished,
    states: &[State],
    periods: &[StatePeriod],
    chosen: &[usize],
    windows: &[FullSizeWindow],
) -> Option<[RecordBytes; 2]> {
    let mut best = None;
    let mut most_records = 0.0;
    for period in periods.iter().filter(|period| period.is_exact) {
        let state = &states[period.state];
        let Some(window) = chosen.iter().position(|index| *index == period.state) else { continue };
        let window = &windows[window];
        let Some((bytes_per_s, seconds)) = timeline.volumes.rates(&period.time) else { continue };

        let records_per_s = state.total_rate() as f64 / 1e3;
        let records = records_per_s * seconds;
        let is_steady = window.pace == Pace::Given && !window.has_transfer && window.trend() != Trend::Rising;
        if is_steady && records > most_records && timeline.result.measurements.overload.is_none() {
            let offered: u64 = window.rows().map(|row| row.offered).sum();
            let usage = &window.result.measurements.usage;
            let simulated = records / timeline.result.identity.scale.records as f64;
            best = Some([0, 1].map(|kind| {
                let in_window = [usage.network_bytes, usage.disk_bytes][kind] as f64 / offered.max(1) as f64;
                let in_timeline = bytes_per_s[kind] / records_per_s;
                let is_chance =
                    simulated < MIN_COMPARED_RECORDS && in_window < in_timeline * (1.0 + UNCERTAIN_RECORDS / simulated);
                RecordBytes { in_window: if is_chance { in_timeline } else { in_window }, in_timeline }
            }));
            most_records = records;
        }
    }
    best
}

/// Finds for each state whether it can decide an SLO on a latency or a lag.
fn find_needed(timeline: &Finished, states: &[State], periods: &[StatePeriod]) -> Vec<bool> {
    let scenario = &timeline.plan;
    let mut is_needed = vec![false; states.len()];
    for (index, phase) in scenario.phases.iter().enumerate() {
        let has_slo = scenario.expect.slo.iter().any(|slo| {
            let is_covered =
                if let When::Phase(name) = &slo.when { name.value == phase.name.value } else { phase.measure };
            is_covered && matches!(slo.metric, Metric::Produce(_) | Metric::EndToEnd(_) | Metric::Lag)
        });

        let mut lengths_ns = vec![0; states.len()];
        for period in periods.iter().filter(|period| has_slo && period.phase == index) {
            lengths_ns[period.state] += period.time.end - period.time.start;
        }
        let least_ns = MIN_DECIDING_SHARE * lengths_ns.iter().sum::<u64>() as f64;
        for (is_needed, length_ns) in is_needed.iter_mut().zip(lengths_ns) {
            *is_needed |= length_ns as f64 > least_ns;
        }
    }
    is_needed
}

/// Chooses the states that get a window, and returns their indexes in order of time.
///
/// Capacity comes first, then what the SLOs need, then the state that is most likely overloaded, and then those with
/// the most records.
fn choose(scenario: &Scenario, states: &[State], is_needed: &[bool], budget_s: f64) -> Vec<usize> {
    let is_possible = |state: &State| state.transfers().iter().all(|transfer| transfer.is_reproducible(scenario));
    let mut wanted = Vec::from_iter((0..states.len()).filter(|it| states[*it].is_wanted && is_possible(&states[*it])));
    let hardness = |state: &State| (state.total_rate(), state.effects.len() - state.transfers().len(), state.length_ns);
    let hardest = wanted.iter().copied().max_by_key(|it| hardness(&states[*it]));
    wanted.stable_sort_by_key(|it| Reverse(u128::from(states[*it].total_rate()) * u128::from(states[*it].length_ns)));
    wanted.stable_sort_by_key(|it| (states[*it].open_rate.is_none(), !is_needed[*it], Some(*it) != hardest));

    let mut chosen = Vec::new();
    let mut spent_s = 0.0;
    for index in wanted {
        let cost_s = Sizing::of(scenario, &states[index]).min_cost().max(MIN_WINDOW_COST_S);
        let min_windows = if is_needed[index] { MAX_NEEDED_WINDOWS } else { MIN_WINDOWS };
        let is_required = chosen.len() < min_windows || states[index].open_rate.is_some();
        if spent_s + cost_s <= budget_s || is_required && cost_s <= MAX_BUDGETS_PER_WINDOW * budget_s {
            chosen.push(index);
            spent_s += cost_s;
        }
    }
    chosen.sort_unstable();
    chosen
}

/// A state whose window has yet to run, or to run again.
struct Attempt<'a> {
    /// The place of the window in the result.
    index: usize,
    state: &'a State,
    sizing: Sizing,
    rate: Option<PhaseRate>,
    /// What seemed to fall behind in the state's last window.
    backlogs: Vec<Backlog>,
}

struct Measurer<'a, 'r> {
    scenario: &'a Scenario,
    timeline: &'a RunResult,
    runner: WindowRunner<'r>,
    /// For the load of one window.
    budget_s: f64,
    /// What is left for repeating windows that are not stable.
    spare_s: f64,
    /// What the last ramp has found at full size.
    capacity_per_s: Option<f64>,
}

impl Measurer<'_, '_> {
    /// Returns a window for each state. The windows of one round do not depend on each other, and the next round
    /// repeats those that were too short.
    fn measure(&mut self, states: &[&State]) -> Result<Vec<FullSizeWindow>, Stop> {
        let mut windows = SortedMap::new();
        let mut round = Vec::new();
        for (index, state) in states.iter().enumerate() {
            let sizing = Sizing::of(self.scenario, state);
            if let Some(PhaseRate::Ramp(ramp)) = state.open_rate {
                windows.insert(index, self.measure_ramp(state, &sizing, ramp)?);
            } else {
                round.push(Attempt { index, state, sizing, rate: self.find_rate(state)?, backlogs: Vec::new() });
            }
        }

        while !round.is_empty() {
            let layouts = Vec::from_iter(round.iter().map(|it| (it.state, it.sizing.layout(self.budget_s, it.rate))));
            let finished = self.run(&layouts)?;
            for ((attempt, (_, layout)), window) in std::mem::take(&mut round).into_iter().zip(layouts).zip(finished) {
                let backlogs = window.find_backlogs();
                let is_new_backlog = !backlogs.is_empty() && backlogs.iter().all(|it| !attempt.backlogs.contains(it));
                match self.lengthen(&attempt, &layout, &window, is_new_backlog) {
                    Some(sizing) => round.push(Attempt { sizing, backlogs, ..attempt }),
                    None => _ = windows.insert(attempt.index, window),
                }
            }
        }
        Ok(windows.into_iter().map(|(_, window)| window).collect())
    }

    fn measure_ramp(&mut self, state: &State, sizing: &Sizing, ramp: Ramp) -> Result<FullSizeWindow, Stop> {
        let phase = &self.scenario.phases[state.phase];
        let scaled = self.timeline.measurements.measured.ramps.iter().find(|row| row.phase == phase.name.value);
        let saturated = scaled.and_then(|row| row.saturated_per_s);
        let last_rate = saturated.map_or(ramp.to, |rate| ramp.after((rate * 1e3) as u64));

        let window = self.run(&[(state, sizing.ramp_layout(self.budget_s, ramp, phase.length, last_rate))])?.remove(0);
        self.capacity_per_s = window.result.measurements.measured.ramps.last().map(|row| row.capacity_per_s);
        Ok(window)
    }

    /// The rate of a state whose phase leaves the rate to the cluster.
    fn find_rate(&mut self, state: &State) -> Result<Option<PhaseRate>, Stop> {
        let fixed = |per_second: f64| PhaseRate::Fixed((per_second * 1e3) as u64);
        Ok(match state.open_rate {
            Some(PhaseRate::OfCapacity(hundredths)) => {
                self.capacity_per_s.map(|it| fixed(it * hundredths as f64 / 1e4))
            }
            // The search for the rate would take longer than the window.
            Some(PhaseRate::Sustainable) => {
                let closed = self.measure(&[&State { open_rate: Some(PhaseRate::Max), ..state.clone() }])?;
                Some(fixed(SUSTAINABLE_SHARE * self.delivered_rate(&closed[0])))
            }
            rate => rate,
        })
    }

    /// The sizing of a longer window, if one is needed and the budget allows it.
    fn lengthen(
        &mut self,
        attempt: &Attempt<'_>,
        layout: &Layout,
        window: &FullSizeWindow,
        is_new_backlog: bool,
    ) -> Option<Sizing> {
        // An overload changes every later result, so a longer window must confirm it, whatever that costs.
        let needs_confirmation = is_new_backlog && layout.window_ns < CONVINCING_WINDOW_NS;
        if !needs_confirmation && window.trend() == Trend::Stable {
            return None;
        }

        let latency_ns = window.rows().map(|row| row.latency.p50_us * 1_000).max().unwrap_or(0);
        let budget_s = if needs_confirmation { MAX_BUDGETS_PER_WINDOW * attempt.sizing.min_cost() } else { 0.0 };
        let longer =
            attempt.sizing.lengthened(layout, latency_ns, self.spare_s.max(budget_s), attempt.state.length_ns)?;
        self.spare_s -= longer.min_cost();
        Some(longer)
    }

    /// The records per second that were both acknowledged and consumed, of the loads with `rate = "phase"`.
    fn delivered_rate(&self, window: &FullSizeWindow) -> f64 {
        let loads = self.scenario.loads.iter().filter(|load| follows_phases(load));
        loads.map(|load| window.delivered_per_s(&load.name.value)).sum()
    }

    fn run(&mut self, layouts: &[(&State, Layout)]) -> Result<Vec<FullSizeWindow>, Stop> {
        let scenario = self.scenario;
        let plans =
            layouts.iter().map(|(state, layout)| (state.describe(scenario), window::build(scenario, state, layout)));
        self.runner.run_all(&Vec::from_iter(plans), &|index, finished| {
            let (state, layout) = &layouts[index];
            summarize(scenario, state, layout, finished)
        })
    }
}

/// Keeps what the report needs of the run of a window.
fn summarize(scenario: &Scenario, state: &State, layout: &Layout, finished: Finished) -> FullSizeWindow {
    let Finished { plan, result, samples, .. } = finished;
    let pace = match (state.open_rate, layout.rate) {
        (Some(PhaseRate::Ramp(_)), _) => Pace::Ramp,
        (_, Some(_)) => Pace::Capacity,
        (_, None) => Pace::Given,
    };
    let light_loads = plan.loads.iter().zip(&layout.is_light).filter(|(_, is_light)| **is_light);
    let light_loads = light_loads.map(|(load, _)| load.name.value.clone()).collect();

    let time = result.measurements.windows.iter().find(|it| it.measured).map_or(0..0, |it| it.start_ns..it.end_ns);
    let light = result.measurements.windows.iter().find(|phase| phase.name == LIGHT_PHASE);
    let light_from_ns = light.map_or(time.start, |phase| phase.start_ns + layout.light_ns / 3);
    let weigh = |pauses: &Pauses| pauses.weigh(&result, layout.window_ns, time.end, layout.latency_ns);
    let pauses = layout.pauses.as_ref().map(weigh).unwrap_or_default();

    let has_transfer = !state.transfers().is_empty();
    let state = state.describe(scenario);
    FullSizeWindow { state, pace, result, samples, time, light_loads, light_from_ns, pauses, has_transfer }
}
