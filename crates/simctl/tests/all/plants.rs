//! Each injected bug is found by the check of the guarantee that it breaks, in the scenario for it. Without the bug the
//! same seed passes. A process can have only one injected bug, so the tests run the program.

use std::path::Path;
use std::process::Output;

use crate::messages::headline;

fn run(scenario: &str, seed: &str, plant: Option<&str>) -> Output {
    run_with(scenario, seed, plant, &[])
}

/// `sets` are the values of `--set`.
fn run_with(scenario: &str, seed: &str, plant: Option<&str>, sets: &[&str]) -> Output {
    let out = tempfile::tempdir().expect("a folder");
    let mut command = crate::program::with_full_output();
    command.current_dir(Path::new(env!("CARGO_MANIFEST_DIR")).join("../..")).env("NO_COLOR", "1");
    command.args(["run", &format!("scenarios/{scenario}.toml"), "--seed", seed, "--out"]).arg(out.path());
    command.args(plant.iter().flat_map(|plant| ["--plant", *plant]));
    command.args(sets.iter().flat_map(|set| ["--set", set]));
    command.output().expect("the program was built")
}

/// The checks that a run reports as broken.
fn broken(output: &Output) -> Vec<String> {
    let text = String::from_utf8_lossy(&output.stdout);
    let line = |line: &str| line.trim_start().strip_prefix("violated").map(|rest| rest.trim().to_owned());
    text.lines().filter_map(line).collect()
}

/// The seeds to try for a bug. Each change of a trace changes which seeds find it, so no test relies on one.
fn seeds_from(first: &str) -> impl Iterator<Item = String> {
    let first: u64 = first.parse().expect("a seed");
    (0..8).map(move |turn| (first + 100 * turn).to_string())
}

fn finds(plant: &str, scenario: &str, first_seed: &str, check: &str) {
    let seed = breaks(plant, scenario, first_seed, check);
    holds(scenario, &seed);
}

/// Returns the seed that violates the check.
fn breaks(plant: &str, scenario: &str, first_seed: &str, check: &str) -> String {
    let mut others = Vec::new();
    for seed in seeds_from(first_seed) {
        let wrong = run(scenario, &seed, Some(plant));
        let found = broken(&wrong);
        if wrong.status.code() == Some(1) && found.iter().any(|line| line.starts_with(check)) {
            return seed;
        }
        others.extend(found);
    }
    panic!("{scenario} with {plant} breaks {others:?}, not {check}");
}

fn holds(scenario: &str, seed: &str) {
    let right = run(scenario, seed, None);
    assert_eq!(right.status.code(), Some(0), "{scenario}: {}", String::from_utf8_lossy(&right.stdout));
}

/// Like [`finds`], in a scenario that is changed and has no SLOs. `violation` is the name of a rule.
fn finds_with(plant: &str, scenario: &str, sets: &[&str], violation: &str) {
    let seed = breaks_with(plant, scenario, sets, violation);
    let right = run_with(scenario, &seed, None, &[sets, &["expect.slo=[]"]].concat());
    assert_eq!(right.status.code(), Some(0), "{scenario}: {}", String::from_utf8_lossy(&right.stdout));
}

/// Like [`finds_with`], without the run that has no bug.
fn breaks_with(plant: &str, scenario: &str, sets: &[&str], violation: &str) -> String {
    let mut others = Vec::new();
    for seed in seeds_from("1") {
        let wrong = run_with(scenario, &seed, Some(plant), &[sets, &["expect.slo=[]"]].concat());
        let unwrapped = Vec::from_iter(String::from_utf8_lossy(&wrong.stdout).split_whitespace()).join(" ");
        if unwrapped.contains(&format!("violated {}", headline(violation))) {
            return seed;
        }
        others.extend(broken(&wrong));
    }
    panic!("{scenario} with {plant} breaks {others:?}, not {violation}");
}

