//! What phases do to loads: pauses, rates and ramps, and the early end of a phase.

use std::ops::Range;
use std::time::Duration;

use history::SendOutcome;
use load::curve::Curve;
use load::generator::Generator;
use load::record::Recorder;
use protocol::run_time::Time;
use report::measure::bottleneck::Bottleneck;
use report::measure::{RampRow, Window};
use report::meters::Utilization;
use scenario::{PageCache, Phase, PhaseRate, RateSource, Scenario, Work};

use crate::sustainable::{self, RateSearch};

/// A shorter delay of a record may be a pause of a broker.
const OVERDUE_NS: u64 = 100_000_000;

/// What decides the rate of the loads.
enum Control {
    /// The scenario has it.
    Given,
    /// The producers send whenever their buffers have room.
    ClosedLoop,
    Search(RateSearch),
}

pub struct Pacer<'a> {
    scenario: &'a Scenario,
    recorder: Recorder,
    /// The loads with `rate = "phase"`. They share the rate evenly.
    loads: Vec<usize>,
    /// The rate of each of them.
    pub curve: Curve,
    rate: u64,
    control: Control,
    /// When the present step began, and when it ends. Outside of a ramp or a search a step is a phase.
    step: Range<Time>,
    /// Invariant: all sends before this one had their outcome when the step began.
    oldest: usize,
    pub ramps: Vec<RampRow>,
    /// The index of the first send of the present phase.
    first_of_phase: usize,
    /// Whether that phase is a ramp.
    is_ramp: bool,
    /// Of its last step, or of the step that saturated it.
    ramp_bottleneck: Option<Bottleneck>,
    /// If there is one, it has the counts, and the recorder has no sends.
    pub generator: Option<Generator>,
}

/// Pauses and resumes the loads that a phase names.
pub fn pause_loads(scenario: &Scenario, phase: &Phase, recorder: &Recorder) {
    for (list, paused) in [(&phase.pause, true), (&phase.resume, false)] {
        for load in list {
            if let Some(index) = scenario.loads.iter().position(|known| known.name.value == load.value) {
                recorder.set_paused(index, paused);
            }
        }
    }
}

impl<'a> Pacer<'a> {
    pub fn new(scenario: &'a Scenario, recorder: Recorder) -> Self {
        let loads =
            (0..scenario.loads.len()).filter(|load| scenario.loads[*load].options.shape.rate == RateSource::Phases);
        Self {
            scenario,
            recorder,
            loads: loads.collect(),
            curve: Curve::default(),
            rate: 0,
            control: Control::Given,
            step: Time::ZERO..Time::ZERO,
            oldest: 0,
            ramps: Vec::new(),
            first_of_phase: 0,
            is_ramp: false,
            ramp_bottleneck: None,
            generator: None,
        }
    }

    pub fn begin(&mut self, phase: &Phase, now: Time) {
        pause_loads(self.scenario, phase, &self.recorder);
        self.recorder.sends(|sends| self.first_of_phase = sends.len());
        self.is_ramp = phase.pacing.ramp().is_some();
        self.ramp_bottleneck = None;

        let length = Duration::from_nanos(phase.length);
        let rate = phase.pacing.rate.as_ref().map(|rate| rate.value);
        match (rate, &self.control) {
            // A search goes on from one phase to the next.
            (None, _) | (Some(PhaseRate::Sustainable), Control::Search(_)) => {}
            (Some(PhaseRate::Sustainable), _) => {
                let records = self.scenario.scale.applied().map_or(1, |factors| factors.records);
                self.control = Control::Search(RateSearch::new(now, self.backlog()).scaled(records));
            }
            (Some(PhaseRate::Max), _) => self.control = Control::ClosedLoop,
            (Some(_), _) => self.control = Control::Given,
        }
        match rate {
            Some(PhaseRate::Fixed(rate)) => self.set(now, rate, length),
            Some(PhaseRate::OfCapacity(hundredths)) => {
                let capacity = self.ramps.last().map_or(0.0, |ramp| ramp.capacity_per_s);
                self.set(now, (capacity * hundredths as f64 / 10.0) as u64, length);
            }
            Some(PhaseRate::Ramp(ramp)) => {
                if phase.pacing.ramp().is_some() {
                    self.ramps.push(RampRow::of(phase.name.value.clone()));
                }
                self.set(now, ramp.from, Duration::from_nanos(ramp.every));
            }
            _ => match &self.control {
                Control::Given => self.set(now, self.rate, length),
                Control::Search(search) => self.set(now, search.rate(), sustainable::STEP),
                Control::ClosedLoop => {
                    self.step = now..now + length;
                    self.curve.close_loop(now.0, self.step.end.0);
                }
            },
        }
        self.begin_span(phase, now);
    }

    fn begin_span(&self, phase: &Phase, now: Time) {
        if let Some(generator) = &self.generator {
            let step_rate = self.measures_capacity(phase).then_some(self.rate as f64 / 1e3);
            generator.begin_span(&phase.name.value, step_rate, now.0);
        }
    }

    /// Whether the present step belongs to a rising ramp, and has records.
    fn measures_capacity(&self, phase: &Phase) -> bool {
        phase.pacing.ramp().is_some() && self.rate > 0
    }

    fn set(&mut self, now: Time, rate: u64, length: Duration) {
        assert!(self.step.start <= now, "steps follow each other");
        self.rate = rate;
        self.step = now..now + length;
        self.curve.set(now.0, rate / self.loads.len().max(1) as u64, self.step.end.0);
    }

