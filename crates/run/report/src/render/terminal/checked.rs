//! Reports the outcome of a run: violations, crashes, stuck partitions, SLOs, coverage goals, and the verdict.

use wording::grouped;

use crate::document::screen::verdict_paragraph;
use crate::render::terminal::page::{printed, story_time};
use crate::result::decided::RunResult;
use crate::result::rows::{SloRow, SloVerdict, StoryRow, ViolationRow};
use crate::text::format::{count, duration, words_of};
use crate::text::layout::{paragraph, phrases, push};
use crate::text::style::Style;
use crate::verdict::reason::Verdict;

/// Writes a violation of the check named `slug`, with its evidence and its failure timeline.
pub(super) fn write_failure(out: &mut String, slug: &str, violation: &ViolationRow, style: Style) {
    let heading = paragraph("FAIL  ", &format!("{slug} — {}", violation.claim));
    push(out, &heading.replacen("FAIL", &style.bad("FAIL"), 1));
    for (label, text) in &violation.evidence {
        let label = printed(label);
        push(out, &paragraph(&format!("  {label:<8} "), text));
    }
    if violation.count > 1 {
        push(out, &format!("  {:<8} {} in total; this is the first", "count", grouped(violation.count.cast_signed())));
    }
    for (index, line) in violation.story.iter().enumerate() {
        let head =
            format!("  {:<8} {:>9}  {:<6} ", if index == 0 { "story" } else { "" }, story_time(line.at_ns), line.host);
        write_timeline_step(out, &head, line, style);
    }
}

pub(super) fn write_timeline_step(out: &mut String, head: &str, step: &StoryRow, style: Style) {
    let mut words = words_of(&step.text);
    if step.first_wrong {
        words.push("<- first violation".to_owned());
    }
    let text = phrases(head, &words, " ");
    push(out, &if step.first_wrong { style.bold(&text) } else { text });
}

pub(super) fn write_crashes(out: &mut String, result: &RunResult, style: Style) {
    for crash in &result.findings.crashes {
        let head = format!("  crash    {:>9}  {:<6} ", story_time(crash.at_ns), crash.host);
        push(out, &style.bad(&paragraph(&head, &crash.message)));
    }
    for stop in &result.findings.stops {
        let head = format!("  stopped  {:>9}  {:<6} ", story_time(stop.at_ns), stop.host);
        push(out, &paragraph(&head, &stop.message));
    }
}

/// Some scenarios first heal only a subset of the hosts, called the core, which must then recover on its own. Writes
/// the hosts of the core, how long their recovery took, and the limit for that time.
pub(super) fn write_core_recovery(out: &mut String, result: &RunResult, style: Style) {
    let Some(core) = &result.findings.core else { return };
    let bound = duration(core.bound.total_ns);
    let how = match core.took_ns {
        Some(took) => format!("recovered after {} (limit {bound})", duration(took)),
        None => format!("not recovered within {bound}"),
    };
    let mut text = format!("{} {how}", core.hosts.join(", "));
    if !core.rest.is_empty() {
        let rest: Vec<String> = core.rest.iter().map(|(host, how)| format!("{host}: {how}")).collect();
        text += &format!(" (meanwhile {})", rest.join(", "));
    }
    if !core.replaced.is_empty() {
        text += &format!(" (with a new disk: {})", core.replaced.join(", "));
    }
    let text = paragraph("  core     ", &text);
    push(out, &if core.took_ns.is_some() { text } else { style.bad(&text) });
    push(out, &style.dim(&format_sum(&format!("           bound {bound} = "), &core.bound.terms)));
}

/// Formats the terms that add up to a time limit, such as `session 9.00s + election 2.00s`.
fn format_sum(head: &str, terms: &[(String, u64)]) -> String {
    phrases(head, &Vec::from_iter(terms.iter().map(|(name, nanos)| format!("{name} {}", duration(*nanos)))), " + ")
}

/// How many stuck partitions are shown.
const STUCK_LINES: usize = 5;

/// Writes the partitions, or the whole cluster, that did not recover in time, each with the class of its cause.
pub(super) fn write_stuck(out: &mut String, result: &RunResult, style: Style) {
    for row in result.findings.stuck.iter().take(STUCK_LINES) {
        let allowed = if row.allowed { " (allowed)" } else { "" };
        let subject = row.partition.as_deref().unwrap_or("the cluster");
        let when = if row.phase == "core" { " while only the core hosts were healed" } else { "" };
        // Results of earlier releases can have the class `bug` although no check was violated.
        let class = row.class_given(result.findings.violation().is_some());
        let text = paragraph("  stuck    ", &format!("{subject}{when} — {class}{allowed}: {}", row.why));
        push(out, &if row.allowed { text } else { style.bad(&text) });
    }
    if result.findings.stuck.len() > STUCK_LINES {
        push(out, &format!("           and {} more", result.findings.stuck.len() - STUCK_LINES));
    }
}

