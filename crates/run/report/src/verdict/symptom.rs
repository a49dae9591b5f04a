//! Describes each failure of a run as a [`Symptom`], so that the failures of different runs can be compared.

use cluster_checks::event::Stamped;
use collections::{SortedMap, StableSort};
use protocol::run_time::Time;
use serde::{Deserialize, Serialize};

use crate::result::decided::RunResult;
use crate::result::findings::RunFindings;
use crate::result::rows::{CheckOutcome, Crash, CrashKind, SloVerdict, ViolationRow, forbidden_violations};
use crate::verdict::fingerprint::{Fingerprint, Mark};
use crate::verdict::marks::find_mark;
use crate::verdict::reason::Verdict;
use crate::verdict::rules;

/// The value of [`Symptom::check`] for a crashed process.
pub const CRASH: &str = "crash";
/// The value of [`Symptom::check`] for a missed SLO.
pub const SLO: &str = "objective";
/// The check that finds a lost record.
pub const LOSS: &str = "acked-durable";
/// The check that finds a cluster that does not recover.
pub const PROGRESS: &str = "progress";

/// The checks that can be violated by a response to a client. Such a violation has no event in the trace, but its
/// `at_ns` is exact. For other violations without an event, `at_ns` only says when a record was last seen.
const RESPONSE_CHECKS: &[&str] = &[
    "no-gap-no-step-back",
    "latest-never-back",
    "log-start-monotone",
    "one-owner",
    "commit-durable",
    "zombie-commit-rejected",
    "api-conduct",
];

/// A fingerprint keeps at most this many characters of a crash message.
const MAX_DETAIL_CHARS: usize = 100;

/// A violated guarantee, a crash or a missed SLO.
#[derive(Clone, PartialEq, Eq, Debug, Default, Serialize, Deserialize)]
pub struct Symptom {
    /// The slug of the check, [`CRASH`] or [`SLO`].
    pub check: String,
    /// Distinguishes different failures of one check: the source location of the violated rule or of the panic, or the
    /// text of the SLO.
    pub site: String,
    /// A description for the user. It is never used to compare runs.
    pub claim: String,
    /// The time of the first violation; `None` if only the end of the run shows it.
    pub at_ns: Option<u64>,
    /// `None` in the results of earlier releases.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub fingerprint: Option<Fingerprint>,
}

impl Symptom {
    /// A key that is equal for symptoms that probably have the same cause.
    pub fn key(&self) -> String {
        format!("{} {}", self.check, self.site)
    }

    fn of_violation(slug: &str, violation: &ViolationRow, mark: Option<Mark>) -> Self {
        let at_ns = violation_time(slug, violation).map(|at| at.0);
        let rule = violation.rule_name().map_or_else(|| format!("{slug}/unnamed"), str::to_owned);
        let fingerprint = Some(Fingerprint { rule, mark, detail: String::new() });
        Self {
            check: slug.to_owned(),
            site: violation.site.clone(),
            claim: violation.claim.clone(),
            at_ns,
            fingerprint,
        }
    }

    fn of_crash(crash: &Crash) -> Self {
        // The simulator appends the source location to the message of a panic.
        let with_location = crash.message.rsplit_once(" at ").filter(|(_, location)| location.contains(".rs:"));
        let default_site =
            if crash.kind == CrashKind::NoCluster { "the cluster's start" } else { "a process that gave up" };
        let (claim, site) = with_location.unwrap_or((&crash.message, default_site));
        let claim = claim.lines().next().unwrap_or_default().to_owned();
        let fingerprint = Some(match crash.kind {
            CrashKind::Panic => {
                let text = normalize_message(claim.splitn(3, ": ").last().unwrap_or_default());
                let detail = if with_location.is_some() { format!("{}: {text}", file_of(site)) } else { text };
                Fingerprint::with_detail(rules::PANIC, &detail)
            }
            CrashKind::NoCluster => Fingerprint::with_detail(rules::NO_CLUSTER, &normalize_message(&claim)),
            CrashKind::Exit => Fingerprint::with_detail(rules::EXIT, &normalize_message(&claim)),
        });
        Self { check: CRASH.to_owned(), site: site.to_owned(), claim, at_ns: Some(crash.at_ns), fingerprint }
    }
}

