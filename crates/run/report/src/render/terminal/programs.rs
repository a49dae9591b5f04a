//! Reports on the user's programs under test: their violations with evidence and a fix, and what was checked.

use wording::counted;

use crate::render::headline::Headline;
use crate::render::terminal::page::{printed, seconds, story_time, write_paragraph, write_warnings};
use crate::render::terminal::{checks, metrics};
use crate::result::decided::RunResult;
use crate::result::programs::{Activity, Commits, GroupProtocol, ProgramRow};
use crate::result::rows::{CheckOutcome, ViolationRow};
use crate::text::format::{count, duration};
use crate::text::layout::{first_phrases, paragraph, phrases, push};
use crate::text::style::Style;

/// How many faults, and how many topics or groups of a program, are named.
const MAX_NAMED_ITEMS: usize = 4;

/// Writes the violations and the activity of the programs. The verdict line above already describes the first
/// violation, so only the evidence of that violation is written.
pub(super) fn write_findings(out: &mut String, result: &RunResult, style: Style) {
    let first = if result.blames_program() { result.findings.violation() } else { None };
    if let Some((_, violation)) = first {
        write_evidence(out, violation, true, style);
    }
    for (check, violation) in checks::violations(&result.findings.checks).filter(|(check, _)| check.is_of_programs()) {
        if first.is_none_or(|(first_check, _)| first_check.slug != check.slug) {
            out.push('\n');
            let label = if violation.allowed { "allowed  " } else { "also   " };
            write_paragraph(out, label, &format!("{}: {}", check.slug, violation.claim));
            if style.verbose || !violation.allowed {
                write_evidence(out, violation, style.verbose, style);
            }
        }
    }

    for program in &result.findings.programs {
        out.push('\n');
        write_program(out, program);
        write_warnings(out, "  warning  ", &program.warnings, style);
        write_warnings(out, "  unjudged ", &program.unjudged, style);
    }
    if let Some(clock) = &result.notes.clock {
        write_paragraph(out, "  clock    ", &clock.to_string());
    }
    if !result.findings.programs.is_empty() {
        for user in &result.measurements.counters.users {
            write_paragraph(out, "  warning  ", &user.to_string());
        }
    }
}

fn write_evidence(out: &mut String, violation: &ViolationRow, with_timeline: bool, style: Style) {
    let width = violation.story.iter().map(|line| line.host.len()).max().unwrap_or(0);
    if with_timeline {
        for line in &violation.story {
            write_paragraph(out, &format!("  {:>9}  {:<width$}  ", story_time(line.at_ns), line.host), &line.text);
        }
    }
    for (label, text) in &violation.evidence {
        let label = printed(label);
        push(out, &style.bold(&paragraph(&format!("  {label:>9}  "), text)));
    }
}

pub(super) fn write_program(out: &mut String, program: &ProgramRow) {
    let mut what = vec![counted(program.hosts.len(), "instance"), counted(program.activity.requests, "request")];
    what.extend(describe_activity(&program.activity));
    write_paragraph(out, &format!("  {:<8} ", program.name.escape_debug().to_string()), &what.join("; "));
    let tested_cases: Vec<String> =
        program.cases.iter().filter(|it| it.end.had_effect()).map(|it| it.name.clone()).collect();
    if !tested_cases.is_empty() {
        push(out, &phrases("  cases    ", &tested_cases, " · "));
    }
    for (head, numbers) in [("  held     ", &program.held), ("  counted  ", &program.counts)] {
        let words: Vec<String> = numbers.iter().map(|(what, number)| format!("{what} {}", count(*number))).collect();
        if !words.is_empty() {
            push(out, &phrases(head, &words, " · "));
        }
    }
}

/// Describes what a program consumed and produced, and which groups it used.
fn describe_activity(activity: &Activity) -> Vec<String> {
    let reads = activity.reads.iter().map(|it| format!("read {} from {}", counted(it.records, "record"), it.topic));
    let groups = activity.groups.iter().map(|group| {
        let session = format!("session {}", duration(group.session_ms * 1_000_000));
        let members = if group.protocol == GroupProtocol::Manual { "no members" } else { &session };
        let commits = match group.commits {
            Commits::Never => ", no commits",
            Commits::Directly | Commits::Acknowledgements => "",
            Commits::InTransactions => ", commits in transactions",
        };
        let kind = if group.protocol == GroupProtocol::Share { "share group" } else { "group" };
        format!("{kind} {} ({members}{commits})", group.name.escape_debug())
    });
    let writes = activity.writes.iter().map(|it| {
        let how = match (it.is_transactional, it.is_idempotent, it.acks) {
            (true, ..) => "in transactions".to_owned(),
            (_, true, _) => "idempotent".to_owned(),
            (.., -1) => "acks=all".to_owned(),
            (.., acks) => format!("acks={acks}"),
        };
        format!("sent {} to {} ({how})", counted(it.records, "record"), it.topic)
    });
    [
        first_phrases(reads, MAX_NAMED_ITEMS),
        first_phrases(groups, MAX_NAMED_ITEMS),
        first_phrases(writes, MAX_NAMED_ITEMS),
    ]
    .concat()
}

/// Writes the injected faults and the key metrics of the cluster, each in a line or two.
pub(super) fn write_faults_and_cluster(out: &mut String, result: &RunResult, headline: &Headline) {
    let faults = &result.measurements.measured.faults;
    let mut words: Vec<String> = Vec::new();
    for span in faults.iter().take(MAX_NAMED_ITEMS).map(|row| &row.span) {
        let remark = if span.hits == 0 { " (no effect)" } else { "" };
        words.push(format!("{} {}{remark}", seconds(span.start_ns), span.describe()));
    }
    if faults.len() > MAX_NAMED_ITEMS {
        words.push(format!("{} more (-v)", faults.len() - MAX_NAMED_ITEMS));
    }
    write_paragraph(out, "  faults   ", &if faults.is_empty() { "none".to_owned() } else { words.join(" · ") });
    write_cluster(out, result, headline);
}

pub(super) fn write_cluster(out: &mut String, result: &RunResult, headline: &Headline) {
    let cluster_checks = result.findings.checks.iter().filter(|check| !check.is_of_programs());
    let held = cluster_checks.filter(|check| matches!(check.outcome, CheckOutcome::Held { .. })).count();
    let mut words = vec![format!("{} held", counted(held, "check"))];
    words.extend(metrics::names_and_values(headline));
    push(out, &phrases("  cluster  ", &words, " · "));
}
