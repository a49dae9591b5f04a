//! Runs that fail are explained and shrunk.

use std::sync::atomic::{AtomicU64, Ordering};
use std::time::Duration;

use wavetank::{Error, Exit, Process, Scenario, Test, Verdict};

use crate::support::{self, write};

const SHORT_PAUSE: &str = r#"{ at = "500ms", pause = "b1", for = "100ms" }"#;
const LONG_PAUSE: &str = r#"{ at = "2s", pause = "b1", for = "1s" }"#;
const POWER_CUT: &str = r#"{ at = "2s", power_off = "b1", lose = "unsynced", restart_after = "1s" }"#;

/// One broker, which loses acknowledged records when it loses power.
fn one_replica(faults: &[&str]) -> Scenario {
    let text = format!(
        r#"schema = 2
name = "one-replica"
about = "One broker has the only copy of each record."
cluster = {{ brokers = 1, controllers = 1, timers = "fast" }}
topics.orders = {{ partitions = 1, replicas = 1 }}
load.writers = {{ produce = "orders", rate = "20/s" }}
timeline = {{ phases = [{{ name = "steady", for = "6s" }}], faults = [{}] }}
expect = {{ safety = "all", slo = ["produce.p99 <= 500ms"] }}"#,
        faults.join(", ")
    );
    Scenario::parse(&text, &[]).unwrap_or_else(|error| panic!("{error}"))
}

fn faults_in(text: &str) -> Vec<&str> {
    text.lines().filter(|line| line.starts_with("  { at = ")).collect()
}

#[test]
fn a_lost_record_has_a_failure_timeline_with_its_fault_and_its_first_violation() {
    let explanation = one_replica(&[SHORT_PAUSE, POWER_CUT]).explain(1).unwrap();
    assert_eq!(explanation.check(), "acked-durable");
    assert!(explanation.to_string().contains(explanation.claim()), "{explanation}");

    let story = explanation.story();
    assert!(story.is_sorted_by_key(|step| step.at), "{explanation}");
    let fault = story.iter().find(|step| step.host == "world" && step.text.starts_with("power_off b1")).unwrap();
    let wrong = story.iter().find(|step| step.is_first_wrong).unwrap();
    assert!(wrong.host == "b1" && fault.at < wrong.at, "{explanation}");
    // Only the transcript of the run has its messages.
    assert!(story.iter().any(|step| step.text.starts_with("Produce")), "{explanation}");
}

#[test]
fn a_shrunk_scenario_is_smaller_and_fails_in_the_same_check() {
    let scenario = one_replica(&[SHORT_PAUSE, POWER_CUT]);
    let before = scenario.run(1).unwrap();
    let shrunk = scenario.shrink(1, 200).unwrap();
    let text = shrunk.text();
    assert!(!shrunk.has_stopped_early(), "{text}");
    assert!(matches!(faults_in(text)[..], [only] if only.contains("power_off")), "{text}");

    let after = Scenario::parse(text, &[]).unwrap().run(shrunk.seed()).unwrap();
    assert!(before.broken().contains(&shrunk.check()) && after.broken().contains(&shrunk.check()), "{after}");
    assert!(after.phases()[0].acked < before.phases()[0].acked / 4, "{text}");
    assert_eq!(shrunk.scenario().run(shrunk.seed()).unwrap().trace_hash(), after.trace_hash());
}

#[test]
fn a_search_makes_no_more_runs_than_it_may_and_has_one_result() {
    let scenario = one_replica(&[SHORT_PAUSE, POWER_CUT]);
    let shrunk = scenario.shrink(1, 4).unwrap();
    assert_eq!(shrunk.runs(), 4);
    assert!(shrunk.has_stopped_early());
    assert_eq!(scenario.shrink(1, 4).unwrap().text(), shrunk.text());

    let untouched = scenario.shrink(1, 0).unwrap();
    assert_eq!(untouched.runs(), 1);
    assert_eq!(faults_in(untouched.text()).len(), 2);
}

#[test]
fn a_missed_slo_is_shrunk_but_has_no_failure_timeline() {
    let scenario = one_replica(&[SHORT_PAUSE, LONG_PAUSE]);
    let shrunk = scenario.shrink(1, 20).unwrap();
    assert_eq!(shrunk.check(), "objective");
    assert_eq!(faults_in(shrunk.text()).len(), 1, "{}", shrunk.text());
    assert_eq!(shrunk.scenario().run(shrunk.seed()).unwrap().verdict(), Verdict::Slo);
    assert!(matches!(scenario.explain(1), Err(Error::NothingToExplain { verdict: Verdict::Slo, .. })));
}

#[test]
fn a_run_that_passes_has_nothing_to_explain_or_to_shrink() {
    let scenario = one_replica(&[SHORT_PAUSE]);
    let error = scenario.shrink(3, 20).unwrap_err();
    assert!(matches!(error, Error::NothingToShrink { seed: 3, verdict: Verdict::Pass, .. }), "{error}");
    assert_eq!(error.to_string(), "there is nothing to shrink in seed 3: it violates no invariant and misses no SLO");
    let error = scenario.explain(3).unwrap_err();
    assert!(matches!(error, Error::NothingToExplain { seed: 3, verdict: Verdict::Pass, .. }), "{error}");
}

async fn panic_after(process: Process, time: Duration) -> Exit {
    write(&process, "first").await?;
    process.env.sleep(time).await;
    panic!("the books do not balance");
}

#[test]
fn a_test_is_shrunk_with_its_functions() {
    let function = |process| panic_after(process, Duration::from_secs(2));
    let shrunk = support::test("", SHORT_PAUSE, function).shrink(1, 10).unwrap();
    assert_eq!(shrunk.check(), "crash");
    assert!(faults_in(shrunk.text()).is_empty(), "{}", shrunk.text());

    let report = Test::new(shrunk.scenario().clone()).program("app", function).run(shrunk.seed()).unwrap();
    assert!(report.to_string().contains("the books do not balance"), "{report}");
}

#[test]
fn a_function_that_does_not_follow_the_seed_is_reported() {
    static STARTS: AtomicU64 = AtomicU64::new(1);
    let function = |process| panic_after(process, Duration::from_secs(STARTS.fetch_add(1, Ordering::Relaxed)));
    let error = support::test("", "", function).shrink(1, 1).unwrap_err();
    assert!(matches!(error, Error::NotRepeatable { seed: 1, .. }), "{error}");
}
