//! A failure timeline follows the thing that broke and names the first violation; `replay` shows more of that thing.

use crate::cli::support::Workdir;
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
