//! The long-term demand of a scenario: its producers' rates, and the work that they cause consumers and brokers.

use std::time::Duration;

use scenario::{Load, PhaseRate, RateSource, RateStep, Scenario, SlowRecord, Work, hardware};

use super::subject::Subject;

/// The rate that the cluster must sustain for a producer workload. It is the workload's last rate in the measured
/// phases, or its mean rate in those phases if that is higher. A short peak therefore need not be handled as it
/// arrives: its backlog may be consumed later. Phases in which the workload pauses or follows a ramp do not count.
pub fn sustained_rate(scenario: &Scenario, load: &Load) -> RateStep {
    let Work::Produce(produce) = &load.work else { return RateStep::default() };
    let shape = &load.options.shape;
    let sharing = scenario.loads.iter().filter(|load| load.options.shape.rate == RateSource::Phases).count() as u64;
    let bursts = shape.bursts.map_or(0, |(records, every)| (records as f64 * 1e12 / every as f64).ceil() as u64);

    // Sum up the rate of each step, weighted by the time that the step lasts within a measured phase.
    let mut last = RateStep::default();
    let mut sum = 0_u128;
    let mut length = 0_u128;
    let mut phase_rate = None;
    for (phase, start) in scenario.phases.iter().zip(scenario.phase_starts()) {
        phase_rate = phase.pacing.rate.as_ref().map(|rate| rate.value).or(phase_rate);
        if !phase.measure || scenario.pauses(&load.name.value, &phase.name.value) {
            continue;
        }

        let constant = |rate| vec![RateStep { rate, ..RateStep::default() }];
        let steps = match (&shape.rate, phase_rate) {
            (RateSource::Fixed, _) => constant(produce.pace.rate),
            (RateSource::Steps(steps), _) => steps.clone(),
            (RateSource::Phases, Some(PhaseRate::Fixed(rate))) => constant(rate.div_ceil(sharing)),
            _ => continue,
        };

        let end = start + phase.length;
        length += u128::from(phase.length);
        for (index, step) in steps.iter().enumerate() {
            let until = steps.get(index + 1).map_or(end, |next| next.from.min(end));
            let lasts = until.saturating_sub(step.from.max(start));
            if lasts > 0 {
                last.rate = step.rate + bursts;
                sum += u128::from(last.rate) * u128::from(lasts);
                if step.rate > 0 {
                    last.record = step.record;
                }
            }
        }
    }

    let mean = u64::try_from(sum.checked_div(length).unwrap_or(0)).unwrap_or(u64::MAX);
    RateStep { rate: last.rate.max(mean), ..last }
}

/// The rate of a step in records per second. A scenario stores rates in thousandths of a record per second.
pub fn per_second(step: RateStep) -> f64 {
    step.rate as f64 / 1e3
}

/// Estimates the required size from the scenario's rates alone. The search starts at this size.
pub(crate) fn estimate_size(scenario: &Scenario, subject: &Subject) -> u32 {
    let loads = scenario.loads.iter();
    let consumers: Vec<&Load> = match subject {
        Subject::Brokers => return busy_brokers(scenario),
        Subject::Consumers { load, .. } => loads.filter(|it| it.name.value == *load).collect(),
        Subject::Partitions { topic } => loads.filter(|it| it.consumes(topic) && it.queue().is_none()).collect(),
    };
    consumers.iter().map(|load| busy_consumers(scenario, load)).max().unwrap_or(0)
}

/// How many brokers have enough disk and network bandwidth for the uncompressed records.
fn busy_brokers(scenario: &Scenario) -> u32 {
    let index = scenario::Index::of(scenario);
    let mut written = 0.0;
    let mut sent = 0.0;
    for load in &scenario.loads {
        let Work::Produce(produce) = &load.work else { continue };
        let Some(topic) = load.written().and_then(|name| index.topic(&name.value)) else { continue };
        let step = sustained_rate(scenario, load);
        let bytes = per_second(step) * step.record.unwrap_or(produce.pace.record) as f64;
        let replicas = f64::from(topic.replicas.value);
        written += bytes * replicas;
        sent += bytes * (replicas - 1.0 + index.consumers_of(&topic.name.value).len() as f64);
    }

    let machine = hardware::machine_of(scenario, "b1");
    let disks = machine.drive.map_or(0.0, |drive| written / drive.write_bytes_per_second as f64);
    let cards = machine.card.map_or(0.0, |bandwidth| f64::max(written, sent) / bandwidth as f64);
    (disks.max(cards) / scenario.scale.brokers as f64).ceil() as u32
}

/// How many consumers of a workload are busy on average: the record rate times the processing time, rounded up.
fn busy_consumers(scenario: &Scenario, load: &Load) -> u32 {
    let producers = scenario.loads.iter().filter(|it| it.written().is_some_and(|topic| load.consumes(&topic.value)));
    let rate: f64 = producers.map(|producer| per_second(sustained_rate(scenario, producer))).sum();
    let threads = load.options.shape.handling.threads.map_or(1, |threads| threads.count);
    (rate * ProcessingTime::of(load).mean.as_secs_f64() / f64::from(threads)).ceil() as u32
}

