//! Writes the results of a sweep for other programs. `sweep.json` has everything in `sweep.csv` and the causes of
//! failures. `junit.xml` is for continuous integration and has a test case for each seed.

use std::io::{self, Write};
use std::time::Duration;

use collections::SortedMap;
use quick_junit::{NonSuccessKind, Report, TestCase, TestCaseStatus, TestSuite};
use report::markup::legal;
use report::{Build, Fingerprint, Style};
use serde::{Serialize, Serializer};
use serde_json::Value;

use super::record::Record;
use super::summary::Summary;
use super::verdict::SweepVerdict;
use crate::nightly::past_sweeps::NightlySweep;

/// The description of a sweep.
#[derive(Clone, Debug, Serialize)]
pub(super) struct About {
    /// The version of the file's format.
    pub schema_version: u32,
    pub scenario: String,
    /// The command that repeats the sweep.
    pub command: String,
    /// The version of this program.
    pub build: Build,
    /// The program that the nodes ran, unless that was Wavetank's broker.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub broker: Option<String>,
    /// The timeouts: `fast`, `kafka` or `drawn`.
    pub timers: String,
    /// The hardware profile.
    pub hardware: String,
    /// Why this is less than a whole sweep. It cannot pass unless this is empty.
    pub incomplete: Vec<String>,
    /// The values of `--metric`.
    #[serde(skip)]
    pub metrics: Vec<String>,
}

/// A run that did not pass.
#[derive(Serialize)]
struct Failure<'a> {
    seed: u64,
    verdict: SweepVerdict,
    /// Why it did not pass, as text for the user.
    why: &'a str,
    /// The command that repeats the run.
    command: &'a str,
    rule: String,
    fingerprint: Fingerprint,
}

/// A list whose items are made while it is written.
struct Streamed<F>(F);

impl<F: Fn() -> I, I: Iterator<Item = Value>> Serialize for Streamed<F> {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        serializer.collect_seq(self.0())
    }
}

#[derive(Serialize)]
struct WithRuns<R> {
    #[serde(flatten)]
    all: Value,
    runs: R,
}

/// Writes `sweep.json`. `rows` are those of the records.
pub(super) fn write_json<I: Iterator<Item = Value>>(
    about: &About,
    records: &[Record],
    rows: impl Fn() -> I,
    out: &mut dyn Write,
) -> io::Result<()> {
    let mut totals: SortedMap<&str, u64> = SortedMap::new();
    let mut failures = Vec::new();
    for record @ Record { seed, verdict, why, command, .. } in records {
        *totals.entry(verdict.name()).or_default() += 1;
        if let Some(fingerprint) = record.fingerprint() {
            let rule = fingerprint.rule.clone();
            failures.push(Failure { seed: *seed, verdict: *verdict, why, command, rule, fingerprint });
        }
    }
    let mut all = serde_json::to_value(about).expect("plain data");
    all["totals"] = serde_json::to_value(totals).expect("plain data");
    all["failures"] = serde_json::to_value(failures).expect("plain data");
    Summary::of(records, &about.metrics).add_to(&mut all);
    serde_json::to_writer_pretty(&mut *out, &WithRuns { all, runs: Streamed(rows) })?;
    writeln!(out)
}

/// The status of a test case that did not pass, with its reason in one line and at length.
fn not_passed(kind: NonSuccessKind, verdict: &str, message: &str, description: &str) -> TestCaseStatus {
    let mut status = TestCaseStatus::non_success(kind);
    status.set_type(verdict).set_message(legal(message)).set_description(legal(description));
    status
}

/// Makes `junit.xml`, with a case for each named run. `incomplete` says what the runs of `command` lack.
pub fn junit<'a>(
    scenario: &str,
    runs: impl IntoIterator<Item = (String, &'a Record)>,
    incomplete: &[String],
    command: &str,
) -> Vec<u8> {
    to_xml(test_suite(scenario, runs, incomplete, command, None))
}

