//! What no larger size can fix. The search ends as soon as it sees one of these.

use std::time::Duration;

use history::counted;
use protocol::run_time::nanos;
use report::measure::OUTAGE_NS;
use report::metrics::{Amount, Unit};
use report::{duration, rate};
use scenario::metric::Need;
use scenario::{Effective, Limit, Load, Metric, Op, Scenario, Scope, Slo, Statistic};

use super::demand::{HandlingTime, is_measured, lasting_rate, per_second};
use super::pace::Took;
use super::run::{Run, Worst};
use super::subject::{Subject, most_partitions};
use super::surge::work_together;
use super::trial::{Outcome, SurgeRun, Trial};
use crate::shared::answers::batch::FinishedRun;

/// The least quorum that survives the loss of a voter.
pub const VOTERS: u32 = 3;

#[derive(PartialEq, Debug)]
pub enum Obstacle {
    /// The work on one record takes longer than an SLO allows for its whole way.
    RecordTime { slo: String, load: String, takes: Duration },
    /// The consumers of a load cannot do its records, however they are spread.
    TooFewConsumers { load: String, working: u32, can_do: f64, offered: f64, lacks_partitions: bool },
    /// The writers fall behind, which consumers do not change.
    Writers,
    /// A load falls behind because of its quota, even if no reader takes time for a record.
    Quota { user: String, load: String, length: Duration, took: Took, command: String },
    /// The outage of a fault is longer than an SLO allows, and twice the size has hardly changed that.
    Outage { slo: String, smaller: String, outages: [String; 2], command: String },
    /// An SLO is missed with a spare consumer and one for each partition, which take no time.
    Instant { consumers: u32, slo: String, shown: String, seed: u64, outage: Option<Duration>, command: String },
}