#[test]
fn wrong_epochs_in_the_state_of_share_groups_are_found() {
    let sets = ["load.operators={ unusual = 'admin', rate = '20/s', clients = 2 }"];
    let violation = "share-replay/leader-epoch";
    finds_with("share_write_sets_epoch", "queue", &sets, violation);
    let violation = "share-start/reset";
    breaks_with("share_reset_same_epoch", "queue", &sets, violation);
}

#[test]
fn wrong_changes_of_the_voters_are_found() {
    let scenario = "replace-controllers";
    finds("overlapping_reconfig", scenario, "1", "one-quorum-leader");
    breaks("removed_leader_counts_itself", scenario, "1", "quorum-durable");
    breaks("observer_stands_for_election", scenario, "1", "one-quorum-leader");
    let sets = [
        "cluster.config.'wavetank.world.voters'=3",
        "cluster.controllers=3",
        "cluster.config.'controller.quorum.auto.join.enable'=true",
        "timeline.faults=[{ at = 'changes', remove_voter = 'controller' }]",
        "expect.reach=[]",
    ];
    let rejoins = "one-quorum-leader/removed-voter-rejoins";
    finds_with("removed_voter_rejoins", scenario, &sets, rejoins);
}

#[test]
fn an_end_that_goes_back_is_found() {
    finds("latest_goes_back", "latest-never-back", "1", "latest-never-back");
}

#[test]
fn a_fenced_broker_in_the_isr_is_found() {
    finds("fenced_joins_isr", "fenced-fetcher", "1", "isr-sound");
}

#[test]
fn a_last_replica_leading_after_a_crash_is_found() {
    finds("last_replica_standing", "last-replica-standing", "1", "acked-durable");
}

#[test]
fn a_vote_that_is_forgotten_is_found() {
    finds("vote_not_persisted", "votes", "2", "one-quorum-leader");
}

#[test]
fn a_commit_below_the_own_epoch_is_found() {
    finds("hw_at_epoch_start", "votes", "1", "quorum-high-watermark");
}

#[test]
fn a_commit_that_is_not_durable_is_found() {
    finds("no_flush_before_fetch", "restart-as-leader", "1", "quorum-durable");
}

#[test]
fn a_recovery_that_believes_torn_pages_is_found() {
    finds("recovery_skips_crc", "power-loss", "2", "recovery-sound");
}

#[test]
fn a_leader_forgetting_pipelined_batches_is_found() {
    finds("no_dedup_window", "flapping-link", "1", "no-duplicate");
}

#[test]
fn a_snapshot_that_lacks_something_is_found() {
    finds("snapshot_lacks_last_change", "metadata-snapshot", "1", "metadata-same");
}

#[test]
fn bugs_of_compaction_are_found() {
    let scenario = "compaction-under-crashes";
    for (plant, seed, check) in [
        ("clean_past_hw", "1", "compaction-keeps-last"),
        ("swap_recovery_wrong", "2", "recovery-sound"),
        ("drop_last_seq_batch", "1", "recovery-sound"),
        ("tombstones_at_once", "1", "tombstones"),
        ("no_fsync_cleaned", "1", "recovery-sound"),
        ("short_key_hash", "1", "compaction-keeps-last"),
    ] {
        breaks(plant, scenario, seed, check);
    }
    holds(scenario, "1");
    holds(scenario, "2");
}

#[test]
fn a_deleted_key_that_comes_back_after_an_abort_is_found() {
    finds("abort_outlives_marker", "changelog-with-aborts", "1", "tombstones");
}

#[test]
fn a_commit_of_a_former_member_is_found() {
    finds("zombie_commit", "zombie-consumer", "1", "zombie-commit-rejected");
}

#[test]
fn a_commit_that_only_one_broker_has_is_found() {
    breaks("commit_before_replication", "coordinator-failover", "1", "commit-durable");
}

#[test]
fn a_dead_member_that_keeps_its_partitions_is_found() {
    let late = run("coordinator-failover", "1", Some("no_session_after_load"));
    let text = String::from_utf8_lossy(&late.stdout);
    assert_eq!(late.status.code(), Some(1), "{text}");
    assert!(text.contains("no alarm for the session"), "{text}");
    holds("coordinator-failover", "1");
}

