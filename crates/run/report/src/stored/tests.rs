//! Tests `result.json`: round trips, the files of earlier releases, and damaged files.

use std::path::Path;

use serde_json::{Value, json};

use crate::measure::{BIN_NS, Bin, GroupRow, ReaderRow};
use crate::render::chart::{Part, Run, Series};
use crate::render::files::files;
use crate::stored::intervals::Intervals;
use crate::tests::{failing, result};
use crate::{
    EventCount, Exemption, HostKind, PredictionError, ProgramRow, ReadError, RealTarget, RunResult, StoredResult,
    WorkRow, read_result,
};

/// Results that three earlier commits wrote. Each list of rows is shortened to its first row.
const FIRST: &str = include_str!("samples/7e1123a.json");
const SECOND: &str = include_str!("samples/2a76ed6.json");
const THIRD: &str = include_str!("samples/b572886.json");

fn read(text: &str) -> Result<StoredResult, ReadError> {
    read_result(Path::new("run/result.json"), text)
}

/// A run on real brokers with values for the keys that are omitted when they are empty.
fn with_optional_keys() -> RunResult {
    let mut result = result();
    result.measurements.usage.errors =
        vec![PredictionError { figure: "p50".to_owned(), least_percent: -5, most_percent: 9 }];
    result.measurements.usage.work =
        vec![WorkRow { of: HostKind::Nodes, kind: "all", cpu_ns: 7, ..WorkRow::default() }];
    result.measurements.counters.happened = vec![EventCount { event: "fenced", times: 2 }];
    result.measurements.delivery.readers = vec![ReaderRow::default()];
    result.measurements.measured.phases[1].delivery.expired = 3;
    result.measurements.measured.faults[1].delivery.no_progress_ns = Some(4);
    result.findings.exempted = vec![Exemption::new("acked-durable", 24, "of an election")];
    result.identity.themes = vec!["disks".to_owned()];
    result.findings.loss_events = Some(vec![crate::LossEventRow::default()]);
    result.findings.is_plant_unreached = true;
    result.findings.programs = vec![ProgramRow::default()];
    result.notes.clock = Some(crate::ProgramClock::simulated(vec!["a thread was preempted".to_owned()]));
    result.identity.real =
        Some(RealTarget { notes: vec![("generator".to_owned(), "on".to_owned())], ..RealTarget::default() });
    result
}

#[test]
fn a_result_that_is_written_and_read_back_is_equal() {
    for result in [result(), failing(), with_optional_keys()] {
        let (_, written) = files(&result, "").into_iter().find(|(name, _)| *name == "result.json").unwrap();
        assert_eq!(read(&String::from_utf8(written).unwrap()).unwrap(), StoredResult::from(&result));
    }
}

#[test]
fn exemptions_events_and_errors_are_stored_as_arrays_under_usage() {
    let usage = &json!(with_optional_keys())["usage"];
    assert_eq!(usage["excused"], json!([["acked-durable", 24, "of an election"]]));
    assert_eq!(usage["happened"], json!([["fenced", 2]]));
    assert_eq!(usage["errors"], json!([["p50", [-5, 9]]]));
}

#[test]
fn the_delivery_of_each_row_is_stored_under_usage_in_the_order_of_the_rows() {
    let stored = json!(with_optional_keys());
    assert_eq!(stored["usage"]["delivery"]["phases"][1]["expired"], 3);
    assert_eq!(stored["usage"]["delivery"]["faults"][1]["no_progress_ns"], 4);
    assert_eq!(stored["measured"]["phases"][1].get("delivery"), None);
    assert_eq!(stored["measured"]["faults"][1].get("delivery"), None);
}

#[test]
fn a_stored_result_is_written_again_with_the_same_keys_in_the_same_order() {
    let before: Value = serde_json::from_str(THIRD).unwrap();
    assert_eq!(serde_json::to_string(&read(THIRD).unwrap()).unwrap(), before.to_string());
}

#[test]
fn keys_that_an_earlier_release_did_not_write_are_read_as_none() {
    let first = read(FIRST).unwrap();
    assert!(first.measured.phases[0].latency.p99_us > 0);
    assert!(first.usage.is_none() && first.measured.lost.is_none());
    let latency = first.measured.phases[0].latency;
    assert_eq!((latency.known_p95_us(), json!(latency).get("p95_us")), (None, None));

    let second = read(SECOND).unwrap();
    assert_eq!(second.measured.lost, Some(0));
    assert_eq!(second.borders, None);
    assert!(second.measured.phases[0].latency.known_p95_us().is_some());
    assert_eq!(second.measured.ramps.unwrap()[0].steps[0].due, None);
    assert_eq!(second.usage.unwrap().delivery, None);
}

