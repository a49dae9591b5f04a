//! The report of a run in a terminal: at most 100 columns wide, with the verdict as its first line and the command that
//! repeats the run as its last.
//!
//! [`summary`] is the same for the same seed. [`closing`] holds what differs (wall time, CPU, memory) and the
//! command.

mod applications;
mod benchmark;
mod capacity;
mod checked;
mod checks;
mod circumstances;
mod faults;
pub mod findings;
mod notes;
mod page;
mod programs;
mod queues;
mod racks;
mod responses;
mod sparklines;

use std::fmt::Write;

use history::{Seconds, grouped};
use unicode_width::UnicodeWidthStr;

use crate::measure::lower_bounds::{LowerBounds, is_open, marked};
use crate::measure::{Latency, PhaseRow, Rebalance, Totals};
use crate::render::headline::{Headline, KeyMetric};
use crate::result::{CheckOutcome, Cost, RunResult, ViolationRow};
use crate::text::format::{self, bytes, count, duration, megabytes, rate, words_of, wrap};
use crate::verdict::reason::Verdict;
use checks::Checks;
use page::{WIDTH, micros, push, seconds};

pub use page::{Style, story_time, table};

/// Everything that does not differ from run to run.
pub fn summary(result: &RunResult, style: Style) -> String {
    write(result, None, style, style.verbose)
}

/// Like [`summary`], with this text in place of the first violated guarantee. `never`: whether a verbose summary lists
/// the probes that were never reached.
pub fn summary_with(result: &RunResult, failure: Option<&str>, style: Style, never: bool) -> String {
    write(result, failure, style, never)
}

/// A failure with its claim, its evidence and its failure timeline.
pub fn failure_text(slug: &str, violation: &ViolationRow, style: Style) -> String {
    let mut out = String::new();
    checked::failure(&mut out, slug, violation, style);
    out
}

/// The complete summary for a file, without the probes that were never reached; `result.json` lists them.
pub(crate) fn record(result: &RunResult) -> String {
    write(result, None, Style { colour: false, verbose: true }, false)
}

/// `never`: whether to list probes that were never reached.
fn write(result: &RunResult, failure: Option<&str>, style: Style, never: bool) -> String {
    let mut out = String::new();
    let headline = Headline::of(result);
    let checks = Checks {
        rows: &result.checks,
        excused: &result.excused,
        by_design: &result.by_design,
        not_judged: &result.not_judged,
    };
    checked::verdict(&mut out, result.verdict, &headline.reason, style);
    programs::findings(&mut out, result, style);
    if !result.programs.is_empty() {
        out.push('\n');
        if !style.verbose && !result.blames_cluster() {
            responses::responses(&mut out, result, style, false);
            checked::crashes(&mut out, result, style);
            checked::slos(&mut out, result, style);
            checked::reached(&mut out, result, style);
            notes::warnings(&mut out, &crate::render::headline::warnings::of_idle(result), style);
            programs::surroundings(&mut out, result, &headline);
            checked::stuck(&mut out, result, style);
            head(&mut out, result, style);
            return out;
        }
    }
    head(&mut out, result, style);
    key_metrics(&mut out, &headline.figures, style);
    checks.brief(&mut out, style, style.verbose);
    checked::slos(&mut out, result, style);
    checked::reached(&mut out, result, style);
    notes::warnings(&mut out, &headline.warnings, style);
    out.push('\n');
    benchmark::benchmark(&mut out, result, style);
    circumstances::conditions(&mut out, result, style);
    timeline(&mut out, result, style);
    let bounds = &LowerBounds::of(result);
    phases(&mut out, result, bounds, style);
    hot_partitions(&mut out, result, bounds);
    capacity::ramps(&mut out, result);
    capacity::resources(&mut out, result);
    faults::faults(&mut out, result, bounds, style);
    groups(&mut out, result, bounds);
    queues::queues(&mut out, result, bounds);
    applications::applications(&mut out, result, style);
    racks::racks(&mut out, result);
    responses::responses(&mut out, result, style, true);
    circumstances::outages(&mut out, result, bounds, style);
    faults::skipped(&mut out, result, style);
    sparklines::sparklines(&mut out, result);
    // The failure of a program is at the top.
    if !result.blames_program() {
        if let Some(failure) = failure {
            out.push('\n');
            out.push_str(failure);
        } else if let Some((check, violation)) = result.violation() {
            out.push('\n');
            checked::failure(&mut out, &check.slug, violation, style);
        }
    }
    out.push('\n');
    checked::crashes(&mut out, result, style);
    checked::core(&mut out, result, style);
    checked::stuck(&mut out, result, style);
    notes::losses(&mut out, result);
    notes::loss_events(&mut out, result, style);
    notes::unread(&mut out, result);
    circumstances::acks(&mut out, result);
    checked::bound(&mut out, result, style);
    if style.verbose {
        out.push('\n');
        checks.list(&mut out, style);
        checked::sometimes(&mut out, result, never);
    }
    // A failure timeline pushes the first line off the screen.
    if result.verdict != Verdict::Pass {
        checked::verdict(&mut out, result.verdict, &headline.reason, style);
    }
    // Sections without content leave empty lines.
    while out.contains("\n\n\n") {
        out = out.replace("\n\n\n", "\n\n");
    }
    out
}