#[test]
fn a_late_end_of_a_transaction_is_a_bug_in_version_2_and_the_protocols_hole_in_version_1() {
    breaks("tv1_delayed_endtxn", "delayed-endtxn", "1", "txn-atomic");
    let hole = run("delayed-endtxn-v1", "1", None);
    assert_eq!(hole.status.code(), Some(0));
    assert!(matches!(&broken(&hole)[..], [only] if only.starts_with("version-1-hole")), "{:?}", broken(&hole));
}

#[test]
fn the_exemptions_of_groups_and_transactions_hide_no_bug() {
    for (plant, scenario, check) in [
        ("static_return_rewinds_offsets", "rolling-restart-static-members", "commit-durable"),
        ("shared_epoch_abort_commits", "delayed-endtxn-v1", "txn-atomic"),
        ("sessions_end_early", "zombie-consumer", "one-owner"),
        ("markers_wait_for_all_brokers", "damaged-broker", "lso-advances"),
        ("offsets_expire_in_rebalance", "expiry", "offsets-expire"),
        ("retention_counts_from_commit", "expiry", "offsets-expire"),
        ("memberless_offsets_never_expire", "expiry", "offsets-expire"),
        ("memberless_offsets_dropped", "expiry", "txn-atomic"),
        ("empty_group_restarts_generations", "expiry", "zombie-commit-rejected"),
        ("id_expires_from_start", "expiry", "ids-expire"),
        ("short_expiry_takes_any_marker", "expiry", "markers"),
        ("successor_hears_anybody", "silent-members", "one-owner"),
        ("full_heartbeat_releases", "silent-members", "one-owner"),
        ("rebalance_waits_for_the_silent", "silent-members", "rebalance-ends"),
        ("offsets_ahead_after_deletion", "silent-members", "at-least-once"),
        ("unclean_leader_forgets_groups", "unclean-coordinators", "commit-durable"),
        ("unclean_leader_forgets_transactions", "unclean-coordinators", "lso-advances"),
    ] {
        breaks(plant, scenario, "1", check);
    }
    for scenario in
        ["rolling-restart-static-members", "damaged-broker", "expiry", "silent-members", "unclean-coordinators"]
    {
        holds(scenario, "1");
    }
}

#[test]
fn a_short_rebalance_timeout_exempts_no_second_owner_before_it_is_over() {
    for (plant, load) in [("join_phase_ends_early", "readers"), ("revocation_ends_early", "clerks")] {
        let timeout = format!("load.{load}.config.max.poll.interval.ms=2000");
        finds_with(plant, "silent-members", &[&timeout], "one-owner/two-owners");
    }
}

#[test]
fn a_follower_that_stays_outside_the_isr_of_an_idle_partition_is_found() {
    let violation = "answered-in-time/isr-expand";
    finds_with(
        "idle_follower_never_joins",
        "fenced-fetcher",
        &["load.writers.rate=steps(0s: 100/s, 8s: 0/s)"],
        violation,
    );
}

#[test]
fn a_refused_change_of_the_isr_exempts_no_later_lag() {
    let faults = r#"timeline.faults=[
        { at = "steady", cut = "b3 | b1", for = "4s" },
        { at = "cut + 2300ms", cut = "b3 | {c1, c2, c3}", for = "5s" },
        { at = "cut + 900ms", late_message = "AlterPartition requests b1 -> {c1, c2, c3}", by = "3s", for = "3s" },
        { at = "after", cut = "b2 | b1", for = "5s" },
    ]"#;
    let violation = "answered-in-time/isr-shrink";
    finds_with(
        "no_shrink_after_refusal",
        "fenced-fetcher",
        &[faults, r#"expect.reach=["isr_change_refused"]"#],
        violation,
    );
}

#[test]
fn the_wait_for_a_new_leader_exempts_no_later_delay_of_a_fetch() {
    let sets = [
        "hardware.disk.fsync=8ms",
        "load.writers.rate=20/s",
        "load.readers.fetch_wait=500ms",
        "load.readers.backoff=1ms",
    ];
    let violation = "answered-in-time/waiting-fetch";
    finds_with("held_fetch_never_wakes", "clean-bounce-leader", &sets, violation);
}

