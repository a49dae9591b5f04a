//! Bugs that were chosen and written without a view of the swarm or the checks.

use crate::plants::row::Plant;

pub(super) const PLANTS: &[Plant] = &[
    Plant {
        name: "waiting_fetch_loses_isolation",
        source: "KAFKA-5355",
        about: "a delayed fetch ignores its isolation level when it completes",
    },
    Plant {
        name: "session_omits_divergence",
        source: "Kafka #9567",
        about: "an incremental fetch response omits a partition whose only change is a diverging epoch",
    },
    Plant {
        name: "reads_sent_outside_isr",
        source: "KAFKA-14372",
        about: "a leader sends consumers to a replica in their rack that is not in the ISR",
    },
    Plant {
        name: "caught_up_only_at_end",
        source: "KAFKA-4485",
        about: "a follower counts as caught up only if no record was appended between two of its fetches",
    },
    Plant {
        name: "former_leader_truncates",
        source: "KAFKA-13207",
        about: "a follower truncates its log because of a delayed response from its former leader",
    },
    Plant {
        name: "leads_on_in_shutdown",
        source: "KAFKA-14296",
        about: "a broker in controlled shutdown ignores that its partitions have other leaders",
    },
    Plant {
        name: "no_fsync_metadata_snapshot",
        source: "KAFKA-15312",
        about: "a metadata snapshot is renamed to its final name without an fsync",
    },
    Plant {
        name: "no_check_quorum",
        source: "KAFKA-15489",
        about: "a quorum leader does not resign when a majority has stopped fetching",
    },
    Plant {
        name: "fenced_last_leader_elected",
        source: "KAFKA-19522",
        about: "the last known leader of a partition is elected although it is fenced",
    },
    Plant {
        name: "snapshot_removes_nothing",
        source: "KAFKA-14894",
        about: "a node that loads a snapshot keeps the topics, brokers and configurations that are not in it",
    },
    Plant {
        name: "repeated_registration_is_new",
        source: "KAFKA-16952",
        about: "a broker that registers again in the same incarnation gets a new epoch, as if it had restarted",
    },
    Plant {
        name: "validation_adds_partitions",
        source: "KAFKA-13861",
        about: "CreatePartitions adds partitions despite ValidateOnly",
    },
    Plant {
        name: "partial_cleaning_forgets_aborts",
        source: "KAFKA-13727",
        about: "if the cleaner's offset map fills mid-segment, the segment's later aborted transactions are lost",
    },
    Plant {
        name: "cleaner_forgets_between_segments",
        source: "KAFKA-8351",
        about: "compaction forgets at each new segment which transactions still have records before it",
    },
    Plant {
        name: "clean_flag_before_recovery",
        source: "KAFKA-15375",
        about: "a broker that stops before recovering its logs leaves a clean shutdown marker",
    },
    Plant {
        name: "segment_name_not_synced",
        source: "KAFKA-3968",
        about: "a flush does not fsync the directory of a new segment",
    },
    Plant {
        name: "log_ends_before_start",
        source: "KAFKA-8306",
        about: "a log is opened with an end offset below its checkpointed start offset",
    },
    Plant {
        name: "copy_needs_first_sequence",
        source: "KAFKA-6003",
        about: "a follower rejects a batch from an unknown producer unless its sequence number is 0",
    },
    Plant {
        name: "no_sync_timeout",
        source: "KAFKA-12890",
        about: "a classic group waits for ever for a member that sends heartbeats but no SyncGroup",
    },
    Plant {
        name: "pending_member_holds_rebalance",
        source: "KAFKA-7909",
        about: "a rebalance keeps waiting for a client that got a member id and then left or timed out",
    },
    Plant {
        name: "static_id_kept_in_rebalance",
        source: "KAFKA-8500",
        about: "a static member that returns during a rebalance gets the id of its predecessor, which is not fenced",
    },
    Plant {
        name: "empty_since_lost",
        source: "KAFKA-10401",
        about: "a new coordinator does not know when a group became empty, and counts the retention from each commit",
    },
    Plant {
        name: "fenced_member_cannot_rejoin",
        source: "KAFKA-19233",
        about: "a consumer that the group still knows is fenced when it joins again with epoch 0",
    },
    Plant {
        name: "dropped_regex_no_epoch",
        source: "KAFKA-19899",
        about: "a consumer group gets no new assignment when a member drops its regex subscription",
    },
    Plant {
        name: "marker_dropped_at_storage_error",
        source: "KAFKA-9749",
        about: "a marker that is refused with KAFKA_STORAGE_ERROR is not sent again",
    },
    Plant {
        name: "verified_across_marker",
        source: "KAFKA-14884",
        about: "a batch is appended using a verification from before its transaction's marker",
    },
    Plant {
        name: "first_batch_overtaken",
        source: "KAFKA-14920",
        about: "a producer's second batch is appended when the verification of its first one has failed",
    },
    Plant {
        name: "failed_change_stays_pending",
        source: "KAFKA-5351",
        about: "a transactional id stays in a pending state forever after a failed log append",
    },
    Plant {
        name: "lookup_past_last_stable",
        source: "KAFKA-5522",
        about: "a read_committed timestamp lookup finds records above the last stable offset",
    },
    Plant {
        name: "late_marker_ends_next",
        source: "KAFKA-19446",
        about: "a delayed duplicate marker ends the producer's next transaction, which has the same epoch",
    },
];