/// The last lines: the folder of the report, the cost of the run, and the command that repeats it.
pub fn closing(result: &RunResult, report: Option<&str>, cost: Option<&Cost>, style: Style) -> String {
    let mut out = String::new();
    if let Some(report) = report {
        push(&mut out, &format!("report {report}"));
    }
    if let Some(cost) = cost {
        let virtual_s = Seconds(result.virtual_ns).as_f64();
        let mut words = vec![
            format!("wall {:.1}s", cost.wall_s),
            format!("CPU {:.2}s", cost.cpu_s),
            format!("memory {}", bytes(cost.peak_bytes)),
        ];
        if cost.cpu_s > 0.0 && result.real.is_none() {
            words.push(format!("{:.0} simulated s/CPU-s", virtual_s / cost.cpu_s));
            words.push(format!("{} events/CPU-s", format::count((result.events as f64 / cost.cpu_s) as u64)));
            if result.produce_requests > 0 {
                words.push(format!("{:.0}us CPU/acked Produce", cost.cpu_s * 1e6 / result.produce_requests as f64));
            } else if result.requests > 0 {
                words.push(format!("{:.1}us CPU/RPC", cost.cpu_s * 1e6 / result.requests as f64));
            }
        }
        for line in wrap("cost   ", &words, "  ", WIDTH) {
            push(&mut out, &style.dim(&line));
        }
    }
    let word = if result.verdict == Verdict::Pass || result.real.is_some() { "again " } else { "repro " };
    push(&mut out, &format!("{word} {}", result.command()));
    out
}

fn head(out: &mut String, result: &RunResult, style: Style) {
    let build = &result.build;
    let commit = if build.commit.is_empty() { String::new() } else { format!(" ({})", build.commit) };
    let name = format!("  {}  ", result.scenario);
    let mut words = vec![
        format!("simctl {}{commit}{name}target {}", build.version, result.target),
        format!("seed {}", result.seed),
    ];
    words.extend(result.conditions.timers.as_ref().map(|timers| format!("timeouts {timers}")));
    words.push(format!("hardware {}", result.hardware));
    words.extend(result.plant.as_ref().map(|plant| format!("injected bug {plant}")));
    for (index, line) in wrap("", &words, "  ", WIDTH - 2).into_iter().enumerate() {
        let indent = if index > 0 { "  " } else { "" };
        let mut line = line.replacen(&name, &format!("  {}  ", style.bold(&result.scenario)), 1);
        if let Some(plant) = &result.plant {
            line = line.replacen(&format!("injected bug {plant}"), &format!("injected bug {}", style.bad(plant)), 1);
        }
        push(out, &format!("{indent}{line}"));
    }
}

