//! Reports which fault cases were tried and what they found: on the terminal, in `cases.json` and in `junit.xml`.

use std::io;

use collections::{SortedMap, SortedSet, StableSort};
use explain::diagnosis::Diagnosis;
use local_machine::exit::INTERRUPTED;
use local_machine::{folder, interrupt};
use program_cases::CORE;
use report::document::{Block, Document, Priority};
use report::screen::{add_failure, begin_document};
use report::{Style, Verdict, columns, command_options, command_places, shell_word};
use scenario::{Case, Incident, Life, RequestFault};
use seed_search::program_findings::ProgramViolation;
use seed_search::sweep::export::junit_with_skipped;
use seed_search::sweep::record::Record;
use seed_search::sweep::totals::verdict_line;
use seed_search::sweep::verdict::SweepVerdict;
use serde_json::json;
use wording::counted;

use super::calm::Calm;
use super::queue::{Entry, Outcome, Queue, Run};
use super::{description, observations};
use crate::arguments::test::TestArguments;
use crate::program_run::one::INPUTS_FILE;
use crate::shared::clocks::describe_clocks;
use crate::shared::named_brokers;
use crate::shared::terminal::Terminal;

/// A violated rule, with the first run that violated it.
struct Finding<'a> {
    run: &'a Run,
    violation: &'a ProgramViolation,
    /// The cases that violated the rule in a run of their own.
    alone: Vec<String>,
    /// The suspected cases that were not repeated alone.
    with_others: Vec<String>,
}

impl Finding<'_> {
    /// Whether the violation fails the test. A stall that no single case reproduces may be caused by a busy machine,
    /// whereas a lost record or a crash is always real.
    fn is_certain(&self) -> bool {
        !self.alone.is_empty() || !self.with_others.is_empty() || self.violation.check != "stalled"
    }

    fn diagnosis(&self) -> Option<&Diagnosis> {
        let diagnosis = self.run.record.line.as_ref()?.diagnosis.as_ref()?;
        (self.is_certain() && diagnosis.check == self.violation.check).then_some(diagnosis)
    }

    fn why(&self) -> String {
        format!("{}: {}", self.violation.check, self.violation.claim)
    }

    /// Names the cases that violated the rule.
    fn cases(&self) -> String {
        match (&self.alone[..], &self.with_others[..]) {
            ([], []) => "seen in a run with several cases, but not when the likeliest case ran alone".to_owned(),
            ([], others) => format!("suspected, but not rerun alone: {}", others.join(", ")),
            (alone, []) => alone.join(", "),
            (alone, others) => format!("{}; {} more suspected, but not rerun alone", alone.join(", "), others.len()),
        }
    }
}

const fn word(entry: &Entry) -> &'static str {
    match entry.outcome {
        Outcome::Failed => "FAIL",
        Outcome::Unconfirmed => "fail?",
        Outcome::NoVerdict => "no verdict",
        Outcome::Passed if entry.has_allowed_violation => "allowed",
        Outcome::Passed => "pass",
        Outcome::NoEffect => "no effect",
        Outcome::NotTried => "-",
    }
}

/// The run of a case that has not passed.
fn failing_run<'a>(queue: &'a Queue, entry: &Entry) -> Option<&'a Run> {
    match entry.outcome {
        Outcome::Failed | Outcome::Unconfirmed | Outcome::NoVerdict => queue.run_of(entry),
        Outcome::Passed | Outcome::NoEffect | Outcome::NotTried => None,
    }
}

pub fn line(queue: &Queue, entry: &Entry) -> String {
    let why = failing_run(queue, entry).map(|run| run.record.why.as_str());
    let why = why.or(queue.why_without_effect(entry)).unwrap_or_default();
    format!("  {:<10} {:<24} {why}", word(entry), entry.name()).trim_end().to_owned()
}

