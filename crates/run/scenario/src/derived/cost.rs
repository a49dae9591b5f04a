//! Estimates the CPU time and memory of a simulated run, and decides whether it is reduced.
//!
//! The prices are those of an optimized build on a shared core of a virtual machine. They are fixed, so that a
//! scenario is reduced or refused on all machines or on none.

use std::time::Duration;

use history::Seconds;

use crate::derived::hardware::machine_of;
use crate::derived::index::Index;
use crate::derived::offered::{Course, Period, Schedule};
use crate::model::content::Values;
use crate::model::handling::SlowRecord;
use crate::model::scale::ScaleChoice;
use crate::model::shape::RateSource;
use crate::model::{Keys, Load, Scenario, Timers, Work};
use crate::syntax::diagnostic::{Problems, Spanned, code};

/// Memory in bytes, and CPU time in seconds.
#[derive(Clone, Copy)]
struct Price {
    bytes: f64,
    /// What a fast core takes. The limit counts only this, since it must not refuse what such a core can do.
    cpu_s: f64,
    /// What a shared core takes on top of that.
    extra_s: f64,
}

const RUN: Price = Price { bytes: 50e6, cpu_s: 0.02, extra_s: 0.05 };
const HOST_SECOND: Price = Price { bytes: 5e3, cpu_s: 4e-4, extra_s: 0.0 };
/// What the more frequent heartbeats and empty fetches of `timers = "fast"` add.
const FAST_HOST_SECOND: Price = Price { bytes: 0.0, cpu_s: 0.0, extra_s: 4e-4 };
const FAST_CONSUMER_SECOND: Price = Price { bytes: 0.0, cpu_s: 0.0, extra_s: 4e-3 };
const REPLICA: Price = Price { bytes: 18e3, cpu_s: 1e-4, extra_s: 0.0 };
const REPLICA_SECOND: Price = Price { bytes: 0.0, cpu_s: 4e-6, extra_s: 0.0 };
const BATCH: Price = Price { bytes: 1_200.0, cpu_s: 1e-4, extra_s: 2.5e-4 };
/// Each batch wakes fetches that name the other partitions of its topic, too.
const BATCH_PARTITION: Price = Price { bytes: 0.0, cpu_s: 2e-6, extra_s: 5e-6 };
/// A message of an echo, which passes no broker.
const ECHO: Price = Price { bytes: 1_200.0, cpu_s: 0.0, extra_s: 0.0 };
const RECORD: Price = Price { bytes: 120.0, cpu_s: 2e-6, extra_s: 7e-6 };
const RECORD_READ: Price = Price { bytes: 40.0, cpu_s: 1.3e-6, extra_s: 4e-6 };
const BYTE: Price = Price { bytes: 1.1, cpu_s: 1.5e-9, extra_s: 0.0 };
/// A byte of a random value, which disks pack once a run has written much.
const PACKED_BYTE: Price = Price { bytes: 0.05, cpu_s: 3e-9, extra_s: 0.0 };
const PACKED_FROM: f64 = 400e6;
/// What Apache Kafka under the tracer adds: for the start of a node, for each of its seconds, for a replica
/// and each of its seconds, and for a batch.
const TRACED_NODE: Price = Price { bytes: 250e6, cpu_s: 0.5, extra_s: 0.7 };
const TRACED_NODE_SECOND: Price = Price { bytes: 0.0, cpu_s: 0.02, extra_s: 0.04 };
const TRACED_REPLICA: Price = Price { bytes: 0.0, cpu_s: 0.02, extra_s: 0.02 };
const TRACED_REPLICA_SECOND: Price = Price { bytes: 0.0, cpu_s: 5e-4, extra_s: 5e-4 };
const TRACED_BATCH: Price = Price { bytes: 0.0, cpu_s: 2e-3, extra_s: 2e-3 };

/// In a scaled timeline, the metadata that a node writes counts with the byte factor too. If a KiB occupies its disk
/// for longer than this, elections and registrations begin to time out.
const MAX_SECONDS_PER_KIB: f64 = 0.25;
/// The limit of the byte factor on any hardware. It is that of `scale.records`.
const MAX_BYTE_FACTOR: f64 = 1e6;

