//! Decides the verdict of a run as a pure function of its measurements and findings.

use history::StuckClass;
use wording::counted;

use crate::measure::Totals;
use crate::measure::shortfall::Reason;
use crate::result::findings::RunFindings;
use crate::result::measurements::Measurements;
use crate::result::not_checked;
use crate::result::parts::RunParts;
use crate::result::rows::{CheckOutcome, CheckRow, RecoveryPhase, SloVerdict};
use crate::text::format::{count, duration};
use crate::verdict::reason::{Verdict, VerdictReason, VerdictReasons};

/// The verdict names at most this many loads without work and faults without effect. The report's warnings list the
/// rest.
pub(crate) const MISSING_SHOWN: usize = 3;

/// The checks that look for lost records.
const DURABILITY_CHECKS: [&str; 2] = ["acked-durable", "acks-one"];

/// Finds the reasons for the verdict. The most severe reason decides the verdict.
pub(crate) fn find_reasons(run: &RunParts) -> VerdictReasons {
    let other = &run.evaluation.other;

    // A severe finding, such as inconsistent metrics, replaces all other reasons. Of the two findings of
    // nondeterminism, a diverged second run is more informative than an unexpected trace hash.
    let failures = other.iter().filter(|finding| finding.verdict() >= Verdict::Safety);
    let worst = failures.max_by_key(|it| (it.verdict(), matches!(it, VerdictReason::SecondRunDiverged(_))));
    let mut reasons = match worst {
        Some(failure) => VerdictReasons(vec![failure.clone()]),
        None => reasons_from_tables(run),
    };

    // Two findings make a verdict inconclusive: a missed SLO proves nothing if the load generator could not keep up,
    // and a run with `--twice` passes only if its second run has finished.
    let doubt = other.iter().find(|finding| match finding {
        VerdictReason::GeneratorLimited(_) => reasons.verdict() == Verdict::Slo,
        VerdictReason::SecondRunInterrupted => reasons.verdict() == Verdict::Pass,
        _ => false,
    });
    if let Some(doubt) = doubt {
        reasons.0 = vec![doubt.clone()];
    }

    // If the run was interrupted, a violation still counts. A pass or a missed SLO needs a complete run.
    if run.findings.was_interrupted {
        if reasons.verdict() < Verdict::Safety {
            reasons.0.clear();
        }
        reasons.0.push(VerdictReason::Interrupted { after_ns: run.measurements.counters.virtual_ns });
    }
    reasons
}

/// Finds the reasons in the tables of checks, crashes and SLOs. Violations and crashes take precedence over missed
/// SLOs, and missed SLOs over missing evidence.
fn reasons_from_tables(run: &RunParts) -> VerdictReasons {
    let findings = &run.findings;
    let mut reasons = Vec::new();
    if let count @ 1.. = findings.count_violations() {
        reasons.push(VerdictReason::Violations(count));
    }
    if !findings.crashes.is_empty() {
        reasons.push(VerdictReason::Crashes(findings.crashes.len()));
    }

    if reasons.is_empty() {
        let shortfall = report_shortfall(run);
        match count_slos(run, SloVerdict::Missed) {
            0 => reasons = report_missing_evidence(run),
            count => reasons.push(VerdictReason::SlosMissed(count)),
        }
        reasons.extend(find_other(run, |it| matches!(it, VerdictReason::OverloadedAtFullSize(_))));
        if reasons.is_empty() && !matches!(shortfall, Some(VerdictReason::Shortfall(_))) {
            reasons.extend(report_no_slo(run));
        }
        reasons.extend(shortfall);
    }

    let mut classes: Vec<_> = findings.stuck.iter().filter(|row| row.allowed).map(|row| row.class.clone()).collect();
    classes.dedup();
    if !classes.is_empty() {
        reasons.push(VerdictReason::AllowedStuck { classes });
    }
    VerdictReasons(reasons)
}

fn count_slos(run: &RunParts, verdict: SloVerdict) -> usize {
    run.evaluation.slo.iter().filter(|row| row.verdict == verdict).count()
}

fn find_other(run: &RunParts, is_wanted: fn(&VerdictReason) -> bool) -> Option<VerdictReason> {
    run.evaluation.other.iter().find(|finding| is_wanted(finding)).cloned()
}