/// Prints the result of the test, writes its files, and returns the exit code.
pub fn conclude(arguments: &TestArguments, calm: &Calm, queue: &Queue, terminal: &mut Terminal) -> io::Result<u8> {
    let findings = findings(queue);
    let verdict = decide_verdict(arguments, calm, queue, &findings);
    let code = if interrupt::is_requested() { INTERRUPTED } else { verdict.exit_code() };
    write_files(arguments, calm, queue, &findings, code)?;

    let report = |style| full_report(arguments, calm, queue, code, style);
    folder::save(&arguments.out.join("cases.txt"), report(Style::default()).as_bytes())?;

    let style = terminal.style(false);
    let mut document = document(arguments, calm, queue, verdict, code, style);
    document.add(Block::lines(report(style)).only_in_report());
    terminal.show(&document, arguments.verbose);
    Ok(code)
}

/// The test passes only if nothing was found, at least one case passed, and no requested case is left open.
fn decide_verdict(arguments: &TestArguments, calm: &Calm, queue: &Queue, findings: &[Finding<'_>]) -> Verdict {
    if findings.iter().any(Finding::is_certain) {
        return Verdict::Safety;
    }
    let lacks_requested_case = !arguments.cases.is_empty() && queue.count(Outcome::NotTried) > 0;
    let has_gap = lacks_requested_case || queue.count(Outcome::NoVerdict) > 0 || calm.missing_effect.is_some();
    if findings.is_empty() && !has_gap && queue.count(Outcome::Passed) > 0 {
        Verdict::Pass
    } else {
        Verdict::Inconclusive
    }
}

/// For example `12 cases in 4 runs: 11 passed, 1 failed`.
fn totals(queue: &Queue, code: u8) -> String {
    let allowed = queue.entries.iter().filter(|it| it.outcome == Outcome::Passed && it.has_allowed_violation).count();
    let is_stopped = code == INTERRUPTED || queue.has_found_enough();
    let not_tried = if is_stopped { "not tried" } else { "not tried (--budget, --jobs)" };
    let mut sums = Vec::new();
    for (number, what) in [
        (queue.count(Outcome::Passed) - allowed, "passed"),
        (allowed, "with an allowed violation"),
        (queue.count(Outcome::Failed) + queue.count(Outcome::Unconfirmed), "failed"),
        (queue.count(Outcome::NoVerdict), "without a verdict"),
        (queue.count(Outcome::NoEffect), "without an effect"),
        (queue.count(Outcome::NotTried), not_tried),
    ] {
        if number > 0 || sums.is_empty() {
            sums.push(format!("{number} {what}"));
        }
    }
    let noun = if queue.entries.iter().all(|entry| entry.is_core) { "core case" } else { "case" };
    let cases = counted(queue.entries.len(), noun);
    format!("{cases} in {}: {}{}", counted(queue.runs.len(), "run"), sums.join(", "), core_gap(queue))
}

/// A suffix for the verdict line that counts the core cases that were not tried. Empty if all were tried.
fn core_gap(queue: &Queue) -> String {
    let core = || queue.entries.iter().filter(|entry| entry.is_core);
    match core().filter(|entry| entry.outcome == Outcome::NotTried).count() {
        0 => String::new(),
        missing => format!("; {missing} of {} left out", counted(core().count(), "core case")),
    }
}

/// The files of a run, and the command that repeats it.
fn links(arguments: &TestArguments, calm: &Calm, run: &Run) -> [(&'static str, String); 3] {
    let name = folder::run_name(arguments.seed, None, &named_brokers::sets_of(&calm.scenario), None);
    let folder = arguments.out.join(&run.name).join(name);
    let inputs = format!("; {INPUTS_FILE} lists the affected inputs");
    let inputs = if folder.join(INPUTS_FILE).exists() { &inputs } else { "" };
    let folder = folder.display();
    [
        ("output", format!("{folder}/*.log{inputs}")),
        ("page", format!("{folder}/report.html")),
        ("repro", run.record.command.clone()),
    ]
}

/// The command that tries all cases again.
fn command(arguments: &TestArguments, calm: &Calm) -> String {
    let file = shell_word(&calm.file.display().to_string());
    let commands = command_places(&calm.scenario).unwrap_or_default();
    format!("simctl test {file}{}{}{commands}", command_options(&arguments.sets, None), arguments.repeated_options())
}

/// The verdict, the first violation, and what was not checked.
fn document(
    arguments: &TestArguments,
    calm: &Calm,
    queue: &Queue,
    verdict: Verdict,
    code: u8,
    style: Style,
) -> Document {
    // Cases that passed before Ctrl-C do not make the test pass.
    let verdict = if code == INTERRUPTED { verdict.max(Verdict::Inconclusive) } else { verdict };
    let subject = format!("{} describes the program", calm.file.display());
    let mut document = begin_document(verdict, &totals(queue, code), &subject, style);
    document.exit_code = code;
    document.more = Some(format!("{} lists the cases", arguments.out.join("cases.txt").display()));

    let findings = findings(queue);
    for (index, find) in findings.iter().enumerate() {
        match find.diagnosis() {
            Some(diagnosis) if index == 0 => {
                add_failure(&mut document, &diagnosis.for_screen());
                document.add(Block::finding(Priority::Decisive, "cases", &find.cases()));
            }
            _ => {
                let text = format!("{} ({})", find.why(), find.cases());
                document.add(Block::finding(Priority::Cause, "failure", &text).counted_as("failure"));
            }
        }
    }

    let mut first_run = findings.first().map(|find| find.run);
    for entry in queue.entries.iter().filter(|entry| entry.outcome == Outcome::NoVerdict) {
        let Some(run) = queue.run_of(entry) else { continue };
        let priority = if first_run.is_none() { Priority::Cause } else { Priority::Detail };
        let text = format!("{} has no verdict: {}", entry.name(), run.record.why);
        document.add(Block::finding(priority, "case", &text).counted_as("case"));
        first_run.get_or_insert(run);
    }
    for gap in describe_cases_without_effect(queue) {
        document.add(Block::finding(Priority::Caveat, "case", &gap).counted_as("case"));
    }
    for sentence in description::sentences(calm.program(), &calm.activity).lines() {
        document.add(Block::finding(Priority::Detail, "observed", sentence));
    }
    if verdict == Verdict::Pass {
        document.add(Block::finding(Priority::Answer, "checked", &checked_items(calm)));
    }
    if let Some(broker) = calm.scenario.traced_broker() {
        document.add(Block::finding(Priority::Decisive, "broker", &format!("{broker}, checked from outside")));
    }
    document.add(Block::finding(Priority::Decisive, "clock", &clocks(calm, queue)));
    for note in notes(calm, queue) {
        let prevents_pass = calm.missing_effect.as_ref() == Some(&note);
        let priority = if prevents_pass { Priority::Caveat } else { Priority::Answer };
        document.add(Block::finding(priority, "note", &note).counted_as("note"));
    }
    for warning in observations::warnings(&queue.runs, calm_warnings(calm).collect()) {
        document.add(Block::warning(Priority::Detail, &warning));
    }

    document.add(Block::gap());
    match first_run {
        Some(run) => document.add_all(links(arguments, calm, run).map(|(label, text)| Block::command(label, text))),
        None => document.add(Block::command("next", command(arguments, calm))),
    }
    document
}

/// The table of cases, every violation, and the verdict as the last line.
fn full_report(arguments: &TestArguments, calm: &Calm, queue: &Queue, code: u8, style: Style) -> String {
    let out = &arguments.out;
    let mut lines = table(queue);
    for entry in queue.entries.iter().filter(|entry| entry.outcome == Outcome::NoVerdict) {
        lines.push(line(queue, entry));
        lines.extend(queue.run_of(entry).map(|run| format!("repro  {}\n", run.record.command)));
    }
    for find @ Finding { run, .. } in &findings(queue) {
        match find.diagnosis() {
            Some(diagnosis) => lines.push(diagnosis.text(style).trim_end().to_owned()),
            None => lines.push(format!("{}   {}", if find.is_certain() { "also" } else { "once" }, find.why())),
        }
        lines.push(format!("cases  {}", find.cases()));
        lines.push(links(arguments, calm, run).map(|(label, text)| format!("{label:<7}{text}\n")).concat());
    }
    lines.push(format!("clock  {}", clocks(calm, queue)));
    lines.extend(describe_cases_without_effect(queue).iter().map(|gap| format!("note   {gap}")));
    lines.extend(notes(calm, queue).iter().map(|note| format!("note   {note}")));
    for warning in observations::warnings(&queue.runs, calm_warnings(calm).collect()) {
        lines.push(format!("note   {warning}"));
    }
    let file = shell_word(&calm.file.display().to_string());
    lines.push(format!("files  {file} describes the program; {} lists the cases", out.join("cases.json").display()));
    lines.push(totals(queue, code));
    let is_partial = code == 0 && queue.count(Outcome::NotTried) > 0;
    let share = format!("   in {} of {}", queue.count(Outcome::Passed), counted(queue.entries.len(), "case"));
    lines.push(verdict_line(code) + if is_partial { &share } else { "" } + &core_gap(queue));
    lines.join("\n") + "\n"
}

/// One entry for each violated rule. A run with a single case is preferred as the example.
fn findings(queue: &Queue) -> Vec<Finding<'_>> {
    let confirmed = queue.entries.iter().filter(|it| it.outcome == Outcome::Failed).filter_map(|it| queue.run_of(it));
    let mut rules = SortedSet::new();
    let mut findings = Vec::new();
    for run in confirmed.chain(&queue.runs) {
        // The violation that has a diagnosis comes first.
        let mut violations: Vec<_> = run.failures().collect();
        violations.stable_sort_by_key(|violation| violation.check != run.record.signature());
        for violation in violations {
            if rules.insert(&violation.rule) {
                let cases = |outcome| queue.violators_of(&violation.rule, outcome).filter(|it| !it.has_passed_alone);
                let alone = cases(Outcome::Failed).map(Entry::name).collect();
                let with_others = cases(Outcome::Unconfirmed).map(Entry::name).collect();
                findings.push(Finding { run, violation, alone, with_others });
            }
        }
    }
    findings
}

/// One sentence for each reason why core cases have tested nothing.
fn describe_cases_without_effect(queue: &Queue) -> Vec<String> {
    let mut by_reason: SortedMap<&str, Vec<String>> = SortedMap::new();
    for entry in queue.entries.iter().filter(|entry| CORE.contains(&entry.case)) {
        if let Some(why) = queue.why_without_effect(entry) {
            by_reason.entry(why).or_default().push(entry.name());
        }
    }
    by_reason.iter().map(|(why, names)| format!("{} had no effect: {why}", names.join(", "))).collect()
}

/// Counts the items that each program check evaluated, so that a pass shows how much it covers.
fn checked_items(calm: &Calm) -> String {
    let own = calm.programs.iter().filter(|row| row.name == calm.program().name.value);
    let held = Vec::from_iter(own.flat_map(|row| &row.held).map(|(check, items)| format!("{check} {items}")));
    format!("items in the run without faults: {}", held.join(", "))
}

fn clocks(calm: &Calm, queue: &Queue) -> String {
    let records = [&calm.record].into_iter().chain(queue.runs.iter().map(|run| &run.record));
    describe_clocks(records).unwrap_or_default()
}

fn calm_warnings(calm: &Calm) -> impl Iterator<Item = &String> {
    calm.programs.iter().flat_map(|program| &program.warnings)
}

/// Observations that did not fail a case, but that the user should know.
fn notes(calm: &Calm, queue: &Queue) -> Vec<String> {
    let calm_run = Run { name: "calm".to_owned(), record: calm.record.clone() };
    let mut lines = observations::allowed_and_counted(&Vec::from_iter([&calm_run].into_iter().chain(&queue.runs)));
    let has_copied_aborted =
        |it: &Entry| it.case == Case::Incident(Incident::AbortedInputs) && it.has_allowed_violation;
    if queue.entries.iter().any(has_copied_aborted) {
        let advice = "the program copied aborted inputs; if its inputs are written in transactions, set \
                      `isolation.level=read_committed`";
        lines.insert(0, advice.to_owned());
    }
    let restarted: Vec<String> = queue.entries.iter().filter(|it| it.was_restarted).map(Entry::name).collect();
    if !restarted.is_empty() {
        lines.push(format!("the program hung until it was restarted, after {}", restarted.join(", ")));
    }
    let mut crashed = Vec::new();
    for Run { name, record } in &queue.runs {
        if record.verdict == SweepVerdict::Pass && record.line.as_ref().is_some_and(|it| it.program_crashes.is_some()) {
            crashed.push(name.as_str());
        }
    }
    if !crashed.is_empty() {
        let runs = crashed.join(", ");
        lines.push(format!("the program exited with an error, but violated no invariant, in the runs {runs}"));
    }
    lines.extend(calm_warnings(calm).map(|warning| format!("in the run without faults: {warning}")));
    lines.extend_from_slice(&queue.notes);
    for allowed in &calm.scenario.expect.allow {
        let result = if Case::read(&allowed.what).is_ok() { "runs only with --case" } else { "cannot fail a case" };
        lines.push(format!("`{}` is listed in `allow`, so it {result}", allowed.what));
    }
    match &calm.missing_effect {
        Some(why) => lines.insert(0, why.clone()),
        None => lines.extend(not_checked(calm).map(|what| format!("not checked: {what}"))),
    }
    lines
}

/// The main guarantee that the test could not check, because the scenario does not describe the program's effects.
fn not_checked(calm: &Calm) -> Option<&'static str> {
    let program = calm.program();
    let has_check =
        calm.scenario.programs.iter().any(|it| it.life == Life::AtEnd && !program.is_listed_by(&it.name.value));
    let has_accepted =
        calm.scenario.programs.iter().any(|it| it.says.accepted.is_some() && calm.activity.reads.is_empty());
    if has_check || has_accepted || program.says.done.is_some() || program.says.accepted.is_some() {
        None
    } else if program.copies.is_some() || program.externals().next().is_some() {
        program.filters.then_some(
            "whether inputs are lost. `filters = true` is set when an input has no output even without faults. \
             If the program is not meant to drop inputs, set `filters = false`",
        )
    } else if calm.activity.reads.is_empty() {
        Some("whether the program stores every record that it accepts; set `inputs` or `says` to check that")
    } else {
        Some("whether the program processes every record that it reads; use `effects`, `copies`, `says` or --verify")
    }
}

