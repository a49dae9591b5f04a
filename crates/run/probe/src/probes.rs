//! All branches that a sweep should reach, in one table, and their counts.
//!
//! [`Probe`] is a row of [`PROBES`]. A `sometimes!` without a row, and a row that no `sometimes!` names, fail a test of
//! the crate `tidy`. A sweep lists the branches that it never reached ([`never_reached`]), because a passing run proves
//! nothing about code that it did not execute.

use std::collections::BTreeMap;
use std::sync::LazyLock;

use instrument::{Counter, same};

/// A branch that a sweep should reach.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct Probe {
    /// The name in `sometimes!` and in a scenario's `reach`.
    pub name: &'static str,
    /// What has happened when the branch is counted, in one sentence.
    pub about: &'static str,
}

const fn probe(name: &'static str, about: &'static str) -> Probe {
    Probe { name, about }
}

/// All branches, by part of the system.
pub const PROBES: &[Probe] = &[
    // The quorum.
    probe("quorum_leader", "a node was elected leader of the metadata quorum"),
    probe("quorum_candidate", "a voter became a candidate in a new epoch"),
    probe("quorum_pre_vote_refused", "a voter refused a pre-vote request (KIP-996)"),
    probe(
        "quorum_pre_vote_lost",
        "a majority refused a voter's pre-vote requests, and it returned to its former state",
    ),
    probe("quorum_gave_way", "a voter deferred to another voter that requested pre-votes at the same time"),
    probe("quorum_voter_added", "the quorum leader promoted an observer to voter"),
    probe("quorum_voter_removed", "a leader removed a voter"),
    probe("quorum_leader_removed", "a leader resigned because its own removal from the voters was committed"),
    probe("quorum_vote_refused", "a voter refused a candidate's vote request"),
    probe("quorum_split_vote", "a candidate's election timeout passed without a majority for any candidate"),
    probe("quorum_epoch_fenced", "a quorum request had a stale epoch"),
    probe("quorum_fetch_timeout", "a voter heard nothing from its leader for a fetch timeout"),
    probe("quorum_check_quorum", "a leader resigned because a majority had not fetched"),
    probe("quorum_resigned", "the quorum leader resigned"),
    probe("quorum_successor", "a voter received its leader's resignation with the preferred successors"),
    probe("quorum_diverging_answered", "the quorum leader told a follower where their logs diverge"),
    probe("quorum_truncated", "a follower truncated the diverging tail of its metadata log"),
    probe("quorum_state_behind_log", "a node's metadata log had a newer epoch than its quorum-state file"),
    probe("quorum_disk_full", "a metadata log write waited for disk space"),
    probe("quorum_disk_stalled", "the quorum leader resigned because a disk append stalled"),
    probe("quorum_stopped_full", "a process stopped while its metadata log waited for disk space"),
    probe("quorum_candidate_again", "a restarted candidate resumed its election in the same epoch"),
    probe("quorum_snapshot_written", "a node wrote a metadata snapshot"),
    probe("quorum_log_trimmed", "a node removed its metadata log below its second snapshot"),
    probe("quorum_snapshot_answered", "the quorum leader told a follower below its log start to fetch a snapshot"),
    probe("quorum_snapshot_fetched", "a follower finished fetching a metadata snapshot"),
    probe("quorum_snapshot_gone", "a follower requested a snapshot that the quorum leader no longer had"),
    probe("quorum_snapshot_full", "the disk had no space for a metadata snapshot"),
    probe("quorum_snapshot_damaged", "a node ignored a corrupt metadata snapshot at startup"),
    probe("quorum_log_behind_snapshot", "at startup, a node's metadata log did not reach its snapshot"),
    // The controller.
    probe("broker_session_expired", "the controller fenced a broker whose session had expired"),
    probe("broker_duplicate_refused", "a second process tried to register the id of a broker whose session is valid"),
    probe("broker_registered_again", "a new incarnation of a known broker registered"),
    probe("broker_same_incarnation", "a broker registered again, because the response was lost"),
    probe("heartbeat_stale_epoch", "a broker heartbeat had a stale broker epoch"),
    probe("controlled_shutdown", "a broker asked for a controlled shutdown while it led partitions"),
    probe("alter_stale_broker_epoch", "an AlterPartition request had a stale broker epoch"),
    probe("alter_fenced_leader_epoch", "an AlterPartition request had a stale leader epoch"),
    probe("alter_old_partition_epoch", "an AlterPartition request had a stale partition epoch"),
    probe("alter_unknown_epoch", "an AlterPartition request had a newer epoch than the controller"),
    probe("alter_ineligible_replica", "an AlterPartition request included an ineligible replica (KIP-841, KIP-903)"),
    probe("last_isr_member_kept", "the last in-sync replica was fenced and stayed in the ISR"),
    probe("partition_leaderless", "no member of a partition's ISR could lead it"),
    probe("eligible_leader_elected", "an eligible replica was elected, because the ISR was empty (KIP-966)"),
    probe(
        "last_known_leader_elected",
        "the last leader was elected, because no replica was in sync or eligible (KIP-966)",
    ),
    probe("unclean_leader_elected", "a replica outside the ISR was elected"),
    // Replication.
    probe("fetch_fenced_leader_epoch", "a fetch had a stale leader epoch"),
    probe("fetch_unknown_leader_epoch", "a fetch had a newer leader epoch than the broker"),
    probe("fetch_stale_broker_epoch", "a follower fetched with a stale broker epoch (KIP-903)"),
    probe("diverging_epoch_answered", "a leader told a follower where their logs diverge (KIP-595)"),
    probe("follower_diverged", "a follower learned that its log diverges from its leader's"),
    probe("follower_truncated", "a follower truncated its log"),
    probe("follower_restarted", "a follower discarded its log and resumed at the leader's log start offset"),
    probe("follower_restarted_below_own_start", "a follower resumed at a lower log start offset than its own"),
    probe("follower_high_watermark_fell", "a follower lowered its high watermark to match its leader's"),
    probe("fetch_session_evicted", "a broker evicted a fetch session to make room for another"),
    probe("fetch_session_refused", "a broker had no room for a fetch session"),
    probe("fetch_session_not_found", "a fetch had an unknown session id"),
    probe("fetch_session_epoch_refused", "a fetch had the wrong session epoch, because a response was lost"),
    probe("fetch_session_mistrusted", "a leader's response had partitions that the follower's session does not have"),
    probe("full_fetch_after_error", "a follower began a new fetch session, because its leader refused the old one"),
    probe("isr_expansion_asked", "a leader asked to add a follower that has caught up to the ISR"),
    probe("isr_shrink_asked", "a leader asked to remove slow followers from the ISR"),
    probe("isr_changed", "a leader learned that its ISR change was committed"),
    probe("isr_change_refused", "a leader learned that its ISR change was rejected"),
    probe("isr_change_superseded", "a leader's ISR change was based on an outdated ISR"),
    probe("isr_change_unknown", "a leader did not learn the outcome of its ISR change"),
    probe("produce_repeats_in_flight", "a producer retried a batch that was still being appended"),
    probe("produce_repeats_committed", "a producer retried a batch that was already acknowledged"),
    probe("produce_out_of_order", "a leader rejected a batch with an out-of-order sequence number"),
    probe(
        "produce_refused_below_min_isr",
        "a produce with acks=all was refused, because too few replicas were in sync",
    ),
    probe("produce_too_few_after_append", "the ISR became too small after a produce was appended"),
    probe("produce_lost_leadership", "a leader was replaced while a produce waited for replication"),
    probe("produce_timed_out", "a Produce request timed out waiting for replication"),
    probe("fetch_timed_out", "a fetch reached its maximum wait time"),
    // A broker's channels to the controller.
    probe("controller_unknown", "a broker had a request for the controller but did not know the controller"),
    probe("controller_moved", "a broker sent a request to a node that is no longer the active controller"),
    probe("controller_request_lost", "a broker's request to the controller got no response"),
    probe("controller_given_up", "a broker abandoned a controller request after its timeout"),
    probe("broker_superseded", "a broker learned that another process has registered its id, and stopped"),
    probe("broker_saw_itself_fenced", "a running broker learned that it is fenced"),
    // Storage.
    probe("checkpoint_written", "a broker wrote an offset checkpoint file"),
    probe("log_rolled", "a log rolled a new segment"),
    probe("log_rolled_by_time", "a log rolled a new segment because of segment.ms"),
    probe("log_expired", "retention advanced a log start offset"),
    probe("log_flushed_by_time", "a log was flushed because of flush.ms"),
    probe("log_trimmed", "a segment below the log start offset was deleted"),
    probe("log_read_outrun_by_retention", "a segment was removed while it was read"),
    probe("log_segments_replaced", "a cleaned segment replaced its source segments"),
    probe("log_segments_joined", "compaction merged small segments"),
    probe("cleaned_segment_outrun", "truncation or retention changed a log before a cleaned segment was swapped in"),
    probe("log_roll_waits_for_flush", "appends to a new segment waited for the old one to be durable"),
    probe("log_read_superseded", "a truncation interrupted a read"),
    probe("log_index_distrusted", "an index was disabled because an entry did not point to a batch"),
    probe("log_cut", "a log was truncated at a batch boundary"),
    probe("log_recovered_unclean", "a log was opened after an unclean shutdown, and its batches were checked"),
    probe("log_torn_tail_cut", "log recovery truncated a torn tail"),
    probe("log_cut_kept", "log recovery saved the truncated bytes in a separate file"),
    probe("truncated_records_kept", "a follower saved truncated records that may have been committed"),
    probe("log_base_offset_restored", "log recovery repaired a batch's corrupt base offset or leader epoch"),
    probe("log_segments_dropped", "log recovery removed the segments after a truncation point or gap"),
    probe("log_index_rebuilt", "log recovery rebuilt an index"),
    probe("producers_rebuilt_after_cut", "producer state was rebuilt after a truncation"),
    probe("log_snapshot_dropped", "a producer snapshot was corrupt, or beyond the valid log after an unclean shutdown"),
    probe("log_epochs_rebuilt", "log recovery rebuilt the leader epochs from the batches"),
    probe("log_short_write", "an append was completed after a short write"),
    probe("log_full", "an append failed for lack of space"),
    probe("log_open_full", "opening a log failed on a full disk, and was retried"),
    probe("log_begins_anew_full", "a fully truncated log waited for disk space for its first segment"),
    probe("log_flush_full", "a flush failed for lack of space"),
    probe("log_read_failed", "a disk read for a fetch failed"),
    probe("log_read_spoilt", "a fetch reached a corrupt batch, which was not returned"),
    probe("log_cut_behind_corruption", "a truncation found its place behind a corrupt batch"),
    probe("log_opened_with_corruption", "recovery kept a corrupt batch and the batches behind it"),
    probe("log_hole_found", "recovery found that records are missing between two segments or before the first"),
    probe("unconfirmed_gap_cut", "a follower fetched again from a gap that may be a raised base offset"),
    probe("scrubber_found_error", "the scrubber could not verify a segment"),
    probe("compacted_logs_merged", "a repair merged two compacted logs that were both corrupt"),
    probe("repaired_segments_swapped", "opening a log swapped in the segments of a repair together"),
    probe("log_repaired", "a corrupt segment was repaired from another replica"),
    probe("log_repair_failed", "no replica could provide the batches for a corrupt segment"),
    probe(
        "compacted_log_copied",
        "a repair copied all finished segments, because the source was compacted differently",
    ),
    probe("repaired_log_reopened", "a repaired log was opened again to rebuild its producers or leader epochs"),
    probe("corrupt_leader_replaced", "the controller elected another leader in place of one with a corrupt log"),
    probe("directory_offline", "a broker took a log directory offline and kept running"),
    probe("move_begun", "a broker created a future log to move a replica to another directory"),
    probe("move_caught_up", "a future log caught up, and its directory was reported to the controller"),
    probe("move_switching", "a future log is complete and durable, and its original is about to be retired"),
    probe("move_retired", "the original of a future log is retired, and the future log is not renamed yet"),
    probe("retired_original_kept", "a disk failed during the last rename of a move, so the original was not deleted"),
    probe("retired_original_kept_at_start", "startup kept a retired original, whose copy may be on an offline disk"),
    probe("disk_change_undetectable", "a log directory was dropped or returned before metadata.version 3.7-IV2"),
    probe("move_done", "a replica finished moving to another log directory"),
    probe("future_promoted", "startup promoted a future log to be the current log"),
    probe("missing_log_offline", "a replica stayed offline because its log was missing at startup"),
    probe("missing_log_loss_accepted", "an unclean election restarted a partition whose logs were all missing"),
    probe("longer_log_elected", "a replica was elected because its log continued that of the last in-sync replica"),
    probe("log_comparison_expired", "a replica with a log in doubt was elected without the reports of all others"),
    probe("standby_elected", "a former in-sync replica was elected because the log of the last one was missing"),
    probe("empty_voter_abstained", "a controller with an empty metadata log took no part in an election"),
    probe("log_broken", "a log went offline after a disk error"),
    // Clients.
    probe("producer_retried", "a producer retried a batch"),
    probe("producer_began_anew", "a producer started a new epoch after a sequence error for its oldest batch"),
    probe("producer_learned_leader", "a producer switched to the leader given in an error response"),
    probe("producer_gave_up", "a batch exceeded its producer's delivery timeout"),
    probe("consumer_out_of_range", "a consumer's fetch offset was out of range"),
    probe("consumer_refused", "a consumer retried a fetch after a partition error"),
    // Counted by the checkers.
    probe("acks_one_lost", "a record acknowledged with acks=1 was lost with its leader, which is allowed"),
    probe("border_in_topic", "an election lost committed records of a topic, which the scenario permits"),
    probe("border_in_groups", "an election lost committed records of __consumer_offsets"),
    probe("border_in_transactions", "an election lost committed records of __transaction_state"),
    // Groups of consumers.
    probe("group_session_expired", "a coordinator removed a member of a classic group whose session had expired"),
    probe("member_too_late_to_join", "a rebalance completed without a member that did not rejoin in time"),
    probe("member_too_late_to_sync", "a coordinator removed a member that did not send SyncGroup in time"),
    probe("static_member_replaced", "a static member came back under a new id without a rebalance (KIP-345)"),
    probe("group_commit_timed_out", "a group coordinator's write timed out, and the client got an error"),
    probe("group_append_failed", "a coordinator reloaded its groups after a failed disk write"),
    probe("group_log_unreadable", "a group coordinator could not read its log, and retried later"),
    probe(
        "group_log_written_by_others",
        "a coordinator loaded its log again because another writer had appended to it",
    ),
    probe("groups_moved", "a coordinator migrated groups to their correct __consumer_offsets partition"),
    probe("offsets_expired", "a coordinator removed committed offsets after their retention time"),
    probe("consumer_group_assigned", "a coordinator assigned the partitions of a consumer group (KIP-848)"),
    probe("consumer_must_revoke", "a coordinator asked a consumer to revoke partitions"),
    probe("consumer_waits_for_partitions", "a consumer waited for partitions that others still owned"),
    probe("consumer_session_expired", "a coordinator removed a consumer whose session had expired"),
    probe("consumer_too_late", "a consumer did not revoke partitions, rejoin or send SyncGroup in time"),
    probe("static_consumer_returned", "a static member of a consumer group came back and kept its partitions"),
    probe("topic_regex_resolved", "a coordinator resolved a group's regex subscriptions"),
    probe("group_upgraded", "a classic group with members became a consumer group"),
    probe("group_downgraded", "a consumer group became a classic one, because only classic members were left"),
    probe("transaction_timed_out", "a coordinator aborted a transaction after its timeout"),
    probe("transaction_fenced", "a new producer fenced its predecessor and aborted the open transaction"),
    probe("consumer_sent_to_follower", "a leader sent a consumer to a replica in its rack (KIP-392)"),
    probe("unstable_offset", "a consumer had to wait for a pending transactional offset commit"),
    probe("group_coordinator_lost", "a group member had to rediscover its coordinator"),
    probe("group_member_expelled", "a member learned that it had been removed from its group"),
    probe("group_partitions_lost", "a group member stopped consuming partitions that may have been reassigned"),
    probe("group_topics_changed", "a group leader triggered a rebalance because a partition count changed"),
    probe(
        "unversioned_marker_spared_request",
        "a marker without a transaction version did not end a waiting request of the next transaction",
    ),
    probe("marker_connect_timed_out", "a transaction marker timed out while it waited for a connection"),
    probe("cleaning_failed_at_finish", "compaction failed to sync or index a new segment, and removed its files"),
    probe(
        "cleaner_skipped_backoff",
        "truncation or removal of a log interrupted its compaction, and the cleaner did not back off",
    ),
    probe(
        "stable_offset_in_compacted_gap",
        "a read_committed fetch was empty because the last stable offset lay among compacted offsets",
    ),
    probe("superseded_broker_compacted", "a broker compacted a log after a duplicate broker had taken over its id"),
    probe("duplicate_replaced_duplicate", "a duplicate broker took over directly from an earlier duplicate"),
    probe(
        "recovery_record_keyed_for_fault",
        "the records that test recovery had keys only because a fault enables compaction",
    ),
    probe(
        "late_topic_config_undone",
        "a delayed request changed a topic property after its fault, and the simulator restored it",
    ),
    probe(
        "late_broker_config_undone",
        "a delayed request changed a broker property after its fault, and the simulator restored it",
    ),
    probe(
        "last_epoch_without_new_id",
        "below transaction.version 2, EndTxn returned the exhausted epoch instead of a new producer id",
    ),
    probe(
        "previous_producer_id_not_stored",
        "at transaction.version 0, a coordinator did not know the old producer id in a retried EndTxn",
    ),
    probe(
        "new_producer_id_not_stored",
        "below transaction.version 2, EndTxn returned a new producer id that a failover may lose",
    ),
    probe(
        "former_id_left_transaction_open",
        "the protocol fuzzer attributed a hanging transaction to its previous transactional id",
    ),
    probe(
        "deadline_extended_by_large_change",
        "a deadline was extended after a coordinator had rolled back a change that was too large",
    ),
    probe(
        "group_recreated_before_tombstone",
        "a deleted classic group restarted at generation 0 before its tombstone was written",
    ),
    probe(
        "group_upgraded_before_join_response",
        "a static KIP-848 member replaced a classic member that still waited for its JoinGroup response",
    ),
    probe("marker_waits_for_own_broker", "a network fault delayed a marker that a coordinator sent to its own broker"),
    probe(
        "share_state_recreated_in_unknown_log",
        "a deleted share-partition got a snapshot in a log whose earlier records the checker does not know",
    ),
    probe(
        "share_batch_without_append",
        "a share group reached a batch that its leader had committed without a reported append",
    ),
    probe(
        "producer_append_unreported",
        "a compacted log held a later batch of a producer than the last reported append",
    ),
    probe(
        "retry_below_log_start_refused",
        "a leader refused a retried batch after it had rebuilt its producer state from a trimmed log",
    ),
    probe("blackout_within_budget", "a fault left a partition to the comparison of its replicas' logs"),
    probe("damaged_joiner_targeted", "a random fault targeted an already damaged replica while it was joining the ISR"),
    probe(
        "reader_passed_restored_record",
        "a consumer passed a lost record that a later unclean election brought back",
    ),
    probe(
        "revocation_refused_all_records",
        "a generated revocation of permissions explained why all records of a workload were refused",
    ),
    probe(
        "producer_expired_again_before_append",
        "a producer expired again while its batch from after an earlier expiry waited for the disk",
    ),
    probe(
        "unclean_election_in_created_topic",
        "an unclean election lost committed records of a topic that a client had created",
    ),
    probe(
        "transactional_batch_full",
        "a transactional producer closed a batch because the next record would exceed the batch size",
    ),
    probe(
        "lag_check_ignored_fenced_fetch",
        "the follower lag check ignored a fetch with an old leader epoch that would have changed the follower's offset",
    ),
    probe(
        "stopped_before_recovery",
        "a broker stopped before it had recovered its logs, and wrote no clean shutdown marker",
    ),
    probe(
        "takeover_by_log_removal",
        "a process took over from a duplicate broker, and removed a log before it opened any",
    ),
    probe("metadata_topic_id_corrupt", "a disk had a well-formed but wrong topic id for the metadata log"),
    probe(
        "elr_beside_smaller_first_partition",
        "a partition had eligible leader replicas while its ISR was as large as the replica set of partition 0",
    ),
    probe(
        "transactional_commit_with_two_coordinators",
        "a member committed offsets in a transaction while two brokers acted as its group coordinator",
    ),
    probe(
        "heartbeat_with_two_coordinators",
        "the ownership check ignored a heartbeat of a member that may have returned to its former coordinator",
    ),
    probe(
        "core_extended_after_reassignment",
        "the set of healed nodes needed another replica, because a partition had too few replicas in it",
    ),
    probe("clear_elr_raised_partition_epoch", "a ClearElrRecord raised the epoch of a partition"),
    probe(
        "consumer_resumed_at_former_leader",
        "a consumer kept its committed offset although a leader of an older epoch reported it as out of range",
    ),
    probe(
        "quorum_elected_while_batches_wait",
        "a voter was elected while batches that it had fetched waited for disk space",
    ),
    probe(
        "failover_undid_leave",
        "a group was not empty, because a coordinator failover had restored a member that had left",
    ),
    probe(
        "degraded_after_read_back",
        "a cluster was healthy at the final read of all records, but degraded when the run ended",
    ),
    probe(
        "recovered_while_awaiting_groups",
        "a cluster recovered after the final read of all records, while the run waited for its groups",
    ),
    probe(
        "quorum_log_failed_during_wait",
        "the metadata log failed while the quorum waited for a log operation, such as a truncation",
    ),
    probe(
        "node_started_for_pending_stop",
        "after the last fault, an exited node was restarted while another was still shutting down",
    ),
    probe(
        "node_restarted_after_healing",
        "after the last fault, a node exited for an earlier disk fault and was restarted",
    ),
    probe(
        "pipeline_skipped_copied_record",
        "a pipeline skipped a record that it had copied before its offset was reset",
    ),
    probe(
        "power_failure_skipped_at_rename",
        "a power failure was skipped, because it could lose a segment that was being renamed",
    ),
    probe(
        "damage_skipped_during_creation",
        "a fault that damages data was skipped, because partitions were being created",
    ),
    probe(
        "old_incremental_fetch_at_follower",
        "a consumer continued a fetch session with a version below 11 at a follower of one of its partitions",
    ),
    probe(
        "leader_ahead_of_reported_isr",
        "a leader advanced its high watermark with a smaller ISR that no controller had reported as committed",
    ),
    probe(
        "acks_one_append_lost_leadership",
        "a leader was replaced during an append with acks=1, and responded with REQUEST_TIMED_OUT",
    ),
    probe(
        "follower_restarted_inside_batch",
        "a follower discarded its records and restarted at the batch that contains its leader's log start offset",
    ),
    probe("follower_backs_off_from_later_epoch", "a follower backed off because a batch had an unknown leader epoch"),
    probe(
        "disk_read_found_no_records",
        "a fetch session read from disk and found only offsets that compaction removed",
    ),
    probe("transaction_prepared_at_the_end", "a transaction began to commit or abort in the last second of the run"),
    probe("transaction_awaited_at_the_end", "the end of a run waited for a transaction to commit or abort"),
    probe("slow_disk_outlasted_recovery_limit", "a disk operation that slow_disk had delayed extended the recovery"),
    probe("leader_log_never_opened", "the last leader of a partition could not open its corrupt log"),
    probe("logs_never_at_rest", "logs were still changing after the last round of the final read"),
    probe("follower_last_stable_behind", "a follower returned no records because of its last stable offset"),
    probe("group_described_before_commit", "a group had uncommitted records when it was described at the end"),
    probe("lookup_in_former_topic", "a lookup of the final read may have reached an earlier topic of the same name"),
    probe("final_read_before_deletion_applied", "a broker had not applied a topic's deletion during the final read"),
    probe("share_batch_never_reported", "a share group read a committed batch whose append no replica had reported"),
    probe("flush_ended_during_truncation", "a flush reported offsets that a pending truncation removes"),
    probe("log_lost_before_open", "a log that the previous process never opened was missing at the next start"),
    probe("compacted_gap_between_segments", "a compacted log on disk had a durable offset gap between two segments"),
    probe(
        "duplicate_batch_after_log_start",
        "a log on disk held an out-of-sequence batch whose predecessor is below the log start",
    ),
    probe(
        "storage_error_in_old_version",
        "a leader with a disk error returned NOT_LEADER_OR_FOLLOWER to an old client",
    ),
    probe(
        "fetch_before_topic_known",
        "a Fetch returned records of a topic that the broker learned of while the Fetch waited",
    ),
    probe("expiry_during_deletion_request", "an offset expired while a deletion request for its group was unanswered"),
    probe(
        "reassignment_elected_joiner",
        "one metadata record added a replica to the ISR, ended a reassignment and elected the replica",
    ),
    probe("lost_records_served_again", "a new leader served records that an earlier election had lost"),
    probe(
        "consumer_returned_to_topic",
        "a consumer alternated between a deleted topic and its successor of the same name",
    ),
    probe("new_fetch_session_evicted", "a fetch session was evicted while its first Fetch waited"),
    probe(
        "verification_outlived_epoch",
        "a batch found a transaction verification pending from an earlier leader epoch",
    ),
    probe("group_upgraded_in_rebalance", "a classic group became a consumer group during a rebalance"),
    probe(
        "full_heartbeat_repeated",
        "a consumer asked for its assignment again because an abandoned heartbeat may have received it",
    ),
    probe("commit_outlived_topic", "a topic was deleted between an offset commit and its response"),
    probe(
        "removal_timed_from_request",
        "a member stayed beyond a removal deadline that was set before its last renewal",
    ),
    probe(
        "join_timed_from_first_request",
        "a protocol fuzzer joined a generation that may have begun with its earlier JoinGroup",
    ),
    probe("superseded_broker_restarted", "a broker stopped after its duplicate had exited, and was restarted"),
    probe("full_group_refused_former_member", "a full consumer group rejected the heartbeat of a former member"),
];

