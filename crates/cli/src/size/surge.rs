//! Builds the scenario of a surge, which tests whether a size can sustain its workload.
//!
//! A surge produces the records of a period, its *length*, at 1.5 times the normal rate. For example, the records of 6
//! s arrive within 4 s. The size keeps up if all records are consumed before the 6 s are over. This test covers the
//! busiest consumer or broker, in whatever order it processes the records. The trend of the lag would be no substitute:
//! at 101 % of the capacity, the lag grows by less than it fluctuates.

use std::time::Duration;

use protocol::run_time::nanos;
use scenario::{
    Arrivals, Effective, Keys, Load, Pacing, Phase, RateSource, RateStep, Scenario, SlowRecord, Spanned, Timers, Work,
};

use super::demand::{ProcessingTime, is_measured, per_second, remove_processing_time, sustained_rate};
use crate::shared::answers::cluster;
use crate::shared::error::CommandError;

/// The name of the phase in which the records of a surge are produced and consumed.
pub const PHASE: &str = "size-surge";

const MIN_DURATION: Duration = Duration::from_secs(6);
const MAX_DURATION: Duration = Duration::from_secs(2 * 60 * 60);
/// The maximum number of records in a surge, unless even a surge of [`MIN_DURATION`] has more.
const RECORDS_MAX: f64 = 200_000.0;
/// At most this many surge lengths are tried, each four times as long as the previous one.
const LENGTHS_MAX: usize = 3;
/// The lowest processing time per record that is assumed when the random variation of a surge is estimated.
const MIN_HANDLING: Duration = Duration::from_millis(2);
/// The producers' request timeout in a scenario with fast timers. Their usual timeout would expire in the queue that
/// the surge itself causes, and the retries would count as work. This value is still shorter than the time that the
/// cluster gets to settle after faults.
const REQUEST_TIMEOUT: Duration = Duration::from_secs(8);

/// Plans the surges of one scenario.
pub struct Surge {
    /// The scenario in which each producer sends constantly at its [`sustained_rate`].
    pub steady: Scenario,
    /// The workload whose consumer group is being sized. If `None`, all consumers must keep up.
    pub sized: Option<String>,
    /// The simulated records per second of all producers together.
    rate: f64,
    /// The highest mean processing time per record among the consumers.
    handling: Duration,
    /// The variance of a busy consumer's total processing time, in s² for each second of work.
    variance: f64,
    /// How long the last records may be delayed by something other than a backlog, such as an open transaction.
    pub tail: Duration,
    /// For how long a quota lets a client exceed its rate.
    credit: Duration,
}

impl Surge {
    /// If `sized` names a workload, only the consumers of its group take time to process a record. Returns `None` if no
    /// producer has a lasting rate.
    pub fn of(scenario: &Scenario, sized: Option<&str>) -> Option<Self> {
        let sized = scenario.loads.iter().find(|load| Some(load.name.value.as_str()) == sized);
        let mut steady = Scenario { chaos: None, core_first: false, early_end: true, ..scenario.clone() };
        steady.expect.slo.clear();
        steady.expect.reach.clear();

        let mut rate = 0.0;
        let mut tail = Duration::ZERO;
        for load in &mut steady.loads {
            if load.consumed().is_some() {
                if !is_measured(scenario, load) || sized.is_some_and(|sized| !share_partitions(sized, load)) {
                    remove_processing_time(load);
                }
                make_consumer_steady(load);
            } else if load.written().is_some() {
                let step = sustained_rate(scenario, load);
                rate += per_second(step);
                tail = tail.max(make_producer_steady(load, step, scenario.cluster.timers));
            }
            tail = tail.max(Duration::from_nanos(load.options.silence));
        }

        if rate == 0.0 {
            return None;
        }

        // Keyed records go to random partitions, which varies the work as much as exponential processing times do.
        let spread = if has_keys(scenario) { 1.0 } else { 0.0 } + spread_of_aborts(scenario);
        let mut handling = MIN_HANDLING;
        let mut variance = spread * MIN_HANDLING.as_secs_f64();

        // The random variation and the cost of a run depend on the simulated records, which may be fewer than the real
        // ones.
        let small = steady.scaled_down();
        let rate = rate / small.factors().records as f64;
        for time in small.loads.iter().map(ProcessingTime::of) {
            handling = handling.max(time.mean);
            variance = variance.max((spread + time.variation) * time.mean.as_secs_f64());
        }

        let sized = sized.map(|load| load.name.value.clone());
        Some(Self { steady, sized, rate, handling, variance, tail, credit: quota_window(scenario) })
    }

    /// The surge lengths to try, the shortest first. The [`Self::margin`] of the first is about a fifth of its length,
    /// unless that would need too many records.
    pub fn lengths(&self) -> Vec<Duration> {
        let affordable = (RECORDS_MAX / self.rate).clamp(MIN_DURATION.as_secs_f64(), MAX_DURATION.as_secs_f64());
        let fixed = 40 * self.handling + 6 * self.tail + 8 * self.credit;
        let needed = (250.0 * self.variance).max(fixed.as_secs_f64());
        // Round up to a multiple of 3 s, so that the producers stop after a whole number of seconds.
        let whole = |seconds: f64| Duration::from_secs(3 * (seconds / 3.0).ceil() as u64);
        let mut lengths = vec![whole(needed.clamp(MIN_DURATION.as_secs_f64(), affordable))];
        while let Some(&last) = lengths.last()
            && lengths.len() < LENGTHS_MAX
            && 2.0 * last.as_secs_f64() <= affordable
        {
            lengths.push((4 * last).min(whole(affordable)));
        }
        lengths
    }