/// The row name of a request case in the table: the API, and the program's state when it sends the request.
fn request(entry: &Entry) -> Option<String> {
    let Case::Request { api, state, .. } = entry.case else { return None };
    let program = entry.program.as_ref().map(|name| format!("{name} ")).unwrap_or_default();
    Some(format!("{program}{api}{}", state.suffix().replace('-', " ")))
}

/// A line for each incident case that was tried, followed by a table with a row for each request and a column for each
/// fault.
fn table(queue: &Queue) -> Vec<String> {
    let mut lines = vec![String::new()];
    let tried = || queue.entries.iter().filter(|entry| entry.outcome != Outcome::NotTried);
    for entry in tried() {
        if let Case::Incident(incident) = entry.case {
            let about = queue.why_without_effect(entry).unwrap_or(program_cases::about(incident));
            lines.push(format!("  {:<10} {:<32} {about}", word(entry), entry.name()));
        }
    }

    let requests: SortedSet<String> = tried().filter_map(request).collect();
    let row = |request: &str, cells: [&str; 5], errors: &str| {
        vec![format!("  {request}"), cells.map(|cell| columns::pad(cell, 12)).concat() + errors]
    };
    let mut rows = vec![row("", RequestFault::WITHOUT_ERROR.map(RequestFault::word), "errors tried")];
    for name in &requests {
        let mut cells = [""; 5];
        let mut errors = Vec::new();
        for entry in queue.entries.iter().filter(|entry| request(entry).as_ref() == Some(name)) {
            let Case::Request { fault, .. } = entry.case else { continue };
            match RequestFault::WITHOUT_ERROR.iter().position(|it| *it == fault) {
                Some(column) => cells[column] = word(entry),
                None => errors.push(entry.outcome),
            }
        }
        let tried = errors.iter().filter(|it| !matches!(it, Outcome::NotTried | Outcome::NoEffect)).count();
        let errors = match errors.iter().filter(|it| matches!(it, Outcome::Failed | Outcome::Unconfirmed)).count() {
            _ if errors.is_empty() => String::new(),
            0 => format!("{tried} of {}", errors.len()),
            failed => format!("{tried} of {}, {failed} FAIL", errors.len()),
        };
        rows.push(row(name, cells, &errors));
    }

    if !requests.is_empty() {
        lines.push(String::new());
        lines.extend(columns::align(&rows, "  ", 0..0));
    }
    lines.push(String::new());
    lines
}

