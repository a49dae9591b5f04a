//! Tests that a random history and the load generator's counts of it give the same verdicts, and metrics that differ
//! by at most one bin.

use collections::SortedMap;
use history::counts::BIN_NS;
use history::{ReadBack, SendOutcome, Value};
use proptest::prelude::*;
use proptest::test_runner::RngSeed;
use scenario::Scenario;

use crate::conclusion::{Records, RunTimeline, TargetMeasurements, conclude, conclude_counted};
use crate::measure::controllers::ActiveControllers;
use crate::measure::folded::counts_of;
use crate::measure::played::PlayedFault;
use crate::measure::rows::{PhaseRow, Window};
use crate::measure::synthetic::{END, FAULT, MS, S, SyntheticRun, TIMED_OUT, arrivals, recovery_ns, steady, window};
use crate::result::decided::RunResult;
use crate::result::findings::RunFindings;
use crate::result::identity::RunIdentity;
use crate::result::rows::Build;
use crate::verdict::reason::Verdict;

/// When the loads begin.
const ORIGIN: u64 = 3 * S;

/// The resolution of a recovery time that is computed from a history.
const STEP: u64 = 50 * MS;

/// What a fault does to partition 0 and to the group. Times are in ms.
#[derive(Debug)]
struct FaultEffects {
    /// The time from the start of a bin to the fault.
    offset: u64,
    outage: u64,
    /// After the outage, the partition takes this long for each record of its backlog.
    service: u64,
    /// A record fails after it has waited for this long.
    timeout: Option<u64>,
    stall: u64,
    /// The group takes this long to process each record.
    processing: u64,
}

fn duration_ms() -> impl Strategy<Value = u64> {
    prop_oneof![Just(0), 0..1_000u64, 0..20_000u64, 0..50_000u64]
}

prop_compose! {
    fn effects()(
        offset in prop_oneof![Just(0), 0..250u64],
        outage in duration_ms(),
        service in prop_oneof![Just(0), 0..10u64],
        timeout in proptest::option::of(0..5_000u64),
        stall in duration_ms(),
        processing in prop_oneof![Just(0), 0..10u64],
    ) -> FaultEffects {
        FaultEffects { offset, outage, service, timeout, stall, processing }
    }
}

/// A run whose workloads begin at `ORIGIN`, after a setup phase, as those of the load generator do.
fn after_setup(arrivals: &[u64], outage: std::ops::Range<u64>) -> SyntheticRun {
    let arrivals: Vec<u64> = arrivals.iter().copied().filter(|at| *at >= ORIGIN).collect();
    let mut run = SyntheticRun::new(&arrivals, outage);
    run.windows[0].start_ns = ORIGIN;
    run.windows.insert(0, Window { measured: false, ..window("setup", 0..ORIGIN) });
    run
}

fn run_with_fault(arrivals: &[u64], effects: &FaultEffects) -> SyntheticRun {
    let start = FAULT + effects.offset * MS;
    let outage = start..start + effects.outage * MS;
    let mut run = after_setup(arrivals, outage.clone());
    run.faults[0].start_ns = start;

    // Partition 0 works off its backlog one record at a time.
    let mut free_ns = outage.end;
    run.history.sends.change_all(|send| {
        if send.id.is_multiple_of(3) && (start..free_ns).contains(&send.intended_ns) {
            free_ns = send.done_ns.max(free_ns + effects.service * MS);
            send.done_ns = free_ns;
        }
    });
    run.group("billing", "orders", start..start + effects.stall * MS);

    // Records time out during the outage, or have no outcome at the end of the run.
    let mut sends: Vec<_> = run.history.sends.iter().map(|send| send.owned()).collect();
    let mut reads: Vec<_> = run.history.reads.iter().collect();
    for send in &mut sends {
        if let Some(timeout) = effects.timeout
            && outage.contains(&send.intended_ns)
            && send.partition.partition == 0
            && send.intended_ns + timeout * MS < send.done_ns
        {
            send.outcome = TIMED_OUT;
            send.done_ns = send.intended_ns + timeout * MS;
        }
        if send.done_ns >= END {
            send.outcome = SendOutcome::Unresolved;
            send.done_ns = u64::MAX;
        }
    }

    // The group reads only acknowledged records, one at a time.
    reads
        .retain(|read| matches!(read.value, Value::Of(id) if matches!(sends[id as usize].outcome, SendOutcome::Ok(_))));
    let mut free_ns = 0;
    for read in &mut reads {
        read.at_ns = read.at_ns.max(free_ns);
        free_ns = read.at_ns + effects.processing * MS;
    }
    run.history.sends = sends.into_iter().collect();
    run.history.reads = reads.into_iter().filter(|read| read.at_ns < END).collect();
    run
}

