//! The report of a run in a terminal: at most 100 columns wide, with the verdict as its first line and the command that
//! repeats the run as its last.
//!
//! [`summary`] is the same for the same seed. [`closing`] holds what differs (wall time, CPU, memory) and the
//! command.

mod capacity;
mod checks;
mod circumstances;
pub mod findings;
mod judged;
mod notes;
mod page;
mod programs;
mod sparklines;

use std::fmt::Write;

use history::{Seconds, grouped};
use unicode_width::UnicodeWidthStr;

use crate::format::{self, bytes, count, duration, megabytes, rate, words_of, wrap};
use crate::headline::{Headline, KeyFigure};
use crate::measure::{FaultRow, GroupRow, PhaseRow, Rebalance, Totals};
use crate::result::{CheckOutcome, Cost, RunResult, Verdict, ViolationRow};
use checks::Checks;
use page::{WIDTH, micros, push, seconds};

pub use page::{Style, story_time, table};

/// Everything that does not differ from run to run.
pub fn summary(result: &RunResult, style: Style) -> String {
    write(result, None, style, style.verbose)
}

/// Like [`summary`], with this text in place of the first broken promise. `never`: whether a verbose summary lists the
/// probes that were never reached.
pub fn summary_with(result: &RunResult, failure: Option<&str>, style: Style, never: bool) -> String {
    write(result, failure, style, never)
}

/// A failure with its claim, its evidence and its story.
pub fn failure_text(slug: &str, violation: &ViolationRow, style: Style) -> String {
    let mut out = String::new();
    judged::failure(&mut out, slug, violation, style);
    out
}

/// The complete summary for a file, without the probes that were never reached; `result.json` lists them.
pub(super) fn record(result: &RunResult) -> String {
    write(result, None, Style { colour: false, verbose: true }, false)
}