#[test]
fn the_order_to_name_the_voters_exempts_no_later_epoch() {
    let faults = r#"timeline.faults=[
        { at = "storm", upgrade = "kraft.version", level = 1 },
        { at = "storm + 3s", isolate = "controller", for = "5s" },
    ]"#;
    let violation = "one-quorum-leader/needless-election";
    finds_with("no_prevote_after_naming", "votes", &[faults, "expect.reach=[]"], violation);
}

#[test]
fn a_hanging_transaction_is_found() {
    breaks("late_produce_hangs_txn", "hanging-transaction", "1", "lso-advances");
}

#[test]
fn a_reassignment_must_wait_for_its_replicas() {
    finds("reassignment_ends_early", "regressions/reassignment-to-fewer-replicas", "1", "isr-sound");
    finds("reassignment_forgets_adding", "regressions/reassignment-sent-twice", "1", "isr-sound");
}

#[test]
fn a_follower_must_copy_new_records_below_its_own_log_start() {
    for seed in ["1", "2", "3"] {
        finds("empty_follower_keeps_start", "regressions/follower-starts-above-leader", seed, "acked-durable");
    }
}

#[test]
fn an_append_waits_until_a_lower_first_dirty_offset_is_stored() {
    for seed in ["1", "2", "3"] {
        holds("regressions/restart-below-cleaned-offset", seed);
    }
}

#[test]
fn the_simulated_operator_and_the_fault_budget_cause_no_violation() {
    for seed in ["1", "2", "3"] {
        holds("regressions/upgrade-without-disk", seed);
        holds("regressions/stop-of-corrupt-voter", seed);
    }
}

#[test]
fn a_corrupt_log_that_is_trusted_or_never_repaired_is_found() {
    for seed in ["1", "2", "3"] {
        finds("truncation_trusts_header", "regressions/corrupt-header-before-truncation", seed, "acked-durable");
        finds("aborts_from_corrupt_segment", "regressions/corrupt-segment-and-index", seed, "read-committed");
        breaks("corruption_not_repaired", "regressions/corrupt-segment-and-index", seed, "work-done");
    }
}

#[test]
fn a_corrupt_header_that_is_believed_is_found() {
    for (plant, scenario) in [
        ("future_epoch_kept", "regressions/corrupt-epochs-of-follower"),
        ("impossible_offsets_are_gap", "regressions/corrupt-offsets-of-leader"),
        ("damaged_batch_opens_transaction", "regressions/corrupt-producer-ids"),
    ] {
        // The seed chooses the bits, and not every bit has the effect.
        let seeds = ["1", "2", "3"];
        for seed in seeds {
            holds(scenario, seed);
        }
        let is_found = seeds.iter().any(|seed| run(scenario, seed, Some(plant)).status.code() == Some(1));
        assert!(is_found, "{scenario} passes with {plant}");
    }
}

#[test]
fn a_follower_backs_off_from_a_leader_that_sends_corrupt_epochs() {
    let reach = "expect.reach=['follower_backs_off_from_later_epoch']";
    for seed in ["1", "2", "3"] {
        let output = run_with("regressions/corrupt-epochs-of-leader", seed, Some("damaged_epoch_believed"), &[reach]);
        assert_eq!(output.status.code(), Some(0), "{}", String::from_utf8_lossy(&output.stdout));
    }
}

