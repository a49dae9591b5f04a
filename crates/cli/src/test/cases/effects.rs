//! Detects a test that cannot pass because nothing shows that the program processed its input records.

use collections::SortedMap;
use local_machine::folder;
use report::ProgramRow;
use scenario::{Life, Scenario};

use crate::program_run::one::TestRun;

/// A log line that repeats less often than this is unlikely to be printed for each input record.
const MIN_REPEATS: usize = 10;
const MAX_LINE_CHARS: usize = 160;

/// Explains why the test cannot pass, if a program consumed records in the run without faults and no effect of them is
/// known. An effect is an output record, a database row, an HTTP call or a log line.
pub fn missing(scenario: &Scenario, calm: &TestRun) -> Option<String> {
    let programs = &scenario.programs;
    let is_lister = |name: &str| programs.iter().any(|it| it.is_listed_by(name));
    if programs.iter().any(|it| it.life == Life::AtEnd && !is_lister(&it.name.value)) {
        return None;
    }

    for program in programs.iter().filter(|it| it.life == Life::Service && !it.is_progress_enough && !it.is_driver) {
        let name = &program.name.value;
        let Some(row) = calm.played.result.findings.programs.iter().find(|row| row.name == *name) else { continue };
        let activity = &row.activity;

        // Declared effects are checked in every run.
        let is_declared = program.copies.is_some() || program.effects.is_some() || program.says.done.is_some();
        let is_own = |topic: &str| activity.writes.iter().any(|it| it.topic == topic);
        let has_inputs = activity.reads.iter().any(|it| it.records > 0 && !is_own(&it.topic));
        if has_inputs && !is_declared && activity.copies.is_none() {
            return Some(format!(
                "no input of {name} is known to have had an effect: set `effects`, `copies`, `says.done` or \
                 `progress_only = true` in [program.{name}]. {}",
                sample_advice(calm, row, " ")
            ));
        }
    }
    None
}

/// Advises giving a sample record, because effects are usually missing when the program rejects the generated records.
pub(crate) fn sample_advice(run: &TestRun, program: &ProgramRow, separator: &str) -> String {
    let advice = "If it rejects the generated records, put a sample record into the load's `value`.";
    let file = run.folder.as_ref().zip(program.hosts.first()).map(|(run, host)| run.join(format!("{host}.log")));
    let log = file.and_then(|file| folder::read(&file).ok()).unwrap_or_default();
    match most_repeated(&log) {
        Some((line, times)) => format!("It printed {times} lines like `{line}`.{separator}{advice}"),
        None => advice.to_owned(),
    }
}

/// The most frequent line of a log, and its count. Digits and the indented frames of stack traces are ignored. The last
/// line wins a tie, because the last line of a stack trace names the cause.
fn most_repeated(log: &str) -> Option<(String, usize)> {
    let mut counts: SortedMap<String, usize> = SortedMap::new();
    let mut best = None;
    let mut most = MIN_REPEATS;
    for line in log.lines().filter(|line| line.starts_with(|first: char| !first.is_whitespace())) {
        let count = counts.entry(line.replace(|it: char| it.is_ascii_digit(), "")).or_default();
        *count += 1;
        if *count >= most {
            most = *count;
            best = Some(line);
        }
    }
    Some((best?.chars().filter(|it| !it.is_control()).take(MAX_LINE_CHARS).collect(), most))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_repeated_line_of_a_stack_trace_is_its_cause() {
        let log = |times| String::from_iter((0..times).map(|id| format!("Traceback\n  at a\n  at a\nbad id {id}\n")));
        assert_eq!(most_repeated(&log(12)), Some(("bad id 11".to_owned(), 12)));
        assert_eq!(most_repeated(&log(9)), None);
    }
}
