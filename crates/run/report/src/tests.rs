//! Tests the complete reports of hand-built runs. Other tests of this crate use the same runs and row builders.

use std::ops::Range;

use cluster_checks::event::Stamped;
use history_checks::{Finding, Judgement, Reason, ReasonKind, Violation};
use protocol::{LeaderEpoch, NodeId, Offset, TopicPartition};
use runtime::Observation;
use scenario::timers::Bound;

use super::*;
use crate::measure::{Bin, FaultDelivery, FaultSpan, Gauge, Input, Leadership, PhaseDelivery, Window, gaps, measure};

/// One second in nanoseconds.
pub(crate) const S: u64 = 1_000_000_000;

pub(crate) fn window(name: &str, seconds: Range<u64>, measured: bool) -> Window {
    Window { name: name.into(), start_ns: seconds.start * S, end_ns: seconds.end * S, measured }
}

/// A fault on broker b2 that had an effect. The first word of `what` is the kind of the fault.
pub(crate) fn fault_span(label: &str, what: &str, time_ns: Range<u64>) -> FaultSpan {
    FaultSpan {
        label: label.into(),
        kind: what.split(' ').next().unwrap_or_default().into(),
        action: what.into(),
        leadership: None,
        start_ns: time_ns.start,
        end_ns: time_ns.end,
        hosts: vec!["b2".into()],
        partitions: 1,
        hits: 1,
    }
}

/// The row of an SLO that was met, with this expression and value.
pub(crate) fn slo_row(expr: &str, value: &str, value_raw: Option<f64>) -> SloRow {
    SloRow {
        expr: expr.into(),
        value: value.into(),
        limit: "25.0ms".into(),
        op: "<=".into(),
        value_raw,
        limit_raw: Some(25e6),
        margin: Some(0.92),
        samples: 6_000,
        verdict: SloVerdict::Met,
        why: None,
    }
}

pub(crate) fn event(id: u64, at_ns: u64, host: &str, what: Observation) -> Stamped {
    Stamped { id, at_ns, host: host.into(), node: NodeId::NONE, cause: 0, what }
}

/// The row of the check `acked-durable` with this violation.
pub(crate) fn lost_record_row(violation: Violation, milestones: &[Stamped]) -> CheckRow {
    let judgement = Judgement::Violated(Box::new(violation));
    let finding = Finding { id: "C-ACK", slug: "acked-durable", unit: "acknowledged records", judgement };
    check_rows(vec![finding], milestones, &[], &[]).remove(0)
}

