//! Scenarios, their reports and histories, and a test of a program.

use std::io;
use std::path::PathBuf;
use std::time::Duration;

use serde_json::Value;
use wavetank::client::{ClientConfig, Offset, TopicPartition};
use wavetank::{
    Env, Error, Exit, Finding, Findings, History, HistoryError, Judgement, Latency, PhaseRow, Process, Report,
    Scenario, Test, Verdict, Violation,
};

pub fn run(scenario: &Scenario) -> Result<(), Error> {
    let _: Scenario = Scenario::parse("schema = 2", &[])?;
    let _: &str = scenario.name();
    let _: String = scenario.warnings();
    let (report, history): (Report, History) = scenario.run_with_history(7)?;
    assert!(report.passed(), "{report}");
    assert_eq!(report.trace_hash(), scenario.run(7)?.trace_hash());
    let _: Vec<&str> = report.broken();
    let _: Vec<(&'static str, Vec<u8>)> = report.files();
    let _: &[PhaseRow] = report.phases();
    let _: u8 = report.verdict().exit_code();
    let _: &'static str = report.verdict().word();

    let mut lines: Vec<u8> = Vec::new();
    let _: io::Result<()> = history.write(&mut lines);
    let findings: Findings = History::read(lines.as_slice())?.judge();
    let _: bool = findings.passed();
    let _: Vec<&Finding> = findings.broken().collect();
    let _: &Vec<Finding> = &findings.checks;
    let _: &Vec<(&'static str, u64, &'static str)> = &findings.excused;
    let _: &Vec<TopicPartition> = &findings.unread;
    Ok(())
}

fn is_a_failure(verdict: Verdict) -> bool {
    match verdict {
        Verdict::Pass | Verdict::Inconclusive => false,
        Verdict::Slo | Verdict::Safety | Verdict::Nondeterminism | Verdict::Bug => true,
    }
}

fn figures(row: &PhaseRow) {
    let _: [&String; 3] = [&row.phase, &row.load, &row.topic];
    let _: bool = row.measured;
    let _: [u64; 5] = [row.start_ns, row.end_ns, row.bytes_within, row.lag_max, row.errors()];
    let _: [u64; 6] = [row.offered, row.acked, row.acked_within, row.failed, row.unknown, row.unresolved];
    let _: [f64; 2] = [row.seconds(), row.throughput()];
    for latency in [&row.latency, &row.service, &row.e2e, &row.schedule_lag] {
        let Latency { samples, censored, p50_us, p90_us, p95_us, p99_us, p999_us, p9999_us, max_us, mean_us } = latency;
        let _: [&u64; 10] = [samples, censored, p50_us, p90_us, p95_us, p99_us, p999_us, p9999_us, max_us, mean_us];
    }
}

fn describe(finding: &Finding) -> String {
    let Finding { id, slug, unit, judgement } = finding;
    match judgement {
        Judgement::Held { judged } => format!("{id} {slug}: {judged} {unit}"),
        Judgement::NothingToJudge { why } => why.clone(),
        Judgement::Violated(violation) => {
            let _: &Vec<(&'static str, String)> = &violation.evidence;
            let _: &Option<TopicPartition> = &violation.partition;
            let _: [Option<u64>; 2] = [violation.first_wrong, violation.at_ns];
            format!("{}, {} times", violation.claim, violation.count)
        }
    }
}

fn own_judgements(partition: &TopicPartition) -> [Judgement; 2] {
    let violation = Violation::new("a record is lost").with("key", "tea").with_place("at", (partition, Offset(3)));
    [Judgement::Violated(Box::new(violation)), Judgement::held(1, "nothing was sent")]
}

fn explain(error: Error) -> String {
    match error {
        Error::File { path, source, .. } => {
            let path: PathBuf = path;
            format!("{}: {}", path.display(), source.kind())
        }
        Error::Scenario(text) | Error::Stalled(text) | Error::Command(text) => text,
        Error::Properties(problems) => problems.join("\n"),
        Error::Broker(cause) => cause.to_string(),
        Error::History(HistoryError::Io(cause)) => cause.kind().to_string(),
        Error::History(HistoryError::Invalid { line, column, problem, .. }) => format!("{line}:{column}: {problem}"),
        other => other.to_string(),
    }
}

pub fn test(scenario: Scenario) -> Result<Report, Error> {
    let test: Test = Test::new(scenario).program("shop", shop);
    test.assert_passes(1..4);
    test.run(4)
}

async fn shop(shop: Process) -> Exit {
    let _: &Env = &shop.env;
    let _: &ClientConfig = &shop.config;
    let _: Option<String> = shop.var("HOME");
    let label: String = shop.fault(r#"kill = "leader(orders/0)""#).await?;
    let leader: String = shop.wait("leader_changed(orders/0)", Some(label.as_str())).await?;
    shop.say(format!("{} sees {leader}", shop.name));
    shop.env.sleep(Duration::from_millis(100)).await;
    let _: u64 = shop.hits(&label).await?;
    shop.heal(&label).await?;
    let _: Value = shop.status().await?;
    let _: Value = shop.events(0).await?;
    let _: String = shop.export().await?;
    shop.terminated().await;
    Ok(())
}
