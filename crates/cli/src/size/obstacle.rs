//! Detects problems that no larger size can fix. The search ends as soon as it finds such an obstacle.

use std::time::Duration;

use protocol::run_time::nanos;
use report::measure::OUTAGE_NS;
use report::metrics::{Amount, Unit};
use report::{duration, rate};
use scenario::metric::Need;
use scenario::{Effective, Limit, Load, Metric, Op, Scenario, Scope, Slo, Statistic};
use wording::counted;

use super::demand::{ProcessingTime, is_measured, per_second, sustained_rate};
use super::pace::Elapsed;
use super::run::{Run, Worst};
use super::subject::{Subject, max_partitions};
use super::surge::share_partitions;
use super::trial::{Outcome, SurgeRun, Trial};
use crate::shared::answers::batch::FinishedRun;

/// The smallest controller quorum that survives the loss of one voter.
pub const VOTERS: u32 = 3;

/// A larger size has hardly helped if a metric keeps more than this share of its value.
const NO_IMPROVEMENT: f64 = 0.9;

#[derive(PartialEq, Debug)]
pub enum Obstacle {
    /// Processing a single record takes longer than an SLO allows for the end-to-end latency.
    RecordTime { slo: String, load: String, takes: Duration },
    /// The consumers of a workload are too slow for the produce rate, however the records are spread among them.
    TooFewConsumers { load: String, working: u32, capacity: f64, offered: f64, lacks_partitions: bool },
    /// The producers fall behind, and more consumers cannot change that.
    Writers,
    /// A quota makes a workload fall behind, even if consumers need no processing time.
    Quota { user: String, load: String, length: Duration, took: Elapsed, command: String },
    /// A fault causes an outage that is longer than an SLO allows, and a larger size has hardly shortened it.
    Outage { slo: String, smaller: String, outages: [String; 2], command: String },
    /// An SLO is missed even with one consumer for each partition, a spare consumer, and no processing time.
    Instant { consumers: u32, slo: String, shown: String, seed: u64, outage: Option<Duration>, command: String },
}

impl Obstacle {
    pub fn sentence(&self) -> String {
        match self {
            Self::RecordTime { slo, load, takes } => {
                format!("{slo} cannot be met: {load} takes {} to process one record.", duration(nanos(*takes)))
            }
            Self::TooFewConsumers { load, working, capacity, offered, lacks_partitions } => format!(
                "The bottleneck is {load}: {} can process {}, but {} are produced. Size its {} first.",
                counted(*working, "active consumer"),
                rate(*capacity),
                rate(*offered),
                if *lacks_partitions { "partitions (--of partitions)" } else { "consumers (--of consumers)" }
            ),
            Self::Writers => {
                "More consumers cannot help slow producers. Try --of brokers, or tune the producers.".to_owned()
            }
            Self::Quota { user, load, length, took, command } => format!(
                "The limit is the quota of the user {user}, which throttles {load}: {} of traffic takes {}, even if \
                 processing takes no time. A quota applies per broker, and all clients of a user share it. Raise it, \
                 or spread the records over more brokers. See {command}",
                duration(nanos(*length)),
                took.show()
            ),
            Self::Outage { slo, smaller, outages: [before, now], command } => format!(
                "{slo} is missed during an outage that is longer than this limit: {before} with {smaller}, and \
                 {now} with the larger size. So no further size was tried. See {command}"
            ),
            Self::Instant { consumers, slo, shown, seed, outage, command } => {
                let outage = outage.map_or(String::new(), |it| format!(", and an outage of {}", duration(nanos(it))));
                format!(
                    "{slo} is missed even with {} (more than there are partitions) and no processing time per \
                     record: seed {seed} measured {shown}{outage}. See {command}",
                    counted(*consumers, "consumer")
                )
            }
        }
    }