    /// When [`Self::go_on`] must be called at the latest.
    pub const fn deadline(&self) -> Time {
        self.step.end
    }

    /// Whether the rate depends on the lag.
    pub(crate) const fn is_searching(&self) -> bool {
        matches!(self.control, Control::Search(_))
    }

    /// The records that are due and have no outcome, and those that the slowest readers have still to read.
    fn backlog(&self) -> u64 {
        let pending = match &self.generator {
            Some(generator) => generator.pending(),
            None => self.recorder.pending(),
        };
        pending + self.lag()
    }

    fn go_on_searching(&mut self, now: Time) {
        let backlog = self.backlog();
        let Control::Search(search) = &mut self.control else { return };
        search.step(now, backlog);
        let rate = search.rate();
        self.set(now, rate, sustainable::STEP);
        if let Some(generator) = &self.generator {
            generator.follow_phases(now.0);
        }
    }

    /// Begins the next step of a ramp or a search if it is due. Returns whether a step of a ramp has ended.
    pub fn go_on(&mut self, phase: &Phase, now: Time) -> bool {
        if self.is_searching() && now >= self.step.end {
            self.go_on_searching(now);
        }
        let Some(ramp) = phase.pacing.staircase() else { return false };
        if now < self.step.end {
            return false;
        }
        if !self.measures_capacity(phase) {
            self.set(now, ramp.after(self.rate), Duration::from_nanos(ramp.every));
            self.begin_span(phase, now);
            return false;
        }

        let row = self.ramps.last_mut().expect("the phase has begun");
        if let Some(generator) = &self.generator {
            let (span, busiest) = generator.end_step(now.0);
            row.add_counted(&span, &busiest, generator.origin_ns());
        } else {
            self.recorder.sends(|sends| {
                let sends = sends.iter_from(self.oldest);
                let paced = sends.clone().filter(|send| self.loads.contains(&send.load.into()));
                row.add(self.step.start.0..now.0, self.rate as f64 / 1e3, paced);
                self.oldest +=
                    sends.take_while(|send| send.outcome != SendOutcome::Unresolved && send.done_ns < now.0).count();
            });
        }
        self.set(now, ramp.after(self.rate), Duration::from_nanos(ramp.every));
        self.begin_span(phase, now);
        true
    }

    /// Records what the step that has just ended has used.
    pub(crate) fn record_utilization(&mut self, utilization: &Utilization) {
        let checks_disk = self.measures_sustained_rate();
        let ramp = self.ramps.last_mut().expect("the phase has begun");
        ramp.steps.last_mut().expect("a step has ended").busiest =
            utilization.busiest.as_ref().map(ToString::to_string);
        if checks_disk {
            ramp.check_disk(utilization.of_disk());
        }

        // Later steps do not change the capacity, so they do not change its reason either.
        if ramp.limit.is_none() {
            self.ramp_bottleneck = utilization.bottleneck(ramp.is_saturated);
            if ramp.is_saturated {
                ramp.limit = self.ramp_bottleneck.as_ref().map(ToString::to_string);
            }
        }
    }

    /// Whether the page caches are full in this phase. A ramp needs no full cache, because each step checks the disk.
    pub fn needs_full_page_cache(&self) -> bool {
        match self.scenario.hardware.costs.page_cache {
            PageCache::Auto => !matches!(self.control, Control::Given),
            other => other == PageCache::Steady,
        }
    }

    /// Whether the page cache must not hide the limit of a disk in this phase.
    pub fn measures_sustained_rate(&self) -> bool {
        self.needs_full_page_cache() || self.is_ramp && self.scenario.hardware.costs.page_cache == PageCache::Auto
    }

    /// The bottleneck of the phase that is ending. After a fault, late records are no sign of a limit.
    pub fn bottleneck(&self, phase: &Window, utilization: &Utilization, follows_fault: bool) -> Option<Bottleneck> {
        if self.ramp_bottleneck.is_some() {
            return self.ramp_bottleneck.clone();
        }
        let is_limited = matches!(self.control, Control::ClosedLoop) || !follows_fault && self.has_fallen_behind(phase);
        utilization.bottleneck(is_limited)
    }

    /// Whether a record that is overdue by a twentieth of the phase, and at least by [`OVERDUE_NS`], is pending.
    fn has_fallen_behind(&self, phase: &Window) -> bool {
        let due_by = phase.end_ns.saturating_sub(((phase.end_ns - phase.start_ns) / 20).max(OVERDUE_NS));
        let mut is_behind = false;
        self.recorder.sends(|sends| {
            let mut pending = sends.iter_from(self.first_of_phase).filter(|it| it.outcome == SendOutcome::Unresolved);
            // The sends of pipelines and dead letters have indexes beyond the scenario's loads.
            is_behind = pending.any(|send| match self.scenario.loads.get(usize::from(send.load)).map(|it| &it.work) {
                Some(Work::Produce(produce)) => send.intended_ns.saturating_add(produce.linger) < due_by,
                _ => false,
            });
        });
        is_behind
    }

    /// Whether the phase ends before its time.
    pub fn is_over(&self, phase: &Phase) -> bool {
        if phase.pacing.stops_when_saturated && self.ramps.last().is_some_and(|ramp| ramp.is_saturated) {
            return true;
        }
        phase.until_no_lag && self.lag() <= phase.pacing.lag_max
    }

    fn lag(&self) -> u64 {
        match &self.generator {
            Some(generator) => generator.lag(),
            None => self.recorder.lag(),
        }
    }
}