#[test]
fn a_damaged_phase_row_is_an_error_that_names_its_path() {
    let error = |damage: fn(&mut Value)| {
        let mut stored = json!(result());
        damage(&mut stored["measured"]["phases"]);
        read(&stored.to_string()).unwrap_err().to_string()
    };
    let no_list = error(|phases| *phases = Value::Null);
    assert!(no_list.starts_with("run/result.json is damaged: measured.phases: invalid type: null"), "{no_list}");
    let no_number = error(|phases| phases[1]["acked"] = json!("many"));
    assert!(no_number.contains("measured.phases[1].acked: invalid type"), "{no_number}");
    let no_metric = error(|phases| drop(phases[2]["latency"].as_object_mut().unwrap().remove("p99_us")));
    assert!(no_metric.contains("measured.phases[2].latency: missing field `p99_us`"), "{no_metric}");
}

#[test]
fn empty_truncated_or_concatenated_json_and_unknown_versions_are_rejected() {
    assert!(read(&format!("\u{feff}{THIRD}")).is_ok());
    for text in ["", "{}", &THIRD[..100], &format!("{THIRD}{THIRD}")] {
        assert!(matches!(read(text), Err(ReadError::Damaged { .. })), "{text}");
    }
    assert!(matches!(read(r#"{"schema_version": 2}"#), Err(ReadError::UnknownVersion { version: 2, .. })));
}

/// A run of two hours, in which three loads send 1,000 records per second each. Nothing is acknowledged for the two
/// seconds from 5,001 s on.
fn long_result() -> RunResult {
    let mut result = result();
    let mut bins = Vec::new();
    for load in ["a", "b", "c"] {
        for number in 0..28_800 {
            let acked = match number {
                20_004..20_012 => 0,
                20_012 => 9 * 250,
                _ => 250,
            };
            bins.push(Bin { at_ns: number * BIN_NS, load: load.to_owned(), offered: 250, acked, ..Bin::default() });
        }
    }
    let lag = bins[..28_800].iter().map(|bin| (bin.at_ns, if bin.at_ns == 999 * BIN_NS { 77 } else { 1 })).collect();
    result.measurements.measured.groups = vec![GroupRow { group: "g".to_owned(), lag, ..GroupRow::default() }];
    result.measurements.measured.bins = bins;
    result
}

#[test]
fn the_files_of_a_long_run_are_small_and_keep_its_totals_rates_and_outages() {
    let result = long_result();
    let files = files(&result, "");
    let text_of = |name: &str| str::from_utf8(&files.iter().find(|file| file.0 == name).unwrap().1).unwrap();
    for (name, bytes) in &files {
        assert!(bytes.len() < 6_000_000, "{name} has {} bytes", bytes.len());
    }

    let stored = read(text_of("result.json")).unwrap();
    assert_eq!(stored.metrics, StoredResult::from(&result).metrics);
    assert_eq!(stored.measured.bins.iter().map(|bin| bin.acked).sum::<u64>(), 3 * 28_800 * 250);
    assert_eq!(stored.measured.groups.as_ref().unwrap()[0].lag_max(), 77);
    let curve = |run: Run<'_>| run.points(Series::Throughput, Part::All);
    assert_eq!(curve(Run::of_stored(&stored)), curve(Run::of(&result)));

    let rows = text_of("timeseries.csv").lines().skip(1).map(|line| Vec::from_iter(line.split(',')));
    let unusual = rows.filter(|cells| cells[2] == "b" && cells[4..6] != ["1000", "1000"]);
    let unusual = Vec::from_iter(unusual.map(|cells| [cells[0], cells[5]]));
    assert_eq!(unusual, [["5001.000000000", "0"], ["5002.000000000", "0"], ["5003.000000000", "9000"]]);
    assert!(text_of("lag.csv").lines().count() < 20_000);
}

#[test]
fn the_bins_of_a_short_run_are_not_merged() {
    assert!(Intervals::choose(&long_result().measurements, 100_000).is_none());
}