/// The most that a run may be estimated to need.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct Limits {
    pub memory: u64,
    pub cpu: Duration,
}

impl Limits {
    pub const DEFAULT: Self = Self { memory: 16 << 30, cpu: Duration::from_secs(2 * 3_600) };
}

impl Scenario {
    /// Turns on `scale = "auto"` if the scenario chooses no scale, and exceeds a limit however its phases go.
    pub fn reduce_if_above(&mut self, limits: Limits) {
        let is_scalable = self.programs.is_empty() && self.needs_cluster() && self.fits_window();
        let is_scalable = is_scalable && self.load_paced_by_senders().is_none() && self.traced_broker().is_none();
        if self.scale.choice == ScaleChoice::Unset && is_scalable && self.exceeds(limits) {
            self.scale.choice = ScaleChoice::Automatic;
        }
    }

    /// A load whose rate follows from the latency that its `senders` see. A scaled timeline does not know that latency.
    pub(crate) fn load_paced_by_senders(&self) -> Option<&Load> {
        if !self.phases.iter().any(|phase| phase.pacing.follows_cluster()) {
            return None;
        }
        self.loads.iter().find(|load| load.options.shape.senders > 0 && load.options.shape.rate == RateSource::Phases)
    }

    /// Whether the cluster fits into memory at full size, without any records.
    fn fits_window(&self) -> bool {
        let replicas = self.topics.iter().map(|topic| f64::from(topic.partitions) * f64::from(topic.replicas.value));
        replicas.sum::<f64>() * REPLICA.bytes <= Limits::DEFAULT.memory as f64
    }

    pub fn exceeds(&self, limits: Limits) -> bool {
        let (least, _) = Estimate::parts(self, Course::Shortest);
        least.bytes > limits.memory as f64 || least.cpu_s > limits.cpu.as_secs_f64()
    }

    /// Reports a scenario with so many bytes that the cluster of its scaled timeline could not work.
    pub fn check_byte_factor(&self, problems: &mut Problems) {
        if !self.scale.is_automatic() {
            return;
        }

        let plan = self.derive(1);
        let mut limit = MAX_BYTE_FACTOR;
        for drive in plan.cluster.hosts().iter().filter_map(|host| machine_of(&plan, host).drive) {
            let bytes_per_s = drive.write_bytes_per_second as f64 * plan.scale.brokers as f64;
            limit = limit.min(bytes_per_s * MAX_SECONDS_PER_KIB / 1_024.0);
        }
        let factor = plan.factors().bytes as f64;
        if factor <= limit {
            return;
        }

        let schedule = Schedule::new(&plan, Course::Longest);
        let mut parts = Vec::new();
        parts.extend(plan.topics.iter().map(|topic| (&topic.name, topic.initial_size as f64)));
        for load in &plan.loads {
            let periods = load.pace().map(|pace| schedule.periods(load, pace)).unwrap_or_default();
            parts.push((&load.name, periods.iter().map(|it| it.seconds * it.records_per_s * it.record_bytes).sum()));
        }
        let terabytes = parts.iter().map(|(_, bytes)| bytes).sum::<f64>() / 1e12;
        let Some((largest, _)) = parts.into_iter().max_by(|(_, a), (_, b)| a.total_cmp(b)) else { return };

        let title = format!("this run has {terabytes:.1} TB of records, too many even for a scaled timeline");
        problems
            .error(code::OUT_OF_RANGE, largest.span.clone(), title)
            .label(format!("`{}` has the most", largest.value))
            .note(format!("with these disks, the limit is about {:.1} TB", terabytes * limit / factor))
            .note("lower `initial_size` or the rates, shorten the phases, or raise `scale.budget`");
    }

