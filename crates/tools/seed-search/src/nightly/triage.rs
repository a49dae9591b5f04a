//! Decides which failed runs make a nightly sweep red, and which are only suspects.
//!
//! The checks are a second model of the broker, so a few of 10,000 new seeds fail by a mistake of that model. Such
//! false positives seldom have the same rule, while a regression violates one rule again and again.

use std::fmt;

use collections::{SortedMap, SortedSet};
use report::Fingerprint;
use sim::catalog::NamedRule;
use wording::counted;

use super::ceiling::MaxFailureRate;
use super::known::{FailureStatus, KnownFailures};
use crate::sweep::groups::Member;
use crate::sweep::part::Part;

/// A smaller scenario cannot show whether a failure repeats.
const MIN_SEEDS: usize = 100;

/// Why a failed run is not a suspect.
#[derive(Clone, PartialEq, Eq, Debug)]
pub enum RedReason {
    Critical {
        rule: String,
    },
    /// An SLO, a user's program, or a check that this build does not declare.
    NotOfCluster {
        rule: String,
    },
    Repeated {
        rule: String,
        scenario: String,
        failed: usize,
        runs: usize,
    },
    TooFewSeeds,
    FailFast,
}

impl RedReason {
    /// The most serious reason has the lowest rank.
    pub(super) const fn rank(&self) -> u8 {
        match self {
            Self::Critical { .. } => 0,
            Self::NotOfCluster { .. } => 1,
            Self::Repeated { .. } => 2,
            Self::TooFewSeeds | Self::FailFast => 3,
        }
    }
}

impl fmt::Display for RedReason {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Critical { rule } => write!(f, "red at once: {rule} is a critical rule"),
            Self::NotOfCluster { rule } => write!(f, "red at once: {rule} is never a suspect"),
            Self::Repeated { rule, scenario, failed, runs } => {
                write!(f, "red by repetition: {rule} in {failed} of {} of {scenario}", counted(*runs, "run"))
            }
            Self::TooFewSeeds => write!(f, "red, like every failure of a scenario with fewer than {MIN_SEEDS} seeds"),
            Self::FailFast => f.write_str("red, because fail_fast ends a run before it can show a loss"),
        }
    }
}

/// The runs of one scenario.
#[derive(Default)]
struct Scenario {
    /// The seeds that all shards together are to run.
    seeds: usize,
    runs: usize,
    /// The runs among which the failures are weighed.
    weighed_runs: usize,
    /// By rule, the failed runs without a known-failure entry.
    failed: SortedMap<String, usize>,
}

/// The failures of a sweep, counted by scenario and rule.
pub(super) struct Triage<'a> {
    known: &'a KnownFailures,
    scenarios: SortedMap<String, Scenario>,
}

impl<'a> Triage<'a> {
    /// For a sweep that has ended. A shard stands for all shards, so that it is red only if their merge would be.
    pub fn of_results(known: &'a KnownFailures, parts: &[Part]) -> Self {
        Self::new(known, parts, |part| {
            let shards = part.head.order.shard.map_or(1, |shard| shard.of as usize);
            part.records.len().saturating_mul(shards).min(part.planned_in_all_shards())
        })
    }

    /// For a sweep that goes on. A run is red only if it will still be red at the end.
    pub fn of_plan(known: &'a KnownFailures, parts: &[Part]) -> Self {
        Self::new(known, parts, Part::planned_in_all_shards)
    }

    fn new(known: &'a KnownFailures, parts: &[Part], weighed_runs: impl Fn(&Part) -> usize) -> Self {
        let mut triage = Self { known, scenarios: SortedMap::new() };
        for part in parts {
            let scenario = triage.scenarios.entry(part.head.scenario.clone()).or_default();
            scenario.seeds += part.head.order.seeds.iter().count();
            scenario.weighed_runs += weighed_runs(part);
            for record in &part.records {
                triage.add(Member { part, record });
            }
        }
        triage
    }

    pub fn add(&mut self, run: Member<'_>) {
        let is_counted = self.standing(run).is_some_and(|status| status.entry.is_none());
        let scenario = self.scenarios.entry(run.part.head.scenario.clone()).or_default();
        scenario.runs += 1;
        if is_counted {
            for rule in violated_rules(run) {
                *scenario.failed.entry(rule).or_default() += 1;
            }
        }
    }

    /// Like [`KnownFailures::standing`], but a known failure does not cover a later one that is red at once.
    pub fn standing(&self, run: Member<'_>) -> Option<FailureStatus> {
        let status = self.known.standing(run.record)?;
        if status.entry.is_some() {
            for later in all_fingerprints(run) {
                if red_at_once(&later.rule).is_some() && self.known.entry_of(later).is_none() {
                    return Some(FailureStatus { fingerprint: later.clone(), entry: None });
                }
            }
        }
        Some(status)
    }

    /// `None` if a failed run without a known-failure entry is a suspect.
    pub fn why_red(&self, run: Member<'_>) -> Option<RedReason> {
        let name = &run.part.head.scenario;
        let scenario = self.scenarios.get(name).expect("the run is of one of the parts");
        let allowed = MaxFailureRate::OF_SUSPECTS.allowed(scenario.weighed_runs);

        let mut reasons = Vec::new();
        for rule in violated_rules(run) {
            reasons.extend(red_at_once(&rule));
            let failed = scenario.failed.get(&rule).copied().unwrap_or(0);
            if failed > allowed {
                reasons.push(RedReason::Repeated { rule, scenario: name.clone(), failed, runs: scenario.runs });
            }
        }
        if scenario.seeds < MIN_SEEDS {
            reasons.push(RedReason::TooFewSeeds);
        }
        if run.part.head.fails_fast && run.record.fingerprints().next().is_some() {
            reasons.push(RedReason::FailFast);
        }
        reasons.into_iter().min_by_key(RedReason::rank)
    }
}

/// Those of a run's violations and of the SLOs that it did not meet.
fn all_fingerprints(run: Member<'_>) -> impl Iterator<Item = &Fingerprint> {
    run.record.fingerprints().chain(run.record.line.iter().flat_map(|line| &line.unmet_slos))
}

/// The names of all rules that a run violates, without the suffixes of their fingerprints.
fn violated_rules(run: Member<'_>) -> SortedSet<String> {
    let first = run.record.fingerprint();
    first.iter().chain(all_fingerprints(run)).map(|it| it.rule.clone()).collect()
}

fn red_at_once(rule: &str) -> Option<RedReason> {
    match NamedRule::find(rule) {
        Some(found) if found.declaration.is_critical() => Some(RedReason::Critical { rule: rule.to_owned() }),
        Some(found) if found.can_be_suspect() => None,
        _ => Some(RedReason::NotOfCluster { rule: rule.to_owned() }),
    }
}
