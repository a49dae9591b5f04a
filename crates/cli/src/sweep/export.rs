//! Writes the results of a sweep for other programs. `sweep.json` has everything in `sweep.csv` and the causes of
//! failures. `junit.xml` is for continuous integration and has a test case for each seed.

use std::collections::BTreeMap;

use harness::report::Build;
use serde::Serialize;
use serde_json::{Map, Value};

use crate::markup::escape;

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
    /// The claim, the evidence and the story of a broken promise.
    #[serde(skip)]
    pub story: Option<String>,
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

/// A test case of `junit.xml`.
struct Case<'a> {
    name: String,
    seconds: f64,
    verdict: &'a str,
    /// Why it did not pass, in one line and at length.
    message: String,
    text: String,
}

impl Case<'_> {
    /// The element that marks a case which did not pass. An inconclusive run counts as a failure.
    fn element(&self) -> Option<&'static str> {
        match self.verdict {
            "pass" => None,
            "hung" | "bug" | "nondeterministic" | "incomplete" => Some("error"),
            _ => Some("failure"),
        }
    }

    fn xml(&self, suite: &str) -> String {
        let Self { name, seconds, verdict, .. } = self;
        let start = format!("    <testcase classname=\"{suite}\" name=\"{name}\" time=\"{seconds:.3}\"");
        let Some(element) = self.element() else { return start + "/>\n" };
        let message = escape(&self.message);
        let text = escape(&self.text);
        format!(
            "{start}>\n      <{element} type=\"{verdict}\" message=\"{message}\">{text}</{element}>\n    </testcase>\n"
        )
    }
}

/// Makes `junit.xml`, with a case for each run, and one for what the sweep lacks.
pub fn junit(about: &About, table: &str, failures: &[Failure]) -> Vec<u8> {
    let failures: BTreeMap<u64, &Failure> = failures.iter().map(|failure| (failure.seed, failure)).collect();
    let rows = rows(table);
    let mut cases = Vec::new();
    for row in &rows {
        let cell = |wanted: &str| row.iter().find(|(column, _)| column == wanted).map_or("", |(_, cell)| cell.as_str());
        let failure = cell("seed").parse().ok().and_then(|seed: u64| failures.get(&seed));
        let text = failure.map(|it| format!("{}\n{}", it.story.as_ref().unwrap_or(&it.why).trim_end(), it.command));
        cases.push(Case {
            name: format!("seed {}", cell("seed")),
            seconds: cell("wall_ms").parse::<f64>().unwrap_or(0.0) / 1e3,
            verdict: cell("verdict"),
            message: failure.map(|it| it.why.clone()).unwrap_or_default(),
            text: text.unwrap_or_default(),
        });
    }
    if !about.incomplete.is_empty() {
        let message = about.incomplete.join("; ");
        let text = format!("{message}\n{}", about.command);
        cases.push(Case { name: "the whole sweep".to_owned(), seconds: 0.0, verdict: "incomplete", message, text });
    }
    let count = |element| cases.iter().filter(|case| case.element() == Some(element)).count();
    let seconds = cases.iter().fold(0.0, |sum, case| sum + case.seconds);
    let sums = format!(
        "tests=\"{}\" failures=\"{}\" errors=\"{}\" time=\"{seconds:.3}\"",
        cases.len(),
        count("failure"),
        count("error")
    );
    let name = escape(&about.scenario);
    let cases: String = cases.iter().map(|case| case.xml(&name)).collect();
    format!(
        "<?xml version=\"1.0\" encoding=\"UTF-8\"?>\n<testsuites name=\"simctl\" {sums}>\n  \
         <testsuite name=\"{name}\" {sums}>\n{cases}  </testsuite>\n</testsuites>\n"
    )
    .into_bytes()
}

#[cfg(test)]
mod tests {
    use super::*;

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
        vec![Failure {
            seed: 2,
            verdict: "fail".into(),
            why,
            command: "simctl run x --set 'a=\"b\"'".into(),
            story: None,
        }]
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
        let xml = String::from_utf8(junit(&about(), TABLE, &failures())).unwrap();
        assert!(
            xml.contains("<testsuite name=\"echo\" tests=\"3\" failures=\"1\" errors=\"1\" time=\"10.750\">"),
            "{xml}"
        );
        assert!(xml.contains("<testcase classname=\"echo\" name=\"seed 1\" time=\"1.500\"/>"), "{xml}");
        let why = "&lt;gone&gt; &amp; &quot;lost&quot;?";
        let failure = format!("message=\"{why}\">{why}&#10;simctl run x --set 'a=&quot;b&quot;'</failure>");
        assert!(xml.contains(&failure), "{xml}");
        assert!(xml.contains("<error type=\"hung\""), "{xml}");
    }
}