/// Each SLO, with the most by which its values from the history and from the counts may differ.
const SLOS: [(&str, u64); 9] = [
    ("recover after first <= 5s", BIN_NS + STEP),
    ("unavailable <= 3s", 0),
    ("availability >= 90%", 0),
    ("errors == 0", 0),
    ("produce.p99 in hurt <= 1s", 0),
    ("e2e.p99 in hurt <= 8s", 0),
    ("throughput >= 1/s", 0),
    ("lag <= 500", 0),
    ("lag(billing) in calm <= 50", 0),
];

fn scenario() -> Scenario {
    let slos = SLOS.map(|(slo, _)| slo);
    scenario::good(&format!(
        r#"schema = 1
name = "folded"
about = "A test."
cluster = {{ brokers = 3 }}
topics.orders = {{ partitions = 3, replicas = 3 }}
load.even = {{ produce = "orders", rate = "1/s" }}
load.odd = {{ produce = "orders", rate = "1/s" }}
load.readers = {{ consume = "orders", group = "billing" }}
timeline.phases = [{{ name = "calm", for = "12s" }}, {{ name = "hurt", for = "45s" }}]
timeline.faults = [{{ at = "hurt", kill = "b1", restart_after = "1s", label = "first" }}]
expect = {{ safety = "all", slo = {slos:?} }}
"#
    ))
}

/// Returns the result of the history and the result of its counts. `aborted_on_purpose` has indexes of transactions.
fn results(run: &SyntheticRun, aborted_on_purpose: &[usize]) -> [RunResult; 2] {
    let scenario = &scenario();
    let timeline = RunTimeline {
        scenario,
        setup: &scenario::setup::setup(scenario),
        windows: &run.windows,
        faults: &[PlayedFault { span: run.faults[0].clone(), sides: None, hit_controller: false }],
        fault_lines: &scenario.faults,
        missed_faults: &[],
        active_controllers: &ActiveControllers::default(),
        elections: &[],
        candidacies: &[],
        milestones: &[],
        gauges: &[],
        end_ns: END,
    };
    let records = Records {
        history: &run.history,
        read_back: &ReadBack::default(),
        logs: &run.logs(),
        pending: run.history.sends.iter().filter(|send| send.outcome == SendOutcome::Unresolved).count() as u64,
        aborted_on_purpose,
        is_sound: true,
        ramps: Vec::new(),
        last_looks: &SortedMap::new(),
        recoveries: Vec::new(),
        checked_responses: &[],
    };
    let identity = || RunIdentity::new(scenario, "", &[], 1, &Build::default());
    let counts = counts_of(run, ORIGIN);
    [
        conclude(&timeline, identity(), TargetMeasurements::default(), RunFindings::default(), records),
        conclude_counted(&timeline, identity(), TargetMeasurements::default(), RunFindings::default(), &counts),
    ]
}

#[test]
fn a_transaction_that_was_aborted_on_purpose_is_no_error() {
    let mut run = after_setup(&steady(), 0..0);
    // Neither transaction is committed. The Produce request of the last record has failed, so it is always an error.
    for sends in [vec![200, 201], vec![300, 301, 302]] {
        run.history.transactions.push(history::Transaction { sends, ..Default::default() });
    }
    run.history.sends.change(302, |send| send.outcome = TIMED_OUT);
    for (on_purpose, errors) in [(&[][..], 5), (&[0], 3), (&[0, 1], 1)] {
        let [result, _] = results(&run, on_purpose);
        assert_ne!(result.verdict(), Verdict::Bug, "{:?}", result.why());
        assert_eq!(result.measurements.measured.phases.iter().map(PhaseRow::errors).sum::<u64>(), errors);
        assert_eq!(result.measurements.measured.bins.iter().map(|bin| bin.errors).sum::<u64>(), errors);
        assert_eq!(result.measurements.measured.faults[0].errors, errors);
        assert_eq!(result.measurements.measured.phases.iter().map(|row| row.delivery.aborted).sum::<u64>(), 5 - errors);
    }
}

