//! Rolling restarts, crashes between two effects, empty disks and duplicate brokers.

use report::CheckOutcome;

use super::support::{inconclusive, small, with_controllers};

#[test]
fn a_rolling_restart_interrupts_producers_only_briefly() {
    let line = r#"at = "storm", roll = ["b1", "b2", "b3"], pause = "500ms", label = "roll""#;
    let run = small(&[line], &["leader_changed(orders/0)", "controller_changed", "isr_expanded(orders/0)"], 8, 1);
    assert_eq!(run.hits("roll"), 3);
    assert!(run.unavailable_ms("roll") < 1_000, "{} ms: no session had to end", run.unavailable_ms("roll"));
    assert_eq!(run.errors("storm"), 0);
    let row = run.0.measurements.measured.faults.iter().find(|row| row.span.label == "roll").expect("the fault");
    let storm = run.0.measurements.windows.iter().find(|window| window.name == "storm").expect("the phase");
    assert!(row.span.end_ns < storm.end_ns, "it ends when the last one serves again");
}

#[test]
fn a_roll_can_wait_until_no_partition_is_under_replicated() {
    let slow = r#"at = "storm", lost_message = "Fetch requests b1 -> {b2, b3}", for = "6s", label = "slow""#;
    let end_of_roll = |key: &str| {
        let roll = format!(r#"at = "storm", roll = ["b1", "b2"], label = "roll"{key}"#);
        let run = with_controllers(&[slow, &roll], &[], 14, 1);
        let end_of = |label: &str| {
            run.0
                .measurements
                .measured
                .faults
                .iter()
                .find(|row| row.span.label == label)
                .expect("the fault")
                .span
                .end_ns
        };
        assert_eq!(run.hits("roll"), 2);
        (end_of("roll"), end_of("slow"))
    };

    let (hasty, caught_up) = end_of_roll("");
    let (careful, _) = end_of_roll(", in_sync = true");
    assert!(hasty < caught_up && caught_up < careful, "{hasty} {caught_up} {careful}");
}

#[test]
fn a_leader_may_crash_right_after_an_append() {
    let line = r#"at = "storm", crash_at = "leader(orders/0)", effect = "partition.append", when = "after", nth = 7, restart_after = "2s", label = "crash""#;
    let run = small(&[line], &["leader_changed(orders/0)", "isr_expanded(orders/0)"], 8, 1);
    assert_eq!(run.hits("crash"), 1);
    assert!((500..5_000).contains(&run.unavailable_ms("crash")), "{} ms", run.unavailable_ms("crash"));
    let row = run.0.measurements.measured.faults.iter().find(|row| row.span.label == "crash").expect("the fault");
    let storm = run.0.measurements.windows.iter().find(|window| window.name == "storm").expect("the phase");
    assert!(row.span.start_ns > storm.start_ns, "it counts from the crash, not from when it was armed");
}

#[test]
fn a_voter_may_crash_before_sending_its_vote() {
    let run = small(
        &[
            r#"at = "storm", pause = "controller", for = "3s", label = "pause""#,
            r#"at = "storm", crash_at = "any", effect = "quorum.persist", when = "after", restart_after = "500ms", label = "crash""#,
        ],
        &["controller_changed"],
        10,
        1,
    );
    assert_eq!(run.hits("crash"), 1);
    let elections =
        run.0.findings.checks.iter().find(|check| check.slug == "one-quorum-leader").expect("it was judged");
    assert!(matches!(elections.outcome, CheckOutcome::Held { .. }), "one vote an epoch: {elections:?}");
}

#[test]
fn a_missing_effect_makes_the_run_inconclusive() {
    let line = r#"at = "storm", crash_at = "b1", effect = "partition.restart", for = "1s", label = "crash""#;
    let run = inconclusive(&[line], 3, 1);
    assert_eq!(run.hits("crash"), 0);
    assert!(run.0.why().to_string().contains("b1 did not reach the crash point"), "{:?}", run.0.why());
}

#[test]
fn a_wiped_broker_copies_everything_before_it_rejoins() {
    let line = r#"at = "storm", wipe = "follower(orders/0)", restart_after = "3s", label = "wipe""#;
    let run = with_controllers(&[line], &["isr_shrunk(orders/0)", "isr_expanded(orders/0)"], 8, 1);
    assert_eq!(run.hits("wipe"), 1);
    assert_eq!(run.errors("storm"), 0);
    let lost: u64 = run.0.findings.losses.iter().map(|loss| loss.to.abs_diff(loss.from)).sum();
    assert!(lost >= 300, "its copy of {lost} records is gone, and nothing else");
}

#[test]
fn a_duplicate_broker_of_a_running_broker_is_refused() {
    let line = r#"at = "storm", twin = "leader(orders/0)", for = "5s", label = "twin""#;
    let run = with_controllers(&[line], &["broker_duplicate_refused"], 6, 1);
    assert_eq!(run.hits("twin"), 1);
    assert!(run.slowest_ms("storm") < 100, "{} ms", run.slowest_ms("storm"));
    assert!(run.0.findings.crashes.is_empty());
}

#[test]
fn a_duplicate_broker_replaces_a_paused_broker() {
    let run = with_controllers(
        &[
            r#"at = "storm", pause = "leader(orders/0)", for = "5s", label = "pause""#,
            r#"at = "storm+50ms", twin = "leader(orders/0)", for = "9s", label = "twin""#,
        ],
        &["leader_changed(orders/0)", "broker_duplicate_refused", "broker_registered_again", "broker_superseded"],
        14,
        1,
    );
    assert_eq!((run.hits("pause"), run.hits("twin")), (1, 1));
    assert!(
        run.0.findings.crashes.is_empty(),
        "that a process gives its id up is no crash: {:?}",
        run.0.findings.crashes
    );
}

#[test]
fn the_outage_at_the_end_of_a_duplicate_broker_names_it() {
    let pause = r#"at = "storm", pause = "b2", for = "4s""#;
    let run = with_controllers(&[pause, r#"at = "storm+50ms", twin = "b2", for = "12s", label = "twin""#], &[], 18, 1);
    assert_eq!(Vec::from_iter(run.0.findings.stops.iter().map(|stop| &stop.host)), ["b2"]);
    let causes = &run.0.measurements.outages.last().expect("the twin was in the ISR when it was killed").causes;
    assert!(causes[0].ends_with("just after the end of a fault (twin)"), "{causes:?}");
}
