//! Faults of disks.

use super::support::{with_config, with_fsynced_logs as disks, with_fsynced_logs_expecting};

#[test]
fn a_slow_disk_delays_only_acknowledgements_that_need_fsyncs() {
    let fault = r#"at = "storm", slow_disk = "leader(orders/0)", fsync = "40ms", for = "4s""#;
    let synced = with_config(r#", "log.flush.interval.messages" = 1"#, &[fault], &[], 4, 16);
    assert!(synced.hits("slow_disk") > 50, "{}", synced.hits("slow_disk"));
    assert!(synced.median_us("calm") < 10_000, "{} us", synced.median_us("calm"));
    assert!(synced.median_us("storm") >= 40_000, "{} us", synced.median_us("storm"));
    assert_eq!(synced.errors("storm"), 0);
    let unsynced = with_config("", &[fault], &[], 4, 16);
    assert!(unsynced.median_us("storm") < 10_000, "{} us", unsynced.median_us("storm"));
}

#[test]
fn a_stalled_disk_delays_all_acknowledgements() {
    let run = disks("committed", &[r#"at = "storm", stall_disk = "leader(orders/0)", for = "2s""#], &[], 4, 1);
    assert!(run.hits("stall_disk") > 0);
    assert!(run.slowest_ms("storm") >= 1_900, "{} ms", run.slowest_ms("storm"));
    assert_eq!(run.errors("storm"), 0);
    assert!(run.slowest_ms("after") < 100, "{} ms", run.slowest_ms("after"));
}

#[test]
fn a_controller_with_a_stalled_disk_is_replaced() {
    let stall = r#"at = "storm", stall_disk = "controller", for = "6s""#;
    let run = disks("committed", &[stall], &["controller_changed", "quorum_disk_stalled"], 8, 2);
    assert!(run.slowest_ms("storm") < 100, "{} ms", run.slowest_ms("storm"));
}

#[test]
fn a_broker_starts_once_its_log_is_readable() {
    let faults = [
        r#"at = "storm", kill = "follower(orders/0)", restart_after = "500ms", label = "kill""#,
        r#"at = "storm", read_error = "b1", share = "100%", for = "2s", restart_after = "3s", label = "b1""#,
        r#"at = "storm", read_error = "b2", share = "100%", for = "2s", restart_after = "3s", label = "b2""#,
        r#"at = "storm", read_error = "b3", share = "100%", for = "2s", restart_after = "3s", label = "b3""#,
    ];
    let idle = ["b1", "b2", "b3"].map(|label| format!(r#"{{ what = "effect({label})", why = "only one reads" }}"#));
    let allow = format!("allow = [{}]", idle.join(", "));
    let run = with_fsynced_logs_expecting(&allow, &faults, &["isr_shrunk(orders)", "isr_expanded(orders)"], 8, 3);
    assert_eq!(run.hits("b1") + run.hits("b2") + run.hits("b3"), 1, "only who starts reads; it stops at once");
    let stops = &run.0.findings.stops;
    assert_eq!(stops.len(), 1, "{stops:?}");
    assert!(stops[0].message.contains("os error 5"), "{stops:?}");
}

#[test]
fn a_failed_write_stops_the_broker() {
    let fault = r#"at = "storm", write_error = "leader(orders/0)", nth = 1, restart_after = "4s""#;
    let run = disks("committed", &[fault], &["leader_changed(orders/0)", "log_broken", "isr_expanded(orders)"], 8, 4);
    assert_eq!(run.hits("write_error"), 1);
    assert!(run.slowest_ms("storm") >= 1_000, "{} ms: no client noticed the crash", run.slowest_ms("storm"));
    assert_eq!(run.errors("storm"), 0);
    let stops = &run.0.findings.stops;
    assert_eq!(stops.len(), 1, "{stops:?}");
    let said = "failed to append to orders-0/00000000000000000000.log";
    assert!(stops[0].message.contains(said) && stops[0].message.contains("os error 5"), "{stops:?}");
}

#[test]
fn a_failed_fsync_stops_the_broker() {
    let faults = [
        r#"at = "storm", fsync_error = "leader(orders/0)", nth = 4, restart_after = "4s""#,
        r#"at = "storm+6s", power_off = "b1", lose = "unsynced", restart_after = "500ms", label = "b1""#,
    ];
    let run = disks("committed", &faults, &["leader_changed(orders/0)", "log_broken"], 10, 5);
    assert_eq!(run.hits("fsync_error"), 1);
    assert_eq!(run.0.findings.stops.len(), 1, "{:?}", run.0.findings.stops);
    assert!(run.0.findings.stops[0].message.contains("failed to sync orders-0/"), "{:?}", run.0.findings.stops);
}

#[test]
fn replicas_restore_what_a_lying_disk_lost() {
    let faults = [
        r#"at = "storm", fsync_lie = "follower(orders/0)", for = "5s", label = "lie""#,
        r#"at = "storm", fsync_lie = "leader(orders/0)", for = "5s", label = "lie-2""#,
        r#"at = "storm+2s", power_off = "follower(orders/0)", lose = "unsynced", restart_after = "500ms", label = "off""#,
        r#"at = "storm+4s", power_off = "leader(orders/0)", lose = "unsynced", restart_after = "500ms", label = "off-2""#,
    ];
    let run = disks("nothing", &faults, &["isr_expanded(orders)"], 8, 6);
    assert!(run.hits("lie") + run.hits("lie-2") > 5);
    let lost: i64 = run.0.findings.losses.iter().map(|loss| loss.to - loss.from).sum();
    assert!(lost > 20, "{lost}: more than one fsync's worth");
}

#[test]
fn a_full_disk_refuses_appends_until_there_is_space() {
    let fault = r#"at = "storm", disk_full = "leader(orders/0)", after = "1KiB", for = "2s""#;
    let run = disks("committed", &[fault], &["log_full"], 5, 7);
    assert!(run.hits("disk_full") > 0);
    assert!(run.slowest_ms("storm") >= 1_500, "{} ms", run.slowest_ms("storm"));
    assert_eq!(run.errors("storm"), 0);
    assert!(run.0.findings.stops.is_empty() && run.0.findings.crashes.is_empty(), "no broker stops for lack of space");
    assert!(run.slowest_ms("after") < 100, "{} ms", run.slowest_ms("after"));
}

#[test]
fn a_follower_with_a_full_disk_leaves_the_isr_and_comes_back() {
    let fault = r#"at = "storm", disk_full = "follower(orders/0)", for = "5s""#;
    let run = disks("committed", &[fault], &["isr_shrunk(orders)", "isr_expanded(orders)", "log_full"], 10, 8);
    assert!(run.hits("disk_full") < 1_000, "{}: it rests between two tries", run.hits("disk_full"));
    assert_eq!(run.errors("storm"), 0);
}

#[test]
fn a_controller_with_a_full_disk_steps_down_and_comes_back() {
    let fault = r#"at = "storm", disk_full = "controller", for = "5s""#;
    let run = disks("committed", &[fault], &["controller_changed", "quorum_disk_full"], 8, 9);
    assert!(run.slowest_ms("storm") < 100, "{} ms", run.slowest_ms("storm"));
    assert!(run.0.findings.stops.is_empty() && run.0.findings.crashes.is_empty());
}

#[test]
fn a_broker_stops_cleanly_with_a_full_disk() {
    let faults =
        [r#"at = "storm", disk_full = "c1", for = "5s""#, r#"at = "storm+2s", stop = "c1", restart_after = "4s""#];
    let run = disks("committed", &faults, &["quorum_disk_full", "quorum_stopped_full"], 10, 15);
    assert!(
        run.0.findings.stops.is_empty() && run.0.findings.crashes.is_empty(),
        "{:?} {:?}",
        run.0.findings.stops,
        run.0.findings.crashes
    );
    assert!(run.slowest_ms("after") < 100, "{} ms", run.slowest_ms("after"));
}

#[test]
fn short_writes_are_completed() {
    let on =
        |host: &str| format!(r#"at = "storm", short_write = "{host}", share = "100%", for = "3s", label = "{host}""#);
    let faults = ["b1", "b2", "b3", "c1", "c2", "c3"].map(on);
    let faults: Vec<&str> = faults.iter().map(String::as_str).collect();
    let run = disks("committed", &faults, &["log_short_write"], 4, 10);
    for host in ["b1", "b2", "b3"] {
        assert!(run.hits(host) > 100, "{host}: {}", run.hits(host));
    }
    assert!(run.slowest_ms("storm") < 100, "{} ms", run.slowest_ms("storm"));
}

#[test]
fn a_broker_starts_after_losing_unsynced_names() {
    let faults = [
        r#"at = "storm", slow_disk = "b1", fsync = "3s", for = "9s""#,
        r#"at = "storm", lost_rename = "b1", for = "9s""#,
        r#"at = "storm+6s", power_off = "b1", lose = "nothing", restart_after = "500ms""#,
    ];
    let run = disks("committed", &faults, &["isr_shrunk(orders)", "isr_expanded(orders)"], 14, 11);
    assert!(run.hits("lost_rename") > 0, "a checkpoint is being replaced at any time");
}

#[test]
fn corrupt_sectors_are_kept_and_repaired() {
    let faults = [
        r#"at = "storm", kill = "b1", restart_after = "1s""#,
        r#"at = "storm+500ms", bit_rot = "b1", files = "orders-*/*.log", share = "60%""#,
    ];
    let run = disks("nothing", &faults, &["log_repaired", "isr_expanded(orders)"], 8, 12);
    assert!(run.hits("bit_rot") > 5, "{}", run.hits("bit_rot"));
    assert_eq!(run.errors("storm"), 0);
}

#[test]
fn a_misdirected_write_is_found_at_the_start() {
    let faults = [
        r#"at = "storm", misdirected_write = "follower(orders/0)", share = "10%", for = "2s", label = "astray""#,
        r#"at = "storm+2s", kill = "b1", restart_after = "500ms", label = "b1""#,
        r#"at = "storm+5s", kill = "b2", restart_after = "500ms", label = "b2""#,
        r#"at = "storm+8s", kill = "b3", restart_after = "500ms", label = "b3""#,
    ];
    let run = disks("nothing", &faults, &["isr_expanded(orders)"], 12, 13);
    assert!(run.hits("astray") > 5, "{}", run.hits("astray"));
}

#[test]
fn a_zero_tail_is_cut_at_the_start() {
    let faults = [
        r#"at = "storm", zero_tail = "b1", for = "4s""#,
        r#"at = "storm+1s", power_off = "b1", lose = "unsynced", restart_after = "500ms""#,
    ];
    let run = disks("committed", &faults, &["log_torn_tail_cut", "isr_expanded(orders)"], 8, 14);
    assert!(run.hits("zero_tail") > 0);
}