/// Writes `junit.xml` and `cases.json`.
fn write_files(
    arguments: &TestArguments,
    calm: &Calm,
    queue: &Queue,
    findings: &[Finding<'_>],
    code: u8,
) -> io::Result<()> {
    let passed = Record { wall_ms: None, line: None, ..calm.record.clone() };
    let mut tests = vec![("calm".to_owned(), &calm.record)];
    let mut cases = Vec::new();
    let mut skipped = Vec::new();
    for entry in &queue.entries {
        let bad = failing_run(queue, entry);
        if bad.is_some() || entry.outcome == Outcome::Passed {
            tests.push((entry.name(), bad.map_or(&passed, |run| &run.record)));
        } else if entry.is_core && entry.outcome == Outcome::NotTried {
            skipped.push((entry.name(), "this core case was not tried"));
        } else if entry.is_core {
            skipped.push((entry.name(), queue.why_without_effect(entry).unwrap_or("this core case had no effect")));
        }
        cases.push(json!({
            "name": entry.name(),
            "request": request(entry),
            "fault": if let Case::Request { fault, .. } = entry.case { Some(fault.word()) } else { None },
            "outcome": entry.outcome,
            "core": entry.is_core,
            "allowed_violation": entry.has_allowed_violation,
            "check": bad.filter(|run| run.violated_rule().is_some()).map(|run| run.record.signature()),
            "why": bad.map_or(queue.why_without_effect(entry).unwrap_or_default(), |run| &run.record.why),
            "run": queue.run_of(entry).map(|run| &run.name),
        }));
    }

    for find in findings.iter().filter(|find| find.alone.is_empty() && find.with_others.is_empty()) {
        tests.push((find.run.name.clone(), &find.run.record));
    }
    let gaps = match code {
        INTERRUPTED => vec!["interrupted".to_owned()],
        _ if tests.len() == 1 => vec!["no case was tried".to_owned()],
        _ => Vec::from_iter(calm.missing_effect.clone()),
    };
    let junit = junit_with_skipped(&calm.program().name.value, tests, &skipped, &gaps, &command(arguments, calm));
    folder::save(&arguments.out.join("junit.xml"), &junit)?;
    let verdict = if code == INTERRUPTED { SweepVerdict::Inconclusive } else { SweepVerdict::of_code(code) };
    let all = json!({ "verdict": verdict, "cases": cases });
    folder::save(&arguments.out.join("cases.json"), format!("{all:#}\n").as_bytes())
}