    /// What keeps the scenario, or some of its topics, from running with fewer records, if anything does.
    pub fn why_irreducible(&self) -> Option<&'static str> {
        let mut poisons = self.loads.iter().filter_map(|load| load.options.shape.handling.poison.as_ref());
        if !self.programs.is_empty() {
            Some("programs handle real records")
        } else if self.traced_broker().is_some() {
            Some("another broker handles real records")
        } else if !self.fits_window() {
            Some("a full-size window needs all partitions")
        } else if self.load_paced_by_senders().is_some() {
            Some("the rate of `senders` depends on the latency of individual records")
        } else if self.queues().next().is_some() {
            Some("share groups lock individual records")
        } else if poisons.any(|poison| matches!(poison.which, SlowRecord::Every(_))) {
            Some("`poison.every` counts individual records")
        } else if !self.needs_cluster() {
            Some("`echo` loads measure individual messages")
        } else {
            None
        }
    }
}

#[derive(Clone, Copy, Default)]
pub struct Estimate {
    pub records: f64,
    /// The peak memory.
    pub bytes: f64,
    /// The CPU seconds on a fast core.
    pub cpu_s: f64,
    extra_s: f64,
}

impl Estimate {
    /// The most that a run takes. For a scenario that seeds draw, that of seed 1.
    pub fn of(scenario: &Scenario) -> Self {
        let (mut estimate, _) = Self::parts(scenario, Course::Longest);
        if scenario.scale.choice == ScaleChoice::Automatic && !scenario.factors().is_full() {
            // The full-size windows.
            estimate.extra_s += Seconds(scenario.scale.window_budget()).as_f64();
        }
        estimate
    }

    /// What the records of each load cost at the size that the plan has.
    pub fn of_loads(plan: &Scenario) -> Vec<Self> {
        of_loads(plan, &Schedule::new(plan, Course::Longest))
    }

    /// The CPU seconds on a shared core.
    pub fn seconds(&self) -> f64 {
        self.cpu_s + self.extra_s
    }

    /// The same without starting a process and writing a report.
    pub fn seconds_in_process(&self) -> f64 {
        self.seconds() - RUN.extra_s
    }

    #[must_use]
    pub fn slower(self, factor: f64) -> Self {
        Self { cpu_s: self.cpu_s * factor, extra_s: self.extra_s * factor, ..self }
    }

    /// The whole, and its parts with their places: the cluster over time, each topic, and each load.
    pub fn parts(scenario: &Scenario, course: Course) -> (Self, Vec<(Spanned<String>, Self)>) {
        let plan = &scenario.derive(1).scaled_down();
        let schedule = Schedule::new(plan, course);
        let length_s = schedule.length().as_secs_f64();
        let part =
            |what: &str, name: &Spanned<String>| Spanned::new(format!("{what} `{}`", name.value), name.span.clone());
        let mut parts = Vec::new();
        let hosts = (plan.cluster.hosts().len() + plan.client_hosts().len()) as f64;
        let consumers =
            plan.loads.iter().filter(|it| it.consumed().is_some()).map(|it| f64::from(it.clients)).sum::<f64>();
        if let Some(longest) = plan.phases.iter().max_by_key(|phase| phase.length) {
            let traced = if plan.traced_broker().is_some() { plan.cluster.hosts().len() as f64 } else { 0.0 };
            let cost = Self::default().with(RUN, 1.0).with(HOST_SECOND, hosts * length_s);
            let cost = cost.with(TRACED_NODE, traced).with(TRACED_NODE_SECOND, traced * length_s);
            let fast_s = if plan.cluster.timers == Timers::Fast { length_s } else { 0.0 };
            let cost = cost.with(FAST_HOST_SECOND, hosts * fast_s).with(FAST_CONSUMER_SECOND, consumers * fast_s);
            parts.push((part("the phase", &longest.name), cost));
        }
        let index = Index::of(plan);
        for topic in &plan.topics {
            let replicas = f64::from(topic.partitions) * f64::from(topic.replicas.value);
            let cost = Self::default().with(REPLICA, replicas).with(REPLICA_SECOND, replicas * length_s);
            let traced = if plan.traced_broker().is_some() { replicas } else { 0.0 };
            let cost = cost.with(TRACED_REPLICA, traced).with(TRACED_REPLICA_SECOND, traced * length_s);
            parts.push((part("the topic", &topic.name), cost.plus(of_initial_data(plan, &index, &topic.name.value))));
        }
        for (load, cost) in plan.loads.iter().zip(of_loads(plan, &schedule)) {
            parts.push((part("the load", &load.name), cost));
        }
        (parts.iter().fold(Self::default(), |sum, (_, part)| sum.plus(*part)), parts)
    }

