//! Writes the results of a sweep for other programs. `sweep.json` has everything in `sweep.csv` and the causes of
//! failures. `junit.xml` is for continuous integration and has a test case for each seed.

use std::collections::BTreeMap;
use std::time::Duration;

use quick_junit::{NonSuccessKind, Report, TestCase, TestCaseStatus, TestSuite};
use report::markup::legal;
use report::{Build, Style};
use serde::Serialize;
use serde_json::{Map, Value};

use super::record::Record;
use super::verdict::SweepVerdict;

/// The description of a sweep.
#[derive(Clone, Debug, Serialize)]
pub struct About {
    /// The version of the file's format.
    pub schema_version: u32,
    pub scenario: String,
    /// The command that repeats the sweep.
    pub command: String,
    /// The version of this program.
    pub build: Build,
    /// The timeouts: `fast`, `kafka` or `drawn`.
    pub timers: String,
    /// The hardware profile.
    pub hardware: String,
    /// Why this is less than a whole sweep. It cannot pass unless this is empty.
    pub incomplete: Vec<String>,
}

/// A run that did not pass.
#[derive(Clone, Debug, Serialize)]
pub struct Failure {
    pub seed: u64,
    /// The verdict as in the table.
    pub verdict: String,
    /// Why it did not pass, as text for the user.
    pub why: String,
    /// The command that repeats the run.
    pub command: String,
}

impl Failure {
    pub fn of(Record { seed, verdict, why, command, .. }: &Record) -> Self {
        Self { seed: *seed, verdict: verdict.name().to_owned(), why: why.clone(), command: command.clone() }
    }
}

/// The columns that are always text, even if they look like numbers.
const TEXTS: [&str; 5] = ["verdict", "signature", "trace_hash", "stuck", "group"];

/// The rows of a table, as pairs of column and cell.
fn rows(table: &str) -> Vec<Vec<(String, String)>> {
    let mut reader = csv::Reader::from_reader(table.as_bytes());
    let head = reader.headers().cloned().unwrap_or_default();
    let cells = |row: csv::StringRecord| head.iter().zip(&row).map(|(a, b)| (a.to_owned(), b.to_owned())).collect();
    reader.records().map(|row| cells(row.expect("a table that was written here"))).collect()
}

fn value(column: &str, cell: &str) -> Value {
    if cell.is_empty() {
        return Value::Null;
    }
    let whole = || cell.parse::<u64>().ok().map(Value::from);
    let number = || cell.parse::<f64>().ok().filter(|number| number.is_finite()).map(Value::from);
    if TEXTS.contains(&column) { None } else { whole().or_else(number) }.unwrap_or_else(|| cell.into())
}

/// Makes `sweep.json`.
pub fn json(about: &About, table: &str, failures: &[Failure]) -> Vec<u8> {
    let rows = rows(table);
    let mut totals: BTreeMap<&str, u64> = BTreeMap::new();
    for (_, verdict) in rows.iter().flatten().filter(|(column, _)| column == "verdict") {
        *totals.entry(verdict).or_default() += 1;
    }
    let runs: Vec<Value> = rows
        .iter()
        .map(|row| row.iter().map(|(column, cell)| (column.clone(), value(column, cell))).collect::<Map<_, _>>().into())
        .collect();
    let mut all = serde_json::to_value(about).expect("plain data");
    all["totals"] = serde_json::to_value(&totals).expect("plain data");
    all["failures"] = serde_json::to_value(failures).expect("plain data");
    all["runs"] = runs.into();
    let mut bytes = serde_json::to_vec_pretty(&all).expect("plain data");
    bytes.push(b'\n');
    bytes
}

/// The status of a test case that did not pass, with its reason in one line and at length. An inconclusive run counts
/// as a failure.
fn not_passed(verdict: &str, message: &str, description: &str) -> TestCaseStatus {
    let is_error = matches!(verdict, "hung" | "bug" | "nondeterministic" | "incomplete");
    let mut status =
        TestCaseStatus::non_success(if is_error { NonSuccessKind::Error } else { NonSuccessKind::Failure });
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
    let mut suite = TestSuite::new(scenario);
    let mut total = Duration::ZERO;
    let mut add = |name: &str, time: Duration, status: TestCaseStatus| {
        let mut case = TestCase::new(name, status);
        case.set_classname(scenario).set_time(time);
        suite.add_test_case(case);
        total += time;
    };
    for (name, Record { verdict, why, command, wall_ms, line, .. }) in runs {
        let diagnosis = line.as_ref().and_then(|line| line.diagnosis.as_ref());
        let story = diagnosis.map_or(why.clone(), |it| it.text(Style { colour: false, verbose: false }));
        let status = match verdict {
            SweepVerdict::Pass => TestCaseStatus::success(),
            _ => not_passed(verdict.name(), why, format!("{}\n{command}", story.trim_end()).trim()),
        };
        add(&name, Duration::from_millis(wall_ms.unwrap_or(0)), status);
    }
    if !incomplete.is_empty() {
        let message = incomplete.join("; ");
        let description = format!("{message}\n{command}");
        add("the whole sweep", Duration::ZERO, not_passed("incomplete", &message, &description));
    }
    suite.set_time(total);
    let mut report = Report::new("simctl");
    report.set_time(total).add_test_suite(suite);
    report.to_string().expect("plain data").into_bytes()
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::sweep::part::tests::part;
    use crate::sweep::record::title;

    const TABLE: &str = "seed,verdict,signature,trace_hash,virtual_s,wall_ms\r\n\
                         1,pass,,12345678,63.500000000,1500\r\n\
                         2,fail,\"a, \"\"b\"\"\",1e99,,250\r\n\
                         3,hung,hung,,,9000\r\n";

    fn about() -> About {
        let build = Build { version: "1".into(), commit: "c".into(), profile: "release".into() };
        let timers = "fast".into();
        let hardware = "ideal".into();
        About {
            schema_version: 1,
            scenario: "echo".into(),
            command: "simctl sweep".into(),
            build,
            timers,
            hardware,
            incomplete: Vec::new(),
        }
    }

    fn failures() -> Vec<Failure> {
        let why = "<gone> & \"lost\"\u{1}".to_owned();
        vec![Failure { seed: 2, verdict: "fail".into(), why, command: "simctl run x --set 'a=\"b\"'".into() }]
    }

    #[test]
    fn json_has_numbers_but_hashes_are_text() {
        let json: Value = serde_json::from_slice(&json(&about(), TABLE, &failures())).unwrap();
        assert_eq!(json["totals"], serde_json::json!({ "fail": 1, "hung": 1, "pass": 1 }));
        assert_eq!(json["runs"][0]["virtual_s"], 63.5);
        assert_eq!(json["runs"][0]["trace_hash"], "12345678");
        assert_eq!(json["runs"][1]["signature"], "a, \"b\"");
        assert_eq!(json["runs"][1]["virtual_s"], Value::Null);
        assert_eq!(json["failures"][0]["seed"], 2);
    }

    #[test]
    fn junit_has_a_case_for_each_seed() {
        let mut runs = part(vec![None; 3]).records;
        let ends = [(SweepVerdict::Pass, 1_500), (SweepVerdict::Fail, 250), (SweepVerdict::Hung, 9_000)];
        runs.iter_mut().zip(ends).for_each(|(run, (verdict, ms))| (run.verdict, run.wall_ms) = (verdict, Some(ms)));
        Failure { why: runs[1].why, command: runs[1].command, .. } = failures().remove(0);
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