/// A passing run of 20 s with 1,000 sends per second, in which one partition is unavailable from 10 s to 12 s.
pub(crate) fn result() -> RunResult {
    let history = crate::measure::tests::history(10 * S..12 * S);
    let windows = vec![
        window("warmup", 0..4, false),
        window("steady", 4..10, true),
        window("failover", 10..16, true),
        window("after", 16..20, true),
    ];
    let faults = [
        FaultSpan {
            leadership: Some(Leadership { led: 1, total: 2 }),
            ..fault_span("kill-leader", "kill b2", 10 * S..15 * S)
        },
        FaultSpan { hits: 0, ..fault_span("cut", "cut b1 -> {b2, b3} (one way), which is long", 15 * S..17 * S) },
    ];
    let gauges = [
        Gauge { at_ns: 0, leaderless: 0, under_replicated: 0, isr_min: 3 },
        Gauge { at_ns: 10 * S, leaderless: 1, under_replicated: 0, isr_min: 3 },
        Gauge { at_ns: 12 * S, leaderless: 0, under_replicated: 2, isr_min: 2 },
    ];
    let gaps = gaps(&history, 20 * S);
    let input =
        Input { history: &history, gaps: &gaps, windows: &windows, faults: &faults, gauges: &gauges, end_ns: 20 * S };
    let check = |id: &str, slug: &str, outcome| CheckRow { id: id.into(), slug: slug.into(), outcome };
    let held = |judged, unit: &str| CheckOutcome::Held { judged, unit: unit.into() };
    let nothing_to_check = CheckOutcome::NothingToJudge { why: "no log was opened after an unclean stop".into() };
    let outage_slo = slo_row("unavailable(orders) in failover <= bound", "2.00s", Some(2e6));
    let identity = RunIdentity {
        schema_version: 1,
        scenario: "leader-failover".into(),
        about: "Kill the leader.".into(),
        path: "scenarios/leader-failover.toml".into(),
        seed: 42,
        target: "sim".into(),
        hardware: "ideal".into(),
        build: Build { version: "0.1.0".into(), commit: "a1b2c3d".into(), profile: "release".into() },
        trace_hash: "9c3f81d2000000000000000000000000".into(),
        keep: history::Keep::Committed,
        conditions: Conditions {
            timers: Some(scenario::Timers::Fast),
            session_ns: 1_500_000_000,
            session_of_kafka_ns: 9 * S,
            link_latency_ns: 200_000,
            disk_fsync_ns: 1_000_000,
            ..Conditions::default()
        },
        ..RunIdentity::default()
    };
    let findings = RunFindings {
        reached: vec![
            ReachRow { what: "leader_changed(orders/0)".into(), times: 1, first_ns: Some(11 * S) },
            ReachRow { what: "isr_shrunk(orders)".into(), times: 2, first_ns: Some(11 * S) },
        ],
        checks: vec![
            check("C-ACK", "acked-durable", held(20_000, "acknowledged records")),
            check("C-OFF", "one-value-per-offset", held(20_000, "offsets")),
            check("C-HWSAFE", "high-watermark-safe", held(12_345, "advances")),
            check("C-DISK", "recovery-sound", nothing_to_check),
        ],
        ..RunFindings::default()
    };
    let evaluation = Evaluation {
        is_bound_used: true,
        slo: vec![
            slo_row("produce.p99 in steady <= 25ms", "2.0ms", Some(2e6)),
            SloRow { limit: "bound 3.26s".into(), ..outage_slo },
        ],
        bound: Some(Bound {
            total_ns: 3_260_000_000,
            terms: vec![
                ("broker session".into(), 1_500_000_000),
                ("append linger".into(), 5_000_000),
                ("client request timeout".into(), 1_000_000_000),
                ("client back-off".into(), 500_000_000),
                ("metadata fetch".into(), 255_000_000),
            ],
        }),
        ..Evaluation::default()
    };
    // The run has no data about its consumers, unless a test adds some.
    let mut measured = measure(&input);
    for row in &mut measured.phases {
        row.delivery = PhaseDelivery::default();
    }
    for row in &mut measured.faults {
        row.delivery = FaultDelivery::default();
    }
    let measurements = Measurements {
        counters: Counters {
            virtual_ns: 20 * S,
            events: 1_000_000,
            produce_requests: 20_000,
            requests: 70_000,
            ..Counters::default()
        },
        measured,
        windows,
        outages: vec![OutageRow {
            from_ns: 10 * S,
            to_ns: 12 * S,
            longest_ns: 2 * S,
            partitions: 1,
            of: 2,
            causes: vec!["orders/0: led by b2, which was down (kill-leader); others led from 11.8s on".into()],
        }],
        acks: vec![AcksRow { load: "one".into(), acks: 1, acked: 8_000, there: 7_998, unread: 0, deleted: 0 }],
        ..Measurements::default()
    };

    let mut result = RunResult::decide(RunParts { identity, measurements, findings, evaluation });
    result.notes.sometimes = vec![("isr_shrunk".into(), 2)];
    result
}

