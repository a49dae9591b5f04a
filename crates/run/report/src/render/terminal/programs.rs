//! Reports on the user's programs under test: their violations with evidence and a fix, and what was checked.

use wording::counted;

use crate::document::Block;
use crate::render::headline::Headline;
use crate::render::terminal::page::{printed, seconds, story_time, warning_list};
use crate::render::terminal::{checks, metrics};
use crate::result::decided::RunResult;
use crate::result::programs::{Activity, Commits, GroupProtocol, ProgramRow};
use crate::result::rows::{CheckOutcome, ViolationRow};
use crate::text::format::{count, duration};
use crate::text::layout::first_phrases;
use crate::text::style::Style;

/// How many faults, and how many topics or groups of a program, are named.
const MAX_NAMED_ITEMS: usize = 4;

/// The violations and the activity of the programs. The verdict line above already describes the first
/// violation, so only the evidence of that violation is given.
pub(super) fn findings(result: &RunResult, style: Style) -> Vec<Block> {
    let first = if result.blames_program() { result.findings.violation() } else { None };
    let mut blocks = first.map(|(_, violation)| evidence(violation, true)).unwrap_or_default();
    for (check, violation) in checks::violations(&result.findings.checks).filter(|(check, _)| check.is_of_programs()) {
        if first.is_none_or(|(first_check, _)| first_check.slug != check.slug) {
            blocks.push(Block::gap());
            let label = if violation.allowed { "allowed  " } else { "also   " };
            blocks.push(Block::paragraph(label, &format!("{}: {}", check.slug, violation.claim)));
            if style.verbose || !violation.allowed {
                blocks.extend(evidence(violation, style.verbose));
            }
        }
    }

    for program in &result.findings.programs {
        blocks.push(Block::gap());
        blocks.extend(describe_program(program));
        blocks.extend(warning_list("  warning  ", &program.warnings, style));
        blocks.extend(warning_list("  unjudged ", &program.unjudged, style));
    }
    if let Some(clock) = &result.notes.clock {
        blocks.push(Block::paragraph("  clock    ", &clock.to_string()));
    }
    if !result.findings.programs.is_empty() {
        for user in &result.measurements.counters.users {
            blocks.push(Block::paragraph("  warning  ", &user.to_string()));
        }
    }
    blocks
}

fn evidence(violation: &ViolationRow, with_timeline: bool) -> Vec<Block> {
    let width = violation.story.iter().map(|line| line.host.len()).max().unwrap_or(0);
    let mut blocks = Vec::new();
    if with_timeline {
        for line in &violation.story {
            let head = format!("  {:>9}  {:<width$}  ", story_time(line.at_ns), line.host);
            blocks.push(Block::paragraph(&head, &line.text));
        }
    }
    for (label, text) in &violation.evidence {
        blocks.push(Block::words(&format!("  {:>9}  ", printed(label)), text).painted(Style::bold));
    }
    blocks
}

pub(super) fn describe_program(program: &ProgramRow) -> Vec<Block> {
    let mut what = vec![counted(program.hosts.len(), "instance"), counted(program.activity.requests, "request")];
    what.extend(describe_activity(&program.activity));
    let head = format!("  {:<8} ", program.name.escape_debug().to_string());
    let mut blocks = vec![Block::paragraph(&head, &what.join("; "))];
    let tested_cases: Vec<String> =
        program.cases.iter().filter(|it| it.end.had_effect()).map(|it| it.name.clone()).collect();
    if !tested_cases.is_empty() {
        blocks.push(Block::phrases("  cases    ", tested_cases, " · "));
    }
    for (head, numbers) in [("  held     ", &program.held), ("  counted  ", &program.counts)] {
        let words: Vec<String> = numbers.iter().map(|(what, number)| format!("{what} {}", count(*number))).collect();
        if !words.is_empty() {
            blocks.push(Block::phrases(head, words, " · "));
        }
    }
    blocks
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

/// The injected faults and the key metrics of the cluster, each in a line or two.
pub(super) fn faults_and_cluster(result: &RunResult, headline: &Headline) -> Vec<Block> {
    let faults = &result.measurements.measured.faults;
    let mut words: Vec<String> = Vec::new();
    for span in faults.iter().take(MAX_NAMED_ITEMS).map(|row| &row.span) {
        let remark = if span.hits == 0 { " (no effect)" } else { "" };
        words.push(format!("{} {}{remark}", seconds(span.start_ns), span.describe()));
    }
    if faults.len() > MAX_NAMED_ITEMS {
        words.push(format!("{} more (-v)", faults.len() - MAX_NAMED_ITEMS));
    }
    let text = if faults.is_empty() { "none".to_owned() } else { words.join(" · ") };
    vec![Block::paragraph("  faults   ", &text), cluster(result, headline)]
}

pub(super) fn cluster(result: &RunResult, headline: &Headline) -> Block {
    let cluster_checks = result.findings.checks.iter().filter(|check| !check.is_of_programs());
    let held = cluster_checks.filter(|check| matches!(check.outcome, CheckOutcome::Held { .. })).count();
    let mut words = vec![format!("{} held", counted(held, "check"))];
    words.extend(metrics::names_and_values(headline));
    Block::phrases("  cluster  ", words, " · ")
}