    fn with(self, Price { bytes, cpu_s, extra_s }: Price, times: f64) -> Self {
        self.plus(Self { records: 0.0, bytes, cpu_s, extra_s }.times(times))
    }

    fn plus(self, other: Self) -> Self {
        Self {
            records: self.records + other.records,
            bytes: self.bytes + other.bytes,
            cpu_s: self.cpu_s + other.cpu_s,
            extra_s: self.extra_s + other.extra_s,
        }
    }

    fn times(self, factor: f64) -> Self {
        Self {
            records: self.records * factor,
            bytes: self.bytes * factor,
            cpu_s: self.cpu_s * factor,
            extra_s: self.extra_s * factor,
        }
    }
}

fn of_initial_data(plan: &Scenario, index: &Index<'_>, topic: &str) -> Estimate {
    let bytes = plan.initial_size(topic);
    if bytes == 0 {
        return Estimate::default();
    }

    let (records, _) = plan.initial_records(topic);
    let records = records as f64;
    let of_bytes = Estimate { records, ..Estimate::default() }.with(BYTE, bytes as f64);
    of_bytes.with(RECORD, records).with(RECORD_READ, records * index.consumers_of(topic).len() as f64)
}

fn of_loads(plan: &Scenario, schedule: &Schedule<'_>) -> Vec<Estimate> {
    let index = Index::of(plan);
    let mut costs = Vec::new();
    for load in &plan.loads {
        let copies = load.written().map_or(0.0, |topic| copies(&index, &topic.value, plan.loads.len().min(8)));
        costs.push(of_load(plan, &index, load, schedule).times(1.0 + copies));
    }
    costs
}

/// How many copies pipelines make of a record of this topic, in so many steps.
fn copies(index: &Index<'_>, topic: &str, steps: usize) -> f64 {
    if steps == 0 {
        return 0.0;
    }
    let targets = index.consumers_of(topic).iter().filter_map(|load| load.written()).take(4);
    targets.map(|target| 1.0 + copies(index, &target.value, steps - 1)).sum()
}

/// What the records of a load cost on their way to its readers.
fn of_load(plan: &Scenario, index: &Index<'_>, load: &Load, schedule: &Schedule<'_>) -> Estimate {
    let (pace, produce) = match &load.work {
        Work::Produce(produce) => (produce.pace, Some(produce)),
        Work::Echo { pace, .. } => (*pace, None),
        Work::Consume { .. } | Work::Fuzzer { .. } => return Estimate::default(),
    };
    let shape = &load.options.shape;
    let topic = produce.map(|produce| produce.topic.value.as_str());
    let partitions = topic.and_then(|topic| index.topic(topic)).map_or(1.0, |topic| f64::from(topic.partitions));
    let readers = topic.map_or(0, |topic| index.consumers_of(topic).len()) as f64;
    let of_bursts = shape.bursts.map_or(0.0, |(records, every)| records as f64 / Seconds(every).as_f64());
    let is_packed = matches!(shape.content, Values::Random) && load.options.compression == protocol::batch::Codec::None;
    // A sticky producer fills one batch at a time, unless keys choose the partitions.
    let is_sticky = shape.is_sticky.unwrap_or(plan.cluster.conduct().is_kafka());
    let has_keys = produce.is_some_and(|produce| produce.keys != Keys::None);
    let open_batches = if is_sticky && !has_keys { 1.0 } else { partitions };
    let is_traced = plan.traced_broker().is_some();
    let mut unpacked = if is_packed { PACKED_FROM } else { f64::INFINITY };
    let cost = |period: Period| {
        let rate = period.records_per_s + of_bursts;
        let records = rate * period.seconds;
        let size = period.record_bytes;
        let in_a_batch = produce.map_or(1.0, |produce| {
            if let Some(batching) = plan.scale.applied().and_then(|it| it.batching_of(&produce.topic.value)) {
                // There are about as many fine batches as coarse ones.
                return (rate * batching.coarse.as_secs_f64() / 2.0).clamp(1.0, batching.max_records as f64);
            }
            let waiting = rate / f64::from(load.clients) / open_batches * Seconds(produce.linger).as_f64();
            (load.options.burst as f64 + waiting).min(produce.batch as f64 / size).max(1.0)
        });
        let batches = records / in_a_batch;
        let plain = (records * size).min(unpacked);
        unpacked -= plain;
        let of_bytes = Estimate::default().with(BYTE, plain).with(PACKED_BYTE, records * size - plain);
        let of_records = Estimate { records, ..of_bytes }.with(RECORD, records);
        if produce.is_none() {
            return of_records.with(ECHO, records);
        }
        let of_records = of_records.with(TRACED_BATCH, if is_traced { batches } else { 0.0 });
        of_records.with(RECORD_READ, records * readers).with(BATCH, batches).with(BATCH_PARTITION, batches * partitions)
    };
    schedule.periods(load, pace).into_iter().map(cost).fold(Estimate::default(), Estimate::plus)
}