/// Finds the reasons why a run without a failure proves too little to pass. A run that checked nothing never passes.
fn report_missing_evidence(run: &RunParts) -> Vec<VerdictReason> {
    let findings = &run.findings;
    let mut unchecked = Vec::from_iter(report_unchecked_slos(run));
    if let count @ 1.. = findings.reached.iter().filter(|row| row.times == 0).count() {
        unchecked.push(VerdictReason::GoalsNotReached { count, total: findings.reached.len() });
    }
    let has_checked = |row: &CheckRow| matches!(row.outcome, CheckOutcome::Held { .. } | CheckOutcome::Violated(_));
    if !findings.checks.iter().any(has_checked) && count_slos(run, SloVerdict::Met) == 0 {
        unchecked.push(VerdictReason::NothingChecked);
    }

    let mut obstacles = not_checked::obstacles(&findings.not_checked, &run.identity.allowed);
    obstacles.extend(findings.obstacles.iter().cloned().map(VerdictReason::Obstacle));
    obstacles.extend(find_other(run, |it| matches!(it, VerdictReason::GeneratorLimited(_))));
    if obstacles.is_empty() {
        unchecked.extend(report_unchecked_durability(findings, &run.identity.allowed));
    }

    // List causes before their effects: an obstacle explains missing work, and missing work often explains why
    // something could not be checked.
    let work = report_missing_work(run);
    if work.is_empty() { [unchecked, obstacles].concat() } else { [obstacles, work, unchecked].concat() }
}

/// Reports the SLOs that are neither met nor missed.
fn report_unchecked_slos(run: &RunParts) -> Option<VerdictReason> {
    if let Some(too_fine) = find_other(run, |it| matches!(it, VerdictReason::SloFinerThanScale(_))) {
        // The overload is a separate reason, and already explains why the SLO is undecided.
        let overload = find_other(run, |it| matches!(it, VerdictReason::OverloadedAtFullSize(_)));
        return overload.is_none().then_some(too_fine);
    }

    let first = run.evaluation.slo.iter().find(|row| row.verdict == SloVerdict::NoSamples)?;
    Some(VerdictReason::SlosNotChecked { first: first.expr.clone(), count: count_slos(run, SloVerdict::NoSamples) })
}

/// Reports that more acknowledged records went unchecked than were checked. Exempt records count as neither.
fn report_unchecked_durability(findings: &RunFindings, allowed: &[String]) -> Option<VerdictReason> {
    // If the scenario allows partitions to stay unavailable until the end, their records cannot be read back.
    let overload = StuckClass::Overload.to_string();
    if findings.stuck.iter().any(|row| row.allowed && row.phase == RecoveryPhase::End && row.class != overload) {
        return None;
    }

    let is_required = |slug: &String| DURABILITY_CHECKS.contains(&slug.as_str()) && !allowed.contains(slug);
    let rows = || findings.not_checked.iter().filter(|row| is_required(&row.slug));
    let why = rows().max_by_key(|row| row.items)?.why.clone();
    let unchecked: u64 = rows().map(|row| row.items).sum();

    let mut total = unchecked;
    for row in findings.checks.iter().filter(|row| is_required(&row.slug)) {
        if let CheckOutcome::Held { judged, .. } = row.outcome {
            total += judged;
        }
    }
    (2 * unchecked > total).then_some(VerdictReason::DurabilityNotChecked { unchecked, total, why })
}

/// Reports the loads that did no work and the faults that had no effect, unless they are exempt.
fn report_missing_work(run: &RunParts) -> Vec<VerdictReason> {
    let missing = run.evaluation.idle.iter().filter(|row| row.excuse.is_none());
    let mut reasons: Vec<_> = missing.map(|row| VerdictReason::MissingWork(row.missing.clone())).collect();
    if reasons.len() > MISSING_SHOWN {
        let more = reasons.split_off(MISSING_SHOWN).len();
        reasons.push(VerdictReason::MissingWork(format!("{more} more loads or faults did nothing")));
    }
    reasons
}

/// Reports that fewer records were acknowledged than offered. That is accepted if a quota or a ramp caused it, or if
/// the run has met an SLO.
fn report_shortfall(run: &RunParts) -> Option<VerdictReason> {
    let shortfall = run.measurements.shortfall.as_ref()?;
    let is_intended = shortfall.reason == Reason::Throttled || !run.measurements.measured.ramps.is_empty();
    if is_intended || count_slos(run, SloVerdict::Met) > 0 {
        return Some(VerdictReason::AcceptedShortfall(shortfall.to_string()));
    }
    Some(VerdictReason::Shortfall(shortfall.to_string()))
}