/// Whether a workload is active in at least one measured phase.
pub fn is_measured(scenario: &Scenario, load: &Load) -> bool {
    scenario.phases.iter().any(|phase| phase.measure && !scenario.pauses(&load.name.value, &phase.name.value))
}

/// The time that a consumer needs to process one record.
#[derive(Clone, Copy, Debug)]
pub struct ProcessingTime {
    pub mean: Duration,
    /// The variance divided by the square of the mean.
    pub variation: f64,
}

impl ProcessingTime {
    /// Ignores a record that is slow only once. If the processing time changes during the run, the slowest setting
    /// counts.
    pub fn of(load: &Load) -> Self {
        const STEP_PPM: u32 = 100;
        const STEPS: u32 = 1_000_000 / STEP_PPM;
        let handling = &load.options.shape.handling;

        // Integrate the distribution of the processing time numerically, to get the mean of the time and of its square.
        let mut mean = 0.0;
        let mut square = 0.0;
        let steps = handling.time.iter().chain(handling.later_times.iter().map(|(_, time)| time));
        if let Some(time) = steps.max_by_key(|time| time.median()) {
            for step in 0..STEPS {
                let nanos = time.at(step * STEP_PPM + STEP_PPM / 2) as f64;
                mean += nanos / f64::from(STEPS);
                square += nanos * nanos / f64::from(STEPS);
            }
        }

        if let Some((SlowRecord::Every(records), nanos)) = handling.slow {
            mean += (nanos as f64 - mean) / records as f64;
            square += ((nanos as f64).powi(2) - square) / records as f64;
        }

        // If a share p of the deliveries is repeated, the number of a record's deliveries has a variation of up to p.
        let again = load.queue().map_or(0.0, |queue| f64::from(queue.release + queue.ignore) / 1e6);
        let variation = if mean > 0.0 { (square / (mean * mean) - 1.0).max(0.0) } else { 0.0 };
        Self { mean: Duration::from_nanos(mean.round() as u64), variation: variation + again }
    }
}

/// Makes the consumers of a workload process each record in no time.
pub(crate) fn remove_processing_time(load: &mut Load) {
    load.options.shape.handling.time = None;
    load.options.shape.handling.later_times.clear();
    load.options.shape.handling.slow = None;
    load.options.shape.handling.poison = None;
}

#[cfg(test)]
pub mod tests {
    use super::*;
    use crate::shared::answers::cluster::read_generated;

    /// A producer of 30 records per second and a consumer that can process 10 per second, with these `--set` options.
    pub fn example(sets: &[&str]) -> Scenario {
        let text = r#"schema = 2
name = "example"
about = "A writer and a reader."
cluster.brokers = 3
topics.jobs = { partitions = 4, replicas = 3 }
load.writer = { produce = "jobs", rate = "30/s" }
load.reader = { consume = "jobs", group = "workers", process = "100ms" }
timeline.phases = [{ name = "warmup", for = "10s", measure = false }, { name = "work", for = "20s" }]
expect.slo = ["e2e.p99 <= 1s"]
"#;
        let sets: Vec<String> = sets.iter().map(|set| (*set).to_owned()).collect();
        read_generated("example", text, &sets, true).expect("a good scenario").scenario
    }

    #[test]
    fn partitions_and_brokers_are_estimated_from_the_rate() {
        let partitions = Subject::Partitions { topic: "jobs".to_owned() };
        assert_eq!(estimate_size(&example(&["load.writer.rate=55/s"]), &partitions), 6);

        // Three replicas of 3 MB/s, on disks that write 2.1 MB/s.
        let scenario = example(&["load.writer.record=100kB", "hardware.disk.write_mib_s=2"]);
        assert_eq!(estimate_size(&scenario, &Subject::Brokers), 5);
    }

    #[test]
    fn the_sustained_rate_is_the_higher_of_the_last_rate_and_the_mean() {
        let rate = |sets: &[&str]| {
            let scenario = example(sets);
            per_second(sustained_rate(&scenario, &scenario.loads[0]))
        };
        assert_eq!(rate(&[]), 30.0);
        assert_eq!(rate(&["load.writer.rate=steps(0s: 500/s, 10s: 10/s, 25s: 50/s)"]), 50.0);
        assert_eq!(rate(&["load.writer.rate=steps(0s: 100/s, 15s: 0/s)"]), 25.0);
        assert_eq!(rate(&["load.writer.arrivals=burst(10, 2s)"]), 35.0);
        let drained = r#"timeline.phases=[{ name = "work", for = "5s", rate = "8/s" },
            { name = "drain", for = "50s", pause = ["writer"] }]"#;
        assert_eq!(rate(&["load.writer.rate=phase", &drained.replace('\n', " ")]), 8.0);
    }

    #[test]
    fn a_regularly_slow_record_raises_the_mean_processing_time() {
        let fixed = ProcessingTime::of(&example(&[]).loads[1]);
        assert!(fixed.mean == Duration::from_millis(100) && fixed.variation < 1e-6, "{fixed:?}");
        let mixed =
            ProcessingTime::of(&example(&[r#"load.reader.slow_record={ takes = "1100ms", every = 10 }"#]).loads[1]);
        assert!(mixed.mean == Duration::from_millis(200) && (mixed.variation - 2.25).abs() < 1e-6, "{mixed:?}");
    }
}