/// Like [`junit`]. A known failure or a suspect is skipped, and an entry past its last day is a failure.
pub(crate) fn write_junit<'a>(
    scenario: &str,
    runs: impl IntoIterator<Item = (String, &'a Record)>,
    incomplete: &[String],
    command: &str,
    nightly: Option<&NightlySweep<'_>>,
    out: &mut dyn Write,
) -> io::Result<()> {
    write_xml(test_suite(scenario, runs, incomplete, command, nightly), out)
}

/// Like [`junit`], with a skipped test case for each name and reason in `skipped`.
pub fn junit_with_skipped<'a>(
    scenario: &str,
    runs: impl IntoIterator<Item = (String, &'a Record)>,
    skipped: &[(String, &str)],
    incomplete: &[String],
    command: &str,
) -> Vec<u8> {
    let mut suite = test_suite(scenario, runs, incomplete, command, None);
    for (name, reason) in skipped {
        let mut status = TestCaseStatus::skipped();
        status.set_message(legal(reason));
        let mut case = TestCase::new(name.as_str(), status);
        case.set_classname(scenario);
        suite.add_test_case(case);
    }
    to_xml(suite)
}

fn test_suite<'a>(
    scenario: &str,
    runs: impl IntoIterator<Item = (String, &'a Record)>,
    incomplete: &[String],
    command: &str,
    nightly: Option<&NightlySweep<'_>>,
) -> TestSuite {
    let mut suite = TestSuite::new(scenario);
    let mut total = Duration::ZERO;
    let mut add = |name: &str, time: Duration, status: TestCaseStatus, not_checked: &[String]| {
        let mut case = TestCase::new(name, status);
        case.set_classname(scenario).set_time(time);
        if !not_checked.is_empty() {
            case.set_system_out(legal(&format!("not checked: {}", not_checked.join("\nnot checked: "))));
        }
        suite.add_test_case(case);
        total += time;
    };
    for (name, record @ Record { verdict, why, command, wall_ms, line, .. }) in runs {
        let diagnosis = line.as_ref().and_then(|line| line.diagnosis.as_ref());
        let story = diagnosis.map_or(why.clone(), |it| it.text(Style { colour: false, verbose: false }));
        let description = format!("{}\n{command}", story.trim_end());
        let status = if *verdict == SweepVerdict::Pass {
            TestCaseStatus::success()
        } else if let Some(failure) = nightly.and_then(|nightly| nightly.tolerated_failure(record)) {
            let word = failure.status.word();
            let until = failure.entry.map_or(String::new(), |(entry, _)| format!(" until {}", entry.until));
            let message = format!("{}, {word}{until}: {why}", verdict.shown());
            let mut status = TestCaseStatus::skipped();
            status.set_type(word).set_message(legal(&message)).set_description(legal(description.trim()));
            status
        } else {
            // An inconclusive run counts as a failure.
            let kind = match verdict {
                SweepVerdict::Hung | SweepVerdict::Bug | SweepVerdict::Nondeterministic => NonSuccessKind::Error,
                _ => NonSuccessKind::Failure,
            };
            not_passed(kind, verdict.name(), why, description.trim())
        };
        let not_checked = line.as_ref().map_or(&[][..], |line| &line.not_judged);
        add(&name, Duration::from_millis(wall_ms.unwrap_or(0)), status, not_checked);
    }
    if !incomplete.is_empty() {
        let message = incomplete.join("; ");
        let description = format!("{message}\n{command}");
        let status = not_passed(NonSuccessKind::Error, "incomplete", &message, &description);
        add("the whole sweep", Duration::ZERO, status, &[]);
    }
    let expired = nightly.map(NightlySweep::expired).unwrap_or_default().join("; ");
    if !expired.is_empty() {
        let status = not_passed(NonSuccessKind::Failure, "expired", &expired, &expired);
        add("the known alarms", Duration::ZERO, status, &[]);
    }
    suite.set_time(total);
    suite
}

fn to_xml(suite: TestSuite) -> Vec<u8> {
    let mut bytes = Vec::new();
    write_xml(suite, &mut bytes).expect("plain data");
    bytes
}

