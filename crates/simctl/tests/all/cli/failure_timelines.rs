//! A failure timeline follows the thing that broke and names the first violation; `replay` shows more of that thing.

use crate::cli::support::{PLANT, Workdir};
use crate::messages::message;

/// Runs a scenario with an injected bug, whose report must have all these phrases. Lines may break anywhere.
#[track_caller]
fn tells(workdir: &Workdir, run: &str, phrases: &[&str]) {
    let printed = workdir.run(&format!("run {run} --out ."), 1, "");
    for text in [printed, workdir.read("latest/summary.txt")] {
        let joined = text.split_whitespace().collect::<Vec<_>>().join(" ");
        for phrase in phrases {
            assert!(joined.contains(phrase), "no `{phrase}` in\n{text}");
        }
    }
}

/// With each of three seeds, the first screen, `summary.txt` and the HTML report have these phrases in this order.
#[track_caller]
fn first_screens_have(workdir: &Workdir, run: &str, phrases: &[&str]) {
    for seed in 1..=3 {
        let screen = workdir.screen(&format!("run {run} --seed {seed} --out ."), 1, 50);
        for text in [screen, workdir.read("latest/summary.txt")] {
            let joined = text.split_whitespace().collect::<Vec<_>>().join(" ");
            let mut rest = joined.as_str();
            for phrase in phrases {
                let Some((_, after)) = rest.split_once(phrase) else { panic!("no `{phrase}` in its place in\n{text}") };
                rest = after;
            }
        }
        assert!(workdir.read("latest/report.html").contains(r#"["harm","#));
    }
}

#[test]
fn the_timeline_reaches_a_harm_that_follows_another_violation() {
    let phrases = ["rule committed-first/verification", "harm yes, ", "<- first violation", "client harm: "];
    first_screens_have(&Workdir::new(), "hanging-transaction --plant late_produce_hangs_txn", &phrases);
}

#[test]
fn harm_is_denied_only_if_the_clients_history_was_checked() {
    let run = "canary --plant vote_not_persisted --set cluster.controllers=3 --set timeline.faults=[]";
    first_screens_have(
        &Workdir::new(),
        run,
        &["faults none had an effect", "harm no check found", "clients 0 of 35 operations failed"],
    );
    first_screens_have(
        &Workdir::new(),
        &format!("{run} --set timeline.fail_fast=true"),
        &["harm unknown: fail_fast stopped the run"],
    );
}

#[test]
fn old_bit_rot_and_the_replicas_warnings_precede_routine_requests() {
    // Only data that has reached the disk can rot, and a clean shutdown flushes the log.
    let flush = "{at='1s',stop='b1',restart_after='100ms'}";
    let rot = "{at='4s',bit_rot='b1',files='orders-0/*.log',share='100%',restart_after='100ms'}";
    let isolate = "{at='14s',isolate='follower(orders/0)',for='5500ms'}";
    let power_off = "{at='16.5s',power_off='leader(orders/0)',restart_after='200ms'}";
    let timeline = format!(
        "--set timeline.phases=[{{name='steady',for='20s'}}] --set timeline.faults=[{flush},{rot},{isolate},{power_off}]"
    );
    let phrases = [
        "harm yes, ",
        "bit_rot corrupts orders-0/00000000000000000000.log",
        "<- first violation",
        "log: WARN truncating",
    ];
    first_screens_have(
        &Workdir::new(),
        &format!("canary --plant {PLANT} --set expect.keep=nothing {timeline}"),
        &phrases,
    );
}

#[test]
fn a_wrong_read_has_the_faults_between_the_write_and_the_read() {
    let workdir = Workdir::new();
    workdir.write("s.toml", include_str!("../../plans/damaged-transaction-index.toml"));
    let phrases = ["earlier on b1: stop, bit_rot", "harm yes, at ", "bit_rot corrupts orders-0/", "Fetch", "readers-1"];
    first_screens_have(&workdir, "s.toml --plant index_checksum_ignored", &phrases);
}

#[test]
fn a_permitted_loss_is_named_with_the_file_of_its_lying_fsync() {
    let lie = "{at='0s',fsync_lie='leader(orders/0)',for='4s'}";
    let isolate = "{at='1s',isolate='follower(orders/0)',for='5500ms'}";
    let power_off = "{at='3.5s',power_off='leader(orders/0)',restart_after='200ms'}";
    // The follower still has the records, so the loss is permitted only with unclean elections.
    let permit = "--set expect.keep=nothing --set unclean.leader.election.enable=true";
    let sets = format!("{permit} --set log.flush.interval.messages=1");
    let run = format!("canary --plant {PLANT} {sets} --set timeline.faults=[{lie},{isolate},{power_off}]");
    let phrases = ["harm only what the scenario permits", "an fsync had reported as durable, in orders-0/"];
    first_screens_have(&Workdir::new(), &run, &phrases);
}

#[test]
fn a_commit_of_a_former_member_leads_to_its_response_and_the_groups_record() {
    let phrases = ["accepts generation", "OffsetCommit by", "GroupMetadata (generation", "<- first violation"];
    tells(&Workdir::new(), "zombie-consumer --seed 1 --plant zombie_commit", &phrases);
}

#[test]
fn a_hanging_transaction_leads_to_its_unconfirmed_batch() {
    let phrases =
        ["about transaction ", message("committed-first/verification"), "TransactionLog (", "first violation"];
    tells(&Workdir::new(), "hanging-transaction --seed 1 --plant late_produce_hangs_txn", &phrases);
}

#[test]
fn a_lost_key_leads_to_the_cleaning_that_removed_it() {
    let phrases = ["produced a value for key", "although no later record of its key is committed"];
    tells(&Workdir::new(), "compaction-under-crashes --seed 2 --plant short_key_hash", &phrases);
}

#[test]
fn a_panic_has_its_stack_and_its_group_and_is_told_alike_twice() {
    let workdir = Workdir::new();
    let run = "coordinator-failover --seed 1 --plant no_session_after_load";
    tells(&workdir, run, &["work coordinator partition=__consumer_offsets/", "stack coordinator::", "groups loaded"]);
    let first = workdir.read("latest/report.html");
    tells(&workdir, run, &["about group "]);
    assert_eq!(first, workdir.read("latest/report.html"));
}

#[test]
fn a_stuck_partition_has_its_replicas_its_waits_and_the_brokers_error() {
    let faults = "timeline.faults=[{at='1s',kill='b2',restart_after='4s'},{at='3s',recreate_topic='orders'}]";
    let phrases = [
        "b2 has not opened orders/0 since it started",
        "writers-1 gets NOT_ENOUGH_REPLICAS for Produce",
        "b2 log: ERROR offline",
    ];
    let run = format!("canary --seed 1 --plant stray_log_adopted --set {faults}");
    tells(&Workdir::new(), &format!("{run} --set expect.safety=['progress']"), &phrases);
    // With all checks a rule sees it earlier.
    tells(&Workdir::new(), &run, &["work-done/role", "partition orders~2/0", message("work-done/role")]);
}

#[test]
fn replay_shows_the_messages_and_the_log_of_one_thing() {
    let workdir = Workdir::new();
    let replay = |options: &str, code, words| {
        workdir.run(
            &format!("replay canary --seed 1 --set load.members={{consume='orders',group='g'}} {options}"),
            code,
            words,
        )
    };
    let partition = replay("--partition orders/0 --until 3s", 0, "orders/0 leader epoch 0, offset 0");
    assert!(!partition.contains("BrokerHeartbeat") && !partition.contains("JoinGroup"), "{partition}");
    let group = replay("--group g", 0, "INFO groups loaded");
    assert!(
        group.contains("JoinGroup request") && group.contains("GroupMetadata (group g") && !group.contains("Produce")
    );
    assert!(!replay("--trace b1,log", 0, "INFO unfenced").contains(" request, "));
    replay("--group h", 2, "there is no group `h` in this run; it has g");
    replay("--partition orders", 2, "orders/0");
}
