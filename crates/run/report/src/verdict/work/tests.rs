//! The minimum work that loads, programs and faults must do, each tested just above and just below the minimum.

use history::counts::{BinCounts, Counts, LoadCounts, ReaderCounts};
use protocol::ErrorCode;
use scenario::Scenario;

use super::missing_work::MissingWorkKind;
use super::reading::ConsumerWork;
use super::writing::ProducerWork;
use super::*;
use crate::measure::ReaderRow;
use crate::result::decided::RunResult;
use crate::result::idle::IdleExemption;
use crate::result::programs::{ProgramRow, TopicRead, TopicWritten};
use crate::result::rows::{SkippedRow, SloVerdict};
use crate::verdict::reason::Verdict;
use crate::verdict::record_source::RecordSource;

fn scenario(more: &str) -> Scenario {
    scenario::good(&format!(
        r#"schema = 2
name = "work"
about = "A test."
cluster.brokers = 3
topics.orders = {{ replicas = 3 }}
load.even = {{ produce = "orders", rate = "10/s" }}
load.odd = {{ produce = "orders", rate = "10/s", acks = 0 }}
load.readers = {{ consume = "orders" }}
timeline.phases = [{{ name = "steady", for = "20s" }}]
expect.safety = "all"
{more}"#
    ))
}

/// The work of the three loads. The producers `even` and `odd` (acks=0) have each sent 1,001 records.
#[derive(Clone, Copy)]
struct WorkDone {
    acked_of_even: u64,
    found_of_odd: u64,
    read: u64,
}

const ALL_DONE: WorkDone = WorkDone { acked_of_even: 1_001, found_of_odd: 1_001, read: 2_002 };

/// The result of a run with this work, in which the fault `kill-leader` had an effect and the fault `cut` had none.
fn evaluate(scenario: &Scenario, done: WorkDone, change: impl FnOnce(&mut RunResult)) -> RunResult {
    let mut counts = Counts::default();
    for name in ["even", "odd"] {
        let bin = BinCounts {
            offered: 1_001,
            acked: if name == "even" { done.acked_of_even } else { 1_001 },
            ..BinCounts::default()
        };
        let load = LoadCounts {
            name: name.to_owned(),
            bins: vec![bin],
            in_logs: (name == "odd").then_some(done.found_of_odd),
            ..LoadCounts::default()
        };
        counts.loads.push(load);
    }
    let reader = ReaderCounts {
        name: "readers".to_owned(),
        topic: "orders".to_owned(),
        read: done.read,
        ..ReaderCounts::default()
    };
    counts.readers.push(reader);

    let mut result = crate::tests::result();
    let row = ReaderRow { reader: "readers".to_owned(), topic: "orders".to_owned(), ..ReaderRow::default() };
    result.measurements.delivery.readers = vec![ReaderRow { read: done.read, lag: 2_002 - done.read, ..row }];
    change(&mut result);
    result.evaluation.idle = find_idle(&work_input(scenario, &result, &counts));
    result.revised(|parts| parts)
}

fn work_input<'a>(scenario: &'a Scenario, result: &'a RunResult, counts: &'a Counts) -> WorkInput<'a> {
    WorkInput {
        scenario,
        identity: &result.identity,
        measurements: &result.measurements,
        findings: &result.findings,
        fault_lines: &scenario.faults,
        missed_faults: &[],
        source: RecordSource::Counts(counts),
        has_obstacle: false,
    }
}

/// Turns the first fault of a result into the randomly generated fault `chaos-01-cut`. It had an effect if `hits` > 0.
fn set_random_fault(result: &mut RunResult, hits: u64) {
    let span = &mut result.measurements.measured.faults[0].span;
    span.label = "chaos-01-cut".to_owned();
    span.hits = hits;
}

/// The reasons for the verdict, for the test scenario with the extra lines `more`.
fn why(more: &str, done: WorkDone) -> String {
    let result = evaluate(&scenario(more), done, |_| {});
    assert_eq!(result.verdict(), if result.why().is_empty() { Verdict::Pass } else { Verdict::Inconclusive });
    assert_eq!(result.why().lacks_only_work(), result.verdict() == Verdict::Inconclusive);
    result.why().to_string()
}

#[test]
fn a_load_with_too_little_work_makes_the_run_inconclusive() {
    assert_eq!(why("", ALL_DONE), "");
    assert_eq!(why("", WorkDone { acked_of_even: 1, found_of_odd: 1, read: 201 }), "");
    assert_eq!(why("", WorkDone { acked_of_even: 0, ..ALL_DONE }), "no record of `even` was acknowledged");
    let dropped = "no record that `odd` sent with acks=0 was found in the log";
    assert_eq!(why("", WorkDone { found_of_odd: 0, ..ALL_DONE }), dropped);
    assert_eq!(why("", WorkDone { read: 200, ..ALL_DONE }), "`readers` read 200 of 2 002 records in orders");
}

