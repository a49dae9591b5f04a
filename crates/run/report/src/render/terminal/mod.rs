//! The report of a run in a terminal: at most 100 columns wide, with the verdict as its first line and the command that
//! repeats the run as its last.
//!
//! Each section returns blocks, which the writers in `document` render. [`full_report`] is the same for the same seed.
//! [`closing`] holds what differs (wall time, CPU, memory) and the command. [`screen`] is the short form that commands
//! print by default.

mod applications;
mod benchmark;
mod capacity;
mod checked;
mod checks;
mod circumstances;
mod faults;
pub mod findings;
mod metrics;
mod notes;
mod operations;
mod page;
mod programs;
mod queues;
mod racks;
mod responses;
pub mod screen;
mod sparklines;

use history::Seconds;

use crate::document::{Block, text};
use crate::measure::lower_bounds::LowerBounds;
use crate::render::headline::{Headline, warnings};
use crate::render::terminal::page::{seconds, warning_list};
use crate::render::terminal::screen::Failure;
use crate::result::decided::RunResult;
use crate::result::findings::RunFindings;
use crate::result::measurements::Counters;
use crate::result::rows::{Cost, ViolationRow};
use crate::text::format::{self, bytes, wrap};
use crate::text::layout::{WIDTH, phrases};
use crate::verdict::reason::Verdict;
use checks::Checks;

pub use metrics::key_metrics_line;
pub use page::story_time;

pub(crate) use crate::text::style::Style;

/// Returns the full report of a run. It has only the facts that are the same in every run with this seed.
pub fn summary(result: &RunResult, style: Style) -> String {
    text::write_blocks(&full_report(result, None, style, style.verbose), style)
}

/// Formats a violation of the check named `slug`, with its evidence and its failure timeline.
pub fn failure_text(slug: &str, violation: &ViolationRow, style: Style) -> String {
    text::write_blocks(&checked::failure(slug, violation, style), style)
}

/// Returns the content of `summary.txt`: the verbose report without the probes that were never reached, which
/// `result.json` lists.
pub(crate) fn summary_file(result: &RunResult) -> String {
    let style = Style { colour: false, verbose: true };
    text::write_blocks(&full_report(result, None, style, false), style)
}

/// The blocks of [`summary`]. `failure`, if given, is described in place of the first violation.
/// `lists_unreached` says whether a verbose report lists the probes that the run never reached.
pub fn full_report(
    result: &RunResult,
    failure: Option<Failure<'_>>,
    style: Style,
    lists_unreached: bool,
) -> Vec<Block> {
    let headline = Headline::of(result);
    let verdict = checked::verdict(result.verdict(), &headline.reason, style);
    let mut blocks = vec![verdict.clone()];
    blocks.extend(programs::findings(result, style));
    if !result.findings.programs.is_empty() {
        blocks.push(Block::gap());
        if !style.verbose && !result.blames_cluster() {
            blocks.extend(cluster_in_brief(result, &headline, style));
            return blocks;
        }
    }

    let RunFindings { checks: rows, exempted, by_design, not_checked, .. } = &result.findings;
    let checks = Checks { rows, exempted, by_design, not_checked };
    let explanations = result.notes.mechanisms.iter().map(|mechanism| Block::paragraph("  why      ", &mechanism.text));
    let findings = [
        checks.summary(style.verbose),
        checked::slos(result, style),
        checked::coverage_goals(result),
        explanations.collect(),
        warning_list("  warning  ", &headline.warnings, style),
    ];

    let first_violation = result.findings.violation().map(|(check, violation)| (check.slug.as_str(), violation));
    let failure = match failure.map(|it| (it.check, it.violation)).or(first_violation) {
        // The violation of a program is already at the top.
        Some((slug, violation)) if !result.blames_program() => checked::failure(slug, violation, style),
        _ => Vec::new(),
    };
    let mut sections = vec![
        identity(result, style),
        metrics::key_metrics(&headline.figures, style),
        findings.concat(),
        measurements(result, style),
        failure,
        incidents(result, style),
    ];
    if style.verbose {
        // These lists help to find a bug. Whoever has asked for the unreached probes wants them after a pass too.
        let has_details = lists_unreached || result.verdict() != Verdict::Pass || result.identity.is_black_box();
        if has_details {
            sections.push([checks.held_table(), checks.list(style), checked::probes(result, lists_unreached)].concat());
        } else {
            sections.push(checks.list(style));
        }
    }
    blocks.extend(sections.join(&Block::gap()));

    // The verdict is repeated, because a failure timeline scrolls the first line off the screen.
    if result.verdict() != Verdict::Pass {
        blocks.push(verdict);
    }
    blocks
}

/// When programs are tested and the cluster worked, the report leaves out the cluster's tables.
fn cluster_in_brief(result: &RunResult, headline: &Headline, style: Style) -> Vec<Block> {
    [
        responses::responses(result, style, false),
        vec![Block::gap()],
        checked::crashes(result),
        checked::slos(result, style),
        checked::coverage_goals(result),
        warning_list("  warning  ", &warnings::warn_of_missing_work(result), style),
        programs::faults_and_cluster(result, headline),
        checked::stuck(result),
        identity(result, style),
    ]
    .concat()
}