pub(super) fn write_slos(out: &mut String, result: &RunResult, style: Style) {
    if result.evaluation.slo.is_empty() {
        return;
    }
    let met = result.evaluation.slo.iter().filter(|row| row.verdict == SloVerdict::Met).count();
    push(out, &format!("  slo      {met}/{} met", result.evaluation.slo.len()));
    for row in &result.evaluation.slo {
        write_slo(out, "", row, style);
    }
}

pub(super) fn write_slo(out: &mut String, label: &str, row: &SloRow, style: Style) {
    let (mark, painted) = match row.verdict {
        SloVerdict::Met => ("✓", style.good("✓")),
        SloVerdict::Missed => ("✗", style.bad("✗")),
        SloVerdict::Allowed => ("~", "~".to_owned()),
        SloVerdict::NoSamples | SloVerdict::NotJudged => ("?", style.dim("?")),
    };
    let metric = row.expr.split(&format!(" {} ", row.op)).next().unwrap_or(&row.expr).to_owned();
    let mut words = vec![metric, row.value.clone(), row.op.clone(), row.limit.clone()];
    if let Some(why) = &row.why {
        words.push(format!("— {why}"));
    }
    push(out, &paragraph(&format!("  {label:<8} {mark} "), &words.join(" ")).replacen(mark, &painted, 1));
}

/// Writes how the longest outage that the timeouts explain is computed, if an SLO uses that bound.
pub(super) fn write_outage_bound(out: &mut String, result: &RunResult, style: Style) {
    if let Some(bound) = &result.evaluation.bound
        && !result.evaluation.slo.is_empty()
        && (result.identity.keep == "service" || result.evaluation.slo.iter().any(|row| row.limit.starts_with("bound")))
    {
        push(out, &style.dim(&format_sum(&format!("  bound    {} = ", duration(bound.total_ns)), &bound.terms)));
    }
}

/// Writes how often each event happened that the scenario is expected to reach.
pub(super) fn write_coverage_goals(out: &mut String, result: &RunResult, style: Style) {
    if result.findings.reached.is_empty() {
        return;
    }
    let goals = &result.findings.reached;
    let reached = goals.iter().filter(|row| row.times > 0).count();
    let words = Vec::from_iter(goals.iter().map(|row| match row.times {
        0 => format!("never: {}", row.what),
        times => format!("{} {times}x", row.what),
    }));
    let text = phrases(&format!("  reached  {reached}/{} ", goals.len()), &words, " · ");
    push(out, &if reached < goals.len() { style.bad(&text) } else { text });
}

/// Writes how often the run passed each probe. A probe marks a rare branch in the code.
pub(super) fn write_probes(out: &mut String, result: &RunResult, lists_unreached: bool) {
    let passed = || result.notes.sometimes.iter().filter(|(_, times)| *times > 0);
    let words: Vec<String> = passed().map(|(name, times)| format!("{name} {}", count(*times))).collect();
    if words.is_empty() {
        return;
    }
    push(out, &phrases("  passed   ", &words, " · "));
    if !lists_unreached {
        return;
    }
    let unreached = || result.notes.sometimes.iter().filter(|(_, times)| *times == 0);
    let width = unreached().map(|(name, _)| name.len()).max().unwrap_or(0);
    for (index, (name, _)) in unreached().enumerate() {
        let about = probe::PROBES.iter().find(|probe| probe.name == name).map_or("", |probe| probe.about);
        let head = format!("  {:<8} {name:<width$}  ", if index == 0 { "never" } else { "" });
        push(out, &paragraph(&head, about));
    }
}

/// The name of the colour in which a verdict is shown.
pub(super) fn tone_of(verdict: Verdict) -> &'static str {
    if verdict == Verdict::Pass { "good" } else { "bad" }
}

pub(super) fn write_verdict(out: &mut String, verdict: Verdict, reason: &str, style: Style) {
    push(out, &verdict_paragraph(verdict.word(), tone_of(verdict), reason, verdict.exit_code(), style));
}
