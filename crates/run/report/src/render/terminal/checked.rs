//! Reports the outcome of a run: violations, crashes, stuck partitions, SLOs, coverage goals, and the verdict.

use history::Keep;
use wording::grouped;

use crate::document::screen::verdict_paragraph;
use crate::document::{Block, Tone};
use crate::render::terminal::page::{printed, story_time};
use crate::result::decided::RunResult;
use crate::result::rows::{RecoveryPhase, SloRow, SloVerdict, StoryRow, ViolationRow};
use crate::text::families::MAX_UNCOMBINED;
use crate::text::format::{count, duration, words_of};
use crate::text::layout::paragraph;
use crate::text::style::Style;
use crate::verdict::reason::Verdict;

/// A violation of the check named `slug`, with its evidence and its failure timeline.
pub(super) fn failure(slug: &str, violation: &ViolationRow, style: Style) -> Vec<Block> {
    let heading = paragraph("FAIL  ", &format!("{slug} — {}", violation.claim));
    let mut blocks = vec![Block::lines(heading.replacen("FAIL", &style.bad("FAIL"), 1).trim_end())];
    for (label, text) in &violation.evidence {
        blocks.push(Block::words(&format!("  {:<8} ", printed(label)), text));
    }
    if violation.count > 1 {
        let count = grouped(violation.count.cast_signed());
        blocks.push(Block::lines(format!("  count    {count} in total; this is the first")));
    }
    for (index, line) in violation.story.iter().enumerate() {
        let head =
            format!("  {:<8} {:>9}  {:<6} ", if index == 0 { "story" } else { "" }, story_time(line.at_ns), line.host);
        blocks.push(timeline_step(&head, line));
    }
    blocks
}

pub(super) fn timeline_step(head: &str, step: &StoryRow) -> Block {
    let mut words = words_of(&step.text);
    if step.first_wrong {
        words.push("<- first violation".to_owned());
    }
    Block::phrases(head, words, " ").painted_if(step.first_wrong, Style::bold)
}

pub(super) fn crashes(result: &RunResult) -> Vec<Block> {
    let mut blocks = Vec::new();
    for crash in &result.findings.crashes {
        let head = format!("  crash    {:>9}  {:<6} ", story_time(crash.at_ns), crash.host);
        blocks.push(Block::words(&head, &crash.message).painted(Style::bad));
    }
    for stop in &result.findings.stops {
        let head = format!("  stopped  {:>9}  {:<6} ", story_time(stop.at_ns), stop.host);
        blocks.push(Block::words(&head, &stop.message.replace('\n', "; ")));
    }
    blocks
}

/// Some scenarios first heal only a subset of the hosts, called the core, which must then recover on its own. Names
/// the hosts of the core, how long their recovery took, and the limit for that time.
pub(super) fn core_recovery(result: &RunResult) -> Vec<Block> {
    let Some(core) = &result.findings.core else { return Vec::new() };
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
    vec![
        Block::words("  core     ", &text).painted_if(core.took_ns.is_none(), Style::bad),
        sum_of_terms(&format!("           bound {bound} = "), &core.bound.terms),
    ]
}

/// The terms that add up to a time limit, such as `session 9.00s + election 2.00s`.
fn sum_of_terms(head: &str, terms: &[(String, u64)]) -> Block {
    let terms = terms.iter().map(|(name, nanos)| format!("{name} {}", duration(*nanos)));
    Block::phrases(head, terms.collect(), " + ").painted(Style::dim)
}

/// How many stuck partitions are shown.
const STUCK_LINES: usize = 5;

/// The partitions, or the whole cluster, that did not recover in time, each with the class of its cause.
pub(super) fn stuck(result: &RunResult) -> Vec<Block> {
    let mut blocks = Vec::new();
    for row in result.findings.stuck.iter().take(STUCK_LINES) {
        let allowed = if row.allowed { " (allowed)" } else { "" };
        let subject = row.partition.as_deref().unwrap_or("the cluster");
        let when = if row.phase == RecoveryPhase::Core { " while only the core hosts were healed" } else { "" };
        // Results of earlier releases can have the class `bug` although no check was violated.
        let class = row.class_given(result.findings.violation().is_some());
        let text = format!("{subject}{when} — {class}{allowed}: {}", row.why);
        blocks.push(Block::words("  stuck    ", &text).painted_if(!row.allowed, Style::bad));
    }
    let omitted = result.findings.stuck.len() - blocks.len();
    if omitted > 0
        && let Some(last) = blocks.pop()
    {
        blocks.push(Block::group(vec![last, Block::lines(format!("           and {omitted} more"))]));
    }
    blocks
}