fn key_metrics(out: &mut String, metrics: &[KeyMetric], style: Style) {
    out.push('\n');
    let width = metrics.iter().map(|metric| metric.value.width()).max().unwrap_or(0);
    for metric in metrics {
        let value = format!("{:>width$}", metric.value);
        let painted = if metric.is_bad { style.bad(&value) } else { style.bold(&value) };
        for line in wrap(&format!("  {:<10}  {value}  ", metric.name), &words_of(&metric.note), " ", WIDTH) {
            push(out, &line.replacen(&format!("  {value}  "), &format!("  {painted}  "), 1));
        }
    }
    out.push('\n');
}

/// The phases, each with its length and a mark that tells whether something went wrong in it.
fn timeline(out: &mut String, result: &RunResult, style: Style) {
    let wrong: Vec<u64> = first_wrong_times(result);
    let mut words: Vec<String> = result
        .windows
        .iter()
        .map(|window| {
            let mark = if wrong.iter().any(|at| (window.start_ns..window.end_ns).contains(at)) { "✗" } else { "✓" };
            format!("{mark} {} {}", window.name, seconds(window.end_ns - window.start_ns))
        })
        .collect();
    if let Some(last) = words.last_mut() {
        let kind = if result.real.is_some() {
            "in all"
        } else if result.was_interrupted {
            "simulated"
        } else {
            "simulated, with the final checks"
        };
        let _ = write!(last, "   {} {kind}", seconds(result.virtual_ns));
    }
    // Colour codes would count as columns, so the text is wrapped before it is painted.
    for line in wrap("  ", &words, " │ ", WIDTH) {
        let painted =
            if style.colour { line.replace('✓', &style.good("✓")).replace('✗', &style.bad("✗")) } else { line };
        push(out, &painted);
    }
    out.push('\n');
}

/// The times of each crash and of the first violation of each violated guarantee.
fn first_wrong_times(result: &RunResult) -> Vec<u64> {
    let broken = result.checks.iter().filter_map(|check| match &check.outcome {
        CheckOutcome::Violated(violation) => {
            violation.story.iter().find(|line| line.first_wrong).map(|line| line.at_ns)
        }
        _ => None,
    });
    broken.chain(result.crashes.iter().map(|crash| crash.at_ns)).collect()
}

fn phases(out: &mut String, result: &RunResult, bounds: &LowerBounds, style: Style) {
    let is_shown = |row: &PhaseRow| row.measured && row.latency.samples > 0;
    let rows: Vec<&PhaseRow> = result.measured.phases.iter().filter(|row| is_shown(row)).collect();
    if rows.is_empty() {
        return;
    }
    let several = rows.iter().any(|row| row.load != rows[0].load);
    let consumed = rows.iter().any(|row| row.e2e.samples > 0);
    // The names of the loads take the room of one column.
    let has_e2e_p50 = consumed && (!several || style.verbose);
    let mut head = vec!["phase"];
    if several {
        head.push("load");
    }
    head.extend(["offered", "throughput", "MB/s", "errors", "p50", "p99", "p99.9", "max"]);
    if style.verbose {
        head.extend(["service p99", "late p99"]);
    }
    if has_e2e_p50 {
        head.push("e2e p50");
    }
    if consumed {
        head.extend(["e2e p99", "lag max"]);
    }
    let percentile = |value: u64, latency: &Latency, from_us| micros(value, latency, is_open(value, from_us));
    let mut body = Vec::new();
    for (row, open) in result.measured.phases.iter().zip(&bounds.phases) {
        if !is_shown(row) {
            continue;
        }
        let mut cells = vec![row.phase.clone()];
        if several {
            cells.push(row.load.clone());
        }
        let seconds = row.seconds();
        let per_second = |number: u64| if seconds > 0.0 { number as f64 / seconds } else { 0.0 };
        cells.push(rate(per_second(row.offered)));
        cells.push(rate(row.throughput()));
        cells.push(megabytes(per_second(row.bytes_within)));
        cells.push(count(row.errors()));
        let latency = &row.latency;
        for value in [latency.p50_us, latency.p99_us, latency.p999_us, latency.max_us] {
            cells.push(percentile(value, latency, open.latency_from_us));
        }
        if style.verbose {
            cells.push(percentile(row.service.p99_us, &row.service, open.latency_from_us));
            cells.push(micros(row.schedule_lag.p99_us, &row.schedule_lag, false));
        }
        if has_e2e_p50 {
            cells.push(percentile(row.e2e.p50_us, &row.e2e, open.e2e_from_us));
        }
        if consumed {
            cells.push(percentile(row.e2e.p99_us, &row.e2e, open.e2e_from_us));
            cells.push(count(row.lag_max));
        }
        body.push(cells);
    }
    table(out, &head, &body, if several { 2 } else { 1 });
    let censored: u64 = rows.iter().map(|row| row.latency.censored).sum();
    if censored > 0 {
        push(out, &format!("  {} operations had not ended: they count at their age", grouped(censored.cast_signed())));
    }
    out.push('\n');
}

