//! What went wrong in a run, in a form by which runs can be compared.

use report::{CheckOutcome, Crash, RunResult, SloVerdict, ViolationRow};
use serde::{Deserialize, Serialize};

/// The name that stands for a check if a process crashed.
pub const CRASH: &str = "crash";
/// The name that stands for a check if an objective was missed.
pub const OBJECTIVE: &str = "objective";
/// The check that finds a lost record.
pub const LOSS: &str = "acked-durable";
/// The check that finds a cluster which is stuck.
pub const PROGRESS: &str = "progress";

/// The checks whose wrong step may be a response to a client, which has a time but no event. Other checks without an
/// event only know when a record was still there.
const OF_RESPONSES: &[&str] = &[
    "no-gap-no-step-back",
    "latest-never-back",
    "log-start-monotone",
    "one-owner",
    "commit-durable",
    "zombie-commit-rejected",
    "api-conduct",
];

/// A broken promise, a crash or a missed objective.
#[derive(Clone, PartialEq, Eq, Debug, Default, Serialize, Deserialize)]
pub struct Symptom {
    /// The slug of the check, [`CRASH`] or [`OBJECTIVE`].
    pub check: String,
    /// What distinguishes the wrong steps of one check: the place of the check's rule or of the failed assertion in the
    /// sources, or the objective.
    pub site: String,
    /// For people. Runs are never compared by it.
    pub claim: String,
    /// The time of the wrong step; `None` if only the end of the run shows it.
    pub at_ns: Option<u64>,
}

impl Symptom {
    /// What the symptoms of one cause have in common.
    pub fn key(&self) -> String {
        format!("{} {}", self.check, self.site)
    }

    fn of_violation(slug: &str, violation: &ViolationRow) -> Self {
        let step = violation.story.iter().find(|line| line.first_wrong);
        let at_ns = match step {
            Some(line) => Some(line.at_ns),
            None if OF_RESPONSES.contains(&slug) => violation.at_ns,
            None => None,
        };
        let site = violation.site.clone();
        let claim = violation.claim.clone();
        Self { check: slug.to_owned(), site, claim, at_ns }
    }

    fn of_crash(crash: &Crash) -> Self {
        // The world appends the place to the message of a panic.
        let placed = crash.message.rsplit_once(" at ").filter(|(_, place)| place.contains(".rs:"));
        let unplaced = if crash.host == "cluster" { "the cluster's start" } else { "a process that gave up" };
        let (claim, site) = placed.unwrap_or((&crash.message, unplaced));
        let claim = claim.lines().next().unwrap_or_default().to_owned();
        Self { check: CRASH.to_owned(), site: site.to_owned(), claim, at_ns: Some(crash.at_ns) }
    }
}

/// The symptoms of a run. The first one is nearest to the cause, since a wrong step may lead to any later one.
pub fn symptoms(result: &RunResult) -> Vec<Symptom> {
    let mut list: Vec<Symptom> = result.crashes.first().map(Symptom::of_crash).into_iter().collect();
    for check in &result.checks {
        if let CheckOutcome::Violated(violation) = &check.outcome
            && !violation.allowed
        {
            list.push(Symptom::of_violation(&check.slug, violation));
        }
    }
    // Any breach may leave a cluster that makes no progress. A wrong truncation loses a record only in some runs,
    // so another check that names the same step says more about the cause.
    list.sort_by_key(|symptom| (symptom.check == PROGRESS, symptom.at_ns.unwrap_or(u64::MAX), symptom.check == LOSS));
    list.extend(result.slo.iter().filter(|row| row.verdict == SloVerdict::Missed).map(|row| Symptom {
        check: OBJECTIVE.to_owned(),
        site: row.expr.clone(),
        claim: format!("`{}` was missed", row.expr),
        at_ns: None,
    }));
    list
}