/// The symptoms of a run. The one that is most likely the root cause comes first, because one violation can cause
/// others.
pub fn symptoms(result: &RunResult) -> Vec<Symptom> {
    let crashes = &result.findings.crashes;
    let mut found = Vec::from_iter(crashes.first().map(Symptom::of_crash));
    // An earlier exit must not hide a panic.
    if let Some(later @ 1..) = crashes.iter().position(|crash| crash.kind == CrashKind::Panic) {
        found.push(Symptom::of_crash(&crashes[later]));
    }
    for (check, violation) in forbidden_violations(&result.findings.checks) {
        found.push(Symptom::of_violation(&check.slug, violation, result.evaluation.marks.get(&check.slug).copied()));
    }

    // Sort by time, with two exceptions. A stuck cluster comes last, because any violation can cause it. A lost record
    // comes after other violations at the same time, because they are closer to the cause: a wrong truncation, for
    // example, loses a record only in some runs.
    found.stable_sort_by_key(|symptom| {
        (symptom.check == PROGRESS, symptom.at_ns.unwrap_or(u64::MAX), symptom.check == LOSS)
    });
    found.extend(result.evaluation.slo.iter().filter(|row| row.verdict == SloVerdict::Missed).map(|row| Symptom {
        check: SLO.to_owned(),
        site: row.expr.clone(),
        claim: format!("`{}` was missed", row.expr),
        at_ns: None,
        fingerprint: Some(Fingerprint::with_detail(rules::MISSED, &row.expr)),
    }));
    found
}

/// The fingerprints of the rules that were violated after the first violation of their check. Each gets the [`Mark`] of
/// that first violation.
pub fn later_fingerprints(result: &RunResult) -> Vec<Fingerprint> {
    let mut found = Vec::new();
    for (check, violation) in forbidden_violations(&result.findings.checks) {
        let mark = result.evaluation.marks.get(&check.slug).copied();
        for rule in violation.later_rule_names() {
            found.push(Fingerprint { rule: rule.to_owned(), mark, detail: String::new() });
        }
    }
    found
}

/// The fingerprint of the first symptom, or of the verdict if the failure has no symptom. `None` if the run has passed.
pub fn fingerprint(result: &RunResult) -> Option<Fingerprint> {
    let inconclusive = |rule| Some(Fingerprint::with_detail(rule, &result.identity.scenario));
    match result.verdict() {
        Verdict::Pass => None,
        Verdict::Bug => Some(Fingerprint::of_rule(rules::BROKEN_CONSISTENCY_CHECK)),
        Verdict::Nondeterminism => Some(Fingerprint::of_rule(rules::NONDETERMINISTIC)),
        Verdict::Safety | Verdict::Slo => symptoms(result).into_iter().next()?.fingerprint,
        Verdict::Inconclusive if result.why().lacks_only_work() => inconclusive(rules::NO_WORK),
        Verdict::Inconclusive if result.findings.reached.iter().any(|row| row.times == 0) => {
            inconclusive(rules::NOT_REACHED)
        }
        Verdict::Inconclusive => inconclusive(rules::NOT_CHECKED),
    }
}

/// Finds the [`Mark`] of each violated check, if there is one. The keys are the slugs of the checks.
pub(crate) fn find_marks(findings: &RunFindings, milestones: &[Stamped]) -> SortedMap<String, Mark> {
    let loss_events = findings.loss_events.as_deref().unwrap_or_default();
    let mut marks = SortedMap::new();
    for check in &findings.checks {
        let CheckOutcome::Violated(violation) = &check.outcome else { continue };
        let at = violation_time(&check.slug, violation).unwrap_or(Time::NEVER);
        if let Some(mark) = find_mark(violation, at, loss_events, milestones) {
            marks.insert(check.slug.clone(), mark);
        }
    }
    marks
}

