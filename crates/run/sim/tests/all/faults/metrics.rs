//! The metrics of whole runs in which partitions, consumers or pipelines stall, or records expire.

use report::{RunResult, SloVerdict, Style, Verdict, summary};

use super::loads::play;

const S: u64 = 1_000_000_000;

fn run(sets: &[&str]) -> RunResult {
    play(&[&["load.writers.rate=20/s"], sets].concat()).0
}

fn said(result: &RunResult) -> String {
    summary(result, Style::default()).split_whitespace().collect::<Vec<_>>().join(" ")
}

#[test]
fn records_that_expire_unread_are_reported_and_are_no_lag() {
    // Everything is deleted, so that the group finds nothing to read when it is back.
    let result = run(&[
        r#"load.indexer={ consume = "orders", group = "index" }"#,
        r#"timeline.phases=[
            { name = "normal", for = "2s" },
            { name = "away", for = "3s", pause = ["indexer"] },
            { name = "quiet", for = "2s", pause = ["writers"] },
            { name = "back", for = "20s", resume = ["indexer"], until = "lag == 0" }]"#,
        r#"timeline.faults=[{ at = "quiet + 1s", delete_records = "orders", leave = 0 }]"#,
        r#"expect.slo=["expired == 0", "expired in away == 0", "drain_time in back <= 1s"]"#,
    ]);
    let row = &result.measurements.delivery.readers[0];
    assert!((55..=60).contains(&row.expired) && row.read + row.expired == row.acked, "{row:?}");
    assert_eq!(result.evaluation.slo[0].value_raw, Some(row.expired as f64));
    let verdicts: Vec<SloVerdict> = result.evaluation.slo.iter().map(|row| row.verdict).collect();
    assert_eq!(
        (result.verdict(), &verdicts[..]),
        (Verdict::Slo, &[SloVerdict::Missed, SloVerdict::Met, SloVerdict::Met][..])
    );
    assert_eq!(result.measurements.measured.groups[0].lag.last().map(|(_, lag)| *lag), Some(0));
    assert!(said(&result).contains(&format!("in orders, {} expired unread", row.expired)), "{}", said(&result));
}

#[test]
fn records_that_an_election_loses_are_no_lag() {
    let result = run(&[
        "cluster.brokers=3",
        "topics.orders={ partitions = 2, replicas = 3 }",
        "load.writers.acks=1",
        r#"load.indexer={ consume = "orders" }"#,
        r#"timeline.phases=[
            { name = "steady", for = "5s" },
            { name = "idle", for = "20s", pause = ["writers"] },
            { name = "drain", for = "10s", until = "lag == 0" }]"#,
        r#"timeline.faults=[{ at = "steady + 2s", cut = "leader(orders/0) | except(leader(orders/0))", for = "15s" }]"#,
        r#"expect.keep="nothing""#,
        r#"expect.slo=["drain_time in drain <= 1s"]"#,
    ]);
    let row = &result.measurements.delivery.readers[0];
    assert!(row.lost > 0 && row.lag == 0 && row.read + row.lost == row.acked, "{row:?}");
    assert_eq!(result.verdict(), Verdict::Pass, "{}", said(&result));
}

#[test]
fn the_lag_of_an_slo_is_that_of_all_loads_for_the_slowest_reader() {
    let result = run(&[
        r#"load.more={ produce = "orders", rate = "10/s" }"#,
        r#"load.quick={ consume = "orders" }"#,
        r#"load.slow={ consume = "orders", group = "slow" }"#,
        r#"timeline.phases=[{ name = "normal", for = "2s" }, { name = "away", for = "4s", pause = ["slow"] }]"#,
        r#"expect.slo=["lag in away <= 100"]"#,
    ]);
    let lag = result.measurements.measured.groups[0].lag_max();
    assert!((110..=120).contains(&lag), "30 a second for 4 s: {lag}");
    assert_eq!((result.verdict(), result.evaluation.slo[0].value_raw), (Verdict::Slo, Some(lag as f64)));
}

#[test]
fn a_pipeline_that_stands_still_shows_in_latency_outage_and_recovery() {
    let result = run(&[
        "topics.scores={}",
        r#"load.scorer={ transact = { from = "orders", to = "scores" } }"#,
        r#"load.alerts={ consume = "scores", isolation = "read_committed" }"#,
        r#"timeline.phases=[{ name = "calm", for = "4s" }, { name = "hurt", for = "12s" }]"#,
        r#"timeline.faults=[{ at = "hurt + 1s", kill = "scorer-1", restart_after = "5s", label = "scorer" }]"#,
        r#"expect.slo=["recovered after scorer <= 4s", "e2e.p99(scores) in hurt <= 4s", "outage(scores) <= 4s"]"#,
    ]);
    assert!(result.evaluation.slo.iter().all(|row| row.verdict == SloVerdict::Missed), "{}", said(&result));
    let stood = result.measurements.measured.faults[0].delivery.no_progress_ns.unwrap();
    assert!(
        (5 * S - S / 10..7 * S).contains(&stood) && result.measurements.measured.faults[0].recover_ns >= Some(stood),
        "{}",
        said(&result)
    );
    assert!(said(&result).contains("scores/0: the pipeline scorer had input records"), "{}", said(&result));
}

#[test]
fn a_power_cut_reports_the_acknowledged_records_before_the_copies() {
    let result = run(&[
        r#"timeline.faults=[{ at = "steady + 2s", power_off = "b1", restart_after = "500ms" }]"#,
        "expect.keep=nothing",
        r#"expect.allow=[{ what = "quorum-loss", why = "it has one node" }]"#,
    ]);
    let lost = result.measurements.measured.lost;
    assert!(
        lost > 0 && said(&result).contains(&format!("lost {lost} of the acknowledged records (allowed")),
        "{}",
        said(&result)
    );
}