    /// By how much the duration of a surge may differ from its mean by chance: three standard deviations, the
    /// processing time of two records, and the time for which a quota may be exceeded.
    pub fn margin(&self, length: Duration) -> Duration {
        Duration::from_secs_f64(3.0 * (self.variance * length.as_secs_f64()).sqrt()) + 2 * self.handling + self.credit
    }

    /// The scenario of a surge of this length. The faults of the original scenario happen first, without any records,
    /// so that the surge meets the cluster in the state that the faults leave behind.
    pub fn plan(&self, length: Duration) -> Result<Scenario, CommandError> {
        let mut plan = self.steady.clone();
        // Consumer groups form during this time.
        let mut settle = Duration::from_secs(if plan.cluster.timers == Timers::Fast { 3 } else { 15 });
        if plan.faults.is_empty() {
            plan.phases.clear();
        } else {
            settle *= 4;
        }
        for known in &mut plan.phases {
            *known = phase(&known.name.value, Duration::from_nanos(known.length), false);
        }

        plan.phases.push(phase("size-settle", settle, false));
        let from = plan.phase_starts().pop().unwrap_or(0);
        plan.phases.push(phase(PHASE, length * 3 / 2, true));

        // The producers are idle at first, then send at 1.5 times their rate, and then stop.
        let has_faults = !plan.faults.is_empty();
        for load in &mut plan.loads {
            if let RateSource::Steps(steps) = &mut load.options.shape.rate
                && let [lasting] = steps[..]
            {
                let surge = RateStep { from, rate: (3 * lasting.rate).div_ceil(2), ..lasting };
                let end = RateStep { from: from + nanos(length * 2 / 3), ..RateStep::default() };
                *steps = vec![RateStep::default()];

                // An idle producer finds out that a broker is gone only when a request to it times out. A short burst
                // after the faults keeps that wait out of the surge.
                if has_faults {
                    let burst = RateStep { from: from - nanos(settle), ..lasting };
                    steps.extend([burst, RateStep { from: burst.from + nanos(settle / 12), ..RateStep::default() }]);
                }
                steps.extend([surge, end]);
            }
        }
        Ok(cluster::read_generated(&plan.name, &plan.resolved(), &[], false)?.scenario)
    }

    /// Whether this consumer workload must keep up with the surge.
    pub fn is_checked(&self, load: &Load) -> bool {
        self.sized_load().is_none_or(|sized| share_partitions(sized, load))
    }

    /// The consumer group that is being sized, if the scenario has other consumers whose lag must not be counted.
    pub(crate) fn only_group(&self) -> Option<&str> {
        if self.steady.loads.iter().all(|load| load.consumed().is_none() || self.is_checked(load)) {
            return None;
        }
        self.sized_load()?.group_name().map(String::as_str)
    }

    fn sized_load(&self) -> Option<&Load> {
        self.steady.loads.iter().find(|load| Some(&load.name.value) == self.sized.as_ref())
    }

    /// The workloads that produce at their own rate. This excludes pipelines, which produce what they consume.
    pub fn writers(&self) -> impl Iterator<Item = &Load> {
        self.steady.loads.iter().filter(|load| matches!(load.work, Work::Produce(_)))
    }
}

fn phase(name: &str, length: Duration, measure: bool) -> Phase {
    Phase {
        name: Spanned::new(name.to_owned(), 0..0),
        length: nanos(length),
        measure,
        pause: Vec::new(),
        resume: Vec::new(),
        until_no_lag: false,
        pacing: Pacing::default(),
    }
}

/// Whether two consumer workloads share their partitions: they are in one group, or are the same workload.
pub fn share_partitions(one: &Load, other: &Load) -> bool {
    match (one.group_name(), other.group_name()) {
        (Some(one), Some(other)) => one == other,
        _ => one.name.value == other.name.value,
    }
}

/// Whether any record has a key, and so goes to the partition that the hash of the key selects.
fn has_keys(scenario: &Scenario) -> bool {
    let effective = Effective::of(scenario);
    let is_keyed = |load: &Load| match &load.work {
        Work::Produce(produce) => produce.keys != Keys::None,
        _ => load.written().is_some(),
    };
    scenario.loads.iter().any(is_keyed) || scenario.topics.iter().any(|topic| effective.has_policy(topic, "compact"))
}

/// How much aborted transactions vary the work of a `read_committed` consumer, which skips their records. If a share p
/// of transactions with n records each is aborted at random, the variance is n × p times that of exponential processing
/// times.
fn spread_of_aborts(scenario: &Scenario) -> f64 {
    let variation = |load: &Load| load.options.transaction as f64 * (load.options.aborts as f64 / 1e6);
    scenario.loads.iter().map(variation).sum()
}