/// The time of the first violation, if the check knows it.
fn violation_time(slug: &str, violation: &ViolationRow) -> Option<Time> {
    match violation.story.iter().find(|line| line.first_wrong) {
        Some(line) => Some(Time(line.at_ns)),
        None if RESPONSE_CHECKS.contains(&slug) => violation.at_ns.map(Time),
        None => None,
    }
}

/// Removes the line number from a source location. A library's path is absolute and differs between build machines, so
/// only its last three components are kept.
fn file_of(location: &str) -> &str {
    let file = location.rsplit_once(':').map_or(location, |(file, _)| file);
    match file.rmatch_indices('/').nth(2) {
        Some((at, _)) if file.starts_with('/') => &file[at + 1..],
        _ => file,
    }
}

/// Removes the parts of a message that differ between seeds: words with digits become `N`, and everything from the
/// first `{` or `[` on is dropped.
fn normalize_message(message: &str) -> String {
    // An assertion without a message quotes its code.
    if message.starts_with("assertion failed: ") {
        return message.chars().take(MAX_DETAIL_CHARS).collect();
    }
    let mut words = Vec::new();
    for word in message.split(['{', '[']).next().unwrap_or_default().split_whitespace() {
        words.push(if word.contains(|letter: char| letter.is_ascii_digit()) { "N" } else { word });
    }
    words.dedup();
    words.join(" ").chars().take(MAX_DETAIL_CHARS).collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    fn of_crash(kind: CrashKind, message: &str) -> String {
        let crash = Crash { kind, at_ns: 0, host: String::new(), message: message.to_owned() };
        Symptom::of_crash(&crash).fingerprint.unwrap().to_string()
    }

    #[test]
    fn the_fingerprint_of_a_crash_has_no_line_and_no_value() {
        let panic = |message| of_crash(CrashKind::Panic, message);
        let with_values = "panicked: shard: the end 17 of orders/3 is behind [a, b]\n left: 1 at crates/log.rs:40";
        assert_eq!(panic(with_values), "crash/panic: crates/log.rs: the end N of N is behind");
        let in_library = "panicked: raft: assertion failed: a[0] < 2 at /home/me/bytes-1.1/src/buf.rs:9";
        assert_eq!(panic(in_library), "crash/panic: bytes-1.1/src/buf.rs: assertion failed: a[0] < 2");
        assert_eq!(of_crash(CrashKind::Exit, "gave up: node 7 is fenced"), "crash/exit: gave up: node N is fenced");
        assert_eq!(of_crash(CrashKind::NoCluster, "b1 is not ready"), "crash/no-cluster: N is not ready");
    }

    #[test]
    fn a_result_has_the_fingerprint_of_its_first_violation_or_else_of_its_verdict() {
        let mut result = crate::tests::result();
        result.evaluation.idle.push(crate::IdleRow { what: String::new(), missing: String::new(), excuse: None });
        let mut result = result.revised(|parts| parts);
        assert_eq!(fingerprint(&result).unwrap().to_string(), "inconclusive/no-work: leader-failover");

        result.evaluation.marks.insert(LOSS.to_owned(), Mark::Damaged);
        let unnamed = history_checks::Violation::new("any text");
        let named_in_other_check = history_checks::Violation { rule: Some("acks-one/gone"), ..unnamed.clone() };
        for (violation, expected) in
            [(named_in_other_check, "acked-durable/gone+damaged"), (unnamed, "acked-durable/unnamed+damaged")]
        {
            result.findings.checks = vec![crate::tests::lost_record_row(violation, &[])];
            result = result.revised(|parts| parts);
            let json = serde_json::to_value(&result).unwrap();
            assert_eq!(json["fingerprint"], expected);
            assert_eq!(json["checks"][0]["evidence"], serde_json::json!([]));
            assert_eq!(Vec::<crate::CheckRow>::deserialize(&json["checks"]).unwrap(), result.findings.checks);
        }
    }
}