    /// Finds an obstacle that follows from the scenario's rates and processing times alone. `missed` are the SLOs that
    /// the last trial missed.
    pub(crate) fn of_arithmetic(scenario: &Scenario, subject: &Subject, missed: &[&Slo]) -> Option<Self> {
        let mut readers = scenario.loads.iter().filter(|load| load.consumed().is_some() && is_measured(scenario, load));
        readers.find_map(|load| {
            // The other members of its group may be faster.
            if scenario.loads.iter().filter(|other| share_partitions(load, other)).count() > 1 {
                return None;
            }
            missed
                .iter()
                .find_map(|slo| find_slow_processing(scenario, slo, load))
                .or_else(|| find_too_few_consumers(scenario, subject, load))
        })
    }

    /// Finds a quota that no larger size can compensate for. `surge` ran with consumers without processing time.
    pub(crate) fn of_quota(subject: &Subject, surge: &SurgeRun) -> std::io::Result<Option<Self>> {
        let (Some(throttled), Some(measurement)) = (&surge.throttled, surge.measurement) else { return Ok(None) };
        if !measurement.stays_behind(throttled.max_speedup(subject)) {
            return Ok(None);
        }
        Ok(Some(Self::Quota {
            user: throttled.user.clone(),
            load: throttled.load.clone(),
            length: measurement.length,
            took: measurement.all,
            command: surge.finished.save_for_rerun()?,
        }))
    }

    /// Finds an outage that is about as long in the last trial as in the previous one. `is_largest` says that the last
    /// trial already had the largest size to try.
    pub fn of_outage(
        scenario: &Scenario,
        subject: &Subject,
        trials: &[Trial],
        is_largest: bool,
    ) -> std::io::Result<Option<Self>> {
        let [.., smaller, larger] = trials else { return Ok(None) };
        // With fewer than three brokers, more brokers may still let the quorum survive the fault.
        if matches!(subject, Subject::Brokers) && smaller.size.count < VOTERS {
            return Ok(None);
        }
        // A latency percentile also depends on the share of the records that the outage delays. A larger size may
        // reduce that share, until every broker leads a partition.
        let has_least_share =
            is_largest || !matches!(subject, Subject::Brokers) && smaller.size.count >= scenario.cluster.brokers;
        for (index, slo) in scenario.expect.slo.iter().enumerate() {
            let follows_outage = match slo.metric {
                Metric::Unavailable => true,
                Metric::Produce(statistic) | Metric::EndToEnd(statistic) => {
                    statistic == Statistic::Max || has_least_share
                }
                _ => false,
            };
            if follows_outage
                && matches!(slo.op, Op::AtMost | Op::Below)
                && let Some(before) = LongOutage::of(smaller, index, slo)
                && let Some(now) = LongOutage::of(larger, index, slo)
                && now.figure > NO_IMPROVEMENT * before.figure
                && now.outage.value > NO_IMPROVEMENT * before.outage.value
            {
                return Ok(Some(Self::Outage {
                    slo: slo.text.value.clone(),
                    smaller: subject.show(smaller.size),
                    outages: [before.outage, now.outage].map(|it| Unit::Micros.show_amount(it)),
                    command: now.run.save_for_rerun()?,
                }));
            }
        }
        Ok(None)
    }

    /// `slo` is the index of the SLO that `run` missed although its consumers had no processing time.
    pub(crate) fn of_instant(consumers: u32, slo: usize, run: &Run) -> std::io::Result<Self> {
        let line = &run.finished.line;
        let missed = &line.objectives[slo];
        // The measured length of an outage that has not ended is only a lower bound, so it is not shown.
        let has_ended = line.unserved.is_empty();
        Ok(Self::Instant {
            consumers,
            slo: missed.text.clone(),
            shown: missed.shown.clone(),
            seed: line.seed,
            outage: line.unavailable_ns.filter(|outage| has_ended && *outage > OUTAGE_NS).map(Duration::from_nanos),
            command: run.finished.save_for_rerun()?,
        })
    }
}

/// The run with the worst miss of a latency SLO, if that run had an outage longer than the SLO's limit.
struct LongOutage<'a> {
    run: &'a FinishedRun,
    /// The measured value of the SLO's metric, in nanoseconds.
    figure: f64,
    /// The length of the outage, in microseconds.
    outage: Amount,
}