proptest! {
    // The seed is fixed: whether a time has the 20 records that a recovery needs may depend on the edge of a bin.
    #![proptest_config(ProptestConfig {
        cases: 96,
        max_shrink_iters: 100,
        rng_seed: RngSeed::Fixed(1),
        ..ProptestConfig::default()
    })]

    #[test]
    fn counts_have_the_metrics_and_verdicts_of_their_history(arrivals in arrivals(), effects in effects()) {
        let run = run_with_fault(&arrivals, &effects);
        let [exact, counted] = results(&run, &[]);
        for result in [&exact, &counted] {
            prop_assert_ne!(result.verdict(), Verdict::Bug, "{:?}", result.why());
        }
        for (row, other) in exact.measurements.measured.phases.iter().zip(&counted.measurements.measured.phases) {
            let delivery = row.delivery.clone();
            prop_assert_eq!(delivery.latency_buckets.iter().map(|it| it.records).sum::<u64>(), row.latency.samples);
            prop_assert_eq!(&delivery.latency_buckets, &other.delivery.latency_buckets);
            prop_assert_eq!(row, &PhaseRow { schedule_lag: row.schedule_lag, delivery, ..other.clone() });
        }
        let faults = [&exact, &counted].map(|result| &result.measurements.measured.faults);
        let [of_exact, of_counted] = faults.map(|rows| Vec::from_iter(rows.iter().map(|row| &row.delivery)));
        prop_assert_eq!(of_exact, of_counted);

        let row = &exact.measurements.measured.faults[0];
        let other = &counted.measurements.measured.faults[0];
        let both = format!("{row:?}\n{other:?}");
        prop_assert_eq!(row.unavailable_ns, other.unavailable_ns);
        prop_assert_eq!(row.partitions_affected, other.partitions_affected);
        let of_first_bin = arrivals.iter().filter(|at| (FAULT..FAULT + BIN_NS).contains(*at)).count() as u64;
        prop_assert!(row.errors.abs_diff(other.errors) <= of_first_bin, "{both}");
        prop_assert!(row.delayed.abs_diff(other.delayed) <= of_first_bin, "{both}");
        prop_assert!(recovery_ns(row).abs_diff(recovery_ns(other)) <= BIN_NS + STEP, "{both}");
        prop_assert_eq!(row.recover_ns.is_some(), other.recover_ns.is_some(), "{}", both);
        // A history measures the throughput dip in bins that start with the fault, so the dips are comparable only if
        // the fault starts a bin. The counts estimate the late records of each bin, which is rough for sparse bins.
        if effects.offset == 0 {
            prop_assert!(row.dip_bp.abs_diff(other.dip_bp) <= 2_000, "{both}");
            prop_assert_eq!(row.dip_bp == -10_000, other.dip_bp == -10_000, "{}", both);
        }

        // A recovery time close to the limit of its SLO may pass in one result and fail in the other.
        let exact_recovery_ns = recovery_ns(row);
        let mut is_borderline = false;
        for ((row, other), (_, tolerance)) in exact.evaluation.slo.iter().zip(&counted.evaluation.slo).zip(SLOS) {
            if row.expr.starts_with("recover") && exact_recovery_ns.abs_diff(5 * S) <= tolerance {
                is_borderline = true;
                continue;
            }
            prop_assert_eq!(row.verdict, other.verdict, "{:?}\n{:?}", row, other);
            let difference = row.value_raw.unwrap_or(0.0) - other.value_raw.unwrap_or(0.0);
            prop_assert!(difference.abs() <= tolerance as f64, "{row:?}\n{other:?}");
        }
        let is_same_verdict = exact.verdict() == counted.verdict();
        prop_assert!(is_borderline || is_same_verdict, "{:?} and {:?}", exact.why(), counted.why());
    }
}
