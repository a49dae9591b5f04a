//! Predicts the load that a scenario offers, without running it.

use std::time::Duration;

use protocol::run_time::SECOND;

use crate::model::shape::{PhaseRate, RateSource, RateStep};
use crate::model::{Load, Pace, Scenario, Work};

/// A cluster that decides the rate is taken to reach one of these.
const GUESSED_RECORDS_PER_S: u64 = 1_000_000;
const GUESSED_BYTES_PER_S: u64 = 500_000_000;
/// The time that a sender is taken to wait for an acknowledgement, without `linger`, in ns.
const GUESSED_ROUND_TRIP: u64 = 500_000;

/// Which way phases are taken to go that end by what happens in the run.
#[derive(Clone, Copy, PartialEq, Eq)]
pub enum Course {
    /// Ramps saturate at their first step, and no phase waits for its `until`.
    Shortest,
    Longest,
}

/// A time with one rate of the phases, in ns and thousandths of a record a second.
struct Stretch<'a> {
    from: u64,
    until: u64,
    rate: u64,
    /// Whether the rate is the one that the cluster takes.
    is_guess: bool,
    paused: Vec<&'a str>,
}

/// A period in which a workload has a constant rate and record size.
pub struct Period {
    /// In ns from the start of the first phase.
    pub(crate) from: u64,
    pub seconds: f64,
    pub records_per_s: f64,
    pub record_bytes: f64,
    /// Whether the cluster decides the rate.
    is_guess: bool,
}

/// The rates of a scenario's phases over time.
pub struct Schedule<'a> {
    /// The number of loads that share the rate of the phases.
    sharing: u64,
    stretches: Vec<Stretch<'a>>,
}

impl<'a> Schedule<'a> {
    pub fn new(plan: &'a Scenario, course: Course) -> Self {
        let sharing = plan.loads.iter().filter(|load| follows_phases(load)).count() as u64;
        Self { sharing, stretches: stretches(plan, course) }
    }

    pub fn length(&self) -> Duration {
        Duration::from_nanos(self.stretches.last().map_or(0, |last| last.until))
    }

    /// The periods in which a workload is not paused. `pace` is its own rate and record size.
    pub fn periods(&self, load: &Load, pace: Pace) -> Vec<Period> {
        let steady = |rate| [RateStep { rate, ..RateStep::default() }];

        let mut periods = Vec::new();
        for stretch in self.stretches.iter().filter(|stretch| !stretch.paused.contains(&load.name.value.as_str())) {
            let steps: &[RateStep] = match &load.options.shape.rate {
                RateSource::Steps(steps) => steps,
                RateSource::Phases => &steady(stretch.rate / self.sharing.max(1)),
                _ => &steady(pace.rate),
            };
            let first = steps.partition_point(|step| step.from <= stretch.from).saturating_sub(1);
            for (index, step) in steps.iter().enumerate().skip(first).take_while(|(_, it)| it.from < stretch.until) {
                let until = steps.get(index + 1).map_or(stretch.until, |next| next.from.min(stretch.until));
                periods.push(Period {
                    from: step.from.max(stretch.from),
                    seconds: Duration::from_nanos(until - step.from.max(stretch.from)).as_secs_f64(),
                    records_per_s: step.rate as f64 / 1e3,
                    record_bytes: step.record.unwrap_or(pace.record) as f64,
                    is_guess: stretch.is_guess && follows_phases(load),
                });
            }
        }
        periods
    }
}

fn follows_phases(load: &Load) -> bool {
    load.options.shape.rate == RateSource::Phases
}

/// The records that all producers offer, and the bytes of their values. Where the cluster decides the rate, the
/// shortest course counts nothing and the longest a guess.
pub fn offered(plan: &Scenario, course: Course) -> (f64, f64) {
    let schedule = Schedule::new(plan, course);
    let mut records = 0.0;
    let mut bytes = 0.0;
    for load in &plan.loads {
        let Work::Produce(produce) = &load.work else { continue };
        for period in schedule.periods(load, produce.pace) {
            if course == Course::Longest || !period.is_guess {
                records += period.seconds * period.records_per_s;
                bytes += period.seconds * period.records_per_s * period.record_bytes;
            }
        }
    }
    (records, bytes)
}

/// What a cluster may take of the loads with the rate of the phases, in thousandths of a record a second.
fn guessed_rate(scenario: &Scenario) -> u64 {
    let mut rate = GUESSED_RECORDS_PER_S;
    let mut of_senders = 0_u64;
    for load in &scenario.loads {
        if let Work::Produce(produce) = &load.work
            && load.options.shape.rate == RateSource::Phases
        {
            let (records, bytes) =
                scenario.scale.applied().map_or((1, 1), |it| (it.records_of(&produce.topic.value), it.bytes));
            rate = rate.min(GUESSED_RECORDS_PER_S / records);
            rate = rate.min(GUESSED_BYTES_PER_S / bytes / produce.pace.record.max(1));

            let waiting = u64::from(load.options.shape.senders) * u64::from(load.clients) * load.options.burst;
            let calls_per_s = (SECOND / GUESSED_ROUND_TRIP.saturating_add(produce.linger)).max(1);
            of_senders = of_senders.saturating_add(if waiting == 0 { u64::MAX } else { waiting * calls_per_s });
        }
    }
    rate.min(of_senders) * 1_000
}

fn stretches(scenario: &Scenario, course: Course) -> Vec<Stretch<'_>> {
    let mut stretches = Vec::new();
    let mut paused: Vec<&str> = Vec::new();
    let mut at = 0u64;
    let mut rate = 0;
    let mut capacity = 0;
    let mut is_guess = false;
    for phase in &scenario.phases {
        paused.retain(|load| phase.resume.iter().all(|it| it.value != *load));
        paused.extend(phase.pause.iter().map(|it| it.value.as_str()));
        let ramp = phase.pacing.staircase();
        rate = match phase.pacing.rate.as_ref().map(|rate| rate.value) {
            Some(PhaseRate::Fixed(fixed)) => fixed,
            Some(PhaseRate::OfCapacity(hundredths)) => (capacity as f64 * hundredths as f64 / 1e4) as u64,
            Some(PhaseRate::Max | PhaseRate::Sustainable) => guessed_rate(scenario),
            _ => ramp.map_or(rate, |ramp| ramp.from),
        };
        if phase.pacing.rate.is_some() {
            is_guess = phase.pacing.follows_cluster();
        }
        let may_end_early = phase.has_condition() || phase.pacing.stops_when_saturated;
        let end = at.saturating_add(if may_end_early && course == Course::Shortest { 0 } else { phase.length });
        // The rest of a ramp with very many steps counts with the rate that it has by then.
        for _ in 0..10_000 {
            let Some(ramp) = ramp.filter(|ramp| end - at > ramp.every && rate != ramp.to) else { break };
            stretches.push(Stretch { from: at, until: at + ramp.every, rate, is_guess, paused: paused.clone() });
            at += ramp.every;
            rate = ramp.after(rate);
        }
        stretches.push(Stretch { from: at, until: end, rate, is_guess, paused: paused.clone() });
        at = end;
        capacity = if phase.pacing.ramp().is_some() { rate } else { capacity };
    }
    stretches
}