/// A broker withholds the records whose outcome it cannot tell, so this bug breaks no guarantee.
#[test]
#[expect(clippy::disallowed_methods, reason = "the test reads files that the program wrote")]
fn a_transaction_index_that_is_needlessly_rebuilt_leaves_fewer_records_readable() {
    let consumed = |plant: Option<&str>| -> f64 {
        let mut sum = 0.0;
        for seed in 1..=8 {
            let out = tempfile::tempdir().expect("a folder");
            let mut command = crate::program::with_full_output();
            command.current_dir(Path::new(env!("CARGO_MANIFEST_DIR")).join("../../scenarios/regressions"));
            command.args(["run", "corrupt-batch-and-time-index.toml", "--seed", &seed.to_string()]);
            command.arg("--out").arg(out.path());
            command.args(plant.iter().flat_map(|plant| ["--plant", *plant]));
            let output = command.output().expect("the program was built");

            // A run is inconclusive if the corrupt batch is in the first transaction, so that nothing is consumed.
            let report = String::from_utf8_lossy(&output.stdout);
            assert!(matches!(output.status.code(), Some(0 | 4)), "{report}");
            let result = std::fs::read_to_string(out.path().join("latest/result.json")).expect(&report);
            let result: serde_json::Value = serde_json::from_str(&result).expect("JSON");
            sum += result["metrics"]["consumed"]["value"].as_f64().expect("a rate");
        }
        sum
    };
    assert!(consumed(Some("aborts_from_damaged_markers")) < consumed(None));
}

#[test]
fn the_swarm_finds_bugs_of_each_part() {
    let out = tempfile::tempdir().expect("a folder");
    let mut command = crate::program::with_full_output();
    command.args(["hunt", "--seeds", "60", "--finds", "1", "--out"]).arg(out.path());
    command.args(["trunc_to_hw", "commit_before_own_sync", "aborted_list_ends_early"]);
    let output = command.output().expect("the program was built");
    assert_eq!(output.status.code(), Some(0), "{}", String::from_utf8_lossy(&output.stdout));
}

#[test]
fn work_of_the_disk_hides_no_fetch_that_sleeps() {
    let violation = "answered-in-time/waiting-fetch";
    for fsync in ["hardware.disk.fsync=9ms", "hardware.disk.fsync=11ms"] {
        finds_with("fetch_sleeps_after_disk_error", "regressions/full-disk-with-slow-fsyncs", &[fsync], violation);
    }
}

#[test]
fn a_throttle_exempts_nothing_for_members_of_the_isr() {
    finds("throttle_holds_isr", "throttled-reassignment", "1", "answered-in-time");
}

#[test]
fn the_swarm_finds_bugs_of_permissions_logins_and_quotas() {
    let out = tempfile::tempdir().expect("a folder");
    let mut command = crate::program::with_full_output();
    command.args(["hunt", "--set", "themes.secure.share=100%", "--seeds", "30", "--finds", "1", "--out"]);
    command.arg(out.path()).args(["envelope_has_all_rights", "session_never_ends", "default_quota_shared"]);
    let output = command.output().expect("the program was built");
    assert_eq!(output.status.code(), Some(0), "{}", String::from_utf8_lossy(&output.stdout));
}

#[test]
fn a_bug_that_waits_for_damage_acts_only_on_the_damaged_node() {
    for (host, acts) in [("leader(orders/0)", true), ("follower(orders/0)", false)] {
        let faults = format!(
            r#"timeline.faults=[{{ at = "steady", bit_rot = "{host}", files = "orders-0/leader-*", share = "100%" }}]"#
        );
        let phases = r#"timeline.phases=[{ name = "warmup", for = "1s" }, { name = "steady", for = "5s" }]"#;
        let sets = [&faults, phases, "topics.orders.partitions=1", "expect.slo=[]", "expect.reach=[]"];
        let output = run_with("fenced-fetcher", "1", Some("dirty_visible_after_damage"), &sets);
        let report = String::from_utf8_lossy(&output.stdout);
        assert!(report.contains("injected bug dirty_visible_after_damage"), "{host}: {report}");
        assert_eq!(report.contains("dirty_visible_after_damage never ran"), !acts, "{host}: {report}");
    }
}

/// In `dead-disk` with these faults.
fn finds_among_directories(plant: &str, faults: &[&str], violation: &str) {
    let faults = format!("timeline.faults=[{}]", faults.join(", "));
    let sets =
        [&faults, "expect.reach=[]", "load.writers.rate=20/s", "cluster.config.'log.dir.failure.timeout.ms'=500"];
    finds_with(plant, "dead-disk", &sets, violation);
}