static COUNTERS: LazyLock<[Counter; PROBES.len()]> =
    LazyLock::new(|| std::array::from_fn(|row| Counter::new(PROBES[row].name)));

/// The row of [`PROBES`] that has this name.
///
/// # Panics
/// If there is no such row.
#[must_use]
pub const fn index_of(name: &str) -> usize {
    let mut index = 0;
    while index < PROBES.len() {
        if same(PROBES[index].name, name) {
            return index;
        }
        index += 1;
    }
    panic!("no such probe: give it a row in `probe::PROBES`")
}

/// How often the branch of this name was reached in this process; `None` if there is no such probe.
#[must_use]
pub fn times(name: &str) -> Option<u64> {
    let index = PROBES.iter().position(|probe| probe.name == name)?;
    Some(times_of_row(index))
}

/// How often the branch in this row of [`PROBES`] was reached in this process.
#[must_use]
pub fn times_of_row(index: usize) -> u64 {
    COUNTERS[index].times()
}

/// Every branch reached in this process, with its count.
#[must_use]
pub fn reached() -> BTreeMap<&'static str, u64> {
    instrument::reached()
}

/// Every branch not reached in this process, in the order of the table.
pub fn never_reached() -> impl Iterator<Item = &'static Probe> {
    PROBES.iter().zip(&*COUNTERS).filter(|(_, counter)| counter.times() == 0).map(|(probe, _)| probe)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn probe_names_are_unique_and_descriptions_one_sentence() {
        for (index, probe) in PROBES.iter().enumerate() {
            assert_eq!(index_of(probe.name), index, "{} has two rows", probe.name);
            let plain = probe.name.bytes().all(|byte| byte.is_ascii_lowercase() || byte == b'_');
            assert!(plain, "{} is no plain name", probe.name);
            assert!(!probe.about.is_empty() && !probe.about.ends_with('.'), "{}: {}", probe.name, probe.about);
        }
    }

    #[test]
    fn reached_branches_are_counted() {
        assert!(never_reached().any(|probe| probe.name == "log_full"));
        for _ in 0..3 {
            instrument::sometimes!("log_full");
        }
        assert_eq!((times("log_full"), reached().get("log_full")), (Some(3), Some(&3)));
        assert!(never_reached().all(|probe| probe.name != "log_full"));
        assert_eq!(times("no_such_probe"), None);
    }
}