/// The same run with a violation: b2 advanced its high watermark too far, and later truncated acknowledged records.
pub(crate) fn failing() -> RunResult {
    let mut result = result();
    let partition = TopicPartition::new("orders", 1);
    let unsafe_advance = Observation::HighWatermark {
        partition: partition.clone(),
        role: runtime::observation::ReplicaRole::Leader,
        leader_epoch: LeaderEpoch(7),
        from: Offset(18_190),
        to: Offset(18_205),
        maximal_isr: vec![NodeId(1), NodeId(2)],
        committed_isr: vec![NodeId(2)],
        min_isr: 2,
    };
    let truncation =
        Observation::Truncated { partition, from: Offset(18_205), to: Offset(18_190), leader_epoch: LeaderEpoch(8) };
    let fault = |what: &str| Observation::FaultBegan { label: "x".into(), what: what.into() };
    let milestones = [
        event(800, 9_990_000_000, "world", fault("cut b1 -> b2 (one way)")),
        event(950, 10_900_000_000, "world", fault("power_off b2")),
        event(990, 12_940_000_000, "b2", truncation),
    ];

    let mut violation = Violation::new("an acknowledged record is gone")
        .with("record", "orders/1 offset 18204, acked to writers-2 at 10.114s (acks=all, leader b2 epoch 7)")
        .with("missing", "from b1, b3 (log end 18190) and from every consumer; found on b2 only, truncated at 12.940s")
        .at(&event(900, 10_113_000_000, "b2", unsafe_advance));
    violation.count = 15;
    result.findings.checks[0] = lost_record_row(violation, &milestones);
    for row in &mut result.evaluation.slo {
        row.verdict = SloVerdict::NotJudged;
        row.why = Some("safety failed".into());
    }
    result.revised(|parts| parts)
}

/// The summary with its closing lines. Asserts that no line exceeds 100 columns or ends with a space.
fn full_report(result: &RunResult) -> String {
    let text = summary(result, Style::default())
        + &closing(result, Some("results/runs/leader-failover/42/summary.txt"), None, Style::default());
    for line in text.lines() {
        assert!(line.chars().count() <= 100, "{} columns: {line}", line.chars().count());
        assert_eq!(line.trim_end(), line);
    }
    text
}

#[test]
fn the_summary_of_a_passing_run() {
    insta::assert_snapshot!(full_report(&result()));
}

#[test]
fn the_summary_of_a_failing_run() {
    let text = full_report(&failing());
    let repro = "repro  simctl run scenarios/leader-failover.toml --seed 42 --expect trace:9c3f81d2\n";
    assert!(text.ends_with(repro), "{text}");
    insta::assert_snapshot!(text);
}

/// The summary without its line breaks.
fn flat_summary(result: &RunResult, verbose: bool) -> String {
    summary(result, Style { colour: false, verbose }).split_whitespace().collect::<Vec<_>>().join(" ")
}

#[track_caller]
fn assert_contains(text: &str, words: &str) {
    assert!(text.contains(words), "no `{words}` in {text}");
}

#[test]
fn the_summary_does_not_claim_zero_loss_if_the_logs_could_not_be_read_back() {
    let mut result = result();
    let has_lost = |result: &RunResult| flat_summary(result, false).contains("lost 0");
    assert!(has_lost(&result));
    result.findings.set_aside("progress", 1, Reason::new("refused", "it was refused", ReasonKind::Doubtful));
    assert!(!has_lost(&result));
}

#[test]
fn what_kafka_does_by_design_is_listed_apart_from_exemptions() {
    let mut result = result();
    result.findings.set_aside("acked-durable", 40, Reason::new("compacted", "it was compacted", ReasonKind::ByDesign));
    result.findings.set_aside("acked-durable", 2, Reason::new("late", "it was late", ReasonKind::Exemption));
    assert_contains(&flat_summary(&result, false), "exempted 2, by design 40;");
    assert_contains(&flat_summary(&result, false), "exempted acked-durable 2 of");
    assert_contains(&flat_summary(&result, true), "design acked-durable: 40, because it was compacted");
}