impl Obstacle {
    pub fn sentence(&self) -> String {
        match self {
            Self::RecordTime { slo, load, takes } => {
                format!("{slo} cannot be met: {load} takes {} to process one record.", duration(nanos(*takes)))
            }
            Self::TooFewConsumers { load, working, can_do, offered, lacks_partitions } => format!(
                "The bottleneck is {load}: {} can process {}, but {} are produced. Size its {} first.",
                counted(*working, "active consumer"),
                rate(*can_do),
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

    /// What follows from the scenario's own numbers, for a size that is not enough.
    pub fn of_arithmetic(scenario: &Scenario, subject: &Subject, missed: &[&Slo]) -> Option<Self> {
        let mut readers = scenario.loads.iter().filter(|load| load.consumed().is_some() && is_measured(scenario, load));
        readers.find_map(|load| {
            // The other members of its group may be faster.
            if scenario.loads.iter().filter(|other| work_together(load, other)).count() > 1 {
                return None;
            }
            missed.iter().find_map(|slo| record_time(scenario, slo, load)).or_else(|| too_few(scenario, subject, load))
        })
    }

    /// What a surge in which no reader takes time has shown of a quota.
    pub fn of_quota(subject: &Subject, surge: &SurgeRun) -> std::io::Result<Option<Self>> {
        let (Some(throttled), Some(measurement)) = (&surge.throttled, surge.measurement) else { return Ok(None) };
        if !measurement.stays_behind(throttled.most_gain(subject)) {
            return Ok(None);
        }
        Ok(Some(Self::Quota {
            user: throttled.user.clone(),
            load: throttled.load.clone(),
            length: measurement.length,
            took: measurement.all,
            command: surge.finished.keep()?,
        }))
    }

    /// What the last two trials have shown of an outage. `is_largest`: no larger size is to be tried anyway.
    pub fn of_outage(
        scenario: &Scenario,
        subject: &Subject,
        trials: &[Trial],
        is_largest: bool,
    ) -> std::io::Result<Option<Self>> {
        let [.., smaller, larger] = trials else { return Ok(None) };
        // Further brokers may still give the quorum a majority.
        if matches!(subject, Subject::Brokers) && smaller.size.count < VOTERS {
            return Ok(None);
        }
        // A percentile also depends on the share of the records that an outage catches.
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
                && now.figure > 0.9 * before.figure
                && now.outage.value > 0.9 * before.outage.value
            {
                return Ok(Some(Self::Outage {
                    slo: slo.text.value.clone(),
                    smaller: subject.show(smaller.size),
                    outages: [before.outage, now.outage].map(|it| Unit::Micros.show_amount(it)),
                    command: now.run.keep()?,
                }));
            }
        }
        Ok(None)
    }

    /// `slo` is the index of the one that the run has missed.
    pub fn of_instant(consumers: u32, slo: usize, run: &Run) -> std::io::Result<Self> {
        let line = &run.finished.line;
        let missed = &line.objectives[slo];
        // An outage that has not ended is longer than its value.
        let has_ended = line.unserved.is_empty();
        Ok(Self::Instant {
            consumers,
            slo: missed.text.clone(),
            shown: missed.shown.clone(),
            seed: line.seed,
            outage: line.unavailable_ns.filter(|outage| has_ended && *outage > OUTAGE_NS).map(Duration::from_nanos),
            command: run.finished.keep()?,
        })
    }
}

/// The worst miss of a limit of time, if a fault in its run had an outage beyond that limit.
struct LongOutage<'a> {
    run: &'a FinishedRun,
    /// That of the SLO, in ns.
    figure: f64,
    /// In µs.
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

/// An SLO that a run has missed, by their indexes.
pub struct Miss {
    pub slo: usize,
    pub run: usize,
}

impl Miss {
    /// The worst one of the runs in which the consumers of `load` take no time. A run in which a fault hit one of them
    /// proves nothing, since with more of them each has a smaller share.
    pub fn worst(scenario: &Scenario, load: &str, runs: &[Run]) -> Option<Self> {
        let is_sized = |host: &String| host.rsplit_once('-').is_some_and(|(name, _)| name == load);
        for (objective, slo) in scenario.expect.slo.iter().enumerate() {
            let wants_more = matches!(slo.op, Op::AtLeast | Op::Above);
            // Slower consumers may meet these.
            if matches!(slo.value, Limit::PercentOf(..)) || wants_more && is_of_readers(slo) {
                continue;
            }
            let mut misses = Vec::new();
            for (index, run) in runs.iter().enumerate() {
                if let Some(it) = run.finished.line.objectives.get(objective)
                    && it.is_missed
                    && !run.struck.iter().any(is_sized)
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

const fn is_of_readers(slo: &Slo) -> bool {
    let needs = slo.metric.spec().needs;
    matches!(needs, Need::Delivery | Need::Consumer | Need::DrainPhase) || matches!(slo.metric, Metric::Recover)
}

/// The SLOs that a run of this size has missed.
pub fn missed<'a>(scenario: &'a Scenario, trial: &Trial) -> Vec<&'a Slo> {
    let mut missed = Vec::new();
    for (index, slo) in scenario.expect.slo.iter().enumerate() {
        if trial.runs.iter().any(|run| run.finished.line.objectives.get(index).is_some_and(|it| it.is_missed)) {
            missed.push(slo);
        }
    }
    missed
}

/// Whether the last of these trials gives a reason to doubt that consumers help: it has missed an SLO of the
/// writers, or one under faults, or one whose value is hardly better than with fewer consumers.
pub fn is_doubtful(scenario: &Scenario, trials: &[Trial]) -> bool {
    let Some((last, earlier)) = trials.split_last() else { return false };
    if last.outcome() != Outcome::Missed {
        return false;
    }
    let worst = |trial: &Trial, index: usize| {
        let missed = trial.runs.iter().filter_map(|run| run.finished.line.objectives.get(index));
        missed.filter(|it| it.is_missed).map(|it| it.value.unwrap_or(f64::INFINITY)).reduce(f64::max)
    };
    let has_faults = last.runs.iter().any(|run| !run.finished.line.faults.is_empty());
    has_faults
        || scenario.expect.slo.iter().enumerate().any(|(index, slo)| {
            let before = earlier.last().and_then(|trial| worst(trial, index));
            worst(last, index).is_some_and(|now| !is_of_readers(slo) || before.is_some_and(|before| now > 0.9 * before))
        })
}

fn record_time(scenario: &Scenario, slo: &Slo, load: &Load) -> Option<Obstacle> {
    let (Metric::EndToEnd(statistic), Limit::Duration(limit)) = (slo.metric, &slo.value) else { return None };
    let scope = Scope::of(slo, scenario)?;
    let reader = load.reader();
    let topic = &load.consumed()?.value;
    let is_meant = |writer: &Load| {
        writer.written().is_some_and(|written| written.value == *topic) && scope.has_writer(&writer.name.value, topic)
    };
    if !matches!(slo.op, Op::AtMost | Op::Below)
        || scope.reader.is_some_and(|meant| meant != reader)
        || !scenario.loads.iter().any(is_meant)
    {
        return None;
    }
    let time = load.options.shape.handling.time.as_ref()?;
    let takes = match statistic {
        Statistic::Quantile(thousandths) => Duration::from_nanos(time.at(u32::from(thousandths) * 1_000)),
        Statistic::Max => Duration::from_nanos(time.at(990_000)),
        Statistic::Mean => HandlingTime::of(load).mean,
    };
    if takes < Duration::from_nanos(*limit) {
        return None;
    }
    Some(Obstacle::RecordTime { slo: slo.text.value.clone(), load: load.name.value.clone(), takes })
}

fn too_few(scenario: &Scenario, subject: &Subject, load: &Load) -> Option<Obstacle> {
    let shape = &load.options.shape;
    // Arithmetic says too little about these.
    if shape.handling.threads.is_some() || !shape.more_topics.is_empty() {
        return None;
    }
    let topic = scenario.topic(&load.consumed()?.value)?;
    let working = match subject {
        Subject::Consumers { .. } => return None,
        Subject::Partitions { topic: sized } if *sized == topic.name.value => load.clients,
        _ if load.queue().is_some() => load.clients,
        _ => load.clients.min(most_partitions(scenario, &topic.name.value)),
    };
    let mean = HandlingTime::of(load).mean;
    // Consumers may never see compacted or aborted records.
    if mean.is_zero() || Effective::of(scenario).has_policy(topic, "compact") {
        return None;
    }
    let mut offered = 0.0;
    for writer in &scenario.loads {
        if writer.written().is_some_and(|written| written.value == topic.name.value) && !writer.options.transacts() {
            offered += per_second(lasting_rate(scenario, writer));
        }
    }
    let can_do = f64::from(working) / mean.as_secs_f64();
    if offered < can_do {
        return None;
    }
    let lacks_partitions = working < load.clients;
    Some(Obstacle::TooFewConsumers { load: load.name.value.clone(), working, can_do, offered, lacks_partitions })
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
    fn neither_partitions_nor_brokers_make_up_for_consumers() {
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
    fn no_size_makes_one_record_faster() {
        let slow = sentence(&Subject::Brokers, &["load.reader.process=2s"]);
        assert_eq!(slow.as_deref(), Some("e2e.p99 <= 1s cannot be met: reader takes 2.00s to process one record."));
    }
}