const DEAD_DISK: &str = "{ at = 'moving', fail_disk = 'b2', dir = '/disk2', restart_after = '8s' }";
const MOVE: &str = "{ at = 'moving', move_replicas = 'b2', dir = '/disk2' }";

#[test]
fn a_replica_that_is_made_again_beside_a_dead_disk_is_found() {
    let restart = "{ at = 'dead', stop = 'b2', restart_after = '100ms' }";
    let violation = "work-done/second-log";
    finds_among_directories("offline_replica_made_anew", &[DEAD_DISK, restart], violation);
}

#[test]
fn an_empty_leader_on_an_unmounted_disk_is_found() {
    breaks("unmounted_disk_leads", "regressions/unmounted-disk", "1", "leader-complete");
}

#[test]
fn a_start_that_destroys_the_evidence_of_a_missing_log_is_found() {
    const OLD_LEVEL: &[&str] = &["cluster.config.'wavetank.metadata.version'=14"];
    // At the old level the first start is refused once the former session has expired. The second follows the refusal.
    for (plant, mistake, after, settings) in [
        ("start_forgets_missing_log", "removed", "200ms", &[][..]),
        ("start_forgets_missing_log", "removed", "3s", OLD_LEVEL),
        ("metadata_log_hides_empty_disk", "emptied", "200ms", &[]),
    ] {
        for (seed, how) in [("1", "stop"), ("2", "kill"), ("3", "power_off")] {
            let faults = format!(
                "timeline.faults=[{{ at = '1s', kill = ['b1', 'b2'], restart_after = '7s' }}, {{ at = '2s', bad_start = \
                 'b3', mistake = '{mistake}', interrupt = '{how}', interrupt_after = '{after}', for = '6s' }}]"
            );
            let sets = [&[faults.as_str()], settings].concat();
            let wrong = run_with("regressions/interrupted-start", seed, Some(plant), &sets);
            assert!(broken(&wrong).iter().any(|line| line.starts_with("leader-complete")), "{plant}: {sets:?}");
            let right = run_with("regressions/interrupted-start", seed, None, &sets);
            assert_eq!(right.status.code(), Some(0), "{sets:?}: {}", String::from_utf8_lossy(&right.stdout));
        }
    }
}

#[test]
fn an_unclean_election_of_an_empty_replica_is_found() {
    for seed in ["1", "2", "3"] {
        finds("empty_replica_unmarked", "regressions/empty-replica-elected", seed, "leader-complete");
    }
}

#[test]
fn a_dead_disk_that_stays_unreported_is_found() {
    let violation = "work-done/directory-unreported";
    finds_among_directories(
        "unreported_failure_ignored",
        &[DEAD_DISK, "{ at = 'moving', isolate = 'b2', for = '7s' }"],
        violation,
    );
}

#[test]
fn a_failed_move_that_stays_assigned_is_found() {
    let failure = "{ at = 'moving', on = 'move_caught_up', fail_disk = 'b2', dir = '/disk2', restart_after = '8s' }";
    let violation = "work-done/directory-assignment";
    finds_among_directories("failed_move_stays_assigned", &[MOVE, failure], violation);
}

#[test]
fn an_abandoned_future_log_that_serves_is_found() {
    let kill = "{ at = 'moving', on = 'move_begun', kill = 'b2', restart_after = '100ms' }";
    let violation = "recovery-sound/longest-prefix";
    finds_among_directories("abandoned_future_serves", &[MOVE, kill], violation);
}

#[test]
fn the_bugs_of_share_partitions_are_found() {
    holds("queue-locks", "1");
    breaks("share_acquire_in_transition", "queue-locks", "1", "share-exclusive");
    breaks("share_late_timer", "queue-locks", "1", "share-done");
    breaks("share_rollback_no_timer", "queue-locks", "1", "share-complete");
    breaks("share_gap_skipped", "queue-locks", "1", "share-start");
    breaks("share_overlap_after_load", "queue-locks", "1", "share-exclusive");
    breaks("share_acquire_past_fetch", "queue-locks", "1", "share-true");
    breaks("share_release_stops", "queue-locks", "1", "share-complete");
}