/// Warns that a passing run had no SLO, and names the metrics that an SLO would probably have rejected.
fn report_no_slo(run: &RunParts) -> Option<VerdictReason> {
    if run.identity.is_shard() || !run.evaluation.slo.is_empty() || !run.findings.programs.is_empty() {
        return None;
    }

    let Measurements { measured, counters, outages, .. } = &run.measurements;
    let failed = Totals::of(&measured.phases).errors;
    let expired: u64 = measured.phases.iter().map(|row| row.delivery.expired).sum();
    let mut remarks = Vec::new();
    if failed > 0 {
        remarks.push(format!("{} operations failed", count(failed)));
    }
    if expired > 0 {
        remarks.push(format!("{} records expired unread", count(expired)));
    }
    if measured.lost > 0 {
        remarks.push(format!("{} lost", counted(measured.lost, "record")));
    }

    let throttled = counters.exchanges.iter().flatten().filter(|(_, load)| load.throttled.responses > 0).count();
    let users = counters.users.iter().filter(|user| user.throttled > 0).count();
    // Prefer the count of users, which only a simulated run has. It includes clients that never get a response.
    if users > 0 {
        remarks.push(format!("{} throttled by a quota", counted(users, "user")));
    } else if throttled > 0 {
        remarks.push(format!("{} throttled by a quota", counted(throttled, "load")));
    }
    if let Some(longest) = outages.iter().map(|outage| outage.longest_ns).max() {
        let what = if throttled > 0 { "acknowledged nothing" } else { "were unavailable" };
        remarks.push(format!("partitions {what} for up to {}", duration(longest)));
    }
    Some(VerdictReason::NoSlo { remarks })
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::tests::{failing, result};

    fn unexpected_trace() -> VerdictReason {
        VerdictReason::UnexpectedTrace { actual: "aa".to_owned(), expected: "bb".to_owned() }
    }

    #[test]
    fn the_verdict_does_not_depend_on_the_order_of_the_other_findings() {
        let findings = [
            VerdictReason::InconsistentMetrics(vec!["sums differ".to_owned()]),
            unexpected_trace(),
            VerdictReason::SecondRunDiverged("diverged".to_owned()),
            VerdictReason::SecondRunInterrupted,
            VerdictReason::TestPanicked { host: "test".to_owned() },
            VerdictReason::GeneratorLimited("too slow".to_owned()),
            VerdictReason::SloFinerThanScale("lag < 5".to_owned()),
            VerdictReason::OverloadedAtFullSize("overloaded".to_owned()),
        ];
        let mut missed_slo = result();
        missed_slo.evaluation.slo[0].verdict = SloVerdict::Missed;

        for run in [result(), missed_slo, failing()] {
            for first in &findings {
                for second in &findings {
                    let forward = run.clone().with_finding(first.clone()).with_finding(second.clone());
                    let backward = run.clone().with_finding(second.clone()).with_finding(first.clone());
                    assert_eq!((forward.verdict(), forward.why()), (backward.verdict(), backward.why()));
                }
            }
        }
    }

    #[test]
    fn inconsistent_metrics_override_an_unexpected_trace() {
        assert_eq!(result().with_finding(unexpected_trace()).verdict(), Verdict::Nondeterminism);

        let inconsistent = VerdictReason::InconsistentMetrics(vec!["sums differ".to_owned()]);
        let run = result().with_finding(inconsistent.clone()).with_finding(unexpected_trace());
        assert_eq!((run.verdict(), &run.why().0), (Verdict::Bug, &vec![inconsistent]));
    }

    #[test]
    fn an_interruption_makes_a_passing_run_inconclusive() {
        assert_eq!(result().verdict(), Verdict::Pass);

        let run = result().interrupted();
        assert_eq!(run.verdict(), Verdict::Inconclusive);
        assert_eq!(run.why().to_string(), "interrupted after 20.0s of simulated time");
    }

    #[test]
    fn a_violation_still_fails_an_interrupted_run() {
        let run = failing().interrupted();
        assert_eq!(run.verdict(), Verdict::Safety);
        assert_eq!(run.why().to_string(), "1 invariant violated (interrupted after 20.0s of simulated time)");
    }
}