#[test]
fn what_was_not_checked_is_listed_with_its_reason() {
    let mut result = result();
    let reason = Reason::without(history::Premise::TimestampType);
    result.findings.set_aside("timestamps", 5, reason);
    result.findings.set_aside("timestamps", 2, reason);
    result.findings.checks[1].outcome = CheckOutcome::NotJudged { why: "the scenario does not ask for it".into() };
    assert_contains(&flat_summary(&result, false), "exempted 0; 1 had nothing to check; 1 not checked");
    assert_contains(&flat_summary(&result, false), &format!("unjudged timestamps: 7 items, because {}", reason.why));
    assert_contains(&flat_summary(&result, true), "unjudged one-value-per-offset: the scenario does not ask for it");
}

#[test]
fn a_check_that_exempted_every_item_is_listed_neither_as_passed_nor_as_empty() {
    let mut result = result();
    result.findings.checks[1].outcome = CheckOutcome::NothingToJudge { why: "every item was excused".into() };
    result.findings.exempted = vec![
        Exemption::new("acked-durable", 24, "of an election"),
        Exemption::new("one-value-per-offset", 7, "of damage"),
    ];
    let short = flat_summary(&result, false);
    let totals = "checks 2/2 held, items checked 32.3k, exempted 31; 1 exempted every item; 1 had nothing to check";
    assert_contains(&short, totals);
    assert_contains(&short, "exempted acked-durable 24 of 20.0k · one-value-per-offset all 7");
    assert!(!short.contains("high-watermark-safe"), "{short}");

    let long = flat_summary(&result, true);
    assert_contains(&long, "high-watermark-safe advances 12.3k");
    assert_contains(&long, "24, because of an election");
    assert_contains(&long, "offset: every item was exempted");
}

#[test]
fn only_a_fault_that_affected_nothing_is_reported_as_without_effect() {
    let mut result = result();
    assert!(flat_summary(&result, false).contains("without effect: cut outage"));
    result.measurements.measured.faults[1].span.hits = 1;
    assert!(!flat_summary(&result, false).contains("without effect"));
}

#[test]
fn report_files_are_complete_and_reproducible() {
    let one = files(&result(), "schema = 1\n");
    let two = files(&result(), "schema = 1\n");
    assert_eq!(one, two);
    let names: Vec<&str> = one.iter().map(|(name, _)| *name).collect();
    assert_eq!(
        names,
        [
            "result.json",
            "summary.txt",
            "scenario.resolved.toml",
            "timeseries.csv",
            "phases.csv",
            "faults.csv",
            "slo.csv",
            "metrics.csv",
            "plots/throughput.svg",
            "plots/latency.svg"
        ]
    );
    let text = |name: &str| {
        let (_, bytes) = one.iter().find(|(known, _)| *known == name).unwrap();
        String::from_utf8(bytes.clone()).unwrap()
    };
    assert_eq!(text("timeseries.csv").lines().count(), 81);
    assert!(text("faults.csv").starts_with("id,kind,args,start_s,end_s,nodes,partitions_affected,unavailable_s,"));
    let json: serde_json::Value = serde_json::from_str(&text("result.json")).unwrap();
    assert_eq!(json["verdict"], "pass");
    assert_eq!(json["checks"][0]["outcome"], "held");
    for plot in ["plots/throughput.svg", "plots/latency.svg"] {
        let svg = text(plot);
        for word in ["steady", "failover", "kill-leader", "simulated"] {
            assert!(svg.contains(word), "{plot} lacks {word}");
        }
    }
    if let Some(folder) = std::env::var_os("WAVETANK_PLOTS") {
        save(std::path::Path::new(&folder), &one);
    }
}