impl<'a> LongOutage<'a> {
    fn of(trial: &'a Trial, index: usize, slo: &Slo) -> Option<Self> {
        let Worst { run, slo: objective, .. } = Worst::of(&trial.runs, index, slo)?;
        let outage = run.line.amount("outage")?;
        if !objective.is_missed || outage.value * 1e3 <= objective.limit?.max(OUTAGE_NS as f64) {
            return None;
        }
        Some(Self { run, figure: objective.value?, outage })
    }
}

/// A missed SLO: the index of the SLO, and the index of the run that missed it.
pub struct Miss {
    pub slo: usize,
    pub run: usize,
}

impl Miss {
    /// The worst miss among runs in which the consumers of `load` have no processing time. A run in which a fault hit
    /// one of those consumers proves nothing, because with more consumers the fault would affect fewer records.
    pub fn worst(scenario: &Scenario, load: &str, runs: &[Run]) -> Option<Self> {
        let is_sized = |host: &String| host.rsplit_once('-').is_some_and(|(name, _)| name == load);
        for (objective, slo) in scenario.expect.slo.iter().enumerate() {
            let wants_more = matches!(slo.op, Op::AtLeast | Op::Above);
            // Consumers with a processing time might meet these SLOs although instant consumers miss them.
            if matches!(slo.value, Limit::PercentOf(..)) || wants_more && depends_on_consumers(slo) {
                continue;
            }
            let mut misses = Vec::new();
            for (index, run) in runs.iter().enumerate() {
                if let Some(it) = run.finished.line.objectives.get(objective)
                    && it.is_missed
                    && !run.faulted_hosts.iter().any(is_sized)
                {
                    misses
                        .push((index, it.value.map_or(f64::INFINITY, |value| if wants_more { -value } else { value })));
                }
            }
            if let Some((run, _)) = misses.into_iter().max_by(|(_, one), (_, other)| one.total_cmp(other)) {
                return Some(Self { slo: objective, run });
            }
        }
        None
    }
}

/// Whether the metric of an SLO depends on the consumers.
const fn depends_on_consumers(slo: &Slo) -> bool {
    let needs = slo.metric.spec().needs;
    matches!(needs, Need::Delivery | Need::Consumer | Need::DrainPhase) || matches!(slo.metric, Metric::Recover)
}

/// The SLOs that a run of this size has missed.
pub fn missed<'a>(scenario: &'a Scenario, trial: &Trial) -> Vec<&'a Slo> {
    let slos = scenario.expect.slo.iter().enumerate();
    slos.filter(|(index, _)| worst_miss(trial, *index).is_some()).map(|(_, slo)| slo).collect()
}

/// The largest value among the runs that missed the SLO with this index. `None` if no run missed it.
fn worst_miss(trial: &Trial, index: usize) -> Option<f64> {
    let results = trial.runs.iter().filter_map(|run| run.finished.line.objectives.get(index));
    results.filter(|it| it.is_missed).map(|it| it.value.unwrap_or(f64::INFINITY)).reduce(f64::max)
}

/// Whether the last trial suggests that more consumers will not help. That is so if it missed an SLO under faults, an
/// SLO of the producers, or an SLO whose metric is hardly better than in the previous trial.
pub(crate) fn consumers_may_not_help(scenario: &Scenario, trials: &[Trial]) -> bool {
    let Some((last, earlier)) = trials.split_last() else { return false };
    if last.outcome() != Outcome::Missed {
        return false;
    }
    let has_faults = last.runs.iter().any(|run| !run.finished.line.faults.is_empty());
    has_faults
        || scenario.expect.slo.iter().enumerate().any(|(index, slo)| {
            let Some(now) = worst_miss(last, index) else { return false };
            let before = earlier.last().and_then(|trial| worst_miss(trial, index));
            !depends_on_consumers(slo) || before.is_some_and(|before| now > NO_IMPROVEMENT * before)
        })
}