fn write_xml(suite: TestSuite, out: &mut dyn Write) -> io::Result<()> {
    let mut report = Report::new("simctl");
    report.set_time(suite.time.unwrap_or_default()).add_test_suite(suite);
    report.serialize(out).map_err(io::Error::other)
}

#[cfg(test)]
mod tests {
    use serde_json::Value;

    use super::*;
    use crate::sweep::part::tests::part;
    use crate::sweep::record::title;
    use crate::sweep::row::Columns;

    fn about() -> About {
        let build = Build { version: "1".into(), commit: "c".into(), profile: "release".into() };
        let timers = "fast".into();
        let hardware = "ideal".into();
        About {
            metrics: Vec::new(),
            schema_version: 1,
            scenario: "echo".into(),
            command: "simctl sweep".into(),
            build,
            broker: None,
            timers,
            hardware,
            incomplete: Vec::new(),
        }
    }

    /// A run that passed, one that failed and one that hung.
    fn runs() -> Vec<Record> {
        let mut runs = part(vec![None; 3]).records;
        let ends = [(SweepVerdict::Pass, 1_500), (SweepVerdict::Fail, 250), (SweepVerdict::Hung, 9_000)];
        for (run, (verdict, wall_ms)) in runs.iter_mut().zip(ends) {
            run.verdict = verdict;
            run.wall_ms = Some(wall_ms);
        }
        runs[1].why = "<gone> & \"lost\"\u{1}".to_owned();
        runs[1].command = "simctl run x --set 'a=\"b\"'".to_owned();
        runs
    }

    #[test]
    fn json_has_the_totals_the_failures_and_each_run() {
        let runs = runs();
        let columns = Columns::of(&runs);
        let mut bytes = Vec::new();
        write_json(&about(), &runs, || runs.iter().map(|run| columns.json(&columns.row(run, ""))), &mut bytes).unwrap();
        let json: Value = serde_json::from_slice(&bytes).unwrap();
        assert_eq!(json["totals"], serde_json::json!({ "fail": 1, "hung": 1, "pass": 1 }));
        assert_eq!(json["runs"][0]["wall_ms"], 1_500);
        assert_eq!(json["failures"][0]["seed"], 2);
        assert_eq!(json["failures"][1]["verdict"], "hung");
    }

    #[test]
    fn junit_says_what_a_run_that_passed_has_not_checked() {
        let mut record = runs()[0].clone();
        record.line = Some(crate::run_summary::RunSummary {
            not_judged: vec!["stalled: it left".to_owned()],
            ..Default::default()
        });
        let xml = String::from_utf8(junit("echo", [("seed 1".to_owned(), &record)], &[], "")).unwrap();
        assert!(xml.contains("<system-out>not checked: stalled: it left</system-out>"), "{xml}");
    }

    #[test]
    fn junit_has_a_case_for_each_seed() {
        let runs = runs();
        let cases = runs.iter().map(|run| (title(run.key()), run));
        let xml = String::from_utf8(junit("echo", cases, &[], "")).unwrap();
        insta::assert_snapshot!(xml, @r#"
        <?xml version="1.0" encoding="UTF-8"?>
        <testsuites name="simctl" tests="3" skipped="0" failures="1" errors="1" time="10.750">
            <testsuite name="echo" tests="3" skipped="0" errors="1" failures="1" time="10.750">
                <testcase name="seed 1" classname="echo" time="1.500"/>
                <testcase name="seed 2" classname="echo" time="0.250">
                    <failure message="&lt;gone&gt; &amp; &quot;lost&quot;?" type="fail">&lt;gone&gt; &amp; &quot;lost&quot;?
        simctl run x --set &apos;a=&quot;b&quot;&apos;</failure>
                </testcase>
                <testcase name="seed 3" classname="echo" time="9.000">
                    <error message="" type="hung"></error>
                </testcase>
            </testsuite>
        </testsuites>
        "#);
    }
}
