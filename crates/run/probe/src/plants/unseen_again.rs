//! A second set of bugs that were chosen and written without a view of the swarm or the checks.

use crate::plants::row::Plant;

pub(super) const PLANTS: &[Plant] = &[
    Plant {
        name: "hw_rests_after_isr_change",
        source: "KAFKA-13091",
        about: "after an ISR change, the high watermark does not advance until a log end offset changes",
    },
    Plant {
        name: "diverging_below_start",
        source: "KAFKA-12996",
        about: "a follower that has diverged and is also below its leader's log start offset stops replicating",
    },
    Plant {
        name: "same_leader_no_truncation",
        source: "KAFKA-7164",
        about: "a follower that has missed leader epochs skips the divergence check if the leader is unchanged",
    },
    Plant {
        name: "follower_wakes_no_reader",
        source: "KAFKA-14334",
        about: "a consumer's fetch from a follower waits until its timeout although records are available",
    },
    Plant {
        name: "recovery_skips_epoch_zero",
        source: "KAFKA-10432",
        about: "leader epochs that are rebuilt from the batches at startup omit epoch 0",
    },
    Plant {
        name: "no_fsync_epoch_file",
        source: "KAFKA-16541",
        about: "only a new leader fsyncs the leader epoch checkpoint, and a torn checkpoint prevents opening the log",
    },
    Plant {
        name: "nameless_log_stops_start",
        source: "KAFKA-16814",
        about: "a broker does not start if the directory of a log has no partition.metadata",
    },
    Plant {
        name: "strays_inverted",
        source: "KAFKA-13127",
        about: "a starting broker marks its assigned logs as strays and keeps the others",
    },
    Plant {
        name: "cut_keeps_cleaned_offset",
        source: "KAFKA-3330",
        about: "records that replace a truncated, compacted range are treated as already compacted",
    },
    Plant {
        name: "empty_batches_kept_by_sequence",
        source: "KAFKA-8335",
        about: "compaction keeps every emptied batch that ends with its producer's last sequence number",
    },
    Plant {
        name: "compacted_log_never_trimmed",
        source: "KAFKA-7400",
        about: "a compact-only log keeps the segments below its log start offset",
    },
    Plant {
        name: "marker_renews_no_producer",
        source: "KAFKA-9144",
        about: "producer expiration ignores markers, so a producer that was just fenced expires at the next check",
    },
    Plant {
        name: "wrapped_sequence_moves_base",
        source: "KAFKA-7692",
        about: "a batch in which the sequence numbers wrap is remembered with a first offset far beyond the log",
    },
    Plant {
        name: "quorum_refuses_shorter_log",
        source: "KAFKA-12181",
        about: "the quorum leader rejects a node whose fetch offset has gone backwards",
    },
    Plant {
        name: "catching_up_is_silence",
        source: "Redpanda #30817",
        about: "snapshot and diverging-epoch responses do not reset a voter's fetch timeout",
    },
    Plant {
        name: "snapshot_named_one_short",
        source: "KAFKA-14618",
        about: "a metadata snapshot is named after its last offset instead of its end offset",
    },
    Plant {
        name: "unfenced_only_at_log_end",
        source: "KAFKA-13959",
        about: "a broker stays fenced until a heartbeat reports the very latest committed metadata offset",
    },
    Plant {
        name: "shutdown_offset_moves",
        source: "KAFKA-14292",
        about: "each heartbeat in a controlled shutdown raises the offset that the other brokers must have read",
    },
    Plant {
        name: "static_id_from_state_time",
        source: "KAFKA-8715",
        about: "a static member's id is derived from the group's state timestamp, so its successor can get the same id",
    },
    Plant {
        name: "static_leader_not_told",
        source: "KAFKA-13435",
        about: "a rejoining static group leader is not told that it leads, so nobody monitors the group's topics",
    },
    Plant {
        name: "classic_instance_not_released",
        source: "KAFKA-17228",
        about: "a static member that rejoins with the KIP-848 protocol is rejected until its classic session expires",
    },
    Plant {
        name: "downgrade_without_rebalance",
        source: "KAFKA-19546",
        about: "a group that a rejoining static member downgrades to classic keeps an outdated assignment",
    },
    Plant {
        name: "loaded_offsets_expire",
        source: "KAFKA-8069",
        about: "a new coordinator treats offsets without an expiry timestamp as expired",
    },
    Plant {
        name: "offsets_outlive_topic",
        source: "KAFKA-12403",
        about: "groups keep their offsets for a topic that was deleted",
    },
    Plant {
        name: "end_names_exhausted_id",
        source: "KAFKA-18660",
        about: "the EndTxn that exhausts a producer's epochs returns the old producer id instead of the new one",
    },
    Plant {
        name: "marker_awaits_deleted_topic",
        source: "KAFKA-5202",
        about: "a transaction is not completed while one of its topics is deleted",
    },
    Plant {
        name: "earlier_start_stays_pending",
        source: "KAFKA-8803",
        about: "a transactional id gets stuck if a transaction's start time is earlier than the previous one's",
    },
    Plant {
        name: "defaults_replace_overrides",
        source: "KAFKA-9254",
        about: "from the second dynamic broker config change on, open logs lose their topic overrides",
    },
    Plant {
        name: "cluster_defaults_ignored",
        source: "KAFKA-13160",
        about: "partitions do not inherit cluster-wide dynamic defaults",
    },
    Plant {
        name: "copy_checks_batch_size",
        source: "KAFKA-9617",
        about: "a follower stops replicating at a batch that exceeds the current max.message.bytes",
    },
];
