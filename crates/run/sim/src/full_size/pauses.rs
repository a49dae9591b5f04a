//! Measures the pauses of brokers, such as garbage collections, apart from the steady state.
//!
//! A window would have one such pause or none, and its p99 would depend on which. So it runs without them, and then
//! pauses brokers on purpose. Each of these trials counts for the share of the time that such pauses really take.

use std::ops::Range;

use history::Seconds;
use protocol::run_time::MILLISECOND;
use report::reduced::PauseTrial;
use report::{RunResult, WorkSide};
use scenario::hardware::pauses_of;
use scenario::{Action, At, FaultLine, NodeTerm, ProcessAction, Scenario, Spanned};

/// Each trial represents the pauses that take an equal part of all paused time.
const TRIALS: u64 = 3;
/// Longer pauses would make the trials too expensive. They stay random, and the timeline shows them.
const MAX_PAUSE_NS: u64 = 100 * MILLISECOND;
/// A trial lasts this many times as long as its pause, so that the queues can drain.
const RECOVERY: u64 = 6;
/// The distribution of the lengths is read at this many points.
const POINTS: u32 = 100;

#[derive(Clone)]
pub(super) struct Pauses {
    /// The length of the pause in each trial.
    lengths_ns: Vec<u64>,
    /// The time for which a broker stands still, for each second of its CPU time.
    paused_share: f64,
}

impl Pauses {
    /// `None` if the brokers have no pauses, or long ones.
    pub fn of(scenario: &Scenario) -> Option<Self> {
        let (distribution, every_ns) = pauses_of(scenario, scenario.cluster.broker_hosts().first()?)?;
        let step = 1_000_000 / POINTS;
        let points = Vec::from_iter((0..POINTS).map(|point| distribution.at(point * step + step / 2)));
        let total: u64 = points.iter().sum();
        if total == 0 || distribution.at(1_000_000) > MAX_PAUSE_NS {
            return None;
        }

        let mut lengths_ns = Vec::new();
        let mut sum = 0;
        for length in points {
            sum += length;
            while 2 * TRIALS * sum > (2 * lengths_ns.len() as u64 + 1) * total {
                lengths_ns.push(length);
            }
        }
        Some(Self { lengths_ns, paused_share: total as f64 / f64::from(POINTS) / every_ns as f64 })
    }

    /// The time and the pause of each trial. A trial begins one latency before its pause, because the pause
    /// also delays the records that are on their way.
    fn trials(&self, mut from_ns: u64, latency_ns: u64) -> impl Iterator<Item = (Range<u64>, u64)> {
        self.lengths_ns.iter().map(move |pause_ns| {
            let start_ns = from_ns;
            from_ns += latency_ns + RECOVERY * pause_ns;
            (start_ns..from_ns, *pause_ns)
        })
    }

    pub fn length_ns(&self, latency_ns: u64) -> u64 {
        self.trials(0, latency_ns).last().map_or(0, |(time, _)| time.end)
    }

    /// Replaces the random pauses of a window by the trials. The `brokers` take turns.
    pub fn add_to_window(&self, window: &mut Scenario, brokers: &[String], from_ns: u64, latency_ns: u64) {
        window.remove_pauses();
        for ((time, pause_ns), host) in self.trials(from_ns, latency_ns).zip(brokers.iter().cycle()) {
            let pause = ProcessAction::Pause(vec![Spanned::new(NodeTerm::Host(host.clone()), 0..0)]);
            let label = format!("pause-{}", window.faults.len() + 1);
            let mut line = FaultLine::new(At::Absolute(time.start + latency_ns), Action::Process(pause), label);
            line.lasts = Some(pause_ns);
            window.faults.push(line);
        }
    }

    /// Gives each trial its share of the time, from the CPU time that the nodes have used in `measured_ns`.
    pub fn weigh(&self, result: &RunResult, measured_ns: u64, from_ns: u64, latency_ns: u64) -> Vec<PauseTrial> {
        let of_nodes = result.measurements.usage.work.iter().filter(|row| row.of == WorkSide::Nodes);
        let cpu_ns = of_nodes.map(|row| row.cpu_ns).sum::<u64>() / result.identity.scale.brokers;
        let paused_share = self.paused_share * Seconds(cpu_ns).as_f64() / Seconds(measured_ns.max(1)).as_f64();

        let mut trials = Vec::new();
        for (time, pause_ns) in self.trials(from_ns, latency_ns) {
            let share = paused_share / TRIALS as f64 * (time.end - time.start) as f64 / pause_ns as f64;
            trials.push(PauseTrial { time, share });
        }
        trials
    }
}