/// Finds that processing one record of `load` already takes longer than this end-to-end latency SLO allows.
fn find_slow_processing(scenario: &Scenario, slo: &Slo, load: &Load) -> Option<Obstacle> {
    let (Metric::EndToEnd(statistic), Limit::Duration(limit)) = (slo.metric, &slo.value) else { return None };
    let scope = Scope::of(slo, scenario)?;
    let reader = load.reader();
    let topic = &load.consumed()?.value;
    let is_selected = |writer: &Load| {
        writer.written().is_some_and(|written| written.value == *topic) && scope.has_writer(&writer.name.value, topic)
    };
    if !matches!(slo.op, Op::AtMost | Op::Below)
        || scope.reader.is_some_and(|meant| meant != reader)
        || !scenario.loads.iter().any(is_selected)
    {
        return None;
    }

    let time = load.options.shape.handling.time.as_ref()?;
    let takes = match statistic {
        Statistic::Quantile(thousandths) => Duration::from_nanos(time.at(u32::from(thousandths) * 1_000)),
        Statistic::Max => Duration::from_nanos(time.at(990_000)),
        Statistic::Mean => ProcessingTime::of(load).mean,
    };
    if takes < Duration::from_nanos(*limit) {
        return None;
    }
    Some(Obstacle::RecordTime { slo: slo.text.value.clone(), load: load.name.value.clone(), takes })
}

/// Finds that the consumers of `load` cannot process the produce rate, whatever the size of the resource.
fn find_too_few_consumers(scenario: &Scenario, subject: &Subject, load: &Load) -> Option<Obstacle> {
    let shape = &load.options.shape;
    // The capacity of such consumers cannot be computed from their processing time alone.
    if shape.handling.threads.is_some() || !shape.more_topics.is_empty() {
        return None;
    }

    let topic = scenario.topic(&load.consumed()?.value)?;
    let working = match subject {
        Subject::Consumers { .. } => return None,
        Subject::Partitions { topic: sized } if *sized == topic.name.value => load.clients,
        _ if load.queue().is_some() => load.clients,
        _ => load.clients.min(max_partitions(scenario, &topic.name.value)),
    };

    let mean = ProcessingTime::of(load).mean;
    // Consumers may never see compacted or aborted records.
    if mean.is_zero() || Effective::of(scenario).has_policy(topic, "compact") {
        return None;
    }

    let mut offered = 0.0;
    for writer in &scenario.loads {
        if writer.written().is_some_and(|written| written.value == topic.name.value) && !writer.options.transacts() {
            offered += per_second(sustained_rate(scenario, writer));
        }
    }

    let capacity = f64::from(working) / mean.as_secs_f64();
    if offered < capacity {
        return None;
    }
    let lacks_partitions = working < load.clients;
    Some(Obstacle::TooFewConsumers { load: load.name.value.clone(), working, capacity, offered, lacks_partitions })
}

#[cfg(test)]
mod tests {
    use super::super::demand::tests::example;
    use super::*;

    fn sentence(subject: &Subject, sets: &[&str]) -> Option<String> {
        let scenario = example(sets);
        Obstacle::of_arithmetic(&scenario, subject, &[&scenario.expect.slo[0]]).map(|it| it.sentence())
    }

    #[test]
    fn too_few_consumers_are_an_obstacle_for_partitions_and_brokers() {
        let partitions = Subject::Partitions { topic: "jobs".to_owned() };
        let two = sentence(&partitions, &["load.reader.clients=2"]).expect("20 are fewer than 30");
        assert!(
            two.contains("2 active consumers can process 20/s, but 30/s are produced. Size its consumers"),
            "{two}"
        );
        let idle = ["load.reader.clients=4", "topics.jobs.partitions=2"];
        assert_eq!(sentence(&partitions, &idle), None);
        assert!(sentence(&Subject::Brokers, &idle).is_some_and(|it| it.contains("Size its partitions")));
    }

    #[test]
    fn a_processing_time_above_the_slo_is_an_obstacle() {
        let slow = sentence(&Subject::Brokers, &["load.reader.process=2s"]);
        assert_eq!(slow.as_deref(), Some("e2e.p99 <= 1s cannot be met: reader takes 2.00s to process one record."));
    }
}