#[cfg(test)]
mod tests {
    use super::*;

    const FILE: &str = r#"schema = 2
name = "large"
about = "More data than a scaled timeline can represent."
scale = "auto"
cluster.brokers = 3
topics.orders = { partitions = 3, replicas = 3 }
load.w = { produce = "orders", rate = "100/s", record = "200B" }
load.r = { consume = "orders" }
timeline.phases = [{ name = "steady", for = "1h" }]
expect = {}
"#;

    fn read(sets: &[&str]) -> Result<crate::Reading, Box<crate::Rejection>> {
        crate::read("large.toml", FILE.as_bytes(), &Vec::from_iter(sets.iter().map(|set| (*set).to_owned())))
    }

    fn refusal(sets: &[&str]) -> String {
        let crate::Reading { scenario, source, .. } = read(sets).expect("a valid scenario");
        let mut problems = Problems::default();
        scenario.check_byte_factor(&mut problems);
        problems.render(&source, false)
    }

    #[test]
    fn more_bytes_than_a_scaled_timeline_can_represent_are_refused_with_the_limit() {
        let rejection = read(&["topics.orders.initial_size=900000TB"]).expect_err("beyond the limit of the key");
        assert!(rejection.problems.render(&rejection.source, false).contains("at most 1000TB"));

        let large = "topics.orders.initial_size=200TB";
        assert_eq!(refusal(&[large]), "");
        let on_slow_disks = refusal(&[large, "hardware.disk.write_mib_s=125"]);
        assert!(
            on_slow_disks.contains("`orders` has the most") && on_slow_disks.contains("the limit is about"),
            "{on_slow_disks}"
        );
        assert!(refusal(&["load.w.rate=9TB/s"]).contains("`w` has the most"));
    }

    #[test]
    fn a_small_budget_does_not_lower_the_estimate_of_the_windows() {
        let scenario = read(&[r#"scale={ records = "auto", budget = "2s" }"#]).expect("a valid scenario").scenario;
        let (timeline, _) = Estimate::parts(&scenario, Course::Longest);
        assert!((Estimate::of(&scenario).seconds() - timeline.seconds() - 20.0).abs() < 1e-6);
    }

    #[test]
    fn initial_records_are_part_of_the_estimate() {
        let records = |sets: &[&str]| Estimate::of(&read(sets).expect("a valid scenario").scenario).records;
        let more = records(&["scale={ records = 1 }", "topics.orders.initial_size=209MB"])
            - records(&["scale={ records = 1 }"]);
        assert!((more - 1e6).abs() < 1.0, "{more}");
    }
}