pub(super) fn slos(result: &RunResult, style: Style) -> Vec<Block> {
    let rows = &result.evaluation.slo;
    if rows.is_empty() {
        return Vec::new();
    }
    let met = rows.iter().filter(|row| row.verdict == SloVerdict::Met).count();
    let mut blocks = vec![Block::lines(format!("  slo      {met}/{} met", rows.len()))];

    // An SLO on a family of loads or groups has a row for each member.
    let without_digits = |row: &SloRow| row.expr.replace(|letter: char| letter.is_ascii_digit(), "");
    let is_similar = |one: &SloRow, next: &SloRow| {
        let is_of_family =
            one.limit == next.limit && one.expr.contains('(') && without_digits(one) == without_digits(next);
        match (one.verdict, next.verdict) {
            (SloVerdict::Met, SloVerdict::Met) => is_of_family,
            (SloVerdict::NotJudged, SloVerdict::NotJudged) => one.why == next.why,
            _ => false,
        }
    };
    for similar in rows.chunk_by(|one, next| rows.len() > MAX_UNCOMBINED && is_similar(one, next)) {
        let margin = |row: &SloRow| row.margin.unwrap_or(0.0);
        let closest = similar.iter().min_by(|one, other| margin(one).total_cmp(&margin(other))).expect("a row");
        blocks.push(slo("", closest, style));
        if similar.len() > 1 {
            blocks.push(Block::lines(format!("             and {} more like it", similar.len() - 1)));
        }
    }
    blocks
}

pub(super) fn slo(label: &str, row: &SloRow, style: Style) -> Block {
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
    Block::lines(paragraph(&format!("  {label:<8} {mark} "), &words.join(" ")).replacen(mark, &painted, 1).trim_end())
}

/// How the longest outage that the timeouts explain is computed, if an SLO uses that bound.
pub(super) fn outage_bound(result: &RunResult) -> Vec<Block> {
    if let Some(bound) = &result.evaluation.bound
        && !result.evaluation.slo.is_empty()
        && (result.identity.keep == Keep::Service || result.evaluation.is_bound_used)
    {
        return vec![sum_of_terms(&format!("  bound    {} = ", duration(bound.total_ns)), &bound.terms)];
    }
    Vec::new()
}

/// How often each event happened that the scenario is expected to reach.
pub(super) fn coverage_goals(result: &RunResult) -> Vec<Block> {
    if result.findings.reached.is_empty() {
        return Vec::new();
    }
    let goals = &result.findings.reached;
    let reached = goals.iter().filter(|row| row.times > 0).count();
    let words = Vec::from_iter(goals.iter().map(|row| match row.times {
        0 => format!("never: {}", row.what),
        times => format!("{} {times}x", row.what),
    }));
    let head = format!("  reached  {reached}/{} ", goals.len());
    vec![Block::phrases(&head, words, " · ").painted_if(reached < goals.len(), Style::bad)]
}

/// How often the run passed each probe. A probe marks a rare branch in the code.
pub(super) fn probes(result: &RunResult, lists_unreached: bool) -> Vec<Block> {
    let passed = || result.notes.sometimes.iter().filter(|(_, times)| *times > 0);
    let words: Vec<String> = passed().map(|(name, times)| format!("{name} {}", count(*times))).collect();
    if words.is_empty() {
        return Vec::new();
    }
    let mut blocks = vec![Block::phrases("  passed   ", words, " · ")];
    if !lists_unreached {
        return blocks;
    }
    let unreached = || result.notes.sometimes.iter().filter(|(_, times)| *times == 0);
    let width = unreached().map(|(name, _)| name.len()).max().unwrap_or(0);
    for (index, (name, _)) in unreached().enumerate() {
        let about = probe::PROBES.iter().find(|probe| probe.name == name).map_or("", |probe| probe.about);
        let head = format!("  {:<8} {name:<width$}  ", if index == 0 { "never" } else { "" });
        blocks.push(Block::words(&head, about));
    }
    blocks
}

/// The name of the colour in which a verdict is shown.
pub(super) fn tone_of(verdict: Verdict) -> Tone {
    if verdict == Verdict::Pass { Tone::Good } else { Tone::Bad }
}

pub(super) fn verdict(verdict: Verdict, reason: &str, style: Style) -> Block {
    Block::lines(verdict_paragraph(verdict.word(), tone_of(verdict), reason, verdict.exit_code(), style).trim_end())
}