/// The time window over which brokers measure a client's rate for quotas. Zero if the scenario has no quotas.
fn quota_window(scenario: &Scenario) -> Duration {
    if scenario.security.as_ref().is_none_or(|security| security.quotas.is_empty()) {
        return Duration::ZERO;
    }
    let number =
        |name: &str, usual: u64| scenario.cluster.config.get(name).map_or(usual, |it| it.parse().unwrap_or(usual));
    Duration::from_secs(number("quota.window.num", 11).saturating_mul(number("quota.window.size.seconds", 1)))
        .min(MAX_DURATION)
}

/// Removes one-time events from a consumer workload: a single slow record, and changes in the number of members.
fn make_consumer_steady(load: &mut Load) {
    if load.written().is_some() {
        load.options.shape.is_sticky = Some(false);
    }
    let handling = &mut load.options.shape.handling;
    if matches!(handling.slow, Some((SlowRecord::At(_), _))) {
        handling.slow = None;
    }
    if let Some(&(_, members)) = handling.members.last() {
        load.clients = members.max(1);
        handling.members.clear();
    }
}

/// Makes a producer workload send at the rate of `step`, as evenly as its keys allow. Returns how long its last
/// transaction may stay open.
fn make_producer_steady(load: &mut Load, step: RateStep, timers: Timers) -> Duration {
    let options = &mut load.options;
    options.shape.rate = RateSource::Steps(vec![step]);
    options.shape.bursts = None;

    if let Work::Produce(produce) = &mut load.work {
        produce.pace.arrivals = Arrivals::Uniform;
        if produce.keys == Keys::None {
            options.shape.is_sticky = Some(false);
        }
    }

    if timers == Timers::Fast && options.shape.request_timeout == 0 {
        options.shape.request_timeout = nanos(REQUEST_TIMEOUT);
    }
    options.abandons = 0;

    if options.transaction <= 1 || step.rate == 0 {
        return Duration::ZERO;
    }

    // The last transaction never fills up, so the producer commits it after half of the transaction timeout.
    let own = match options.transaction_timeout {
        0 => Duration::from_secs(if timers == Timers::Fast { 4 } else { 60 }),
        given => Duration::from_nanos(given),
    };
    let fill = options.transaction as f64 * f64::from(load.clients) / per_second(step);
    let timeout = own.min(Duration::from_secs((4.0 * fill).max(4.0).ceil() as u64));
    options.transaction_timeout = nanos(timeout);
    timeout / 2
}

#[cfg(test)]
mod tests {
    use super::super::demand::tests::example;
    use super::*;

    #[test]
    fn a_surge_offers_the_records_of_its_length_in_two_thirds_of_it() {
        let other = r#"load.other={ consume = "jobs", process = "9s" }"#;
        let surge = Surge::of(&example(&[other]), Some("reader")).expect("it has a writer");
        assert_eq!(surge.lengths(), [6, 24, 96].map(Duration::from_secs));
        let text = surge.plan(Duration::from_secs(6)).expect("a good scenario").resolved();
        assert!(text.contains("steps(0s: 0/s, 15s: 45/s, 19s: 0/s)") && !text.contains(r#"process = "9s""#), "{text}");
    }

    #[test]
    fn keyed_records_make_a_surge_longer_and_its_margin_wider() {
        let even = Surge::of(&example(&[]), None).expect("it has a writer");
        let keyed = Surge::of(&example(&["load.writer.keys=seq"]), None).expect("it has a writer");
        assert_eq!(keyed.lengths()[0], Duration::from_secs(27));
        let length = Duration::from_secs(40);
        assert_eq!([even.margin(length), keyed.margin(length)].map(|it| it.as_secs_f64().round()), [0.0, 6.0]);
    }

    #[test]
    fn aborts_widen_the_margin() {
        let margin = |aborts: &str| {
            let scenario = example(&["load.writer.transaction=10", aborts]);
            Surge::of(&scenario, None).expect("it has a writer").margin(Duration::from_secs(40)).as_secs_f64().round()
        };
        assert_eq!([margin("load.writer.aborts=0%"), margin("load.writer.aborts=10%")], [0.0, 6.0]);
    }

    #[test]
    fn faults_happen_before_the_surge() {
        let scenario = example(&[r#"timeline.faults=[{ at = "work + 1s", kill = "b1" }]"#]);
        let plan = Surge::of(&scenario, None).expect("it has a writer").plan(MIN_DURATION).expect("a good scenario");
        assert!(plan.faults.len() == 1 && plan.resolved().contains(" 45/s"));

        let RateSource::Steps(steps) = &plan.loads[0].options.shape.rate else { panic!("the writer has steps") };
        assert_eq!(steps.iter().map(|step| per_second(*step)).collect::<Vec<_>>(), [0.0, 30.0, 0.0, 45.0, 0.0]);
        assert_eq!(steps[1].from, plan.phase_starts()[2], "the burst begins when the faults are over");
        assert_eq!(plan.phases.iter().map(|phase| phase.measure).collect::<Vec<_>>(), [false, false, false, true]);
    }
}