/// `never`: whether to list probes that were never reached.
fn write(result: &RunResult, failure: Option<&str>, style: Style, never: bool) -> String {
    let mut out = String::new();
    let headline = Headline::of(result);
    let checks = Checks { rows: &result.checks, excused: &result.usage.excused };
    judged::verdict(&mut out, result.verdict, &headline.reason, style);
    programs::findings(&mut out, result, style);
    let is_of_cluster = result.verdict == Verdict::Safety && !result.blames_program();
    if !result.usage.programs.is_empty() {
        out.push('\n');
        if !style.verbose && !is_of_cluster {
            judged::slos(&mut out, result, style);
            judged::reached(&mut out, result, style);
            programs::surroundings(&mut out, result, &headline);
            judged::stuck(&mut out, result, style);
            head(&mut out, result, style);
            return out;
        }
    }
    head(&mut out, result, style);
    key_figures(&mut out, &headline.figures, style);
    checks.brief(&mut out, style, style.verbose);
    judged::slos(&mut out, result, style);
    judged::reached(&mut out, result, style);
    notes::warnings(&mut out, &headline.warnings, style);
    out.push('\n');
    circumstances::conditions(&mut out, result, style);
    timeline(&mut out, result, style);
    phases(&mut out, result, style);
    hot_partitions(&mut out, result);
    capacity::ramps(&mut out, result);
    capacity::resources(&mut out, result);
    faults(&mut out, result, style);
    groups(&mut out, result);
    circumstances::outages(&mut out, result, style);
    skipped(&mut out, result, style);
    sparklines::sparklines(&mut out, result);
    if let Some(failure) = failure.filter(|_| !result.blames_program()) {
        out.push('\n');
        out.push_str(failure);
    } else if let Some((check, violation)) = result.violation().filter(|_| !result.blames_program()) {
        out.push('\n');
        judged::failure(&mut out, &check.slug, violation, style);
    }
    out.push('\n');
    judged::crashes(&mut out, result, style);
    judged::core(&mut out, result, style);
    judged::stuck(&mut out, result, style);
    notes::losses(&mut out, result);
    notes::unread(&mut out, result);
    circumstances::acks(&mut out, result);
    judged::bound(&mut out, result, style);
    if style.verbose {
        out.push('\n');
        checks.list(&mut out, style);
        judged::sometimes(&mut out, result, never);
    }
    // A story pushes the first line off the screen.
    if result.verdict != Verdict::Pass {
        judged::verdict(&mut out, result.verdict, &headline.reason, style);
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
        if cost.cpu_s > 0.0 {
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
    let word = if result.verdict == Verdict::Pass { "again " } else { "repro " };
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
    words.extend(result.plant.as_ref().map(|plant| format!("planted {plant}")));
    for (index, line) in wrap("", &words, "  ", WIDTH - 2).into_iter().enumerate() {
        let indent = if index > 0 { "  " } else { "" };
        let mut line = line.replacen(&name, &format!("  {}  ", style.bold(&result.scenario)), 1);
        if let Some(plant) = &result.plant {
            line = line.replacen(&format!("planted {plant}"), &format!("planted {}", style.bad(plant)), 1);
        }
        push(out, &format!("{indent}{line}"));
    }
}

fn key_figures(out: &mut String, figures: &[KeyFigure], style: Style) {
    out.push('\n');
    let width = figures.iter().map(|figure| figure.value.width()).max().unwrap_or(0);
    for figure in figures {
        let value = format!("{:>width$}", figure.value);
        let painted = if figure.is_bad { style.bad(&value) } else { style.bold(&value) };
        for line in wrap(&format!("  {:<10}  {value}  ", figure.name), &words_of(&figure.note), " ", WIDTH) {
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
        let _ = write!(last, "   {} virtual", seconds(result.virtual_ns));
    }
    // Colour codes would count as columns, so the text is wrapped before it is painted.
    for line in wrap("  ", &words, " │ ", WIDTH) {
        let painted =
            if style.colour { line.replace('✓', &style.good("✓")).replace('✗', &style.bad("✗")) } else { line };
        push(out, &painted);
    }
    out.push('\n');
}

/// The times of each crash and of the first wrong step of each broken promise.
fn first_wrong_times(result: &RunResult) -> Vec<u64> {
    let broken = result.checks.iter().filter_map(|check| match &check.outcome {
        CheckOutcome::Violated(violation) => {
            violation.story.iter().find(|line| line.first_wrong).map(|line| line.at_ns)
        }
        _ => None,
    });
    broken.chain(result.crashes.iter().map(|crash| crash.at_ns)).collect()
}

fn phases(out: &mut String, result: &RunResult, style: Style) {
    let rows: Vec<&PhaseRow> =
        result.measured.phases.iter().filter(|row| row.measured && row.latency.samples > 0).collect();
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
    head.extend(has_e2e_p50.then_some("e2e p50"));
    if consumed {
        head.extend(["e2e p99", "lag max"]);
    }
    let body: Vec<Vec<String>> = rows
        .iter()
        .map(|row| {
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
                cells.push(micros(value, latency));
            }
            if style.verbose {
                cells.push(micros(row.service.p99_us, &row.service));
                cells.push(micros(row.schedule_lag.p99_us, &row.schedule_lag));
            }
            cells.extend(has_e2e_p50.then(|| micros(row.e2e.p50_us, &row.e2e)));
            if consumed {
                cells.push(micros(row.e2e.p99_us, &row.e2e));
                cells.push(count(row.lag_max));
            }
            cells
        })
        .collect();
    table(out, &head, &body, if several { 2 } else { 1 });
    let censored: u64 = rows.iter().map(|row| row.latency.censored).sum();
    if censored > 0 {
        push(out, &format!("  {} operations had not ended: they count at their age", grouped(censored.cast_signed())));
    }
    out.push('\n');
}

/// How many hot partitions are shown.
const HOT: usize = 5;

fn hot_partitions(out: &mut String, result: &RunResult) {
    let seconds = Totals::of(result.measured.phases.iter().filter(|row| row.measured)).seconds;
    let share = |part: u64, whole: u64| format!("{:.1} %", 100.0 * part as f64 / whole as f64);
    let hot = result.usage.delivery.partitions.iter().filter(|row| row.is_hot).take(HOT);
    let rows = hot.map(|row| {
        vec![
            row.partition.clone(),
            rate(row.records as f64 / seconds),
            megabytes(row.bytes as f64 / seconds),
            share(row.records, row.topic_records),
            share(1, row.topic_partitions),
            duration(row.p99_us * 1_000),
            row.e2e_p99_us.map_or("-".to_owned(), |micros| duration(micros * 1_000)),
        ]
    });
    let rows: Vec<Vec<String>> = rows.collect();
    if !rows.is_empty() {
        table(out, &["hot partition", "throughput", "MB/s", "share", "if even", "p99", "e2e p99"], &rows, 1);
        out.push('\n');
    }
}

fn faults(out: &mut String, result: &RunResult, style: Style) {
    if result.measured.faults.is_empty() {
        return;
    }
    let stall = |index: usize| result.usage.delivery.faults.get(index)?.no_progress_ns;
    let rows = result.measured.faults.iter().enumerate().map(|(index, row)| fault_cells(row, stall(index)));
    let mut head = vec!["fault", "at", "what", "hits", "outage"];
    head.extend(stall(0).map(|_| "no progress"));
    head.extend(["recovered", "dip", "late records"]);
    table(out, &head, &rows.collect::<Vec<_>>(), 3);
    for row in &result.measured.faults {
        if row.span.what.width() > WHAT_WIDTH {
            for line in wrap(&format!("  {} = ", row.span.label), &words_of(&row.span.what), " ", WIDTH) {
                push(out, &line);
            }
        }
    }
    let unknown = || result.measured.faults.iter().filter_map(|row| Some((row, row.recover_why_not.as_ref()?)));
    if style.verbose || unknown().count() <= UNKNOWN {
        for (row, why) in unknown() {
            let head = format!("  recovered from {}: ", row.span.label);
            wrap(&head, &words_of(why), " ", WIDTH).iter().for_each(|line| push(out, line));
        }
    }
    let idle: Vec<String> =
        result.measured.faults.iter().filter(|row| row.span.hits == 0).map(|row| row.span.label.clone()).collect();
    if !idle.is_empty() {
        for line in wrap("  without effect: ", &idle, ", ", WIDTH) {
            push(out, &line);
        }
    }
    out.push('\n');
}

/// How far each consumer group was behind, and why.
fn groups(out: &mut String, result: &RunResult) {
    if result.measured.groups.is_empty() {
        return;
    }
    let row = |row: &GroupRow| {
        let lengths = row.rebalances.iter().map(Rebalance::length_ns);
        let stall = row.stall().filter(|stall| stall.length_ns > 0);
        vec![
            row.group.clone(),
            count(row.lag_max()),
            count(row.rebalances.len() as u64),
            duration(lengths.clone().max().unwrap_or(0)),
            duration(lengths.sum()),
            duration(stall.map_or(0, |stall| stall.length_ns)),
            stall.map_or("-".to_owned(), |stall| format!("{} at {}", stall.partition, seconds(stall.start_ns))),
        ]
    };
    let rows: Vec<Vec<String>> = result.measured.groups.iter().map(row).collect();
    table(out, &["group", "lag max", "rebalances", "longest", "in all", "no progress", "of"], &rows, 1);
    out.push('\n');
}

/// The faults of a random plan that were left out, counted by reason; with `-v` also one by one.
fn skipped(out: &mut String, result: &RunResult, style: Style) {
    if result.skipped.is_empty() {
        return;
    }
    let count = |reason: &str| result.skipped.iter().filter(|row| row.reason == reason).count();
    let reasons =
        [("budget", "budget"), ("concurrent", "too many at once"), ("nobody", "no host to hit"), ("event", "no event")];
    let words: Vec<String> = reasons
        .iter()
        .map(|(reason, shown)| (count(reason), shown))
        .filter(|(times, _)| *times > 0)
        .map(|(times, shown)| format!("{times} {shown}"))
        .collect();
    push(out, &format!("  left out {} planned faults: {}", result.skipped.len(), words.join(", ")));
    if style.verbose {
        for row in &result.skipped {
            let head = format!("    {:>9}  {} ", story_time(row.at_ns), row.label);
            for line in wrap(&head, &words_of(&format!("{} — {}: {}", row.what, row.reason, row.why)), " ", WIDTH) {
                push(out, &style.dim(&line));
            }
        }
    }
    out.push('\n');
}

const WHAT_WIDTH: usize = 24;

/// For how many faults the summary explains without `-v` why their recovery could not be determined.
const UNKNOWN: usize = 3;

fn fault_cells(row: &FaultRow, no_progress_ns: Option<u64>) -> Vec<String> {
    let what = if row.span.what.width() > WHAT_WIDTH {
        let what = &row.span.what;
        let mut beginnings = what.char_indices().rev().map(|(at, _)| &what[..at]);
        format!("{}…", beginnings.find(|text| text.width() < WHAT_WIDTH).unwrap_or_default())
    } else {
        row.span.what.clone()
    };
    let mut cells = vec![
        row.span.label.clone(),
        seconds(row.span.start_ns),
        what,
        count(row.span.hits),
        duration(row.unavailable_ns),
    ];
    cells.extend(no_progress_ns.map(duration));
    cells.extend([
        match (row.recover_ns, row.recover_after_ns) {
            (Some(nanos), _) => duration(nanos),
            (None, Some(nanos @ 1..)) => format!("> {}", duration(nanos)),
            (None, _) => "-".to_owned(),
        },
        format!("{:.0} %", row.dip_bp as f64 / 100.0),
        grouped(i64::try_from(row.delayed).unwrap_or(i64::MAX)),
    ]);
    cells
}