/// How many hot partitions are shown.
const HOT: usize = 5;

fn hot_partitions(out: &mut String, result: &RunResult, bounds: &LowerBounds) {
    let seconds = Totals::of(result.measured.phases.iter().filter(|row| row.measured)).seconds;
    let share = |part: u64, whole: u64| format!("{:.1} %", 100.0 * part as f64 / whole as f64);
    let hot = result.delivery.partitions.iter().zip(&bounds.partitions).filter(|(row, _)| row.is_hot).take(HOT);
    let rows = hot.map(|(row, is_bound)| {
        vec![
            row.partition.clone(),
            rate(row.records as f64 / seconds),
            megabytes(row.bytes as f64 / seconds),
            share(row.records, row.topic_records),
            share(1, row.topic_partitions),
            duration(row.p99_us * 1_000),
            row.e2e_p99_us.map_or("-".to_owned(), |micros| marked(micros * 1_000, *is_bound)),
        ]
    });
    let rows: Vec<Vec<String>> = rows.collect();
    if !rows.is_empty() {
        table(out, &["hot partition", "throughput", "MB/s", "share", "if even", "p99", "e2e p99"], &rows, 1);
        out.push('\n');
    }
}

/// How far each consumer group was behind, and why.
fn groups(out: &mut String, result: &RunResult, bounds: &LowerBounds) {
    if result.measured.groups.is_empty() {
        return;
    }
    let mut rows = Vec::new();
    for (row, open) in result.measured.groups.iter().zip(&bounds.groups) {
        let lengths = row.rebalances.iter().map(Rebalance::length_ns);
        let stall = row.stall().filter(|stall| stall.length_ns > 0);
        let readers = result.delivery.readers.iter().zip(&bounds.readers);
        let mut own = readers.filter(|(reader, _)| reader.reader == row.group);
        let e2e = own.clone().map(|(reader, _)| reader.e2e).max_by_key(|e2e| e2e.p99_us).unwrap_or_default();
        rows.push(vec![
            row.group.clone(),
            count(row.lag_max()),
            micros(e2e.p99_us, &e2e, own.any(|(_, is_bound)| *is_bound)),
            count(row.rebalances.len() as u64),
            marked(lengths.clone().max().unwrap_or(0), open.rebalances),
            marked(lengths.sum(), open.rebalances),
            marked(stall.map_or(0, |stall| stall.length_ns), open.no_progress),
            stall.map_or("-".to_owned(), |stall| format!("{} at {}", stall.partition, seconds(stall.start_ns))),
        ]);
    }
    table(out, &["group", "lag max", "e2e p99", "rebalances", "longest", "in all", "no progress", "of"], &rows, 1);
    out.push('\n');
}