/// Saves the files if `WAVETANK_PLOTS` names a folder. To look at the plots:
/// `WAVETANK_PLOTS=folder cargo test -p wavetank-report report_files`.
#[expect(clippy::disallowed_methods, reason = "a test that a person runs by hand")]
fn save(folder: &std::path::Path, files: &[(&'static str, Vec<u8>)]) {
    for (name, bytes) in files {
        let path = folder.join(name);
        std::fs::create_dir_all(path.parent().unwrap()).unwrap();
        std::fs::write(path, bytes).unwrap();
    }
}

#[test]
fn colours_do_not_change_the_words() {
    let plain = summary(&failing(), Style::default());
    let colour = summary(&failing(), Style { colour: true, verbose: false });

    // A colour code begins with the escape character and ends with `m`.
    let mut pieces = colour.split('\u{1b}');
    let mut stripped = pieces.next().unwrap().to_owned();
    stripped.extend(pieces.map(|piece| piece.split_once('m').unwrap().1));
    assert_eq!(stripped, plain);
}

#[test]
fn the_plot_of_throughput_shows_the_measured_bytes() {
    let mut result = result();
    for bin in &mut result.measurements.measured.bins {
        bin.bytes = bin.acked * 500;
    }
    let even = crate::render::plot::throughput(&result);
    result.measurements.measured.bins.iter_mut().rfind(|bin| bin.acked > 0).unwrap().bytes /= 2;
    assert!(even.contains("MB/s") && crate::render::plot::throughput(&result) != even);
}

#[test]
fn the_headline_and_the_tables_mark_the_same_lower_bounds() {
    let mut result = result();
    assert!(!flat_summary(&result, false).contains("> 2.00s"));
    result.measurements.measured.faults[1].span.end_ns = 20 * S;
    result.measurements.measured.faults[1].unavailable_ns = 2 * S;
    result.measurements.outages[0].from_ns = 18 * S;
    result.measurements.outages[0].to_ns = 20 * S;
    let last = result.measurements.measured.phases.len() - 1;
    result.measurements.measured.phases[last].latency.max_us = 3_000_000;
    result.measurements.measured.phases[last].delivery.censored_us = Some((2_500_000, 3_000_000));
    let text = flat_summary(&result, false);
    for words in ["outage > 2.00s from 18.0s", " 0 > 2.00s ", "up to 2.00s or more", "2.0ms > 3.00s"] {
        assert_contains(&text, words);
    }
    assert_eq!(text.matches("> 2.00s").count(), 2, "the first fault has its own outage: {text}");
}

#[test]
fn a_ramp_report_marks_lower_bounds_and_shows_the_consumer_lag_of_each_step() {
    let mut result = result();
    let history = crate::measure::tests::history(2 * S..4 * S);
    let mut ramp = crate::measure::RampRow::of("steady".into());
    let mut sends = history.sends.clone();
    sends.change_all(|send| {
        if send.done_ns > 3 * S {
            send.outcome = history::SendOutcome::Unresolved;
        }
    });
    ramp.add(S..2 * S, 1_000.0, sends.iter());
    ramp.add(2 * S..3 * S, 2_000.0, sends.iter());
    assert_eq!(Vec::from_iter(ramp.steps.iter().map(|step| step.has_bounds())), [false, true]);
    result.measurements.measured.ramps = vec![ramp];
    result.measurements.measured.bins[7].lag = 77;
    let text = flat_summary(&result, false);
    for words in ["capacity > 1.0k/s", "p99 e2e p99 lag busiest", " 77 step 2", "> 98"] {
        assert_contains(&text, words);
    }
}

#[test]
fn the_plot_of_latency_has_a_curve_for_each_load() {
    let mut result = result();
    assert!(!crate::render::plot::latency(&result).contains("p99 of"));
    let bins = &mut result.measurements.measured.bins;
    bins.extend(bins.clone().into_iter().map(|bin| Bin { load: "other".into(), ..bin }));
    let svg = crate::render::plot::latency(&result);
    assert!(svg.contains("p99 of writers") && svg.contains("e2e p99 of other"), "{svg}");
}