/// The conditions of the run, and the tables of measurements.
fn measurements(result: &RunResult, style: Style) -> Vec<Block> {
    let bounds = &LowerBounds::of(result);
    [
        benchmark::metrics(result, style),
        [circumstances::conditions(result), vec![phase_line(result, style)]].concat(),
        metrics::phases(result, bounds, style, 0.0),
        metrics::hot_partitions(result, bounds),
        capacity::ramps(result),
        capacity::resources(result),
        faults::faults(result, bounds, style),
        metrics::groups(result, bounds),
        queues::share_groups(result, bounds),
        applications::applications(result, style),
        racks::rack_traffic(result),
        operations::reassignments(&result.measurements.operations),
        operations::broker_usage(&result.measurements.operations),
        responses::responses(result, style, true),
        circumstances::outages(result, bounds, style),
        faults::skipped(result, style),
        sparklines::sparklines(result),
    ]
    .join(&Block::gap())
}

/// The details of what went wrong, apart from violations.
fn incidents(result: &RunResult, style: Style) -> Vec<Block> {
    [
        checked::crashes(result),
        checked::core_recovery(result),
        checked::stuck(result),
        notes::losses(result),
        notes::loss_events(result, style),
        notes::unread(result),
        circumstances::weak_acks(result),
        checked::outage_bound(result),
    ]
    .concat()
}

/// The last lines: the folder of the report, the cost of the run, and the command that repeats it.
pub fn closing(result: &RunResult, report: Option<&str>, cost: Option<&Cost>, style: Style) -> String {
    let mut blocks = Vec::from_iter(report.map(|report| Block::command("report", report)));
    if let Some(cost) = cost {
        let Counters { virtual_ns, events, produce_requests, requests, .. } = result.measurements.counters;
        let mut words = vec![
            format!("wall {:.1}s", cost.wall_s),
            format!("CPU {:.2}s", cost.cpu_s),
            format!("memory {}", bytes(cost.peak_bytes)),
        ];
        if cost.cpu_s > 0.0 && result.identity.real.is_none() {
            words.push(format!("{:.0} simulated s/CPU-s", Seconds(virtual_ns).as_f64() / cost.cpu_s));
            words.push(format!("{} events/CPU-s", format::count((events as f64 / cost.cpu_s) as u64)));
            if produce_requests > 0 {
                words.push(format!("{:.0}us CPU/acked Produce", cost.cpu_s * 1e6 / produce_requests as f64));
            } else if requests > 0 {
                words.push(format!("{:.1}us CPU/RPC", cost.cpu_s * 1e6 / requests as f64));
            }
        }
        blocks.push(Block::phrases("cost   ", words, "  ").painted(Style::dim));
    }
    // The command of a served cluster has neither its clients nor the faults of its control port.
    let is_repro = result.verdict() != Verdict::Pass && result.identity.real.is_none() && !result.identity.is_served;
    let word = if is_repro { "repro" } else { "again" };
    blocks.push(Block::command(word, result.command()));
    text::write_blocks(&blocks, style)
}

/// What ran: the build, the scenario, the target, the seed, the timeouts, the hardware and any injected bug.
fn identity(result: &RunResult, style: Style) -> Vec<Block> {
    let build = &result.identity.build;
    let commit = if build.commit.is_empty() { String::new() } else { format!(" ({})", build.commit) };
    let name = format!("  {}  ", result.identity.scenario);
    let mut words = vec![
        format!("simctl {}{commit}{name}target {}", build.version, result.identity.target),
        format!("seed {}", result.identity.seed),
    ];
    words.extend(result.identity.conditions.timers.map(|timers| format!("timeouts {}", timers.word())));
    words.push(format!("hardware {}", result.identity.hardware));
    words.extend(result.identity.plant.as_ref().map(|plant| format!("injected bug {plant}")));

    // Colour codes would count as columns, so the text is wrapped before it is coloured.
    let mut blocks = Vec::new();
    for (index, line) in wrap("", &words, "  ", WIDTH - 2).into_iter().enumerate() {
        let indent = if index > 0 { "  " } else { "" };
        let mut line = line.replacen(&name, &format!("  {}  ", style.bold(&result.identity.scenario)), 1);
        if let Some(plant) = &result.identity.plant {
            line = line.replacen(&format!("injected bug {plant}"), &format!("injected bug {}", style.bad(plant)), 1);
        }
        blocks.push(Block::lines(format!("{indent}{line}").trim_end()));
    }
    blocks
}

/// Each phase with its length. The phases in which a process crashed or a check was violated are marked.
fn phase_line(result: &RunResult, style: Style) -> Block {
    let failure_times = find_failure_times(&result.findings);
    let mut words = Vec::new();
    for window in &result.measurements.windows {
        let has_failure = failure_times.iter().any(|at_ns| (window.start_ns..window.end_ns).contains(at_ns));
        let mark = if has_failure { "✗" } else { "✓" };
        words.push(format!("{mark} {} {}", window.name, seconds(window.end_ns - window.start_ns)));
    }
    if let Some(last) = words.last_mut() {
        let kind = if result.identity.real.is_some() {
            "in all"
        } else if result.findings.was_interrupted {
            "simulated"
        } else {
            "simulated, with the final checks"
        };
        *last += &format!("   {} {kind}", seconds(result.measurements.counters.virtual_ns));
    }
    // Colour codes would count as columns, so the text is wrapped before it is painted.
    let text = phrases("  ", &words, " │ ");
    Block::lines(text.replace('✓', &style.good("✓")).replace('✗', &style.bad("✗")).trim_end())
}

/// The times of each crash and of the first violation of each violated guarantee.
fn find_failure_times(findings: &RunFindings) -> Vec<u64> {
    let violations = checks::violations(&findings.checks);
    let steps = violations.filter_map(|(_, violation)| violation.story.iter().find(|step| step.first_wrong));
    steps.map(|step| step.at_ns).chain(findings.crashes.iter().map(|crash| crash.at_ns)).collect()
}