#[test]
fn allow_exempts_only_the_load_that_it_names() {
    let allow = r#"expect.allow = [{ what = "work(readers)", why = "they sleep" }]"#;
    let result = evaluate(&scenario(allow), WorkDone { read: 0, ..ALL_DONE }, |_| {});
    assert_eq!(result.verdict(), Verdict::Pass);
    let shown = "`readers` read 0 of 2 002 records in orders, as intended: they sleep";
    assert!(crate::Headline::of(&result).warnings.iter().any(|warning| warning == shown));
    assert_eq!(why(allow, WorkDone { acked_of_even: 0, ..ALL_DONE }), "no record of `even` was acknowledged");
}

#[test]
fn a_missed_slo_takes_precedence_over_missing_work() {
    let result = evaluate(&scenario(""), WorkDone { read: 0, ..ALL_DONE }, |it| {
        it.evaluation.slo[0].verdict = SloVerdict::Missed
    });
    assert_eq!((result.verdict(), result.why().lacks_only_work()), (Verdict::Slo, false));
}

fn fault(keys: &str) -> String {
    format!(r#"timeline.faults = [{{ at = "steady", cut = "b1 | b2", for = "1s", {keys} }}]"#)
}

#[test]
fn a_hand_written_fault_must_have_an_effect_but_a_random_fault_need_not() {
    assert_eq!(why(&fault(r#"label = "kill-leader""#), ALL_DONE), "");
    assert_eq!(why(&fault(r#"label = "cut""#), ALL_DONE), "the fault cut had no effect: no traffic was affected");
    assert!(why(&fault(r#"label = "late""#), ALL_DONE).starts_with("the fault late never began"));
    assert_eq!(why(&fault(r#"label = "chaos-01-cut", within_budget = true"#), ALL_DONE), "");
    assert!(why(&fault(r#"label = "cut-2", within_budget = true"#), ALL_DONE).starts_with("the fault cut-2 never"));
    let guarded = scenario(&fault(r#"label = "guarded", within_budget = true"#));
    let result = evaluate(&guarded, ALL_DONE, |result| {
        let [label, what, reason, why] = ["guarded", "cut", "budget", "no quorum"].map(String::from);
        result.findings.skipped.push(SkippedRow { label, what, at_ns: 0, reason, why });
    });
    assert_eq!(result.why().phrases(), ["the fault guarded was left out: no quorum"]);
}

#[test]
fn an_idle_load_is_exempt_only_if_a_random_fault_had_an_effect_and_a_similar_load_worked() {
    let random = scenario(&fault(r#"label = "chaos-01-cut", within_budget = true"#));
    let exemptions = |hits: u64, done: WorkDone| -> Vec<Option<IdleExemption>> {
        let result = evaluate(&random, done, |result| set_random_fault(result, hits));
        result.evaluation.idle.iter().map(|row| row.excuse.clone()).collect()
    };
    let one_writer = WorkDone { acked_of_even: 0, ..ALL_DONE };
    assert_eq!(exemptions(1, one_writer), [Some(IdleExemption::Drawn)]);
    assert_eq!(exemptions(0, one_writer), [None]);
    assert_eq!(exemptions(1, WorkDone { found_of_odd: 0, ..one_writer }), [None, None]);
    assert_eq!(exemptions(1, WorkDone { read: 0, ..ALL_DONE }), [None]);
}

#[test]
fn a_transactional_producer_must_commit_unless_it_aborts_every_transaction_on_purpose() {
    let mut load = scenario("").loads.remove(0);
    let aborted = ProducerWork { offered: 9, acked: 9, ..ProducerWork::default() };
    load.options.aborts = 999_999;
    assert_eq!(aborted.find_missing(&load).unwrap().sentence, "`even` committed no transaction");
    load.options.aborts = 1_000_000;
    assert!(aborted.find_missing(&load).is_none());
    assert!(ProducerWork { acked: 0, ..aborted }.find_missing(&load).is_some());
}

#[test]
fn the_error_that_rejected_all_records_of_a_producer_is_named() {
    let load = scenario("").loads.remove(0);
    let missing = |error: ErrorCode| {
        ProducerWork { offered: 9, errors: [(error.code(), 9)].into(), ..ProducerWork::default() }
            .find_missing(&load)
            .unwrap()
    };
    let few = missing(ErrorCode::NotEnoughReplicas);
    assert_eq!(few.sentence, "no record of `even` was acknowledged: NOT_ENOUGH_REPLICAS");
    assert_eq!(few.kind, MissingWorkKind::Undone);
    assert_eq!(missing(ErrorCode::MessageTooLarge).kind, MissingWorkKind::Refused(ErrorCode::MessageTooLarge));
}

#[test]
fn a_random_fault_explains_only_the_error_of_the_limit_that_it_changes() {
    let explains = |keys: &str, hits, error| {
        let fault = format!(r#"{{ at = "steady", {keys}, for = "1s", label = "chaos-01-cut", within_budget = true }}"#);
        let scenario = scenario(&format!("timeline.faults = [{fault}]"));
        let mut result = crate::tests::result();
        set_random_fault(&mut result, hits);
        faults::random_fault_explains(&work_input(&scenario, &result, &Counts::default()), error)
    };
    let lowered = r#"alter_config = "orders", config = { "max.message.bytes" = 100 }"#;
    let clock = r#"clock_offset = "b1", by = "-2h""#;
    assert!(explains(lowered, 1, ErrorCode::MessageTooLarge));
    assert!(!explains(lowered, 0, ErrorCode::MessageTooLarge));
    assert!(!explains(lowered, 1, ErrorCode::RecordListTooLarge));
    assert!(explains(clock, 1, ErrorCode::InvalidTimestamp));
    assert!(!explains(clock, 1, ErrorCode::MessageTooLarge));
}

#[test]
fn a_producer_must_be_authorized_for_a_tenth_of_its_records() {
    let load = scenario("").loads.remove(0);
    let missing = |denied: u64| {
        let errors = [(ErrorCode::TopicAuthorizationFailed.code(), denied)].into();
        ProducerWork { offered: 100, errors, ..ProducerWork::default() }.find_denied_records(&load)
    };
    assert!(missing(90).is_none());
    assert_eq!(missing(91).unwrap().sentence, "91 of 100 records of `even` were refused: TOPIC_AUTHORIZATION_FAILED");
}

#[test]
fn an_slo_that_could_not_be_evaluated_is_named() {
    let result = evaluate(&scenario(""), ALL_DONE, |it| it.evaluation.slo[0].verdict = SloVerdict::NoSamples);
    assert_eq!(result.why().phrases(), [format!("1 SLO could not be checked: `{}`", result.evaluation.slo[0].expr)]);
}

#[test]
fn a_deliberately_slow_consumer_must_make_progress_but_need_not_read_a_tenth() {
    let load = scenario("").loads.remove(2);
    let reading =
        |read, is_slow_and_steady| ConsumerWork { read, readable: 2_002, is_slow_and_steady, has_writer: true };
    assert!(reading(19, true).find_missing(&load).is_none());
    assert!(reading(19, false).find_missing(&load).is_some());
    assert!(reading(0, true).find_missing(&load).is_some());
}

#[test]
fn a_program_must_consume_a_record_or_have_one_acknowledged() {
    let mut row = ProgramRow::default();
    assert_eq!(programs::find_missing(&row), Some("neither wrote nor read a record"));
    row.activity.reads.push(TopicRead::default());
    assert_eq!(programs::find_missing(&row), Some("read no records"));
    row.activity.reads[0].records = 1;
    assert_eq!(programs::find_missing(&row), None);
    row.activity.writes.push(TopicWritten { acks: -1, records: 1, acked: Some(0), ..TopicWritten::default() });
    assert_eq!(programs::find_missing(&row), Some("had no records acknowledged"));
    row.activity.writes[0].acked = Some(1);
    assert_eq!(programs::find_missing(&row), None);
}

/// A program that has sent one record.
fn writer(name: &str, acked: u64, committed: Option<u64>) -> ProgramRow {
    let mut row = ProgramRow { name: name.to_owned(), ..ProgramRow::default() };
    row.activity.requests = 1;
    let written = TopicWritten { acks: -1, records: 1, acked: Some(acked), committed, ..TopicWritten::default() };
    row.activity.writes.push(written);
    if acked > 0 {
        row.held.push(("acked-lost".to_owned(), acked));
    }
    row
}

#[test]
fn a_program_that_writes_only_in_transactions_must_commit_one() {
    assert_eq!(programs::find_missing(&writer("app", 1, Some(1))), None);
    let mut row = writer("app", 1, Some(0));
    assert_eq!(programs::find_missing(&row), Some("committed no transaction that contains records"));
    row.activity.writes.extend(writer("app", 1, None).activity.writes);
    assert_eq!(programs::find_missing(&row), None);
}

#[test]
fn an_added_client_needs_an_acknowledgement_only_if_it_sent_records_and_is_unchecked_if_unused() {
    let with = |billing: ProgramRow| {
        evaluate(&scenario(""), ALL_DONE, |result| result.findings.programs = vec![writer("shop", 1, None), billing])
    };
    assert_eq!(with(writer("billing", 0, None)).why().to_string(), "billing had no records acknowledged");
    assert_eq!(with(writer("billing", 1, None)).verdict(), Verdict::Pass);
    let unused = with(ProgramRow { name: "billing".to_owned(), ..ProgramRow::default() });
    assert_eq!(unused.verdict(), Verdict::Pass);
    let reason = crate::Headline::of(&unused).reason;
    assert!(reason.starts_with("shop: ") && reason.ends_with("; not checked: billing"), "{reason}");
}
