//! Decides the verdict of a run from its checks, objectives, goals and work.

use history::counted;

use crate::format::{count, duration};
use crate::measure::Totals;
use crate::result::{CheckOutcome, CheckRow, RunResult, SloVerdict, Verdict};
use crate::shortfall::{Reason, Shortfall};

/// How many loads and faults without work the verdict names. The warnings of the report have the others.
pub(crate) const MISSING_SHOWN: usize = 3;

/// The number of broken promises that the scenario does not allow.
pub(crate) fn broken(checks: &[CheckRow]) -> usize {
    checks.iter().filter(|check| matches!(&check.outcome, CheckOutcome::Violated(it) if !it.allowed)).count()
}

/// What a run was not judged by although it passed: without objectives, its figures may have any value.
fn without_objectives(result: &RunResult) -> Option<String> {
    let is_shard = result.real.as_ref().is_some_and(|real| real.is_shard);
    if is_shard || !result.slo.is_empty() || !result.programs.is_empty() {
        return None;
    }
    let failed = Totals::of(&result.measured.phases).errors;
    let expired: u64 = result.delivery.phases.iter().map(|row| row.expired).sum();
    let mut remarks = Vec::new();
    if failed > 0 {
        remarks.push(format!("{} operations failed", count(failed)));
    }
    if expired > 0 {
        remarks.push(format!("{} records expired unread", count(expired)));
    }
    if result.measured.lost > 0 {
        remarks.push(format!("{} lost", counted(result.measured.lost, "record")));
    }
    let throttled = result.exchanges.iter().flatten().filter(|(_, load)| load.throttled.responses > 0).count();
    let users = result.users.iter().filter(|user| user.throttled > 0).count();
    // Only a simulated run knows the users, and the waits of those that get no response.
    if users > 0 {
        remarks.push(format!("{} waited for a quota", counted(users, "user")));
    } else if throttled > 0 {
        remarks.push(format!("{} waited for a quota", counted(throttled, "load")));
    }
    if let Some(longest) = result.outages.iter().map(|outage| outage.longest_ns).max() {
        let what = if throttled > 0 { "acknowledged nothing" } else { "were unavailable" };
        remarks.push(format!("partitions {what} for up to {}", duration(longest)));
    }
    let remarks = if remarks.is_empty() { String::new() } else { format!(" ({})", remarks.join(", ")) };
    Some(format!("invariants only: no SLO was set, so no figure was judged{remarks}"))
}

/// The work and the effects that are missing without an excuse.
fn missing_work(result: &RunResult) -> Vec<String> {
    let missing = result.idle.iter().filter(|row| row.excuse.is_none());
    let mut sentences: Vec<String> = missing.map(|row| row.missing.clone()).collect();
    if sentences.len() > MISSING_SHOWN {
        let more = sentences.split_off(MISSING_SHOWN).len();
        sentences.push(format!("{more} more without work or effect"));
    }
    sentences
}

/// Names the first objective that could not be judged. The table of objectives has all.
fn unjudged_objectives(result: &RunResult) -> Option<String> {
    let mut rows = result.slo.iter().filter(|row| row.verdict == SloVerdict::NoSamples);
    let first = &rows.next()?.expr;
    Some(match rows.count() {
        0 => format!("1 SLO could not be judged: `{first}`"),
        more => format!("{} SLOs could not be judged: `{first}` and {more} more", more + 1),
    })
}

/// Decides the verdict: broken promises count before missed objectives, and these before missing work and goals that
/// were not reached. An empty run never passes.
pub(crate) fn decide(result: &mut RunResult, misses: Vec<String>, shortfall: Option<&Shortfall>) {
    let broken = broken(&result.checks);
    let judged = result
        .checks
        .iter()
        .filter(|check| matches!(check.outcome, CheckOutcome::Held { .. } | CheckOutcome::Violated(_)))
        .count();
    let of = |verdict: SloVerdict| result.slo.iter().filter(|row| row.verdict == verdict).count();
    let missed = of(SloVerdict::Missed);
    let met = of(SloVerdict::Met);
    let unreached = result.reached.iter().filter(|row| row.times == 0).count();
    let mut why = Vec::new();
    let is_throttled = shortfall.is_some_and(|it| it.reason == Reason::Throttled);
    let overload = shortfall.map(ToString::to_string);
    let plural = |number: usize, one: &str, many: &str| format!("{number} {}", if number == 1 { one } else { many });
    if broken > 0 {
        why.push(plural(broken, "invariant violated", "invariants violated"));
    }
    if !result.crashes.is_empty() {
        why.push(plural(result.crashes.len(), "process crashed", "processes crashed"));
    }
    if !why.is_empty() {
        result.verdict = Verdict::Safety;
    } else if missed > 0 {
        why.push(plural(missed, "SLO missed", "SLOs missed"));
        why.extend(overload);
        result.verdict = Verdict::Slo;
    } else {
        why.extend(unjudged_objectives(result));
        if unreached > 0 {
            why.push(format!("{unreached} of {} not reached", result.reached.len()));
        }
        if judged == 0 && met == 0 {
            why.push("nothing was judged".to_owned());
        }
        // Missing work often explains what could not be judged, and an obstacle explains missing work.
        let work = missing_work(result);
        let work_at = if work.is_empty() { 0 } else { misses.len() };
        let misses_at = if work.is_empty() { why.len() } else { 0 };
        why.splice(misses_at..misses_at, misses);
        // If an objective was met, figures were judged nevertheless. A ramp or a quota is meant to do this.
        let may_overload = met > 0 || is_throttled || !result.measured.ramps.is_empty();
        if !may_overload {
            why.extend(overload.clone());
        }
        result.lacks_only_work = why.is_empty() && !work.is_empty();
        why.splice(work_at..work_at, work);
        if why.is_empty() {
            why.extend(without_objectives(result));
        } else {
            result.verdict = Verdict::Inconclusive;
        }
        if may_overload {
            why.extend(overload);
        }
    }
    let mut classes: Vec<&str> = result.stuck.iter().filter(|row| row.allowed).map(|row| row.class.as_str()).collect();
    classes.dedup();
    if !classes.is_empty() {
        why.push(format!("stuck: {} (allowed)", classes.join(", ")));
    }
    let last = why.len().saturating_sub(1);
    result.why =
        why.into_iter().enumerate().map(|(index, text)| if index < last { text + "," } else { text }).collect();
}
